//! What a start reads, counted in bytes and not in time.
//!
//! After a crash that is what lies behind the last resume point, however long the segment is; after a clean stop
//! next to nothing. Each bound is first shown a log that breaks it.
#![allow(clippy::unwrap_used, reason = "in a test a panic is the report")]

mod support;

use std::sync::Arc;

use logspine_protocol::types::Offset;
use logspine_storage::sim_disk::SimDisk;
use logspine_storage::{Disk, Log, LogConfig, Recovered};
use support::*;

const BATCHES: i32 = 4_000;
const RECORDS: i32 = 10;
const INTERVAL_BYTES: u64 = 64 << 10;

fn config(resume_interval_bytes: u64) -> LogConfig {
    LogConfig { index_interval_bytes: 1_024, resume_interval_bytes, ..LogConfig::default() }
}

/// A log of one segment, flushed every ten batches, the last ten not; and its recovery point.
fn filled(config: &LogConfig) -> (SimDisk, Arc<dyn Disk>, Log) {
    let sim = SimDisk::new();
    let disk: Arc<dyn Disk> = Arc::new(sim.clone());
    let mut log = fresh(&disk, config);
    for number in 0..BATCHES {
        log.append_as_leader(&produced(7, 0, number * RECORDS, RECORDS as usize), EPOCH, NOW_MS).unwrap();
        if number % 10 == 9 && number + 1 < BATCHES {
            assert!(flush(&mut log));
        }
    }
    assert_eq!(log.reader().segment_count(), 1);
    (sim, disk, log)
}

/// Opens the log; how many bytes that read.
fn start(
    sim: &SimDisk,
    disk: &Arc<dyn Disk>,
    config: &LogConfig,
    recovery_point: Offset,
    clean: bool,
) -> (Log, Recovered, u64) {
    let before = sim.read_bytes();
    let (log, recovered) = reopen(disk, config, recovery_point, Offset(0), clean).unwrap();
    (log, recovered, sim.read_bytes() - before)
}

#[test]
fn after_a_crash_a_long_segment_is_read_from_its_last_resume_point_on() {
    let mut read = [0; 2];
    for (read, interval_bytes) in read.iter_mut().zip([u64::MAX, INTERVAL_BYTES]) {
        let config = config(interval_bytes);
        let (sim, disk, log) = filled(&config);
        let recovery_point = log.recovery_point();
        let (bytes, log_end) = (read_all(&log.reader(), log.log_end(), 1 << 20), log.log_end());
        drop(log);
        let (mut log, recovered, read_bytes) = start(&sim, &disk, &config, recovery_point, false);
        *read = read_bytes;
        assert_eq!((recovered.truncated_bytes, log.log_end()), (0, log_end));
        assert!(recovered.scanned_bytes <= read_bytes);
        assert_eq!(read_all(&log.reader(), log_end, 1_000), bytes);
        let retry = produced(7, 0, (BATCHES - 1) * RECORDS, RECORDS as usize);
        assert!(log.append_as_leader(&retry, EPOCH, NOW_MS).unwrap().duplicate);
        let next = produced(7, 0, BATCHES * RECORDS, RECORDS as usize);
        assert_eq!(log.append_as_leader(&next, EPOCH, NOW_MS).unwrap().first_offset, log_end);
    }
    let [whole, resumed] = read;
    assert!(whole > 800_000, "without resume points {whole} bytes are read: too few to show anything");
    // The interval, what was not flushed, the index files, and pieces of a walk at both ends.
    assert!(resumed < 2 * INTERVAL_BYTES + 32_000, "{resumed} bytes are read, {whole} without resume points");
    println!("FIGURE bytes read by a start after a crash: {resumed}, without resume points {whole}");
}

#[test]
fn a_start_after_a_clean_stop_reads_next_to_nothing_of_each_segment() {
    let config = LogConfig { segment_bytes: 100_000, ..config(u64::MAX) };
    let sim = SimDisk::new();
    let disk: Arc<dyn Disk> = Arc::new(sim.clone());
    let mut log = fresh(&disk, &config);
    for number in 0..BATCHES {
        log.append_as_leader(&produced(7, 0, number * RECORDS, RECORDS as usize), EPOCH, NOW_MS).unwrap();
    }
    let segments = log.reader().segment_count() as u64;
    assert!(segments >= 8);
    let end = log.close(true).unwrap();
    let (_, _, clean) = start(&sim, &disk, &config, end, true);
    let (_, _, unclean) = start(&sim, &disk, &config, Offset(0), false);
    assert!(unclean > 800_000, "a scan reads {unclean} bytes: too few to show anything");
    assert!(clean < segments * 9_000, "{clean} bytes are read of {segments} segments");
    println!("FIGURE bytes read by a start after a clean stop: {clean}, {segments} segments");
}
