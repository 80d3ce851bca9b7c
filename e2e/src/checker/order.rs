//! Everybody sees one order: consumers go along the log, a writer's records stand behind each other, and time agrees.

use std::collections::HashMap;

use super::Anomaly;
use super::history::{History, Outcome, Placed};
use super::logs::{Log, Logs, Place};

/// Where a process stands in a partition.
struct Cursor {
    op: usize,
    rank: u32,
    /// Where the last operation that moved the process left it.
    kept: Option<u32>,
}

/// A step of a process from one of its records to its next one in the same partition.
struct Step<'l> {
    by: usize,
    partition: u32,
    log: &'l Log,
    from: u32,
    to: u32,
}

impl Step<'_> {
    fn offsets(&self) -> (i64, i64) {
        let offset =
            |rank| self.log.places[self.log.places.partition_point(|place| place.rank < rank)].offset;
        (offset(self.from), offset(self.to))
    }
}

/// Walks every process along the partitions. An operation goes on where the last one ended that moves the process.
fn walk<'l>(
    history: &History,
    logs: &'l Logs,
    records: impl for<'r> Fn(Outcome, &'r [Placed], &'r [Placed]) -> &'r [Placed],
    moves: impl Fn(Outcome) -> bool,
    mut judge: impl FnMut(Step<'l>),
) {
    let mut cursors: HashMap<(u32, u32), Cursor> = HashMap::new();
    for (by, op, sends, reads) in history.iter() {
        for record in records(op.outcome, sends, reads) {
            let (partition, log) = (record.partition, logs.log(record.partition));
            let Some(to) = log.rank(record) else { continue };
            let Some(cursor) = cursors.get_mut(&(op.process, partition)) else {
                cursors.insert((op.process, partition), Cursor { op: by, rank: to, kept: None });
                continue;
            };
            let from = if cursor.op == by {
                Some(cursor.rank)
            } else {
                if moves(history.ops()[cursor.op].outcome) {
                    cursor.kept = Some(cursor.rank);
                }
                cursor.kept
            };
            (cursor.op, cursor.rank) = (by, to);
            if let Some(from) = from {
                judge(Step { by, partition, log, from, to });
            }
        }
    }
}

/// A consumer passes over nothing and goes back to nothing, but after a transaction that failed.
pub fn of_reads(history: &History, logs: &Logs) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    let moves = |outcome| outcome == Outcome::Done;
    walk(
        history,
        logs,
        |_, _, reads| reads,
        moves,
        |step| {
            let (by, partition) = (step.by, step.partition);
            if step.to > step.from + 1 {
                anomalies.push(Anomaly::Skipped { by, partition, offsets: step.offsets() });
            } else if step.to <= step.from {
                anomalies.push(Anomaly::Rewound { by, partition, offsets: step.offsets() });
            }
        },
    );
    anomalies
}

/// What a writer sent later stands behind. Records of others may stand between, also within a transaction.
pub fn of_sends(history: &History, logs: &Logs) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    fn sent<'r>(outcome: Outcome, sends: &'r [Placed], _: &'r [Placed]) -> &'r [Placed] {
        if outcome == Outcome::Refused { &[] } else { sends }
    }
    walk(
        history,
        logs,
        sent,
        |_| true,
        |step| {
            if step.to <= step.from {
                let (by, partition) = (step.by, step.partition);
                anomalies.push(Anomaly::Reordered { by, partition, offsets: step.offsets() });
            }
        },
    );
    anomalies
}

/// A send gets an offset behind all that somebody knew before it began, and nobody reads what is not yet sent.
pub fn in_time(history: &History, logs: &Logs) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for (partition, log) in (0..).zip(&logs.logs) {
        let told = |place: &Place| Placed { partition, offset: place.offset, value: place.value };
        // Of all places behind, the one that was known first.
        let mut known: Option<&Place> = None;
        for place in log.places.iter().rev() {
            let Some(writer) = log.writer(&place.value) else { continue };
            let sent_ns = history.ops()[writer].invoked_ns;
            if place.known_ns < sent_ns {
                anomalies.push(Anomaly::Foretold(told(place)));
            }
            if let Some(known) = known.filter(|known| known.known_ns < sent_ns && known.offset > place.offset)
            {
                anomalies.push(Anomaly::Backdated { sent: told(place), known: told(known) });
            }
            if known.is_none_or(|known| place.known_ns < known.known_ns) {
                known = Some(place);
            }
        }
    }
    anomalies
}
