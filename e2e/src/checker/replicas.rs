//! Replicas of a partition at rest hold the same bytes: batch for batch, with offsets and epochs.
//!
//! Where segments begin is each broker's own affair, so that the files are joined before they are compared.

use std::io;
use std::path::Path;

use logspine_protocol::batch::{BatchView, iter_batches};

/// The first batch in which a replica differs from the first one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Differs {
    /// Which of the replicas.
    pub replica: usize,
    /// What the first one holds, and what this one: base offset and epoch of the batch, or nothing any more.
    pub first: Option<(i64, i32)>,
    pub this: Option<(i64, i32)>,
}

/// Compares whole logs; what is no batch ends one.
pub fn compare(replicas: &[Vec<u8>]) -> Vec<Differs> {
    let Some((first, others)) = replicas.split_first() else { return Vec::new() };
    (1..).zip(others).filter_map(|(replica, log)| difference(replica, first, log)).collect()
}

fn difference(replica: usize, first: &[u8], this: &[u8]) -> Option<Differs> {
    let (mut ours, mut theirs) =
        (iter_batches(first).map_while(Result::ok), iter_batches(this).map_while(Result::ok));
    let name = |batch: BatchView<'_>| (batch.base_offset().0, batch.partition_leader_epoch().0);
    loop {
        match (ours.next(), theirs.next()) {
            (None, None) => return None,
            (Some(ours), Some(theirs)) if ours.bytes() == theirs.bytes() => {}
            (ours, theirs) => {
                return Some(Differs { replica, first: ours.map(name), this: theirs.map(name) });
            }
        }
    }
}

/// The log of a partition's directory, segment after segment.
pub fn read_log(partition_dir: &Path) -> io::Result<Vec<u8>> {
    let entries = std::fs::read_dir(partition_dir)?.collect::<io::Result<Vec<_>>>()?;
    let mut segments: Vec<_> = entries.into_iter().map(|entry| entry.path()).collect();
    segments.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    segments.sort();
    let mut log = Vec::new();
    for segment in segments {
        log.extend(std::fs::read(segment)?);
    }
    Ok(log)
}
