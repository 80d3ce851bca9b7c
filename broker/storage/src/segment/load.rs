//! What is learnt of a segment that an earlier process left, without reading it all.
//!
//! Index files say where batches are; their last entries are compared with the `.log` file, and the headers behind them
//! are walked. `None` always means that they do not fit: then the batches alone must tell. Called by recovery.

use std::io;
use std::path::Path;
use std::sync::Arc;

use logspine_protocol::types::Offset;

use super::{Segment, State};
use crate::disk::{Disk, DiskFile};
use crate::error::{StorageError, io_at};
use crate::index::{self, OffsetIndex};
use crate::names;
use crate::time_index::{self, TimeIndex};
use crate::walk::{Look, Walk};

/// The last offset of an indexed batch, and its position.
type Entry = (Offset, u32);

impl Segment {
    /// A segment that another one follows, and the offset after its last batch. That is read from the last entry of the
    /// index, and from the headers behind it only where that entry is not of the last batch.
    pub fn load_sealed(
        disk: &Arc<dyn Disk>,
        dir: &Arc<Path>,
        base_offset: Offset,
        next_base: Offset,
        now_ms: i64,
    ) -> Result<Option<(Segment, Offset)>, StorageError> {
        let segment = Segment::with_state(disk, dir, base_offset, State::empty(base_offset), now_ms);
        let file = segment.file()?;
        let size_bytes = file.len_bytes().map_err(io_at("measure", &segment.path(names::LOG)))?;
        let Ok(Some((mut state, last_entry))) = segment.load_indexes(size_bytes) else { return Ok(None) };
        let end_offset = match last_entry {
            Some((last, _)) if last + 1 == next_base => Some(next_base),
            entry => end_behind(&*file, entry, size_bytes, next_base),
        };
        segment.close_if_sealed();
        state.end_offset = next_base;
        state.size_bytes = size_bytes;
        segment.change(|current| *current = state);
        Ok(end_offset.map(|end_offset| (segment, end_offset)))
    }

    /// The last segment of a log that was closed: the headers behind the last entry lead to the end of the file.
    pub fn load_last(
        disk: &Arc<dyn Disk>,
        dir: &Arc<Path>,
        base_offset: Offset,
        now_ms: i64,
    ) -> Result<Option<Segment>, StorageError> {
        let segment = Segment::with_state(disk, dir, base_offset, State::empty(base_offset), now_ms);
        let file = segment.file()?;
        let size_bytes = file.len_bytes().map_err(io_at("measure", &segment.path(names::LOG)))?;
        let Ok(Some((mut state, last_entry))) = segment.load_indexes(size_bytes) else { return Ok(None) };
        let start = last_entry.map_or(0, |(_, position)| u64::from(position));
        let is_known = segment.load_tail(&*file, &mut state, start, size_bytes);
        segment.close_if_sealed();
        segment.change(|current| *current = state);
        Ok(is_known.then_some(segment))
    }

    fn load_indexes(&self, size_bytes: u64) -> io::Result<Option<(State, Option<Entry>)>> {
        let mut state = State::empty(self.base_offset);
        if size_bytes == 0 {
            return Ok(Some((state, None)));
        }
        let (index_file, time_file) = (self.open_index(names::INDEX)?, self.open_index(names::TIME_INDEX)?);
        let (index_len, time_len) = (index_file.len_bytes()?, time_file.len_bytes()?);
        if index_len % index::ENTRY_LEN != 0 || time_len % time_index::ENTRY_LEN != 0 {
            return Ok(None);
        }
        state.index = OffsetIndex::new(self.base_offset, (index_len / index::ENTRY_LEN) as u32);
        let entries = time_len / time_index::ENTRY_LEN;
        let last = match entries {
            0 => None,
            entries => Some(time_index::read_entry(&*time_file, entries - 1, self.base_offset)?),
        };
        state.time_index = TimeIndex::new(self.base_offset, entries as u32, last);
        state.max_timestamp = last;
        state.max_is_hint = true;
        // An entry that leads beyond the end of the file: one of the two was cut.
        let last = state.index.last_entry_in_file(&*index_file)?;
        Ok(last.is_none_or(|(_, position)| u64::from(position) < size_bytes).then_some((state, last)))
    }

    /// Walks the headers from a position on. False: they do not lead to the end of the file.
    fn load_tail(&self, file: &dyn DiskFile, state: &mut State, start: u64, size_bytes: u64) -> bool {
        let mut first = Walk::new(file, Look::Headers, 0, size_bytes);
        state.first_timestamp = match first.next() {
            // Under another segment's name.
            Ok(Some(found)) if found.header.base_offset() < self.base_offset => return false,
            Ok(found) => found.map(|found| found.header.max_timestamp()),
            Err(_) => return false,
        };
        state.size_bytes = start;
        state.max_is_hint &= start > 0;
        if !state.max_is_hint {
            state.max_timestamp = None;
        }
        let mut walk = Walk::new(file, Look::Headers, start, size_bytes);
        // No entry for what is walked here: the file has one for `start` already and the rest is below the interval.
        loop {
            match walk.next() {
                Ok(None) => return state.size_bytes == size_bytes,
                Ok(Some(found)) if found.header.base_offset() >= state.end_offset => {
                    state.push(&found.header, i32::MAX);
                }
                Ok(Some(_)) | Err(_) => return false,
            }
        }
    }

    /// What the index files tell of the batches below `offset`. The state ends where the last batch begins that they
    /// name: from there on the batches themselves have to be read.
    pub fn load_below(&self, offset: Offset) -> io::Result<Option<State>> {
        let file = self.file().map_err(io::Error::other)?;
        let size_bytes = file.len_bytes()?;
        let index_file = self.open_index(names::INDEX)?;
        let (index, last_entry) = OffsetIndex::rising_below(&*index_file, self.base_offset, offset)?;
        let Some((last, position)) = last_entry else { return Ok(None) };
        let Some(header_base) = base_of(&*file, (last, position), size_bytes) else { return Ok(None) };
        let mut state = State::empty(self.base_offset);
        state.index = index;
        state.time_index =
            TimeIndex::rising_to(&*self.open_index(names::TIME_INDEX)?, self.base_offset, last)?;
        state.max_timestamp = state.time_index.last();
        state.max_is_hint = true;
        state.end_offset = header_base;
        state.size_bytes = u64::from(position);
        let mut first = Walk::new(&*file, Look::Headers, 0, size_bytes);
        state.first_timestamp = first.next().ok().flatten().map(|found| found.header.max_timestamp());
        Ok(state.first_timestamp.is_some().then_some(state))
    }

    /// The last entry of the index file, true or not.
    pub fn last_index_entry(&self) -> Option<Entry> {
        let file = self.open_index(names::INDEX).ok()?;
        let entries = file.len_bytes().ok()? / index::ENTRY_LEN;
        OffsetIndex::new(self.base_offset, entries as u32).last_entry_in_file(&*file).ok()?
    }
}

/// The base offset of the batch that an entry leads to, if it is true.
fn base_of(file: &dyn DiskFile, (last, position): Entry, size_bytes: u64) -> Option<Offset> {
    let mut walk = Walk::new(file, Look::Headers, u64::from(position), size_bytes);
    let found = walk.next().ok()??;
    (found.header.last_offset() == last).then(|| found.header.base_offset())
}

/// The offset after the last batch, from the one that an entry names on. `None` if the entry is not true; where a header
/// cannot be read, whoever reads there is told, and the segment ends at `next_base`.
fn end_behind(
    file: &dyn DiskFile,
    entry: Option<Entry>,
    size_bytes: u64,
    next_base: Offset,
) -> Option<Offset> {
    let start = match entry {
        Some(entry) => base_of(file, entry, size_bytes).map(|_| u64::from(entry.1))?,
        None => 0,
    };
    let mut walk = Walk::new(file, Look::Headers, start, size_bytes);
    let mut end_offset = next_base;
    loop {
        match walk.next() {
            Ok(Some(found)) => end_offset = found.header.next_offset(),
            Ok(None) => return Some(end_offset),
            Err(_) => return Some(next_base),
        }
    }
}
