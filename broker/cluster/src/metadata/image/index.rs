//! Which topics a question is about, so that the death of a broker costs what it held and not the whole cluster.
//!
//! Derived from the partitions alone, with every record that changes one; the image keeps it beside them. Counts are
//! by topic: whoever asks looks through the partitions of the topics named. Kafka: `BrokersToIsrs`, `BrokersToElrs`.

use logspine_protocol::types::{BrokerId, TopicId};
use rpds::RedBlackTreeMapSync as SharedMap;

use super::Partition;

/// What a partition has to do with.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::metadata) enum Concern {
    /// The broker is in the in-sync set, or eligible to lead.
    CompleteOn(BrokerId),
    /// Nobody leads it.
    Leaderless,
    /// Somebody leads it who should not.
    Imbalanced,
}

/// What a broker carries, whether it is there or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(in crate::metadata) struct Load {
    pub replicas: usize,
    /// Partitions that it should lead.
    pub preferred: usize,
}

impl Load {
    /// One partition more with these replicas.
    pub fn gain(&mut self, broker: BrokerId, replicas: &[BrokerId]) {
        self.replicas += usize::from(replicas.contains(&broker));
        self.preferred += usize::from(replicas.first() == Some(&broker));
    }

    fn lose(&mut self, broker: BrokerId, replicas: &[BrokerId]) {
        self.replicas -= usize::from(replicas.contains(&broker));
        self.preferred -= usize::from(replicas.first() == Some(&broker));
    }
}

/// Counts of partitions. None of them is ever zero, so that equal images have equal indexes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Index {
    concerns: SharedMap<(Concern, TopicId), usize>,
    loads: SharedMap<BrokerId, Load>,
}

impl Index {
    /// The topics with at least one such partition, in the order of their ids.
    pub fn topics(&self, concern: Concern) -> impl Iterator<Item = TopicId> {
        let range = (concern, TopicId([0; 16]))..=(concern, TopicId([0xff; 16]));
        self.concerns.range(range).map(|((_, topic_id), _)| *topic_id)
    }

    pub fn load(&self, broker: BrokerId) -> Load {
        self.loads.get(&broker).copied().unwrap_or_default()
    }

    /// One partition of the topic came (`before` is none), changed, or went (`after` is none).
    pub fn update(&mut self, topic_id: TopicId, before: Option<&Partition>, after: Option<&Partition>) {
        let (old, new) = (concerns(before), concerns(after));
        new.iter().filter(|concern| !old.contains(concern)).for_each(|concern| self.gain(*concern, topic_id));
        old.iter().filter(|concern| !new.contains(concern)).for_each(|concern| self.lose(*concern, topic_id));
        let (old, new) = (replicas(before), replicas(after));
        if old != new {
            old.iter().for_each(|broker| self.weigh(*broker, |load| load.lose(*broker, old)));
            new.iter().for_each(|broker| self.weigh(*broker, |load| load.gain(*broker, new)));
        }
    }

    fn weigh(&mut self, broker: BrokerId, change: impl FnOnce(&mut Load)) {
        let mut load = self.load(broker);
        change(&mut load);
        if load == Load::default() {
            self.loads.remove_mut(&broker);
        } else {
            self.loads.insert_mut(broker, load);
        }
    }

    fn gain(&mut self, concern: Concern, topic_id: TopicId) {
        let count = self.concerns.get(&(concern, topic_id)).copied().unwrap_or(0);
        self.concerns.insert_mut((concern, topic_id), count + 1);
    }

    fn lose(&mut self, concern: Concern, topic_id: TopicId) {
        let count = self.concerns.get(&(concern, topic_id)).copied().unwrap_or(0);
        if count > 1 {
            self.concerns.insert_mut((concern, topic_id), count - 1);
        } else {
            self.concerns.remove_mut(&(concern, topic_id));
        }
    }
}

fn replicas(partition: Option<&Partition>) -> &[BrokerId] {
    partition.map_or(&[], |partition| &partition.replicas)
}

fn concerns(partition: Option<&Partition>) -> Vec<Concern> {
    let Some(partition) = partition else { return Vec::new() };
    let complete = partition.isr.iter().chain(&partition.eligible_leader_replicas);
    let mut concerns: Vec<_> = complete.map(|broker| Concern::CompleteOn(*broker)).collect();
    if !partition.has_leader() {
        concerns.push(Concern::Leaderless);
    } else if partition.leader != partition.preferred_leader() {
        concerns.push(Concern::Imbalanced);
    }
    concerns
}
