//! A segment that was cut between two batches, or is gone, is noticed at the next start, named, and never passed over.
//!
//! What is left of such a log parses, and a consumer that simply goes on would miss records and not know it. The
//! offsets before and behind a hole are served.
#![allow(clippy::unwrap_used, reason = "in a test a panic is the report")]

mod support;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use logspine_protocol::types::Offset;
use logspine_storage::config::CleanupPolicy;
use logspine_storage::sim_disk::SimDisk;
use logspine_storage::{Disk, LogConfig, LogDir, LogReader, ReadError};
use support::*;

const BATCHES: i64 = 60;

fn config() -> LogConfig {
    LogConfig { segment_bytes: 1_500, index_interval_bytes: 400, ..LogConfig::default() }
}

/// One record a batch, several segments, closed; and the base offsets of the segments.
fn filled() -> (SimDisk, Arc<dyn Disk>, Vec<i64>) {
    let sim = SimDisk::new();
    let disk: Arc<dyn Disk> = Arc::new(sim.clone());
    let mut log = fresh(&disk, &config());
    for tag in 0..BATCHES {
        log.append_as_leader(&batch(tag as u64, 1, 60), EPOCH, NOW_MS).unwrap();
    }
    assert_eq!(log.close(true).unwrap(), Offset(BATCHES));
    let names = disk.names(&Path::new(DATA_DIR).join("topic-0")).unwrap();
    let bases: Vec<i64> = names.iter().filter_map(|name| name.strip_suffix(".log")?.parse().ok()).collect();
    assert!(bases.len() >= 4, "{bases:?}");
    (sim, disk, bases)
}

fn file(base: i64, suffix: &str) -> PathBuf {
    Path::new(DATA_DIR).join("topic-0").join(format!("{base:020}.{suffix}"))
}

fn cut_by_batches(sim: &SimDisk, base: i64, batches: usize) {
    let len = batch(0, 1, 60).len();
    sim.damage(&file(base, "log"), |bytes| bytes.truncate(bytes.len() - batches * len)).unwrap();
}

fn take_away(sim: &SimDisk, base: i64) {
    for suffix in ["log", "index", "timeindex", "snapshot"] {
        // The first segment has no snapshot.
        let _ = sim.remove_file(&file(base, suffix));
    }
}

/// What a consumer gets that reads everything from each offset on its own.
fn served(reader: &LogReader) -> Vec<bool> {
    let read = |offset| match reader.read(Offset(offset), reader.log_end(), 1, true) {
        Ok(slice) => {
            assert_eq!(slice.first_offset, Offset(offset), "something else is served in its place");
            true
        }
        Err(ReadError::Damaged(_)) => false,
        Err(error) => panic!("at {offset}: {error}"),
    };
    (0..BATCHES).map(read).collect()
}

/// Starts twice on the same harm: the hole stays what it is.
fn finds_hole(
    disk: &Arc<dyn Disk>,
    config: &LogConfig,
    clean: bool,
    hole: std::ops::Range<i64>,
    named: &str,
) {
    for _ in 0..2 {
        let (log, _) = reopen(disk, config, Offset(BATCHES), Offset(0), clean).unwrap();
        let reader = log.reader();
        let expected: Vec<bool> = (0..BATCHES).map(|offset| !hole.contains(&offset)).collect();
        assert_eq!(served(&reader), expected, "a hole at {hole:?}, clean: {clean}");
        let damages = reader.damaged_batches();
        assert!(
            matches!(&damages[..], [only] if only.path.ends_with(named) && only.offset == Offset(hole.start)),
            "{damages:?}"
        );
    }
}

#[test]
fn a_sealed_segment_that_was_cut_between_two_batches_is_named_and_not_passed_over() {
    for batches in [1, 3, 8] {
        for clean in [true, false] {
            let (sim, disk, bases) = filled();
            cut_by_batches(&sim, bases[1], batches);
            let named = file(bases[1], "log");
            let hole = bases[2] - batches as i64..bases[2];
            finds_hole(&disk, &config(), clean, hole, named.file_name().unwrap().to_str().unwrap());
        }
    }
}

#[test]
fn a_segment_that_is_gone_is_missed_at_the_one_before_it() {
    for clean in [true, false] {
        let (sim, disk, bases) = filled();
        take_away(&sim, bases[2]);
        let named = file(bases[1], "log");
        finds_hole(&disk, &config(), clean, bases[2]..bases[3], named.file_name().unwrap().to_str().unwrap());
    }
}

#[test]
fn the_first_segment_is_missed_after_a_clean_stop() {
    let (sim, disk, bases) = filled();
    take_away(&sim, bases[0]);
    finds_hole(&disk, &config(), true, 0..bases[1], "00000000000000000000.log");
    // Whoever decides to go on without them moves the log start.
    let (mut log, _) = reopen(&disk, &config(), Offset(BATCHES), Offset(0), true).unwrap();
    assert!(log.advance_log_start(Offset(bases[1])).unwrap());
    assert_eq!(log.reader().damaged_batches(), []);
    assert!(!read_all(&log.reader(), Offset(BATCHES), 1_000).is_empty());
}

#[test]
fn gaps_of_a_log_that_is_compacted_or_was_are_no_holes_but_what_its_index_knows_is_missed() {
    let compacted = LogConfig { cleanup_policy: CleanupPolicy { delete: false, compact: true }, ..config() };
    let (sim, disk, bases) = filled();
    take_away(&sim, bases[2]);
    let passes = |config: &LogConfig| {
        let (log, _) = reopen(&disk, config, Offset(BATCHES), Offset(0), true).unwrap();
        let slice = log.reader().read(Offset(bases[2]), Offset(BATCHES), 1, true).unwrap();
        assert_eq!((slice.first_offset, log.reader().damaged_batches()), (Offset(bases[3]), Vec::new()));
    };
    passes(&compacted);
    let dir = LogDir::open(Arc::clone(&disk), Path::new(DATA_DIR)).unwrap();
    dir.write_cleaned("topic", 0, Offset(bases[3])).unwrap();
    passes(&config());

    let (sim, disk, bases) = filled();
    cut_by_batches(&sim, bases[1], 2);
    let (log, _) = reopen(&disk, &compacted, Offset(BATCHES), Offset(0), true).unwrap();
    assert!(log.reader().read(Offset(bases[2] - 1), Offset(BATCHES), 1, true).is_err());
}
