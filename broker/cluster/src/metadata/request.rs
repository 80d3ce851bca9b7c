//! What can be asked of the metadata.
//!
//! Everything here can be written as JSON: a broker that is not the active controller forwards what it is asked. A
//! request with several parts (topics, resources, partitions) is answered part by part, see `outcome.rs`.

use std::collections::BTreeMap;

use logspine_protocol::types::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};
use serde::{Deserialize, Serialize};

use super::configs::ConfigMap;
use super::features::Levels;
use super::image::{ConfigResource, Endpoint};
use super::quotas::QuotaChange;

/// What decisions need beside the image: the controller's own configuration file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Settings {
    /// `server.properties` and the command line.
    pub file: ConfigMap,
}

/// A broker process presents itself. It is fenced until a heartbeat of it no longer wants that.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RegisterBroker {
    pub broker_id: BrokerId,
    /// Drawn anew by every process; the same one may ask again and gets the same answer.
    pub incarnation_id: TopicId,
    pub endpoints: Vec<Endpoint>,
    pub rack: Option<String>,
    /// The id of each data directory. An id that the broker did not have before is an empty disk.
    pub log_dirs: Vec<TopicId>,
    /// The epoch that the marker of a clean stop bears, -1 without one. The marker must be gone from the disk by now:
    /// one that outlives its process would make the next one look like an older copy of the disk.
    pub previous_broker_epoch: i64,
    /// What this process can work with, see `supported_features`.
    pub features: BTreeMap<String, Levels>,
}

/// A topic to create.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NewTopic {
    pub name: String,
    /// Drawn by the caller.
    pub topic_id: TopicId,
    /// -1 = the broker's `num.partitions`, or given by `assignments`.
    pub num_partitions: i32,
    /// -1 = the broker's `default.replication.factor`, or given by `assignments`.
    pub replication_factor: i16,
    /// Replicas by partition, where the caller places them itself.
    pub assignments: Vec<(PartitionIndex, Vec<BrokerId>)>,
    pub configs: Vec<(String, Option<String>)>,
}

/// A topic, named or identified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicRef {
    Name(String),
    Id(TopicId),
}

/// More partitions for a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPartitions {
    pub name: String,
    /// How many there shall be in all.
    pub count: i32,
    /// Replicas of the new ones, where the caller places them itself.
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// One setting of the older AlterConfigs: what is not named falls back to its default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigAlteration {
    pub name: String,
    pub value: Option<String>,
}

/// All settings of one resource (AlterConfigs).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceAlteration {
    pub resource: ConfigResource,
    pub configs: Vec<ConfigAlteration>,
}

/// What to do with one setting; the number is the wire's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[repr(i8)]
pub enum AlterOp {
    Set = 0,
    Delete = 1,
    /// Adds elements to a list.
    Append = 2,
    /// Takes elements off a list.
    Subtract = 3,
}

/// One change of one setting (IncrementalAlterConfigs).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncrementalAlteration {
    pub name: String,
    pub op: AlterOp,
    pub value: Option<String>,
}

/// Changes of one resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceIncrementalAlteration {
    pub resource: ConfigResource,
    pub configs: Vec<IncrementalAlteration>,
}

/// The in-sync set that a leader proposes for one of its partitions (AlterPartition, KIP-497). A leader that proposes
/// has recovered from an unclean election, if it came from one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IsrChange {
    pub topic_id: TopicId,
    pub index: PartitionIndex,
    pub leader_epoch: LeaderEpoch,
    /// The state that the leader knows; any other is refused.
    pub partition_epoch: i32,
    /// Each member with the broker epoch under which it fetched, -1 where unknown (KIP-903).
    pub isr: Vec<(BrokerId, i64)>,
}

/// A partition by its topic's name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartitionName {
    pub topic: String,
    pub index: PartitionIndex,
}

/// Which leader is asked for; the number is the wire's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[repr(i8)]
pub enum ElectionType {
    /// The first of the replicas.
    Preferred = 0,
    /// Any that lives, if there is no leader. Loses records.
    Unclean = 1,
}

/// Where the replicas of a partition shall be; `None` takes a move back that is under way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reassignment {
    pub partition: PartitionName,
    pub replicas: Option<Vec<BrokerId>>,
}

/// In which direction a feature's level may go; the number is the wire's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[repr(i8)]
pub enum UpgradeType {
    Upgrade = 1,
    SafeDowngrade = 2,
    UnsafeDowngrade = 3,
}

/// Another level for one feature; 0 switches it off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeatureUpdate {
    pub name: String,
    pub level: i16,
    pub upgrade_type: UpgradeType,
}

/// What can be asked of the metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    RegisterBroker(RegisterBroker),
    /// A sign of life, every `broker.heartbeat.interval.ms`; during a controlled shutdown more often.
    BrokerHeartbeat {
        broker_id: BrokerId,
        broker_epoch: i64,
        /// Not ready to lead or follow, yet or any more.
        wants_fence: bool,
        /// Wants to stop, and asks whether it may.
        wants_shutdown: bool,
    },
    /// The broker's connections broke and it refuses new ones: its process is gone. No timeout is waited for.
    BrokerGone {
        broker_id: BrokerId,
        broker_epoch: i64,
    },
    UnregisterBroker {
        broker_id: BrokerId,
    },
    AlterPartition {
        broker_id: BrokerId,
        broker_epoch: i64,
        partitions: Vec<IsrChange>,
    },
    /// `None` = every partition that needs it.
    ElectLeaders {
        election: ElectionType,
        partitions: Option<Vec<PartitionName>>,
    },
    AlterPartitionReassignments {
        partitions: Vec<Reassignment>,
        allow_replication_factor_change: bool,
    },
    AlterClientQuotas {
        changes: Vec<QuotaChange>,
    },
    UpdateFeatures {
        updates: Vec<FeatureUpdate>,
        validate_only: bool,
    },
    CreateTopics {
        topics: Vec<NewTopic>,
        validate_only: bool,
    },
    DeleteTopics {
        topics: Vec<TopicRef>,
    },
    CreatePartitions {
        topics: Vec<NewPartitions>,
        validate_only: bool,
    },
    AlterConfigs {
        resources: Vec<ResourceAlteration>,
        validate_only: bool,
    },
    IncrementalAlterConfigs {
        resources: Vec<ResourceIncrementalAlteration>,
        validate_only: bool,
    },
    AllocateProducerIds {
        broker_id: BrokerId,
        broker_epoch: i64,
    },
    /// This node is the active controller from now on: every broker has a whole session timeout to say that it lives. Of
    /// the controller before it is known when it was last heard.
    LeadershipBegan {
        before: Option<(BrokerId, i64)>,
    },
    /// Time passed: fences who is silent, and from time to time moves leaders back to where they belong.
    Tick,
}
