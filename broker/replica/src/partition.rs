//! One partition replica: one log and one decision about it, owned together.
//!
//! The shell keeps it behind one mutex and never awaits, syncs, decompresses or sends under that lock; readers use
//! the `PartitionView`. Invariants: `log_start <= high_watermark <= durable_end <= log_end` on a leader that
//! flushes each append; offsets move only here; a flush is three steps (`begin_flush`, `Flush::run`,
//! `end_flush`) so that a crash can fall between them; a failed sync poisons the log for good.
//! What only a leader does is in `partition/leader.rs`, what only a follower does in `partition/follower.rs`.
//! Called by the shell's `partition/handle.rs` and by the simulator.

use std::path::PathBuf;
use std::sync::Arc;

use logspine_cluster::metadata;
use logspine_cluster::partition::{Effect, EpochEnd, PartitionState};
use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};
use logspine_storage::compaction::SyncDir;
use logspine_storage::disk::Disk;
use logspine_storage::{
    Cleanable, Compaction, CompactionError, CompactionScope, DeletedLog, FlushDone, FlushJob, Log, LogConfig,
    OpenLog, Poisoned, Recovered, Replacement, Retained, StorageError, Unlink,
};

use crate::effects::Effects;
use crate::planted::{Bug, Planted};
use crate::view::PartitionView;

mod error;
mod follower;
mod leader;

pub use error::AppendError;
pub use follower::{Answer, FollowError, Want};
pub use leader::{Appended, FollowerAnswer, LeaderAppend, LeaderWord};

use follower::{Cut, Following};

/// Everything that a replica needs to know to open.
pub struct OpenPartition {
    pub disk: Arc<dyn Disk>,
    /// The partition's own directory.
    pub dir: PathBuf,
    pub topic: String,
    pub topic_id: TopicId,
    pub partition: PartitionIndex,
    pub config: LogConfig,
    pub broker: BrokerId,
    /// What the checkpoint files of the data directory say of this partition.
    pub recovery_point: Offset,
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// The process before stopped cleanly: everything on disk is whole.
    pub clean: bool,
    pub now_ms: i64,
}

/// What the metadata says of this replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Role {
    Leader(LeaderWord),
    Follower {
        /// -1 while nobody leads.
        leader: BrokerId,
        leader_epoch: LeaderEpoch,
    },
}

impl Role {
    /// What the metadata means for this broker. `min.insync.replicas` and `replica.lag.time.max.ms` as they hold here.
    pub fn of(
        partition: &metadata::Partition,
        broker: BrokerId,
        min_insync_replicas: usize,
        lag_time_max_ms: i64,
    ) -> Role {
        let (leader, leader_epoch) = (partition.leader, partition.leader_epoch);
        if leader != broker {
            return Role::Follower { leader, leader_epoch };
        }
        Role::Leader(LeaderWord {
            leader_epoch,
            partition_epoch: partition.partition_epoch,
            replicas: partition.replicas.clone(),
            isr: partition.isr.clone(),
            min_insync_replicas,
            lag_time_max_ms,
        })
    }
}

/// The second step of a flush: carried away from the lock, run on the pool.
pub struct Flush(FlushJob);

impl Flush {
    /// Whether appends may have to wait for the disk meanwhile.
    pub fn holds_appends(&self) -> bool {
        self.0.holds_appends()
    }

    /// Syncs files and directories. Blocks; takes no lock.
    pub fn run(self) -> Flushed {
        Flushed(self.0.run())
    }
}

/// What a flush came to; only `Partition::end_flush` can read it.
pub struct Flushed(FlushDone);

impl Flushed {
    /// Why nothing became durable although no sync failed; the log goes on.
    pub fn refused(&self) -> Option<&StorageError> {
        self.0.refused()
    }
}

/// One replica on this broker.
pub struct Partition {
    log: Log,
    state: PartitionState,
    /// `None` while it leads, or has no role yet.
    following: Option<Following>,
    /// What was cut off is gone from the disk, too.
    cut: Cut,
    view: Arc<PartitionView>,
    flush_messages: i64,
    planted: Planted,
}

impl Partition {
    /// Opens and recovers the log. The replica neither leads nor follows until it is told.
    pub fn open(open: OpenPartition) -> Result<(Partition, Recovered), StorageError> {
        let flush_messages = open.config.flush_messages;
        let (log, recovered) = Log::open(OpenLog {
            disk: open.disk,
            dir: open.dir,
            topic: open.topic,
            topic_id: open.topic_id,
            partition: open.partition,
            config: open.config,
            recovery_point: open.recovery_point,
            log_start: open.log_start,
            clean: open.clean,
            now_ms: open.now_ms,
        })?;
        let reader = log.reader();
        let high_watermark = open.high_watermark.max(reader.log_start()).min(reader.log_end());
        let view = Arc::new(PartitionView::new(reader));
        view.publish_high_watermark(high_watermark);
        view.publish_first_unstable_offset(log.first_unstable_offset());
        let partition = Partition {
            log,
            state: PartitionState::new(open.broker, high_watermark),
            following: None,
            cut: Cut::Durable,
            view,
            flush_messages,
            planted: Planted::default(),
        };
        Ok((partition, recovered))
    }

    /// Size of the active segment.
    pub fn active_bytes(&self) -> u64 {
        self.log.active_bytes()
    }

    /// First step of a flush, under the lock. `None` when everything is on disk. While no flush is due, only what is
    /// sealed is flushed.
    pub fn begin_flush(&mut self) -> Option<Flush> {
        let sealed = if self.flush_is_due() { None } else { self.log.begin_flush_of_sealed() };
        sealed.map(Flush).or_else(|| self.begin_flush_of_all())
    }

    /// The same for a flush whose time has come: of everything.
    pub fn begin_flush_of_all(&mut self) -> Option<Flush> {
        let flush = self.log.begin_flush().map(Flush)?;
        if self.cut == Cut::Pending {
            self.cut = Cut::Flushing;
        }
        Some(flush)
    }

    /// Third step, under the lock: the durable end moves, and with it perhaps the watermark.
    ///
    /// # Errors
    /// A failed sync: the log takes no write any more, and what waits for it must be refused.
    pub fn end_flush(&mut self, flushed: Flushed) -> Result<Effects, Poisoned> {
        let is_done = flushed.refused().is_none();
        self.log.end_flush(flushed.0)?;
        if self.cut == Cut::Flushing {
            self.cut = if is_done { Cut::Durable } else { Cut::Pending };
        }
        if self.following.is_some() {
            return Ok(self.settle());
        }
        let durable = self.reported_durable_end();
        let effects = self.state.durable(durable);
        Ok(self.carry_out(effects))
    }

    /// Moves the log's start (DeleteRecords). Never past the watermark.
    pub fn delete_records(&mut self, before: Offset) -> Result<Offset, AppendError> {
        let high_watermark = self.view.high_watermark();
        if before < Offset(0) || before > high_watermark {
            return Err(AppendError::OffsetOutOfRange { given: before, high_watermark });
        }
        self.log.advance_log_start(before)?;
        Ok(self.view.log_start_offset())
    }

    /// Deletes whole segments that are past their time, too much, or below the log's start; rolls an active
    /// segment that is due; forgets producers that were silent for too long.
    /// `steady_ms` is a time that nobody sets, for what only has to last a while.
    pub fn enforce_retention(&mut self, now_ms: i64, steady_ms: i64) -> Result<Retained, StorageError> {
        self.log.expire_producers(now_ms);
        self.log.roll_if_due(steady_ms)?;
        self.log.enforce_retention(now_ms, self.view.high_watermark())
    }

    /// For the choice of a log to compact; see `storage::compaction` for the steps that follow.
    pub fn compaction_scope(&self) -> CompactionScope {
        self.log.compaction_scope(self.view.last_stable_offset())
    }

    /// Takes what a compaction needs.
    pub fn begin_compaction(&self, cleanable: Cleanable, now_ms: i64) -> Result<Compaction, StorageError> {
        self.log.begin_compaction(cleanable, now_ms)
    }

    /// Takes a compacted segment one step further into the log.
    pub fn swap_step(
        &mut self,
        replacement: &mut Replacement,
        now_ms: i64,
    ) -> Result<Option<SyncDir>, CompactionError> {
        self.log.swap_step(replacement, now_ms)
    }

    /// Gives a compacted segment up.
    pub fn abandon_swap(&mut self, replacement: Replacement, error: &CompactionError) {
        self.log.abandon_swap(replacement, error);
    }

    /// Takes a changed topic configuration.
    pub fn update_config(&mut self, config: LogConfig, min_insync_replicas: usize) -> Effects {
        self.flush_messages = config.flush_messages;
        self.log.update_config(config);
        let mut effects = self.state.update_min_insync_replicas(min_insync_replicas);
        let durable = self.reported_durable_end();
        effects.extend(self.state.durable(durable));
        self.carry_out(effects)
    }

    /// Files whose `file.delete.delay.ms` is over: the shell unlinks them away from the lock, for that is slow.
    pub fn take_unlinks(&mut self, now_ms: i64) -> Vec<Unlink> {
        self.log.take_unlinks(now_ms)
    }

    /// Whether `take_unlinks` has anything to give, now or later.
    pub fn has_unlinks(&self) -> bool {
        self.log.has_unlinks()
    }

    /// What `recovery-point-offset-checkpoint` may say of this partition.
    pub fn recovery_point(&self) -> Offset {
        self.log.recovery_point()
    }

    /// Stops cleanly: syncs, and writes what lets the next start trust the log. Returns its recovery point.
    pub fn close(self) -> Result<Offset, StorageError> {
        self.log.close(true)
    }

    /// Takes the partition's data away: renamed at once, so that its name is free; freed later by the shell.
    pub fn delete(self) -> Result<DeletedLog, StorageError> {
        self.log.delete()
    }

    pub fn view(&self) -> Arc<PartitionView> {
        Arc::clone(&self.view)
    }

    /// In-sync replicas as committed; empty on a follower.
    pub fn isr(&self) -> Vec<BrokerId> {
        self.state.isr()
    }

    /// `flush.messages=1` counts what is on disk; anything larger counts what was appended. The one difference.
    fn reported_durable_end(&self) -> Offset {
        if self.planted.has(Bug::WatermarkFromLogEnd) {
            return self.view.log_end_offset();
        }
        if self.flush_messages <= 1 { self.view.durable_end() } else { self.view.log_end_offset() }
    }

    fn flush_is_due(&self) -> bool {
        self.cut == Cut::Pending
            || self.view.log_end_offset() - self.view.durable_end() >= self.flush_messages.max(1)
    }

    fn carry_out(&mut self, effects: Vec<Effect>) -> Effects {
        let mut effects = Effects::collect(effects);
        effects.propose_isr =
            effects.propose_isr.map(|proposal| self.planted.proposal(proposal, &mut self.state));
        if let Some(offset) = effects.high_watermark {
            // A transaction that begins below the new watermark is published before it, one that ended after it.
            self.view.publish_first_unstable_offset(self.log.first_unstable_offset());
            self.view.publish_high_watermark(offset);
            self.log.high_watermark_moved(offset);
        }
        self.view.publish_first_unstable_offset(self.log.first_unstable_offset());
        effects
    }

    /// Plants bugs for the checkers to find. Absent from release builds.
    #[cfg(feature = "planted")]
    pub fn plant(&mut self, planted: Planted) {
        self.planted = planted;
    }
}

/// The log's answer in the words of the decision.
fn epoch_end(end: logspine_storage::epochs::EpochEnd) -> EpochEnd {
    EpochEnd { epoch: end.epoch, end_offset: end.end_offset }
}
