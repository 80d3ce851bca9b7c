//! Faults planted into a genuine history, to show that the checker would have seen them.
//!
//! A verdict of "nothing lost" is worth what the checker can see; so every test first spoils a copy of its own history in
//! each of these ways and demands that the checker names the fault.

use super::{Anomaly, History, Outcome, Placed, check};

/// A way to spoil a history that was sound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// An acknowledged record is missing from the end of the log (cut too much at recovery).
    AckedRecordCut,
    /// A retried record was appended again (producer state forgotten at a restart or a change of leaders).
    RetryAppendedAgain,
    /// One offset was given to two records.
    OffsetReused,
    /// Two neighbouring records of one writer changed places (pipelined appends overtook each other).
    NeighboursSwapped,
    /// A record was acknowledged at an offset that is not its own.
    AckedElsewhere,
}

pub const FAULTS: [Fault; 5] = [
    Fault::AckedRecordCut,
    Fault::RetryAppendedAgain,
    Fault::OffsetReused,
    Fault::NeighboursSwapped,
    Fault::AckedElsewhere,
];

/// Further than any log goes.
const FAR: i64 = 1 << 40;

/// The spoiled copy, or a sentence if the history is too small to be spoiled that way.
pub fn plant(history: &History, fault: Fault) -> Result<History, String> {
    let done = history.iter().filter(|(_, op, ..)| op.outcome == Outcome::Done);
    let acked = *done.flat_map(|(_, _, sends, _)| sends).last().ok_or("nothing was acknowledged")?;
    let (first, second) = neighbours(history).ok_or("no two neighbours of one writer were read")?;
    let is =
        |record: &Placed, other: &Placed| (record.partition, record.value) == (other.partition, other.value);
    Ok(history.edited(|record, is_read| match fault {
        Fault::AckedRecordCut => (!is_read || !is(record, &acked)).then_some(*record),
        Fault::RetryAppendedAgain if is_read && is(record, &second) => {
            Some(Placed { value: first.value, ..*record })
        }
        Fault::OffsetReused if !is_read && is(record, &first) => {
            Some(Placed { offset: second.offset, ..*record })
        }
        Fault::NeighboursSwapped if is(record, &first) => Some(Placed { offset: second.offset, ..*record }),
        Fault::NeighboursSwapped if is(record, &second) => Some(Placed { offset: first.offset, ..*record }),
        Fault::AckedElsewhere if !is_read && is(record, &first) => {
            Some(Placed { offset: second.offset + FAR, ..*record })
        }
        _ => Some(*record),
    }))
}

/// Two records of one writer, in the order in which they were sent and read.
fn neighbours(history: &History) -> Option<(Placed, Placed)> {
    let reads = history.reads();
    let place = |record: &Placed| (record.partition, record.value.writer);
    reads.iter().enumerate().find_map(|(at, first)| {
        let next =
            reads[at + 1..].iter().find(|next| place(next) == place(first) && next.value > first.value);
        next.map(|second| (*first, *second))
    })
}

/// Demands that every planted fault is seen, as what it is.
pub fn prove_the_checker(history: &History) -> Result<(), String> {
    for fault in FAULTS {
        let anomalies = check(&plant(history, fault)?);
        let is_seen = anomalies.iter().any(|anomaly| match fault {
            Fault::AckedRecordCut => matches!(anomaly, Anomaly::Lost(_)),
            Fault::RetryAppendedAgain => matches!(anomaly, Anomaly::Duplicated { .. }),
            Fault::OffsetReused => matches!(anomaly, Anomaly::Reused { .. }),
            Fault::NeighboursSwapped => matches!(anomaly, Anomaly::Reordered { .. }),
            Fault::AckedElsewhere => matches!(anomaly, Anomaly::Moved { .. }),
        });
        if !is_seen {
            let some: Vec<&Anomaly> = anomalies.iter().take(10).collect();
            return Err(format!("the checker did not see {fault:?}: {some:?}"));
        }
    }
    Ok(())
}
