//! A replica that leads: it appends what is produced, and judges by the followers' fetches what is committed.
//!
//! A follower's position counts only if its log is known to be a part of this one: its epoch is the present one, and
//! its last record's epoch ends here no earlier than it says. What it may read is everything that was appended.
//! Kafka: `kafka.cluster.Partition`, `ReplicaManager.appendRecordsToLeader`.

use logspine_cluster::partition::{EpochEnd, FollowerFetch, InSyncFollower, IsrProposal, Leadership, Reject};
use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset};
use logspine_storage::AppendInfo;

use super::{AppendError, Partition};
use crate::effects::Effects;
use crate::planted::Bug;

/// What the metadata says to whom it made the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderWord {
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: i32,
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
    /// `min.insync.replicas` of the topic.
    pub min_insync_replicas: usize,
    /// `replica.lag.time.max.ms`.
    pub lag_time_max_ms: i64,
}

/// How a producer wants its batches appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderAppend {
    /// acks=all: refuse below `min.insync.replicas` instead of appending.
    pub require_min_isr: bool,
    pub now_ms: i64,
}

/// What an append did.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Appended {
    pub info: AppendInfo,
    /// acks=all is done when the high watermark reaches this offset, while this replica leads.
    pub end_offset: Offset,
    /// Under which this replica led.
    pub leader_epoch: LeaderEpoch,
    pub log_start_offset: Offset,
    pub effects: Effects,
}

/// What a follower's fetch came to, before anything is read for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FollowerAnswer {
    /// Its position counts, and there is something to read from it on, or will be.
    Counted(Effects),
    /// Its log parts from this one: where the epoch that it named, or the largest below it, ends here.
    Diverging(EpochEnd),
    /// This log does not reach to where it stands.
    OutOfRange,
}

impl Partition {
    /// The metadata made this replica the leader, or changed the sets of a reign that goes on.
    pub fn become_leader(&mut self, now_ms: i64, word: LeaderWord) -> Effects {
        let leadership = Leadership {
            leader_epoch: word.leader_epoch,
            partition_epoch: word.partition_epoch,
            replicas: word.replicas,
            isr: word.isr,
            min_insync_replicas: word.min_insync_replicas,
            lag_time_max_ms: word.lag_time_max_ms,
            log_end: self.view.log_end_offset(),
            durable_end: self.reported_durable_end(),
            high_watermark: self.view.high_watermark(),
        };
        let effects = self.state.become_leader(now_ms, self.planted.leadership(leadership));
        self.following = None;
        let effects = self.carry_out(effects);
        self.view.publish_leadership(self.state.leader_epoch(), true);
        effects
    }

    /// Appends one produced batch, or several of one producer, already checked by `protocol::batch`.
    pub fn append(&mut self, batches: &[u8], append: LeaderAppend) -> Result<Appended, AppendError> {
        let leader_epoch = self.state.leader_epoch();
        if !self.state.is_leader() {
            return Err(AppendError::NotLeader { leader_epoch });
        }
        if append.require_min_isr && self.state.is_under_min_isr() {
            return Err(AppendError::NotEnoughReplicas { isr: self.state.isr() });
        }
        let info = self.log.append_as_leader(batches, leader_epoch, append.now_ms)?;
        let log_end = self.view.log_end_offset();
        self.state.appended(log_end);
        let durable = self.reported_durable_end();
        let effects = self.state.durable(durable);
        let mut effects = self.carry_out(effects);
        effects.flush_wanted = self.flush_is_due() || self.log.had_better_flush();
        let log_start_offset = self.view.log_start_offset();
        // A duplicate may be a batch that is still on its way to the disk: it waits for its own end, too.
        let end_offset = info.last_offset + 1;
        Ok(Appended { end_offset, leader_epoch, info, log_start_offset, effects })
    }

    /// A follower asks for what comes after its last record, and says where that is.
    pub fn follower_fetch(
        &mut self,
        now_ms: i64,
        last_fetched_epoch: LeaderEpoch,
        fetch: FollowerFetch,
    ) -> Result<FollowerAnswer, Reject> {
        let fetch = self.planted.follower_fetch(fetch, self.state.leader_epoch());
        self.state.check_leader_epoch(fetch.leader_epoch)?;
        if let Some(end) = self.view.parting(last_fetched_epoch, fetch.fetch_offset) {
            if self.planted.has(Bug::DivergingFollowerCounted) {
                let _ = self.state.follower_fetch(now_ms, fetch)?;
            }
            return Ok(FollowerAnswer::Diverging(end));
        }
        if !(self.view.log_start_offset()..=self.view.log_end_offset()).contains(&fetch.fetch_offset) {
            return Ok(FollowerAnswer::OutOfRange);
        }
        let effects = self.state.follower_fetch(now_ms, fetch)?;
        Ok(FollowerAnswer::Counted(self.carry_out(effects)))
    }

    /// Time passed, or brokers were fenced or unfenced: the in-sync set is looked at. To be called a few times within
    /// `replica.lag.time.max.ms`.
    pub fn tick(&mut self, now_ms: i64, may_join: impl Fn(BrokerId) -> bool) -> Effects {
        let effects = self.state.tick(now_ms, may_join);
        self.carry_out(effects)
    }

    /// Whether this proposal is on its way and its fate open: no newer word of the metadata has come.
    pub fn awaits(&self, proposal: &IsrProposal) -> bool {
        self.state.awaits(proposal)
    }

    /// Followers from which a consumer may read at this offset.
    pub fn in_sync_followers(&self, offset: Offset) -> Vec<InSyncFollower> {
        self.state.in_sync_followers(offset)
    }

    /// Whether acks=all is refused, and nothing commits.
    pub fn is_under_min_isr(&self) -> bool {
        self.state.is_under_min_isr()
    }

    /// False while the true watermark, of an earlier leader, may be above the one that is known here.
    pub fn knows_committed(&self) -> bool {
        self.state.knows_committed()
    }
}
