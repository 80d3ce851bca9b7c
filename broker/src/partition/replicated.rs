//! What partitions with replicas elsewhere have to tell `replication/`: a new role, or an in-sync set for the controller.
//!
//! Bounded: a partition stands in each list once, its newest word counts. Told by the partitions' handles, taken by one
//! task. A partition that lives here alone never says anything.

use std::sync::Arc;

use logspine_cluster::partition::IsrProposal;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::handle::PartitionHandle;

/// Everything that was told since it was asked last.
#[derive(Default)]
pub struct Told {
    /// Led here, followed here, or closed.
    pub roles: Vec<Arc<PartitionHandle>>,
    pub proposals: Vec<(Arc<PartitionHandle>, IsrProposal)>,
}

impl Told {
    fn is_empty(&self) -> bool {
        self.roles.is_empty() && self.proposals.is_empty()
    }
}

/// Shared by all partitions of a data directory.
#[derive(Default)]
pub struct Replicated {
    told: Mutex<Told>,
    came: Notify,
}

impl Replicated {
    pub(super) fn role_changed(&self, partition: &Arc<PartitionHandle>) {
        let mut told = self.told.lock();
        if !told.roles.last().is_some_and(|last| Arc::ptr_eq(last, partition)) {
            told.roles.push(Arc::clone(partition));
        }
        drop(told);
        self.came.notify_one();
    }

    pub(super) fn propose(&self, partition: &Arc<PartitionHandle>, proposal: IsrProposal) {
        self.told.lock().proposals.push((Arc::clone(partition), proposal));
        self.came.notify_one();
    }

    /// Waits until there is something, and takes it.
    pub async fn next(&self) -> Told {
        loop {
            let told = std::mem::take(&mut *self.told.lock());
            if !told.is_empty() {
                return told;
            }
            self.came.notified().await;
        }
    }
}
