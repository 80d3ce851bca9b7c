//! The Raft log of the cluster's metadata on disk: entries as record batches, snapshots, the vote in `quorum-state`.
//!
//! One entry is one batch of `__cluster_metadata-0`: its term is the batch's leader epoch, its payload the batch as
//! the proposer built it (docs/decisions/0002). The ordinal of a batch is its Raft index; offsets count
//! records, as Kafka's tools expect. Invariants: nothing is promised (a vote, an acknowledgement, a commit of
//! a single voter) before `advance` has synced it; a failed sync ends the process's right to write for good.
//! Driven by `metadata_log`; synchronous.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;

use logspine_cluster::quorum::{
    self, Entry, Image, Message, Payload, Quorum, QuorumConfig, Ready, StepError,
};
use logspine_protocol::types::{LeaderEpoch, Offset};
use logspine_storage::disk::Disk;
use logspine_storage::log::Log;

mod batches;
mod beginning;
mod checkpoints;
mod error;
mod restore;
mod snapshot;
mod vote_file;

use crate::planted::{Bug, Planted};
pub use error::RaftLogError;
use restore::Restored;
pub use snapshot::Snapshot;
use vote_file::{VoteFile, Voters};

/// `metadata.log.max.record.bytes.between.snapshots`
pub const SNAPSHOT_INTERVAL_BYTES: u64 = 20 << 20;

/// Where the log lives and who works with it.
pub struct OpenRaftLog {
    pub disk: Arc<dyn Disk>,
    /// The log directory of the broker; the log itself is `__cluster_metadata-0` in it.
    pub data_dir: PathBuf,
    /// What `recovery-point-offset-checkpoint` says of `__cluster_metadata 0`; 0 without it.
    pub recovery_point: Offset,
    pub quorum: QuorumConfig,
    /// A snapshot is written whenever the log has grown by so much.
    pub snapshot_interval_bytes: u64,
    pub now_ms: i64,
}

/// The records that rebuild, from nothing, the state that the entries returned so far add up to.
pub type Records<'a> = &'a dyn Fn() -> Vec<Vec<u8>>;

/// The log, the vote and the consensus over them.
pub struct RaftLog {
    disk: Arc<dyn Disk>,
    log: Log,
    vote_file: VoteFile,
    quorum: Quorum,
    /// Offset of the first record of each entry, from `first_index` on.
    starts: VecDeque<Offset>,
    first_index: u64,
    /// What replaces the state: the snapshot found at the start, or sent by a leader.
    restored: Option<Snapshot>,
    /// Where the newest snapshot ends.
    covered: Offset,
    /// Records that were logged since.
    grown_bytes: u64,
    snapshot_interval_bytes: u64,
    /// The time of control batches, for which no request brings one. Only people read it.
    opened_ms: i64,
    planted: Planted,
}

impl RaftLog {
    /// Reads back everything that is on disk. A log that cannot be read to its end stops the start: metadata
    /// that was committed must never be cut. The founder of a cluster has its voters on disk when this returns.
    pub fn open(open: OpenRaftLog) -> Result<RaftLog, RaftLogError> {
        RaftLog::open_planted(open, Planted::default())
    }

    /// The same with a bug for the checkers to find; without the feature `planted` there is none.
    pub(crate) fn open_planted(open: OpenRaftLog, planted: Planted) -> Result<RaftLog, RaftLogError> {
        let dir = open.data_dir.join(batches::DIR_NAME);
        let Restored { log, snapshot, mut entries, mut starts, members } = restore::restore(&open, &dir)?;
        if planted.has(Bug::ReplaySkipsTail) {
            entries.pop();
            starts.pop_back();
        }
        let mut vote_file = VoteFile::new(open.disk.clone(), dir, planted);
        let hard_state = vote_file.read(Voters::of(&members, &entries))?;
        let mark = snapshot.as_ref().map(|snapshot| snapshot.mark).unwrap_or_default();
        let first_index = entries.first().map_or(mark.index + 1, |entry| entry.index);
        let behind = entries.iter().filter(|entry| entry.index > mark.index);
        let grown_bytes = behind.map(record_bytes).sum();
        let restored = quorum::Restored { hard_state, snapshot: mark, members, entries };
        Ok(RaftLog {
            disk: open.disk,
            covered: snapshot.as_ref().map_or(Offset(0), |snapshot| snapshot.end_offset),
            grown_bytes,
            log,
            vote_file,
            quorum: Quorum::start(open.quorum, restored)?,
            starts,
            first_index,
            restored: snapshot,
            snapshot_interval_bytes: open.snapshot_interval_bytes,
            opened_ms: open.now_ms,
            planted,
        })
    }

    pub fn is_leader(&self) -> bool {
        self.quorum.is_leader()
    }

    pub fn quorum(&self) -> &Quorum {
        &self.quorum
    }

    /// The log's end on disk, in Kafka's terms.
    pub fn log_end_offset(&self) -> Offset {
        self.log.reader().log_end()
    }

    /// What `recovery-point-offset-checkpoint` may say of this log: everything below is on stable storage.
    pub fn recovery_point(&self) -> Offset {
        self.log.recovery_point()
    }

    /// Plants a bug of the quorum's. Absent from release builds.
    #[cfg(feature = "planted")]
    pub(crate) fn plant(&mut self, planted: Planted) {
        self.quorum.plant(planted.of_quorum());
    }

    pub(crate) fn quorum_mut(&mut self) -> &mut Quorum {
        &mut self.quorum
    }

    /// Takes one batch of records, built from offset 0. Its index is returned; it is committed when `advance`
    /// says so.
    pub fn propose(&mut self, batch: Vec<u8>) -> Result<u64, RaftLogError> {
        Ok(self.quorum.propose(batch)?)
    }

    /// Takes a message of another node. A snapshot that does not read back is refused before anything rests on it.
    pub(crate) fn step(&mut self, message: Message) -> Result<(), StepError> {
        if let Some(image) = &message.image {
            snapshot::decode(&image.bytes).map_err(StepError::Refused)?;
        }
        self.quorum.step(message)
    }

    /// What the state begins with, before the entries that the next `turn` returns: after the start, and when a leader
    /// had to send a snapshot.
    pub(crate) fn take_restored(&mut self) -> Option<Snapshot> {
        self.restored.take()
    }

    /// Persists, sends and commits until nothing is left to do. Returns the committed entries in order. After an error
    /// nothing more may be promised: the caller stops the process. For a lone voter that keeps no state.
    pub fn advance(&mut self) -> Result<Vec<Entry>, RaftLogError> {
        let mut committed = Vec::new();
        while let Some(entries) = self.turn(&Vec::new, &mut |_| {})? {
            committed.extend(entries);
        }
        Ok(committed)
    }

    /// One round of `advance`; `None` when there is nothing to do. What promises nothing leaves before the sync, so that
    /// followers write while this disk does.
    pub(crate) fn turn(
        &mut self,
        records: Records<'_>,
        send: &mut dyn FnMut(Message),
    ) -> Result<Option<Vec<Entry>>, RaftLogError> {
        let Some(mut ready) = self.quorum.ready() else { return Ok(None) };
        ready.messages.drain(..).for_each(|message| send(self.with_state(message, records)));
        self.persist(&ready)?;
        let persisted = self.quorum.persisted();
        persisted.messages.into_iter().for_each(|message| send(self.with_state(message, records)));
        ready.committed.extend(persisted.committed);
        if let Some(entry) = ready.committed.iter().rfind(|entry| entry.members().is_some()) {
            self.vote_file.adopt(entry.index, self.quorum.members())?;
        }
        Ok(Some(ready.committed))
    }

    /// A snapshot takes the state with it.
    fn with_state(&self, mut message: Message, records: Records<'_>) -> Message {
        if let Some(Image { mark, members, bytes }) = &mut message.image {
            let end_offset = self.end_of(mark.index);
            *bytes = snapshot::encode(*mark, end_offset, members, records(), self.opened_ms);
        }
        message
    }

    fn persist(&mut self, ready: &Ready) -> Result<(), RaftLogError> {
        if let Some(image) = &ready.image {
            self.install(image)?;
        }
        if let Some(index) = ready.truncate_from {
            self.truncate_from(index)?;
        }
        for entry in &ready.entries {
            self.append(entry)?;
        }
        if ready.must_sync {
            if !self.planted.has(Bug::CommitBeforeSync) {
                sync(&mut self.log)?;
            }
            if let Some(hard_state) = ready.hard_state {
                self.vote_file.vote(hard_state, self.quorum.members())?;
            }
        }
        Ok(())
    }

    /// Closes the files; everything that was promised is on disk already.
    pub fn close(self) -> Result<(), RaftLogError> {
        self.log.close(true)?;
        Ok(())
    }

    fn append(&mut self, entry: &Entry) -> Result<(), RaftLogError> {
        assert_eq!(
            entry.index,
            self.first_index + self.starts.len() as u64,
            "entries are appended without gaps"
        );
        let start = self.log_end_offset();
        let batch = batches::encode(entry, start, self.quorum.leader(), self.opened_ms);
        self.log.append_as_follower(&batch)?;
        self.starts.push_back(start);
        self.grown_bytes += record_bytes(entry);
        Ok(())
    }

    fn truncate_from(&mut self, index: u64) -> Result<(), RaftLogError> {
        let keep = self.place(index);
        if let Some(&start) = self.starts.get(keep) {
            self.log.truncate_to(start)?;
            self.starts.truncate(keep);
        }
        Ok(())
    }

    /// Where `index` stands in `starts`.
    fn place(&self, index: u64) -> usize {
        usize::try_from(index - self.first_index).expect("entries are counted in memory")
    }

    /// The offset behind an entry.
    fn end_of(&self, index: u64) -> Offset {
        self.starts.get(self.place(index + 1)).copied().unwrap_or_else(|| self.log_end_offset())
    }
}

/// Terms and members are not counted: a cluster that only starts and stops writes no snapshots.
fn record_bytes(entry: &Entry) -> u64 {
    match &entry.payload {
        Payload::Records(batch) => batch.len() as u64,
        Payload::TermStart | Payload::Members(_) => 0,
    }
}

fn sync(log: &mut Log) -> Result<(), RaftLogError> {
    if let Some(job) = log.begin_flush() {
        let done = job.run();
        let refused = done.refused().map(RaftLogError::flush_refused);
        log.end_flush(done)?;
        refused.map_or(Ok(()), Err)?;
    }
    Ok(())
}

/// The term of an entry as Kafka's files know it.
fn epoch_of(term: u64) -> LeaderEpoch {
    LeaderEpoch(i32::try_from(term).expect("2 billion elections do not happen to one cluster"))
}

#[cfg(test)]
mod tests;
