//! Who leads a partition, who is in sync, who may lead next: every change of a partition is brought into order here.
//!
//! A decision says what happened to a partition (a replica left, others were asked for) and `settle` draws the
//! conclusions. Invariants: a leader is in the in-sync set; whoever leaves that set while fewer than
//! `min.insync.replicas` remain stays eligible, because nothing is committed from then on (strict min ISR, KIP-966);
//! a replica that may lack committed records leads only where the topic allows it (`unclean.leader.election.enable`)
//! or a person asks for it. Kafka: `PartitionChangeBuilder`.

use std::sync::Arc;

use logspine_protocol::types::{BrokerId, LeaderEpoch, TopicId};

use super::image::{Broker, MetadataImage, NO_LEADER, Partition, Topic};
use super::reassignment;
use super::record::{MetadataRecord, PartitionChange};
use super::request::Settings;
use super::topic_rules::{Rulebook, TopicRules};

/// Which leader is looked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Election {
    /// The present one, if it can go on; else the first that can.
    Online,
    /// The first replica, if it can.
    Preferred,
    /// As `Online`, and a replica that lacks records rather than none.
    Unclean,
}

const RECOVERED: i8 = 0;
const RECOVERING: i8 = 1;

impl Partition {
    /// A replica is no longer in sync; what was committed so far it has.
    pub(super) fn leave_isr(&mut self, broker: BrokerId) {
        if self.isr.contains(&broker) {
            self.isr.retain(|id| *id != broker);
            self.eligible_leader_replicas.push(broker);
        }
    }

    /// Nobody knows any more what a replica has.
    pub(super) fn distrust(&mut self, broker: BrokerId) {
        self.isr.retain(|id| *id != broker);
        self.eligible_leader_replicas.retain(|id| *id != broker);
    }

    fn be_led_by(&mut self, leader: BrokerId) {
        self.leader = leader;
        self.last_known_elr.clear();
        if !self.isr.contains(&leader) {
            self.eligible_leader_replicas.retain(|id| *id != leader);
            self.eligible_leader_replicas.append(&mut self.isr);
            self.isr.push(leader);
        }
    }

    fn be_leaderless(&mut self, last: BrokerId) {
        self.leader = NO_LEADER;
        self.eligible_leader_replicas.append(&mut self.isr);
        if last != NO_LEADER {
            self.last_known_elr = vec![last];
        }
    }

    /// The leader proposes another in-sync set: it knows its followers, and has recovered.
    pub(super) fn propose_isr(&mut self, isr: Vec<BrokerId>) {
        let left: Vec<BrokerId> = self.isr.iter().copied().filter(|id| !isr.contains(id)).collect();
        left.into_iter().for_each(|id| self.leave_isr(id));
        self.isr = isr;
        self.leader_recovery_state = RECOVERED;
    }

    /// Directories follow their replicas; a new replica has none yet.
    pub(super) fn replace_replicas(&mut self, replicas: Vec<BrokerId>) {
        let directory = |id: &BrokerId| {
            let at = self.replicas.iter().position(|known| known == id);
            at.and_then(|at| self.directories.get(at)).copied().unwrap_or(TopicId::ZERO)
        };
        self.directories = replicas.iter().map(directory).collect();
        self.replicas = replicas;
    }
}

/// What the changes of one topic's partitions rest on.
#[derive(Clone, Copy)]
pub(super) struct Electorate<'a> {
    /// Shows the brokers as they are once the decision is carried out.
    pub image: &'a MetadataImage,
    pub rules: TopicRules,
}

impl Electorate<'_> {
    /// What a partition becomes after something happened to it.
    pub fn settle(self, election: Election, before: &Partition, mut after: Partition) -> Partition {
        reassignment::complete(&mut after);
        let Partition { replicas, isr, eligible_leader_replicas: eligible, .. } = &mut after;
        eligible.retain(|id| replicas.contains(id) && !isr.contains(id));
        match self.elect(election, before, &after) {
            Some(Elected::Clean(leader)) => after.be_led_by(leader),
            Some(Elected::Unclean(leader)) => {
                (after.isr, after.eligible_leader_replicas) = (vec![leader], Vec::new());
                after.leader_recovery_state = RECOVERING;
                after.be_led_by(leader);
            }
            None => after.be_leaderless(before.leader),
        }
        self.limit_eligible(&mut after);
        let is_left = before.replicas.iter().any(|id| !after.replicas.contains(id));
        // A replica that is none any more must not be taken for one: its fetches bear the old epoch.
        if after.leader != before.leader || is_left {
            after.leader_epoch = LeaderEpoch(before.leader_epoch.0 + 1);
        }
        after
    }

    fn elect(self, election: Election, before: &Partition, after: &Partition) -> Option<Elected> {
        let first = if election == Election::Preferred { after.preferred_leader() } else { before.leader };
        let order = || [first, before.leader].into_iter().chain(after.replicas.iter().copied());
        let among = |complete: &[BrokerId]| best(self.image, order().filter(|id| complete.contains(id)));
        let clean = among(&after.isr).or_else(|| among(&after.eligible_leader_replicas));
        if clean.is_some() || !(self.rules.may_lose_records || election == Election::Unclean) {
            return clean.map(Elected::Clean);
        }
        let last_known = before.last_known_elr.iter().filter(|id| after.replicas.contains(id));
        best(self.image, last_known.chain(&after.replicas).copied()).map(Elected::Unclean)
    }

    /// Enough replicas in sync commit records that nobody else has. While nobody leads nothing is committed.
    fn limit_eligible(self, after: &mut Partition) {
        let Partition { replicas, isr, eligible_leader_replicas: eligible, last_known_elr, .. } = after;
        if !self.rules.keeps_eligible && isr.is_empty() {
            // Without a list of those who may lead one of them stays in the set, there or not.
            let last = eligible.iter().find(|id| last_known_elr.contains(id)).or(eligible.first());
            isr.extend(last.copied());
        }
        if !self.rules.keeps_eligible || isr.len() >= self.rules.min_insync_replicas.min(replicas.len()) {
            eligible.clear();
        }
    }
}

enum Elected {
    Clean(BrokerId),
    /// It may lack records.
    Unclean(BrokerId),
}

/// Changes partitions of these topics, each with regard to the settings of its topic. `change` leaves alone what it
/// answers with none.
pub(super) fn change_all<'a>(
    image: &MetadataImage,
    settings: &Settings,
    topics: impl IntoIterator<Item = &'a Arc<Topic>>,
    change: impl Fn(Electorate<'_>, &Partition) -> Option<Partition>,
) -> Vec<MetadataRecord> {
    let rulebook = Rulebook::new(image, settings);
    let mut records = Vec::new();
    for topic in topics {
        let electorate = Electorate { image, rules: rulebook.of(topic) };
        records.extend(topic.partitions.iter().filter_map(|(index, before)| {
            let after = change(electorate, before)?;
            PartitionChange::between((topic.topic_id, *index), before, &after)
                .map(MetadataRecord::PartitionChange)
        }));
    }
    records
}

/// The first that stays; of those about to stop the first, if no other is there; never one that is fenced.
fn best(image: &MetadataImage, candidates: impl Iterator<Item = BrokerId>) -> Option<BrokerId> {
    let there = candidates.filter_map(|id| image.broker(id)).filter(|broker| !broker.fenced);
    there.min_by_key(|broker| broker.in_controlled_shutdown).map(|broker: &Broker| broker.id)
}
