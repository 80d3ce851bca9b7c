//! Offsets that are missing between segments, or in front of the first: noticed, named, and refused to readers.
//!
//! A segment that was cut between two batches, or that is gone as a whole, leaves files that parse. Its neighbours tell: a
//! log that was never compacted has no gaps, so what a segment lacks up to the next one's base offset was lost. In
//! a log that is compacted, only an index entry that leads behind the end of the file proves it. The offsets around a
//! hole are served; a reader that comes to it gets an error instead of the next record that is left.

use logspine_protocol::types::Offset;

use crate::checkpoint;
use crate::epochs::Epochs;
use crate::error::Damage;
use crate::log::OpenLog;
use crate::names;
use crate::planted::Bug;
use crate::segment::Segment;

/// Whether the index of a segment knows a batch behind those that are in its file, which end at this offset and position.
pub(super) fn is_cut(segment: &Segment, (end, position): (Offset, u64), next_base: Offset) -> bool {
    let indexed = segment.last_index_entry();
    indexed.is_some_and(|(last, at)| u64::from(at) >= position && (end..next_base).contains(&last))
}

/// Compares where the batches of a segment end, offset and position, with where the next segment begins.
pub(super) fn behind(
    args: &OpenLog,
    segment: &Segment,
    (end, position): (Offset, u64),
    next_base: Offset,
    is_cut: bool,
) {
    let is_whole = end >= next_base || (!is_cut && may_have_gaps(args));
    if is_whole || args.config.planted.has(Bug::HolePassedOver) {
        return;
    }
    let reason = format!("the segment ends at offset {end}, the next one begins at {next_base}");
    let missing = Damage { path: segment.path(names::LOG), position, offset: end, reason };
    tracing::error!(damage = %missing, "records are missing; the offsets around them are served");
    // Nobody else sets it: the segment is new.
    let _ = segment.missing.set(missing);
}

/// Whether compaction is at work, or was: its checkpoint remembers a log for as long as there is one.
fn may_have_gaps(args: &OpenLog) -> bool {
    let data_dir = args.dir.parent().unwrap_or(&args.dir);
    let cleaned = || checkpoint::peek(&*args.disk, &data_dir.join(names::CLEANER_CHECKPOINT));
    args.config.cleanup_policy.compact
        || !matches!(cleaned(), Ok(Some(offsets)) if !offsets.contains_key(&(args.topic.clone(), args.partition.0)))
}

/// Where a log began when it was closed, if its first segment is gone since. After a crash nobody can tell that from retention,
/// whose last deletions no checkpoint knows yet.
pub(super) fn in_front(args: &OpenLog, epochs: &Epochs, first: &Segment) -> Option<(Offset, Damage)> {
    let first_epoch = epochs.entries().first()?;
    let log_start = args.log_start.max(first_epoch.start_offset);
    if !args.clean || log_start >= first.base_offset || args.config.planted.has(Bug::HolePassedOver) {
        return None;
    }
    let reason = format!("the log began here, its first segment begins at offset {}", first.base_offset);
    let path = names::segment_file(&args.dir, log_start, names::LOG);
    let missing = Damage { path, position: 0, offset: log_start, reason };
    tracing::error!(damage = %missing, "records are missing; what follows them is served");
    Some((log_start, missing))
}
