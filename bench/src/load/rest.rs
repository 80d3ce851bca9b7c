//! A broker that nobody asks for anything: what its partitions cost then.
//!
//! Invariants: the load's connections are closed before, so nothing is under way but the broker's own duties; memory counts
//! from before the topic was made. Called after `kblast produce --rest-seconds`.

use std::time::Duration;

use anyhow::Context as _;

use crate::observe::{Memory, Sample};
use crate::outcome::AtRest;

/// Watches the process for so long. `before` is its memory without the topic.
pub fn watch_at_rest(
    brokers: &[u32],
    seconds: f64,
    before: Memory,
    partitions: u32,
) -> anyhow::Result<AtRest> {
    let begun = Sample::take(brokers)?;
    std::thread::sleep(Duration::from_secs_f64(seconds));
    let observed = begun.until(&Sample::take(brokers)?, brokers)?;
    let cost = observed.broker.context("the broker was observed")?;
    let rss_bytes = cost.memory.rss_bytes;
    Ok(AtRest {
        seconds: observed.seconds,
        cpu_percent: 100.0 * cost.cpu_s / observed.seconds,
        rss_bytes,
        rss_bytes_per_partition: (rss_bytes as f64 - before.rss_bytes as f64) / f64::from(partitions),
    })
}
