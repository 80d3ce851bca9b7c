//! Three brokers in networks of their own, clients of three languages, and faults that are proven to have bitten.
//!
//! `story` tells the whole: it starts a cluster (`cluster`, `node`, `peer`) and its load (`clients`, `told`), strikes
//! (`nemesis`, `cuts`), heals, and hands what clients were told to the checker. The same files start Apache Kafka and
//! Logspine. Used by the `chaos_*` tests and `cargo xtask chaos`.

pub mod clients;
pub mod cluster;
pub mod cuts;
pub mod nemesis;
pub mod network;
pub mod node;
pub mod peer;
pub mod story;
pub mod told;
pub mod view;

use rustix::time::{ClockId, clock_gettime};

/// The clock that all processes of the machine share and nobody sets.
pub fn now_ns() -> u64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec as u64 * 1_000_000_000 + now.tv_nsec as u64
}
