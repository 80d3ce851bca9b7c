//! The settings of a topic that decisions about its partitions rest on, and what follows when they change.
//!
//! Most topics have none of their own: what holds for those is looked up once for a whole decision. The file is the
//! active controller's; brokers of one cluster have to agree on these keys.

use std::collections::BTreeSet;

use logspine_protocol::types::BrokerId;

use super::configs::{Layers, resolve_topic, topic_key};
use super::features;
use super::image::{ConfigResource, MetadataImage, ResourceType, Topic};
use super::leadership::{Election, change_all};
use super::record::MetadataRecord;
use super::request::Settings;

/// What holds for all partitions of one topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TopicRules {
    pub min_insync_replicas: usize,
    /// `unclean.leader.election.enable`.
    pub may_lose_records: bool,
    /// `flush.messages` is 1: what was acknowledged is on stable storage.
    pub is_synced: bool,
    /// The cluster's feature level has a list of those who may lead beside the in-sync set.
    pub keeps_eligible: bool,
}

impl TopicRules {
    fn resolve(layers: &Layers<'_>, keeps_eligible: bool) -> Self {
        let value = |name| {
            let key = topic_key(name).expect("the name stands in the table");
            resolve_topic(key, layers).value.unwrap_or_default()
        };
        Self {
            min_insync_replicas: value("min.insync.replicas").trim().parse().unwrap_or(1),
            may_lose_records: value("unclean.leader.election.enable").trim().eq_ignore_ascii_case("true"),
            is_synced: value("flush.messages").trim() == "1",
            keeps_eligible,
        }
    }
}

/// The rules of every topic.
pub(super) struct Rulebook<'a> {
    image: &'a MetadataImage,
    settings: &'a Settings,
    /// Those of topics without settings, by how many replicas they have: 0, 1, 2, or more.
    common: [TopicRules; 4],
}

impl<'a> Rulebook<'a> {
    pub fn new(image: &'a MetadataImage, settings: &'a Settings) -> Self {
        let layers = image.broker_layers(BrokerId(-1), &settings.file);
        let keeps_eligible = features::has_eligible_leader_replicas(image);
        let common =
            [0, 1, 2, 3].map(|replicas| TopicRules::resolve(&Layers { replicas, ..layers }, keeps_eligible));
        Self { image, settings, common }
    }

    pub fn of(&self, topic: &Topic) -> TopicRules {
        let common = self.common[topic.partitions.least_replicas().min(3)];
        if self.image.configs(&ConfigResource::topic(&topic.name)).is_empty() {
            return common;
        }
        let layers = self.image.topic_layers(&topic.name, BrokerId(-1), &self.settings.file);
        TopicRules::resolve(&layers, common.keeps_eligible)
    }
}

/// What else follows from these records: where fewer replicas in sync are enough to commit now, those beside them may no
/// longer lead; and where one that lacks records may, it does. Settings say so, or the number of replicas.
pub(super) fn consequences(
    image: &MetadataImage,
    settings: &Settings,
    records: &[MetadataRecord],
) -> Vec<MetadataRecord> {
    let is_rule = |name: &str| matches!(name, "min.insync.replicas" | "unclean.leader.election.enable");
    let (mut of_all, mut of_topics) = (false, BTreeSet::new());
    for record in records {
        match record {
            MetadataRecord::Config { resource, name, .. } if is_rule(name) => {
                of_all |= resource.kind == ResourceType::Broker;
                of_topics.extend(image.topic_by_name(&resource.name).map(|topic| topic.topic_id));
            }
            MetadataRecord::PartitionChange(change) if change.replicas.is_some() => {
                of_topics.insert(change.topic_id);
            }
            _ => {}
        }
    }
    if !of_all && of_topics.is_empty() {
        return Vec::new();
    }
    let mut draft = image.clone();
    records.iter().for_each(|record| draft.replay(record));
    let topics = draft.topics().filter(|topic| of_all || of_topics.contains(&topic.topic_id));
    change_all(&draft, settings, topics, |electorate, before| {
        let is_open = !before.has_leader() || !before.eligible_leader_replicas.is_empty();
        is_open.then(|| electorate.settle(Election::Online, before, before.clone()))
    })
}
