//! The library's view of the log: the entries that the disk holds, in memory.
//!
//! It is fed only from what the driver restored and from `Ready` values that the driver is told to persist, so
//! it never holds an entry that the disk was not asked to hold. Metadata is small (one entry per admin action),
//! and each snapshot shortens it. Who needs an older entry gets the driver's state as it is then, at `applied`.

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};

use super::convert;
use super::types::SnapshotMark;

pub(super) struct MemoryLog {
    hard_state: HardState,
    conf_state: ConfState,
    /// The entry before the first.
    base: SnapshotMark,
    /// `entries[i].index == base.index + 1 + i`.
    entries: Vec<Entry>,
    /// Where the driver's state stands.
    applied: SnapshotMark,
}

impl MemoryLog {
    /// The entries may begin before the snapshot, and then say less than a whole log: the first tells only its term.
    pub(super) fn new(
        hard_state: HardState,
        conf_state: ConfState,
        snapshot: SnapshotMark,
        mut entries: Vec<Entry>,
    ) -> Self {
        let base = match entries.first() {
            Some(first) if first.index == 1 => SnapshotMark::default(),
            Some(first) if first.index <= snapshot.index => {
                let first = entries.remove(0);
                SnapshotMark { index: first.index, term: first.term }
            }
            _ => snapshot,
        };
        Self { hard_state, conf_state, base, entries, applied: snapshot }
    }

    pub(super) fn first(&self) -> u64 {
        self.base.index + 1
    }

    pub(super) fn last(&self) -> u64 {
        self.base.index + self.entries.len() as u64
    }

    /// Appends `entries`, first dropping what they overwrite; says from which index on it dropped.
    pub(super) fn append(&mut self, entries: &[Entry]) -> Option<u64> {
        let first_new = entries.first()?.index;
        assert!(
            first_new >= self.first() && first_new <= self.last() + 1,
            "entry {first_new} does not touch the log, which spans {}..={}",
            self.first(),
            self.last()
        );
        let overwritten = (first_new <= self.last()).then_some(first_new);
        self.entries.truncate(self.position(first_new));
        self.entries.extend_from_slice(entries);
        overwritten
    }

    /// A leader's snapshot replaces everything.
    pub(super) fn install(&mut self, mark: SnapshotMark) {
        (self.base, self.applied) = (mark, mark);
        self.entries.clear();
    }

    /// The driver was given everything up to `index` to apply.
    pub(super) fn apply_to(&mut self, index: u64) {
        self.applied = self.mark(index);
    }

    /// A snapshot up to `index` was written here: the entries it covers are no longer needed.
    pub(super) fn compact(&mut self, index: u64) {
        if index > self.base.index {
            let base = self.mark(index);
            self.entries.drain(..=self.position(index));
            self.base = base;
        }
    }

    fn mark(&self, index: u64) -> SnapshotMark {
        let term =
            if index == self.base.index { self.base.term } else { self.entries[self.position(index)].term };
        SnapshotMark { index, term }
    }

    /// Where `index` stands in `entries`. The caller made sure that it is not covered by the snapshot.
    fn position(&self, index: u64) -> usize {
        usize::try_from(index - self.first()).expect("the entries are in memory, so their count is a usize")
    }
}

impl Storage for MemoryLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.conf_state.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_bytes: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low < self.first() {
            return Err(StorageError::Compacted.into());
        }
        assert!(high <= self.last() + 1, "entries up to {high} wanted, the last is {}", self.last());
        let bound_bytes = max_bytes.into().unwrap_or(u64::MAX);
        let mut used_bytes = 0u64;
        let wanted = &self.entries[self.position(low)..self.position(high)];
        let fitting = wanted.iter().enumerate().take_while(|(i, entry)| {
            used_bytes = used_bytes.saturating_add(entry.data.len() as u64);
            // The first always goes, however long: a log that cannot send an entry is stuck for good.
            *i == 0 || used_bytes <= bound_bytes
        });
        Ok(fitting.map(|(_, entry)| entry.clone()).collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index == self.base.index {
            return Ok(self.base.term);
        }
        if index < self.first() {
            return Err(StorageError::Compacted.into());
        }
        self.entries.get(self.position(index)).map(|e| e.term).ok_or_else(|| StorageError::Unavailable.into())
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.first())
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last())
    }

    fn snapshot(&self, request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        if self.applied.index == 0 || self.applied.index < request_index {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        // Who takes part is said where the snapshot leaves (`convert`).
        Ok(convert::to_raft_snapshot(self.applied, ConfState::default()))
    }
}
