//! What readers see of a partition, without its lock.
//!
//! The log publishes its segments and ends (`storage::LogReader`), the partition its watermark and its leadership.
//! Each position has one writer (the owner, under the lock) and only readers here. A read below the watermark
//! needs no lock: records below it never change, and a slice pins its file against deletion.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicI64, Ordering};

use logspine_cluster::partition::{self, EpochEnd};
use logspine_protocol::types::{LeaderEpoch, Offset};
use logspine_storage::{LogReader, LogSlice, ReadError};

/// Up to where a reader may look.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    /// A follower reads everything that was appended.
    LogEnd,
    /// `read_uncommitted`: up to the high watermark.
    HighWatermark,
    /// `read_committed`: up to the last stable offset.
    LastStable,
}

/// How much one read may return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadBudget {
    pub bytes_max: u32,
    /// Return the first batch even if it alone is larger than `bytes_max` (KIP-74).
    pub at_least_one_batch: bool,
}

/// What became of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// Every in-sync replica has it, and consumers see it.
    Committed,
    /// The next leader may have it, or not.
    LeadershipLost,
}

/// Shared by all readers of one partition.
pub struct PartitionView {
    log: Arc<LogReader>,
    high_watermark: AtomicI64,
    /// `i64::MAX` while no transaction is open.
    first_unstable_offset: AtomicI64,
    leader_epoch: AtomicI32,
    /// The first epoch of a leadership without interruption; -1 while it does not lead.
    leads_since: AtomicI32,
}

impl PartitionView {
    pub(crate) fn new(log: Arc<LogReader>) -> PartitionView {
        let high_watermark = AtomicI64::new(log.log_start().0);
        PartitionView {
            log,
            high_watermark,
            first_unstable_offset: AtomicI64::new(i64::MAX),
            leader_epoch: AtomicI32::new(-1),
            leads_since: AtomicI32::new(-1),
        }
    }

    pub fn log_start_offset(&self) -> Offset {
        self.log.log_start()
    }

    pub fn log_end_offset(&self) -> Offset {
        self.log.log_end()
    }

    pub fn durable_end(&self) -> Offset {
        self.log.durable_end()
    }

    pub fn high_watermark(&self) -> Offset {
        Offset(self.high_watermark.load(Ordering::Acquire))
    }

    /// The first offset of an open transaction, or the watermark if that is lower or nothing is open.
    pub fn last_stable_offset(&self) -> Offset {
        // The watermark first: an append publishes its transaction before any watermark can pass it.
        let high_watermark = self.high_watermark();
        let first_unstable_offset = Offset(self.first_unstable_offset.load(Ordering::Acquire));
        high_watermark.min(first_unstable_offset.max(self.log_start_offset()))
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        LeaderEpoch(self.leader_epoch.load(Ordering::Acquire))
    }

    pub fn is_leader(&self) -> bool {
        self.leads_since.load(Ordering::Acquire) >= 0
    }

    /// Whether this replica has led without interruption since it appended something in that epoch: only then the
    /// watermark speaks of what was appended, and not of what another leader put in its place.
    pub fn has_led_since(&self, leader_epoch: LeaderEpoch) -> bool {
        (0..=leader_epoch.0).contains(&self.leads_since.load(Ordering::Acquire))
    }

    /// The watermark, while it speaks of what was appended here in that epoch.
    pub fn high_watermark_since(&self, leader_epoch: LeaderEpoch) -> Option<Offset> {
        // Read first: one that belongs to a later leader's records is published after the reign has ended.
        let high_watermark = self.high_watermark();
        self.has_led_since(leader_epoch).then_some(high_watermark)
    }

    /// What became of records that were appended up to `end_offset` in that epoch; `None` while it is open.
    pub fn fate(&self, end_offset: Offset, leader_epoch: LeaderEpoch) -> Option<Fate> {
        match self.high_watermark_since(leader_epoch) {
            None => Some(Fate::LeadershipLost),
            Some(high_watermark) => (high_watermark >= end_offset).then_some(Fate::Committed),
        }
    }

    /// Where an epoch, or the largest one below it, ends in this leader's log; `None` for one that is still to come.
    pub fn end_of_epoch(&self, asked: LeaderEpoch) -> Option<EpochEnd> {
        // The log is asked last: if it still has no newer epoch, then what was read before it is of the same moment.
        let (latest, log_end) = (self.log.leader_epoch(), self.log_end_offset());
        let in_log = self.log.end_offset_for_epoch(asked);
        let in_log = in_log.map(|end| EpochEnd { epoch: end.epoch, end_offset: end.end_offset });
        partition::end_on_leader(asked, self.leader_epoch(), latest, in_log, log_end)
    }

    /// Whether the log of somebody who last fetched a record of this epoch, and goes on at `fetch_offset`, parts from
    /// this leader's: if so, what to answer.
    pub fn parting(&self, last_fetched_epoch: LeaderEpoch, fetch_offset: Offset) -> Option<EpochEnd> {
        partition::parting(last_fetched_epoch, fetch_offset, self.end_of_epoch(last_fetched_epoch)?)
    }

    pub fn size_bytes(&self) -> u64 {
        self.log.size_bytes()
    }

    /// The log's own face: timestamps, epochs, damage.
    pub fn log(&self) -> &LogReader {
        &self.log
    }

    /// The end of what this isolation may see.
    pub fn limit(&self, isolation: Isolation) -> Offset {
        match isolation {
            Isolation::LogEnd => self.log_end_offset(),
            Isolation::HighWatermark => self.high_watermark(),
            Isolation::LastStable => self.last_stable_offset(),
        }
    }

    /// Whole batches from the one that contains `from`, contiguous, below the limit. Empty at the limit.
    ///
    /// # Errors
    /// `ReadError::OutOfRange` below the log's start or beyond its end; a damaged range; a failing disk.
    pub fn read(
        &self,
        from: Offset,
        isolation: Isolation,
        budget: ReadBudget,
    ) -> Result<LogSlice, ReadError> {
        self.log.read(from, self.limit(isolation), budget.bytes_max, budget.at_least_one_batch)
    }

    pub(crate) fn publish_high_watermark(&self, offset: Offset) {
        self.high_watermark.store(offset.0, Ordering::Release);
    }

    pub(crate) fn publish_first_unstable_offset(&self, offset: Option<Offset>) {
        self.first_unstable_offset.store(offset.map_or(i64::MAX, |offset| offset.0), Ordering::Release);
    }

    pub(crate) fn publish_leadership(&self, leader_epoch: LeaderEpoch, leads: bool) {
        self.leader_epoch.store(leader_epoch.0, Ordering::Release);
        let leads_since = match leads {
            true if self.is_leader() => return,
            true => leader_epoch.0,
            false => -1,
        };
        self.leads_since.store(leads_since, Ordering::Release);
    }
}
