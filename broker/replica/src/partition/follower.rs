//! A replica that follows: what it asks its leader for, and what it does with the answer.
//!
//! The loop is `want`, the leader's answer, `answer`, a flush, `want` again; reassignment, recovery from empty and
//! catching up after a crash are this same loop. Invariants: what a `want` names is durable here, truncations
//! included, because the leader counts it; the log is cut only where the leader's epochs say so, never by the own
//! watermark; a batch is appended verbatim, and only if its epoch lies between that of the last record here and that
//! of the leader that was asked. An answer to a question that is no longer open changes nothing.
//! Kafka: `ReplicaFetcherThread`, `AbstractFetcherThread`; KIP-101, KIP-279, KIP-595.

use logspine_cluster::partition::{self, EpochEnd};
use logspine_protocol::batch::{BatchError, iter_batches};
use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset};
use logspine_storage::StorageError;

use super::{Partition, epoch_end};
use crate::effects::Effects;
use crate::planted::Bug;

/// The question to the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Want {
    pub leader_epoch: LeaderEpoch,
    /// Everything below is durable here.
    pub fetch_offset: Offset,
    /// Of the last record; -1 with an empty log.
    pub last_fetched_epoch: LeaderEpoch,
    pub log_start: Offset,
}

/// What a leader that leads in the epoch of the question answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer<'a> {
    /// The logs part: where the last fetched epoch, or the largest below it, ends there.
    Diverging(EpochEnd),
    /// The leader's log begins behind what is here, or ends before it.
    OutOfRange { log_start: Offset },
    /// Whole batches from the wanted offset on; none if there is nothing new.
    Records { batches: &'a [u8], high_watermark: Offset, log_start: Offset },
}

/// Why an answer was not taken. The log is as it was.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    #[error(transparent)]
    Append(#[from] logspine_storage::AppendError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// Bytes that were cut and written anew while the leader, which was none any more, sent them.
    #[error("a batch at {offset} is of epoch {found}, not of {oldest} to {newest}")]
    Epoch { offset: Offset, found: LeaderEpoch, oldest: LeaderEpoch, newest: LeaderEpoch },
}

impl From<BatchError> for FollowError {
    fn from(error: BatchError) -> FollowError {
        FollowError::Append(error.into())
    }
}

/// What a follower knows beside its log.
#[derive(Debug, Clone, Copy)]
pub(super) struct Following {
    /// -1 while nobody leads.
    pub leader: BrokerId,
    /// As the leader said last; taken over as far as the own disk is.
    high_watermark: Offset,
    log_start: Offset,
    /// Whether it has said so in this epoch.
    has_spoken: bool,
}

/// A truncation on its way to the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cut {
    Durable,
    Pending,
    /// A flush that began after it is under way.
    Flushing,
}

impl Partition {
    /// The metadata made another replica the leader, or none (-1), in this epoch. What was appended here and not
    /// committed stays until the new leader says that it must go.
    pub fn become_follower(&mut self, leader: BrokerId, leader_epoch: LeaderEpoch) {
        self.state.become_follower(leader_epoch);
        let (high_watermark, log_start) = (self.view.high_watermark(), self.view.log_start_offset());
        self.following = Some(Following { leader, high_watermark, log_start, has_spoken: false });
        self.view.publish_leadership(leader_epoch, false);
        if self.planted.has(Bug::TruncationByWatermark) {
            // Before KIP-101.
            let _ = self.cut_to(high_watermark);
        }
    }

    /// Whom this replica follows; `None` while it leads, or nobody does.
    pub fn leader(&self) -> Option<BrokerId> {
        self.following.map(|following| following.leader).filter(|leader| leader.0 >= 0)
    }

    /// How many committed records are still to be copied, as the leader said last; 0 while this replica leads.
    pub fn lag(&self) -> i64 {
        let log_end = self.view.log_end_offset();
        self.following.map_or(0, |following| (following.high_watermark - log_end).max(0))
    }

    /// Whether everything is here that was committed when the leader spoke last; not before it has.
    pub fn is_caught_up(&self) -> bool {
        self.following.is_some_and(|following| following.has_spoken) && self.lag() == 0
    }

    /// What to ask the leader for; `None` while something below is not durable, nobody leads, or the log takes no writes.
    /// A damaged log does not, and lacks what it once had: a question from its end on would have it counted as in sync.
    pub fn want(&self) -> Option<Want> {
        self.leader()?;
        let log_end = self.view.log_end_offset();
        let is_durable = self.reported_durable_end() == log_end && self.cut == Cut::Durable;
        let takes_writes = self.log.check_poison().is_ok() && self.view.log().damage().is_none();
        if (!is_durable && !self.planted.has(Bug::FetchBeforeSync)) || !takes_writes {
            return None;
        }
        Some(Want {
            leader_epoch: self.state.leader_epoch(),
            fetch_offset: log_end,
            last_fetched_epoch: self.last_epoch(),
            log_start: self.view.log_start_offset(),
        })
    }

    /// Carries out what the leader answered to `asked`. A flush follows where the effects want one; then `want` has
    /// the next question.
    pub fn answer(&mut self, asked: &Want, answer: Answer<'_>) -> Result<Effects, FollowError> {
        if !self.is_open(asked) {
            return Ok(Effects::default());
        }
        match answer {
            Answer::Diverging(leader) => {
                let own = self.view.log().end_offset_for_epoch(leader.epoch).map(epoch_end);
                let mut common = partition::truncation_point(leader, own);
                if self.planted.has(Bug::TruncationWithoutEpochs) {
                    // Before KIP-279.
                    common = leader.end_offset;
                }
                Ok(self.cut_to(common)?)
            }
            Answer::OutOfRange { log_start } => Ok(self.begin_anew_at(log_start)?),
            Answer::Records { batches, high_watermark, log_start } => {
                if !batches.is_empty() {
                    self.take_records(asked, batches)?;
                }
                if let Some(following) = &mut self.following {
                    following.high_watermark = following.high_watermark.max(high_watermark);
                    following.log_start = following.log_start.max(log_start);
                    following.has_spoken = true;
                }
                let mut effects = self.settle();
                effects.flush_wanted = self.flush_is_due() || self.log.had_better_flush();
                Ok(effects)
            }
        }
    }

    /// Whether the state is still the one that asked.
    fn is_open(&self, asked: &Want) -> bool {
        self.leader().is_some()
            && asked.leader_epoch == self.state.leader_epoch()
            && asked.fetch_offset == self.view.log_end_offset()
            && asked.last_fetched_epoch == self.last_epoch()
    }

    fn last_epoch(&self) -> LeaderEpoch {
        self.view.log().leader_epoch().unwrap_or(LeaderEpoch(-1))
    }

    fn take_records(&mut self, asked: &Want, batches: &[u8]) -> Result<(), FollowError> {
        let (mut oldest, newest) = (asked.last_fetched_epoch, asked.leader_epoch);
        let mut first_offset = None;
        for batch in iter_batches(batches) {
            let batch = batch?;
            let (offset, found) = (batch.base_offset(), batch.partition_leader_epoch());
            if !(oldest..=newest).contains(&found) {
                return Err(FollowError::Epoch { offset, found, oldest, newest });
            }
            oldest = found;
            first_offset = first_offset.or(Some(offset));
        }
        // The leader's log starts within a batch (DeleteRecords), and a batch is never split.
        let is_empty = self.view.log_start_offset() == self.view.log_end_offset();
        if let Some(offset) = first_offset.filter(|offset| is_empty && *offset < asked.fetch_offset) {
            let _ = self.begin_anew_at(offset)?; // The append's own effects follow.
        }
        self.log.append_as_follower(batches)?;
        Ok(())
    }

    fn cut_to(&mut self, offset: Offset) -> Result<Effects, StorageError> {
        self.cut = Cut::Pending;
        self.log.truncate_to(offset)?;
        Ok(self.after_cut())
    }

    /// Nothing that is here continues the leader's log.
    fn begin_anew_at(&mut self, offset: Offset) -> Result<Effects, StorageError> {
        self.cut = Cut::Pending;
        self.log.truncate_fully_and_start_at(offset)?;
        Ok(self.after_cut())
    }

    fn after_cut(&mut self) -> Effects {
        let log_end = self.view.log_end_offset();
        self.state.truncated(self.view.log_start_offset(), log_end);
        self.view.publish_first_unstable_offset(self.log.first_unstable_offset());
        self.view.publish_high_watermark(self.state.high_watermark());
        Effects { flush_wanted: true, truncated_to: Some(log_end), ..Effects::default() }
    }

    /// Takes the leader's positions over as far as the own disk allows.
    pub(super) fn settle(&mut self) -> Effects {
        let Some(following) = self.following else { return Effects::default() };
        let durable_end = self.reported_durable_end();
        let learnt = self.state.learn_high_watermark(following.high_watermark, durable_end);
        let effects = self.carry_out(learnt);
        let log_start = following.log_start.min(self.view.high_watermark());
        if log_start > self.view.log_start_offset() {
            // A log that takes no writes keeps its start: the leader's word stands until it does.
            let _ = self.log.advance_log_start(log_start);
        }
        effects
    }
}
