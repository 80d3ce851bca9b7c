//! For tests: a partition of this broker and another one, which says nothing unless the test does.

use std::path::Path;
use std::sync::Arc;

use logspine_cluster::metadata::configs::{ConfigMap, Layers, TopicConfig};
use logspine_protocol::types::{BrokerId, LeaderEpoch, TopicId};
use logspine_replica::{LeaderWord, Role};
use logspine_storage::{LogDir, RealDisk};

use super::{Checkpoints, Committer, PartitionSpec, Registry};
use crate::metrics::Metrics;

pub const ME: BrokerId = BrokerId(0);
pub const OTHER: BrokerId = BrokerId(1);

/// What the metadata says: both are in sync, and this one leads.
pub fn spec(leader: BrokerId, leader_epoch: LeaderEpoch) -> PartitionSpec {
    let none = ConfigMap::default();
    let layers = Layers { topic: &none, broker: &none, cluster: &none, file: &none, replicas: 2 };
    let word = || LeaderWord {
        leader_epoch,
        partition_epoch: leader_epoch.0,
        replicas: vec![ME, OTHER],
        isr: vec![ME, OTHER],
        min_insync_replicas: 1,
        lag_time_max_ms: 30_000,
    };
    PartitionSpec {
        topic: "shared".into(),
        topic_id: TopicId([1; 16]),
        index: 0,
        config: Arc::new(TopicConfig::resolve(&layers)),
        role: if leader == ME { Role::Leader(word()) } else { Role::Follower { leader, leader_epoch } },
    }
}

/// The partitions of this broker, in an empty directory.
pub fn registry(dir: &Path) -> Registry {
    let log_dir = Arc::new(LogDir::open(Arc::new(RealDisk), dir).unwrap());
    let committer = Committer::start(Arc::new(Metrics::new())).unwrap();
    let registry = Registry::new(log_dir, committer.committer(), Checkpoints::default(), ME, 86_400_000);
    // Runs as long as the test.
    std::mem::forget(committer);
    registry
}
