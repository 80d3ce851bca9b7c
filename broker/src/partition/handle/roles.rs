//! A partition's two roles, as the rest of the broker plays them: whom it follows, and who follows it.
//!
//! The decisions are in `replica::Partition`; here their effects reach those who wait. A change of role wakes
//! everybody: whoever waits for the watermark of a lost reign is told so, and fetches find the new leader. Called by
//! the registry (roles), by `api/fetch` (a follower's fetch) and by `replication/` (following).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use logspine_cluster::partition::{FollowerFetch, InSyncFollower, IsrProposal, Reject};
use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset};
use logspine_replica::{Answer, Effects, FollowError, FollowerAnswer, Role, Want};
use thiserror::Error;

use super::{PartitionError, PartitionHandle};

/// Why a leader's answer was not taken.
#[derive(Debug, Error)]
pub enum FollowingError {
    #[error("the partition is closed")]
    Closed,
    #[error(transparent)]
    Refused(#[from] FollowError),
}

impl PartitionHandle {
    /// What the metadata says of this replica now. The same word again changes nothing.
    pub(in crate::partition) fn take_role(
        self: &Arc<Self>,
        now_ms: i64,
        role: Role,
    ) -> Result<(), PartitionError> {
        let before = (self.view.is_leader(), self.view.leader_epoch());
        let is_replicated = match &role {
            Role::Leader(word) => word.replicas.len() > 1,
            Role::Follower { .. } => true,
        };
        let effects = self.with(|partition| match role {
            Role::Leader(word) => partition.become_leader(now_ms, word),
            Role::Follower { leader, leader_epoch } => {
                partition.become_follower(leader, leader_epoch);
                Effects::default()
            }
        })?;
        match before == (self.view.is_leader(), self.view.leader_epoch()) {
            true => self.waiters.changed(),
            false => self.waiters.wake_all(),
        }
        self.carry_out(&effects);
        let was_replicated = self.is_replicated.fetch_or(is_replicated, Ordering::AcqRel);
        if was_replicated || is_replicated {
            self.tell_role();
        }
        self.is_replicated.store(is_replicated, Ordering::Release);
        Ok(())
    }

    /// Has `replication/` look at the role, if there are, or were, other replicas.
    pub(in crate::partition) fn tell_role(self: &Arc<Self>) {
        if self.is_replicated.load(Ordering::Acquire) {
            self.rounds.replicated.role_changed(self);
        }
    }

    /// Whether replicas on other brokers copy this one.
    pub fn is_followed(&self) -> bool {
        self.view.is_leader() && self.is_replicated.load(Ordering::Acquire)
    }

    /// Whom this replica follows, if it does and somebody leads.
    pub fn leader(&self) -> Option<BrokerId> {
        self.with(|partition| partition.leader()).ok().flatten()
    }

    /// How many committed records are still to be copied from the leader, as far as is known.
    pub fn lag(&self) -> i64 {
        self.with(|partition| partition.lag()).unwrap_or(0)
    }

    /// Whether everything is here that was committed when the leader spoke last; not before it has.
    pub fn is_caught_up(&self) -> bool {
        self.with(|partition| partition.is_caught_up()).unwrap_or(false)
    }

    /// Whether a broker's replica counts for what is committed here; on a follower none does.
    pub fn is_in_sync(&self, broker: BrokerId) -> bool {
        self.with(|partition| partition.isr().contains(&broker)).unwrap_or(false)
    }

    /// What to ask the leader for, once everything here is durable.
    pub fn want(&self) -> Option<Want> {
        self.with(|partition| partition.want()).ok().flatten()
    }

    /// Carries out what the leader answered. Blocks as an append does; where `is_slow`, on a thread that may.
    pub fn answer(self: &Arc<Self>, asked: &Want, answer: Answer<'_>) -> Result<(), FollowingError> {
        let bytes = match &answer {
            Answer::Records { batches, .. } => batches.len() as u64,
            _ => 0,
        };
        let mut guard = self.partition.lock();
        let partition = guard.as_mut().ok_or(FollowingError::Closed)?;
        let end_before = self.view.log_end_offset();
        let effects = match partition.answer(asked, answer) {
            Ok(effects) => effects,
            Err(error) => {
                drop(guard);
                self.note_refusal(&error);
                return Err(error.into());
            }
        };
        if let Some(log_end) = effects.truncated_to {
            self.waiters.truncated(log_end);
        }
        let log_end = self.view.log_end_offset();
        if log_end > end_before {
            self.waiters.appended(log_end, bytes);
        }
        drop(guard);
        self.rounds.moved.note(bytes);
        self.carry_out(&effects);
        Ok(())
    }

    /// A follower asks for what comes after its last record.
    pub fn follower_fetch(
        self: &Arc<Self>,
        now_ms: i64,
        last_fetched_epoch: LeaderEpoch,
        fetch: FollowerFetch,
    ) -> Result<FollowerAnswer, Reject> {
        let current = self.view.leader_epoch();
        let answer = self
            .with(|partition| partition.follower_fetch(now_ms, last_fetched_epoch, fetch))
            .unwrap_or(Err(Reject::NotLeader { current }))?;
        if let FollowerAnswer::Counted(effects) = &answer {
            self.carry_out(effects);
        }
        Ok(answer)
    }

    /// Time passed, or brokers were fenced or unfenced: the in-sync set is looked at.
    pub fn tick(self: &Arc<Self>, now_ms: i64, may_join: impl Fn(BrokerId) -> bool) {
        if let Ok(effects) = self.with(|partition| partition.tick(now_ms, may_join)) {
            self.carry_out(&effects);
        }
    }

    /// Whether this proposal's fate is still open here.
    pub fn awaits(&self, proposal: &IsrProposal) -> bool {
        self.with(|partition| partition.awaits(proposal)).unwrap_or(false)
    }

    /// Followers from which a consumer may read at this offset.
    pub fn in_sync_followers(&self, offset: Offset) -> Vec<InSyncFollower> {
        self.with(|partition| partition.in_sync_followers(offset)).unwrap_or_default()
    }

    /// False while the true watermark may be above the one that is known here.
    pub fn knows_committed(&self) -> bool {
        self.with(|partition| partition.knows_committed()).unwrap_or(false)
    }
}
