//! The records of the metadata log as plain values. The schemas on disk are Kafka's; `codec.rs` goes between.
//!
//! Each is one fact; `MetadataImage::replay` says what it means. Unknown records never reach this type: a log
//! written by a newer version stops the start, with its offset.

use logspine_protocol::types::{BrokerId, PartitionIndex, TopicId};

use super::image::{Broker, ConfigResource, Partition};
use super::quotas::QuotaChange;

/// What a `PartitionChange` says about the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LeaderChange {
    #[default]
    Unchanged,
    /// The new leader, or -1 for none. Even the same leader as before begins a new leader epoch.
    To(BrokerId),
}

/// A change of one partition. Every change raises the partition epoch by one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PartitionChange {
    pub topic_id: TopicId,
    pub index: PartitionIndex,
    pub leader: LeaderChange,
    pub isr: Option<Vec<BrokerId>>,
    pub replicas: Option<Vec<BrokerId>>,
    pub removing_replicas: Option<Vec<BrokerId>>,
    pub adding_replicas: Option<Vec<BrokerId>>,
    pub leader_recovery_state: Option<i8>,
    pub directories: Option<Vec<TopicId>>,
    pub eligible_leader_replicas: Option<Vec<BrokerId>>,
    pub last_known_elr: Option<Vec<BrokerId>>,
}

impl PartitionChange {
    /// What turns one state of a partition into another, if they differ. Epochs are no states: `after` bears a higher
    /// leader epoch where one must begin although the leader stays.
    pub(super) fn between(
        (topic_id, index): (TopicId, PartitionIndex),
        before: &Partition,
        after: &Partition,
    ) -> Option<Self> {
        fn changed<T: Clone + PartialEq>(before: &T, after: &T) -> Option<T> {
            (before != after).then(|| after.clone())
        }
        let is_new_reign = (before.leader, before.leader_epoch) != (after.leader, after.leader_epoch);
        let unchanged = Self { topic_id, index, ..Self::default() };
        let change = Self {
            leader: if is_new_reign { LeaderChange::To(after.leader) } else { LeaderChange::Unchanged },
            isr: changed(&before.isr, &after.isr),
            replicas: changed(&before.replicas, &after.replicas),
            removing_replicas: changed(&before.removing_replicas, &after.removing_replicas),
            adding_replicas: changed(&before.adding_replicas, &after.adding_replicas),
            leader_recovery_state: changed(&before.leader_recovery_state, &after.leader_recovery_state),
            directories: changed(&before.directories, &after.directories),
            eligible_leader_replicas: changed(
                &before.eligible_leader_replicas,
                &after.eligible_leader_replicas,
            ),
            last_known_elr: changed(&before.last_known_elr, &after.last_known_elr),
            ..unchanged.clone()
        };
        (change != unchanged).then_some(change)
    }
}

/// A change of a registered broker. Without effect on any other life of it than the one with this epoch.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BrokerRegistrationChange {
    pub broker_id: BrokerId,
    pub broker_epoch: i64,
    pub fenced: Option<bool>,
    /// Entered; only the next registration leaves it.
    pub in_controlled_shutdown: bool,
    /// Empty where they did not change.
    pub log_dirs: Vec<TopicId>,
}

/// One record of the metadata log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MetadataRecord {
    /// Says nothing; its commit proves that everything before it is committed.
    NoOp,
    FeatureLevel {
        name: String,
        level: i16,
    },
    RegisterBroker(Broker),
    BrokerRegistrationChange(BrokerRegistrationChange),
    UnregisterBroker {
        broker_id: BrokerId,
        broker_epoch: i64,
    },
    Topic {
        name: String,
        topic_id: TopicId,
    },
    RemoveTopic {
        topic_id: TopicId,
    },
    Partition {
        topic_id: TopicId,
        index: PartitionIndex,
        partition: Partition,
    },
    PartitionChange(PartitionChange),
    /// `None` removes the setting.
    Config {
        resource: ConfigResource,
        name: String,
        value: Option<String>,
    },
    ClientQuota(QuotaChange),
    /// The next block of producer ids starts here.
    ProducerIds {
        broker_id: BrokerId,
        broker_epoch: i64,
        next_producer_id: i64,
    },
}
