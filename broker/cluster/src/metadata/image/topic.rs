//! A topic and its partitions. A copy shares what did not change: one in-sync set more or less in a topic of
//! twenty thousand partitions must not copy the others.

use std::ops::Deref;
use std::sync::Arc;

use logspine_protocol::types::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};
use rpds::RedBlackTreeMapSync as SharedMap;

use crate::metadata::record::{LeaderChange, PartitionChange};

/// Who leads a partition that nobody leads.
pub const NO_LEADER: BrokerId = BrokerId(-1);

/// One partition, as the controller decided it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Partition {
    /// In order of preference: the first should lead.
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
    /// -1 is no leader.
    pub leader: BrokerId,
    /// Raised by every election, also of the same leader.
    pub leader_epoch: LeaderEpoch,
    /// Raised by every change.
    pub partition_epoch: i32,
    pub removing_replicas: Vec<BrokerId>,
    pub adding_replicas: Vec<BrokerId>,
    /// 1 while a leader that was elected uncleanly has not recovered.
    pub leader_recovery_state: i8,
    /// The directory of each replica; zero where none is assigned.
    pub directories: Vec<TopicId>,
    /// Out of the in-sync set, and yet with every committed record: below `min.insync.replicas` nothing is committed
    /// that they could lack (KIP-966). Empty while enough replicas are in sync.
    pub eligible_leader_replicas: Vec<BrokerId>,
    /// Who led last, while nobody does.
    pub last_known_elr: Vec<BrokerId>,
}

impl Partition {
    pub fn has_leader(&self) -> bool {
        self.leader != NO_LEADER
    }

    /// The replica that should lead.
    pub fn preferred_leader(&self) -> BrokerId {
        self.replicas.first().copied().unwrap_or(NO_LEADER)
    }

    /// Whether replicas are being moved.
    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    /// Replicas that were here before any move that is under way.
    fn established_replicas(&self) -> usize {
        self.replicas.len().saturating_sub(self.adding_replicas.len())
    }

    /// Whether a replica holds every committed record, as far as the metadata knows.
    pub fn is_complete_on(&self, broker: BrokerId) -> bool {
        self.isr.contains(&broker) || self.eligible_leader_replicas.contains(&broker)
    }

    /// Whether anybody does. Without one only an unclean election ends the wait for a leader.
    pub fn has_complete_replica(&self) -> bool {
        !self.isr.is_empty() || !self.eligible_leader_replicas.is_empty()
    }

    pub(super) fn apply(&mut self, change: &PartitionChange) {
        self.partition_epoch += 1;
        if let LeaderChange::To(leader) = change.leader {
            self.leader = leader;
            self.leader_epoch = LeaderEpoch(self.leader_epoch.0 + 1);
        }
        replace(&mut self.isr, &change.isr);
        replace(&mut self.replicas, &change.replicas);
        replace(&mut self.removing_replicas, &change.removing_replicas);
        replace(&mut self.adding_replicas, &change.adding_replicas);
        replace(&mut self.leader_recovery_state, &change.leader_recovery_state);
        replace(&mut self.directories, &change.directories);
        replace(&mut self.eligible_leader_replicas, &change.eligible_leader_replicas);
        replace(&mut self.last_known_elr, &change.last_known_elr);
    }
}

fn replace<T: Clone>(field: &mut T, change: &Option<T>) {
    if let Some(new) = change {
        *field = new.clone();
    }
}

/// The partitions of one topic by index, to be read like a map.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Partitions {
    by_index: SharedMap<PartitionIndex, Partition>,
    /// How many partitions have so many replicas, those that are only being added not counted.
    by_replicas: SharedMap<usize, usize>,
}

impl Partitions {
    pub fn len(&self) -> usize {
        self.by_index.size()
    }

    pub fn is_empty(&self) -> bool {
        self.by_index.is_empty()
    }

    /// How many replicas every partition has by now, whatever is being added.
    pub fn least_replicas(&self) -> usize {
        self.by_replicas.first().map_or(0, |(replicas, _)| *replicas)
    }

    pub(super) fn insert(&mut self, index: PartitionIndex, partition: Partition) {
        let old = self.by_index.get(&index).map(Partition::established_replicas);
        let new = partition.established_replicas();
        if old != Some(new) {
            old.into_iter().for_each(|old| self.recount(old, |count| count - 1));
            self.recount(new, |count| count + 1);
        }
        self.by_index.insert_mut(index, partition);
    }

    fn recount(&mut self, replicas: usize, change: fn(usize) -> usize) {
        let count = change(self.by_replicas.get(&replicas).copied().unwrap_or(0));
        if count > 0 {
            self.by_replicas.insert_mut(replicas, count);
        } else {
            self.by_replicas.remove_mut(&replicas);
        }
    }
}

impl Deref for Partitions {
    type Target = SharedMap<PartitionIndex, Partition>;

    fn deref(&self) -> &Self::Target {
        &self.by_index
    }
}

impl<'a> IntoIterator for &'a Partitions {
    type Item = (&'a PartitionIndex, &'a Partition);
    type IntoIter = <&'a SharedMap<PartitionIndex, Partition> as IntoIterator>::IntoIter;

    fn into_iter(self) -> Self::IntoIter {
        self.by_index.iter()
    }
}

/// A topic and its partitions, by index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub name: Arc<str>,
    pub topic_id: TopicId,
    pub partitions: Partitions,
}

impl Topic {
    /// How many replicas a partition has, once no more are on the move.
    pub fn replication_factor(&self) -> usize {
        let first = self.partitions.values().next();
        first
            .map_or(0, |partition| partition.replicas.len().saturating_sub(partition.removing_replicas.len()))
    }
}
