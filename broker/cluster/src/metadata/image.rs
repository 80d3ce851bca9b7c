//! The state that the metadata log adds up to. One function changes it: `replay`, in `image/replay.rs`.
//!
//! Maps are ordered, so two images that replayed the same records are equal to the byte. The large ones share their
//! trees between images (`rpds`): a clone for publication costs a few counters, and a change copies one path of a
//! tree. Measured in a debug build, the 10,000th topic took 0.06 ms so, and 49 ms with maps copied on first write.
//! No lookups here know the wire.

mod broker;
mod index;
mod replay;
mod topic;

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use logspine_protocol::types::{BrokerId, TopicId};
use rpds::RedBlackTreeMapSync as SharedMap;
use serde::{Deserialize, Serialize};

use super::configs::{CleanupPolicy, ConfigMap, Layers, TopicConfig};
use super::quotas::ClientQuotas;
use super::topic_name::{collision_key, is_internal};
use index::Index;

pub use broker::{Broker, Endpoint};
pub(super) use index::{Concern, Load};
pub use topic::{NO_LEADER, Partition, Partitions, Topic};

/// What a setting belongs to. The number is Kafka's `ConfigResource.Type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[repr(i8)]
pub enum ResourceType {
    Topic = 2,
    Broker = 4,
}

/// A topic's name, a broker's id in decimal, or the empty name for the default of all brokers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConfigResource {
    pub kind: ResourceType,
    pub name: String,
}

impl ConfigResource {
    pub fn topic(name: &str) -> Self {
        Self { kind: ResourceType::Topic, name: name.to_owned() }
    }

    pub fn broker(id: BrokerId) -> Self {
        Self { kind: ResourceType::Broker, name: id.to_string() }
    }

    /// The default of all brokers.
    pub fn cluster() -> Self {
        Self { kind: ResourceType::Broker, name: String::new() }
    }
}

/// The whole cluster, as of some record of the metadata log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MetadataImage {
    topics: SharedMap<TopicId, Arc<Topic>>,
    index: Index,
    names: SharedMap<Arc<str>, TopicId>,
    /// From a name with every '.' as '_' to the topic that bears it.
    collisions: SharedMap<String, TopicId>,
    brokers: Arc<BTreeMap<BrokerId, Broker>>,
    configs: SharedMap<ConfigResource, ConfigMap>,
    quotas: Arc<ClientQuotas>,
    features: Arc<BTreeMap<String, i16>>,
    next_producer_id: i64,
    last_broker_epoch: i64,
}

static NO_CONFIGS: ConfigMap = ConfigMap::new();

/// What differs between two images, topic by topic.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TopicsDelta {
    /// New, or with any change of a partition.
    pub changed: Vec<Arc<Topic>>,
    pub removed: Vec<Arc<Topic>>,
}

impl MetadataImage {
    /// In order of their names.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.names.values().filter_map(|id| self.topics.get(id))
    }

    pub fn topic_count(&self) -> usize {
        self.topics.size()
    }

    pub fn topic_by_name(&self, name: &str) -> Option<&Arc<Topic>> {
        self.names.get(name).and_then(|id| self.topics.get(id))
    }

    pub fn topic_by_id(&self, topic_id: TopicId) -> Option<&Arc<Topic>> {
        self.topics.get(&topic_id)
    }

    /// A topic whose name would be the same metric as `name`, this very name included.
    pub fn colliding_topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.collisions.get(&collision_key(name)).and_then(|id| self.topics.get(id))
    }

    /// Topics with a partition that this concerns, in the order of their ids.
    pub(super) fn topics_of(&self, concern: Concern) -> impl Iterator<Item = &Arc<Topic>> {
        self.index.topics(concern).filter_map(|id| self.topics.get(&id))
    }

    /// What is placed on a broker.
    pub(super) fn load(&self, broker: BrokerId) -> Load {
        self.index.load(broker)
    }

    /// How many brokers there are, or will be once all have come that the file lists as controllers.
    pub fn size(&self, file: &ConfigMap) -> usize {
        let listed = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"].map(|name| {
            let list = file.get(name).map_or("", String::as_str);
            list.split(',').filter(|entry| !entry.trim().is_empty()).count()
        });
        listed.into_iter().fold(self.brokers.len(), usize::max)
    }

    pub fn brokers(&self) -> impl Iterator<Item = &Broker> {
        self.brokers.values()
    }

    pub fn broker(&self, id: BrokerId) -> Option<&Broker> {
        self.brokers.get(&id)
    }

    /// Whether a broker may become a leader and join in-sync sets.
    pub fn is_active(&self, id: BrokerId) -> bool {
        self.broker(id).is_some_and(Broker::is_active)
    }

    /// The settings of one resource; empty when it has none.
    pub fn configs(&self, resource: &ConfigResource) -> &ConfigMap {
        self.configs.get(resource).unwrap_or(&NO_CONFIGS)
    }

    /// Every resource that has settings.
    pub fn configured(&self) -> impl Iterator<Item = (&ConfigResource, &ConfigMap)> {
        self.configs.iter()
    }

    pub fn quotas(&self) -> &ClientQuotas {
        &self.quotas
    }

    /// Finalized feature levels, by name.
    pub fn features(&self) -> &BTreeMap<String, i16> {
        &self.features
    }

    pub fn next_producer_id(&self) -> i64 {
        self.next_producer_id
    }

    pub fn last_broker_epoch(&self) -> i64 {
        self.last_broker_epoch
    }

    /// The layers in which the settings of a topic are looked up on one broker.
    pub fn topic_layers<'a>(&'a self, topic: &str, broker: BrokerId, file: &'a ConfigMap) -> Layers<'a> {
        let layers = self.broker_layers(broker, file);
        let replicas = self.topic_by_name(topic).map(|topic| topic.partitions.least_replicas());
        Layers {
            topic: self.configs(&ConfigResource::topic(topic)),
            replicas: replicas.unwrap_or(layers.replicas),
            ..layers
        }
    }

    /// The layers in which a broker's own settings are looked up.
    pub fn broker_layers<'a>(&'a self, broker: BrokerId, file: &'a ConfigMap) -> Layers<'a> {
        Layers {
            topic: &NO_CONFIGS,
            broker: self.configs(&ConfigResource::broker(broker)),
            cluster: self.configs(&ConfigResource::cluster()),
            file,
            replicas: self.size(file),
        }
    }

    /// A topic's settings as one broker sees them. The broker's own topics hold state, not history: whatever a
    /// setting or a default says, nothing is removed from them by age or size.
    pub fn topic_config(&self, topic: &str, broker: BrokerId, file: &ConfigMap) -> TopicConfig {
        let mut config = TopicConfig::resolve(&self.topic_layers(topic, broker, file));
        if is_internal(topic) {
            config.cleanup_policy = CleanupPolicy { delete: false, compact: true };
        }
        config
    }

    /// Which topics differ from an earlier image: one walk over both, comparing pointers before contents.
    pub fn topics_since(&self, before: &MetadataImage) -> TopicsDelta {
        let mut delta = TopicsDelta::default();
        if self.topics.ptr_eq(&before.topics) {
            return delta;
        }
        let (mut old, mut new) = (before.topics.iter().peekable(), self.topics.iter().peekable());
        loop {
            let order = match (old.peek(), new.peek()) {
                (None, None) => return delta,
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some((old_id, _)), Some((new_id, _))) => old_id.cmp(new_id),
            };
            let old_topic = if order.is_le() { old.next() } else { None };
            let new_topic = if order.is_ge() { new.next() } else { None };
            match (old_topic, new_topic) {
                (Some((_, old)), Some((_, new))) if Arc::ptr_eq(old, new) || old == new => {}
                (_, Some((_, new))) => delta.changed.push(Arc::clone(new)),
                (Some((_, old)), None) => delta.removed.push(Arc::clone(old)),
                (None, None) => {}
            }
        }
    }

    /// Resources whose settings differ from an earlier image: those that lost them all included, and topics whose
    /// defaults follow a number of replicas that is another now.
    pub fn configs_since(&self, before: &MetadataImage) -> Vec<ConfigResource> {
        let replicas = |topic: &Topic| topic.partitions.least_replicas();
        let resized = self.topics_since(before).changed.into_iter().filter(|topic| {
            before.topic_by_id(topic.topic_id).is_some_and(|old| replicas(old) != replicas(topic))
        });
        let resized: Vec<_> = resized.map(|topic| ConfigResource::topic(&topic.name)).collect();
        let changed = self.configs.iter().filter(|(resource, set)| before.configs(resource) != *set);
        let emptied = before.configs.keys().filter(|resource| !self.configs.contains_key(*resource));
        changed.map(|(resource, _)| resource).chain(emptied).cloned().chain(resized).collect()
    }
}
