//! Judges what clients were told by a cluster: nothing acknowledged may be lost, doubled or moved, and nobody may see
//! a log in another order than everybody else.
//!
//! The rules are those of Jepsen's kafka workload, and some that it lacks: an offset beyond all that were known
//! when a send began, bytes that are equal on all replicas (`replicas`), group offsets that only a commit changes
//! (`commits`), the time until a partition acknowledges again (`healing`). Pure, and linear but for sorting what is nearly
//! sorted. What Kafka allows is no anomaly: write cycles, and records of others between those of one transaction.
//! Shown planted faults before each verdict (`planted`).

pub mod commits;
mod cycles;
pub mod healing;
pub mod history;
mod logs;
pub mod observed;
mod order;
pub mod planted;
mod records;
pub mod replicas;
#[cfg(test)]
mod tests;

pub use history::{History, LAST_READER, NEVER, NOT_TOLD, Outcome, Placed, Value};
use logs::Logs;

/// One broken promise, with the facts that show it. Operations are named by their number in the history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Anomaly {
    /// Nothing was acknowledged, or nobody read everything at the end.
    ProvesNothing,
    /// The load is to blame: a value must be unique.
    SentTwice { partition: u32, value: Value },
    /// Acknowledged, or seen by somebody, and not there at the end.
    Lost(Placed),
    /// Acknowledged at one offset, read at another.
    Moved { acked: Placed, read_at: i64 },
    /// Read at two offsets.
    Duplicated { partition: u32, value: Value, offsets: (i64, i64) },
    /// One offset held two values.
    Reused { partition: u32, offset: i64, values: (Value, Value) },
    /// Read, although its writer was refused.
    Aborted { read: Placed, by: usize },
    /// A transaction read what it had written itself and not yet committed.
    Uncommitted { read: Placed, by: usize },
    /// Read, but nobody sent it.
    Phantom { read: Placed, by: usize },
    /// A consumer passed over records that others saw.
    Skipped { by: usize, partition: u32, offsets: (i64, i64) },
    /// A consumer was given a record again, or an earlier one.
    Rewound { by: usize, partition: u32, offsets: (i64, i64) },
    /// A later send of the same writer stands before an earlier one.
    Reordered { by: usize, partition: u32, offsets: (i64, i64) },
    /// Sent when a greater offset was known already.
    Backdated { sent: Placed, known: Placed },
    /// Read before it was sent.
    Foretold(Placed),
    /// Each of these operations saw the one before it, or began after its end; and so did the first with the last.
    Cycle(Vec<usize>),
    /// Nothing is known of offsets that something must have taken.
    Gap { partition: u32, from: i64, to: i64 },
}

/// Every anomaly of the history; empty means that all promises held.
pub fn check(history: &History) -> Vec<Anomaly> {
    let logs = Logs::of(history);
    let rules = [records::written, records::placed, records::read, order::of_reads, order::of_sends];
    let mut anomalies: Vec<Anomaly> = rules.iter().flat_map(|rule| rule(history, &logs)).collect();
    anomalies.extend(order::in_time(history, &logs));
    anomalies.extend(cycles::find(history, &logs).map(Anomaly::Cycle));
    anomalies
}
