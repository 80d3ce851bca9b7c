//! A sealed segment is cut between two batches, or goes as a whole, behind everybody's back, and the log is opened again.
//!
//! `holes`: it opens, and no read passes over what is missing: either the log ends there, or whoever comes to it is told.
//! Not for the first segment after a crash, which retention may have deleted, nor for logs that are compacted.

use std::path::{Path, PathBuf};

use logspine_protocol::batch::iter_batches;
use logspine_storage::sim_disk::{FaultCounts, Rng, SimDisk};
use logspine_storage::{Disk, LogConfig, LogReader};

use crate::model;
use crate::support::DATA_DIR;
use crate::workload;

/// Harms a copy of the disk.
pub fn one(disk: &SimDisk, config: &LogConfig, incarnation: u8, seed: u64) -> Result<FaultCounts, String> {
    let (disk, mut rng) = (disk.copy(), Rng::new(seed));
    let logs = logs(&disk);
    if logs.len() < 3 {
        return Ok(FaultCounts::default());
    }
    let (path, bytes) = &logs[1 + rng.below(logs.len() as u64 - 2) as usize];
    if rng.percent(50) {
        disk.remove_file(path).map_err(|error| error.to_string())?;
    } else {
        let batches = model::batches(bytes)?;
        let left = rng.below(batches.len().max(1) as u64) as usize;
        let left_bytes = batches[..left].iter().map(|batch| batch.bytes.len()).sum();
        disk.damage(path, |bytes| bytes.truncate(left_bytes)).map_err(|error| error.to_string())?;
    }
    let (_dir, log, _) = workload::start_and_flush(&disk, config, incarnation)
        .map_err(|error| format!("holes: it does not open: {error}"))?;
    for budget in [1, 1 << 20] {
        no_read_passes(&log.reader(), budget)
            .map_err(|error| format!("holes: {}: {error}", path.display()))?;
    }
    Ok(disk.fault_counts())
}

/// The `.log` files, by base offset.
fn logs(disk: &SimDisk) -> Vec<(PathBuf, Vec<u8>)> {
    let dir = Path::new(DATA_DIR).join("topic-0");
    let is_log =
        |path: &Path| path.parent() == Some(&dir) && path.extension().is_some_and(|end| end == "log");
    disk.dump().into_iter().filter(|(path, _)| is_log(path)).collect()
}

fn no_read_passes(reader: &LogReader, budget: u32) -> Result<(), String> {
    let (mut next, end) = (reader.log_start(), reader.log_end());
    while next < end {
        let Ok(slice) = reader.read(next, end, budget, true) else { return Ok(()) };
        let content = slice.to_vec().map_err(|error| error.to_string())?;
        if content.is_empty() {
            return Err(format!("nothing is served at {next}, and no reason given"));
        }
        for batch in iter_batches(&content) {
            let batch = batch.map_err(|error| error.to_string())?;
            if batch.base_offset() > next {
                return Err(format!("a reader at {next} is led to {}", batch.base_offset()));
            }
            next = batch.next_offset();
        }
    }
    Ok(())
}
