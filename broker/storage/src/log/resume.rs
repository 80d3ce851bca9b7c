//! Resume points: places inside of a long active segment from which a scan after a crash can begin.
//!
//! The recovery point says up to where bytes are safe, but not what a scan would have learnt on its way there: where
//! batches are, and how far producers have come. So whenever the active segment has grown enough, a flush takes its new
//! index entries and a snapshot of the producers along, and both are durable before the recovery point passes them.
//! Nothing depends on them: a start that finds none reads the segment from its beginning (`recovery/resume.rs`). But a
//! snapshot inside of a segment vouches for the index files up to there: whoever cuts those takes it away before.

use logspine_protocol::types::Offset;

use super::Log;
use crate::error::{StorageError, io_at};
use crate::{names, recovery};

impl Log {
    /// Adds a resume point at the log end to what is dirty, if it is time for one.
    pub(super) fn leave_resume_point(&mut self) {
        if self.active.size_bytes() < self.resume_due_bytes {
            return;
        }
        self.count_resume_interval();
        if let Err(error) = self.write_resume_point() {
            // The disk is full, perhaps. Half a snapshot would have to be set aside by the next start.
            let _ = self.disk.remove_file(&names::segment_file(&self.dir, self.log_end(), names::SNAPSHOT));
            tracing::debug!(dir = %self.dir.display(), %error, "no resume point");
        }
    }

    /// The next one is due an interval from here.
    pub(super) fn count_resume_interval(&mut self) {
        self.resume_due_bytes = self.active.size_bytes().saturating_add(self.config.resume_interval_bytes);
    }

    /// Before the index files of the segment with this base offset are cut.
    pub(super) fn forget_resume_points(&self, base: Offset) -> Result<(), StorageError> {
        match recovery::remove_snapshots_after(&*self.disk, &self.dir, base)? {
            Some(_) => self.disk.sync_dir(&self.dir).map_err(io_at("sync", &self.dir)),
            None => Ok(()),
        }
    }

    fn write_resume_point(&mut self) -> Result<(), StorageError> {
        let indexes = self.active.write_indexes(false)?;
        self.dirty.files.extend(indexes);
        self.write_snapshot()?;
        recovery::remove_strays(&*self.disk, &self.dir, &self.reader.segments())
    }
}
