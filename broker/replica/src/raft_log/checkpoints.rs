//! Snapshots on disk: `<end offset>-<epoch>.checkpoint` beside the segments of the log.
//!
//! A new one is whole and durable before anything that it covers goes. The one before it stays with the log behind it: if the
//! newest does not read back, it is set aside and the older one tells the same. Kafka: `Snapshots`, `FileRawSnapshotWriter`.

use std::path::Path;

use logspine_protocol::types::Offset;
use logspine_storage::disk::{self, Disk};
use logspine_storage::{StorageError, aside};

use logspine_cluster::quorum::Image;

use super::snapshot::{self, Snapshot};
use super::{RaftLog, RaftLogError, Records, epoch_of, sync};
use crate::planted::Bug;

const SUFFIX: &str = ".checkpoint";
/// What `disk::replace_file` adds to the name of new content, and a crash leaves.
const UNFINISHED: &str = ".checkpoint.tmp";

/// The newest one that reads back.
pub(super) fn newest(disk: &dyn Disk, dir: &Path) -> Result<Option<Snapshot>, RaftLogError> {
    let names = disk.names(dir).map_err(|source| io("list", dir, source))?;
    for unfinished in names.iter().filter(|name| name.ends_with(UNFINISHED)) {
        let path = dir.join(unfinished);
        disk.remove_file(&path).map_err(|source| io("remove", &path, source))?;
    }
    for name in names.iter().filter(|name| end_offset(name).is_some()).rev() {
        let path = dir.join(name);
        let bytes = disk::read_file(disk, &path).map_err(|source| io("read", &path, source))?;
        match snapshot::decode(&bytes.unwrap_or_default()) {
            Ok(snapshot) if file_name(snapshot.end_offset, snapshot.mark.term) == *name => {
                return Ok(Some(snapshot));
            }
            Ok(_) => aside::move_aside(disk, &path, 0, "it ends elsewhere than its name says")?,
            Err(reason) => aside::move_aside(disk, &path, 0, reason)?,
        };
    }
    Ok(None)
}

/// Durable when it returns.
fn write(disk: &dyn Disk, dir: &Path, name: &str, bytes: &[u8]) -> Result<(), RaftLogError> {
    let path = dir.join(name);
    disk::replace_file(disk, &path, bytes).map_err(|source| io("write", &path, source))
}

/// Removes those that end before `offset`.
fn remove_before(disk: &dyn Disk, dir: &Path, offset: Offset) -> Result<(), RaftLogError> {
    let names = disk.names(dir).map_err(|source| io("list", dir, source))?;
    for name in names.iter().filter(|name| end_offset(name).is_some_and(|end| end < offset)) {
        let path = dir.join(name);
        disk.remove_file(&path).map_err(|source| io("remove", &path, source))?;
    }
    Ok(())
}

impl RaftLog {
    /// Writes a snapshot if the log has grown enough since the last one, and lets go what the one before it covers.
    pub(crate) fn snapshot_if_due(&mut self, records: Records<'_>) -> Result<(), RaftLogError> {
        if self.grown_bytes < self.snapshot_interval_bytes {
            return Ok(());
        }
        // A disk that refuses it is asked again when the log has grown by as much once more.
        self.grown_bytes = 0;
        let mut mark = self.quorum.applied();
        if self.planted.has(Bug::SnapshotAheadOfState) {
            mark.index = self.quorum.last_index();
        }
        let end_offset = self.end_of(mark.index);
        let members = self.quorum.members();
        let bytes = snapshot::encode(mark, end_offset, members, records(), self.opened_ms);
        let before = std::mem::replace(&mut self.covered, end_offset);
        if self.planted.has(Bug::LogGoneBeforeSnapshot) {
            self.forget_before(end_offset)?;
        }
        write(&*self.disk, self.log.dir(), &file_name(end_offset, mark.term), &bytes)?;
        self.forget_before(before)
    }

    fn forget_before(&mut self, offset: Offset) -> Result<(), RaftLogError> {
        self.log.advance_log_start(offset)?;
        self.log.enforce_retention(self.opened_ms, offset)?;
        for unlink in self.log.take_unlinks(self.opened_ms) {
            unlink.run()?;
        }
        remove_before(&*self.disk, self.log.dir(), offset)?;
        let covered = self.starts.partition_point(|start| *start < offset);
        self.starts.drain(..covered);
        self.first_index += covered as u64;
        self.quorum.compact(self.first_index - 1);
        Ok(())
    }

    /// A leader's snapshot takes the place of the log. It is durable first: a crash in between leaves the old log or the new one,
    /// and a start finishes what was begun.
    pub(super) fn install(&mut self, image: &Image) -> Result<(), RaftLogError> {
        let snapshot = snapshot::decode(&image.bytes).map_err(|reason| RaftLogError::Snapshot { reason })?;
        let name = file_name(snapshot.end_offset, snapshot.mark.term);
        write(&*self.disk, self.log.dir(), &name, &image.bytes)?;
        self.log.truncate_fully_and_start_at(snapshot.end_offset)?;
        sync(&mut self.log)?;
        remove_before(&*self.disk, self.log.dir(), snapshot.end_offset)?;
        self.starts.clear();
        (self.first_index, self.covered) = (snapshot.mark.index + 1, snapshot.end_offset);
        self.grown_bytes = 0;
        self.restored = Some(snapshot);
        Ok(())
    }
}

fn file_name(end_offset: Offset, term: u64) -> String {
    format!("{:020}-{:010}{SUFFIX}", end_offset.0, epoch_of(term).0)
}

fn end_offset(name: &str) -> Option<Offset> {
    let (offset, epoch) = name.strip_suffix(SUFFIX)?.split_once('-')?;
    let is_number =
        |text: &str, digits| text.len() == digits && text.bytes().all(|byte| byte.is_ascii_digit());
    (is_number(offset, 20) && is_number(epoch, 10)).then(|| offset.parse().ok().map(Offset))?
}

fn io(action: &'static str, path: &Path, source: std::io::Error) -> RaftLogError {
    StorageError::Io { action, path: path.to_path_buf(), source }.into()
}
