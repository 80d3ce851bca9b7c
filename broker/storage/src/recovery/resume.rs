//! Where the scan of a segment begins: at the newest resume point that the recovery point has passed.
//!
//! `log/resume.rs` leaves them in long segments: a snapshot of the producers and index entries up to there, durable
//! before the recovery point passes them. They save time and nothing depends on them: a snapshot whose checksum is
//! wrong, or entries that do not lead to a batch, and the scan begins at an older point or with the segment.

use std::path::Path;
use std::sync::Arc;

use logspine_protocol::types::Offset;

use crate::disk::read_file;
use crate::log::OpenLog;
use crate::names;
use crate::planted::Bug;
use crate::producers::Producers;
use crate::segment::{Segment, State};

/// What need not be read again.
pub(super) struct ResumePoint {
    /// Below it the snapshot and the index of aborted transactions are believed.
    pub offset: Offset,
    /// The segment up to the batch where the scan begins.
    pub state: State,
}

/// The resume point of the segment with this base offset, if it has one.
pub(super) fn find(
    args: &OpenLog,
    dir: &Arc<Path>,
    base: Offset,
    file_names: &[String],
) -> Option<ResumePoint> {
    let is_too_late = args.config.planted.has(Bug::ScanBeginsTooLate);
    let passed = if is_too_late { Offset(i64::MAX) } else { args.recovery_point };
    let snapshot = |name: &String| match names::parse_segment_file(name)? {
        // Not at the recovery point: there a roll may have begun whose index files no flush has seen.
        (offset, names::SNAPSHOT) if offset > base && offset < passed => Some(offset),
        _ => None,
    };
    let mut snapshots: Vec<Offset> = file_names.iter().filter_map(snapshot).collect();
    snapshots.sort_unstable();
    let is_whole = |offset: &Offset| {
        let content = read_file(&*args.disk, &names::segment_file(dir, *offset, names::SNAPSHOT));
        matches!(content, Ok(Some(content)) if Producers::decode(&content).is_ok())
    };
    let offset = snapshots.into_iter().rev().find(is_whole)?;
    let segment = Segment::with_state(&args.disk, dir, base, State::empty(base), args.now_ms);
    let state = segment.load_below(offset).ok()??;
    Some(ResumePoint { offset, state })
}
