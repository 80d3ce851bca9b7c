//! The checker against known histories: a sound one, then one for each anomaly and for what only looks like one.

mod commits;
mod orders;
mod transactions;

use super::observed::Observed;
use super::planted::prove_the_checker;
use super::{Anomaly, History, LAST_READER, NOT_TOLD, Outcome, Placed, Value, check};
use Outcome::{Done, Refused, Unknown};

/// Record `number` of writer 0 in partition 0.
fn at(offset: i64, number: u32) -> Placed {
    Placed { partition: 0, offset, value: Value { writer: 0, number } }
}

fn value(number: u32) -> Value {
    Value { writer: 0, number }
}

/// The same record elsewhere.
fn in_partition(partition: u32, record: Placed) -> Placed {
    Placed { partition, ..record }
}

/// A history told operation by operation; each begins after the end of the one before it.
#[derive(Default, Clone)]
struct Told(History);

impl Told {
    fn op(mut self, process: u32, outcome: Outcome, sends: &[Placed], reads: &[Placed]) -> Told {
        let now_ns = self.0.len() as u64 * 10;
        self.0.push(process, outcome, (now_ns, now_ns + 5), sends, reads);
        self
    }

    fn sends(self, process: u32, outcome: Outcome, records: &[Placed]) -> Told {
        self.op(process, outcome, records, &[])
    }

    fn reads(self, process: u32, records: &[Placed]) -> Told {
        self.op(process, Done, &[], records)
    }

    /// Everything that is there at the end.
    fn ends_with(self, records: &[Placed]) -> Told {
        self.reads(LAST_READER, records)
    }

    fn with_gaps(mut self) -> Told {
        self.0.has_gaps = true;
        self
    }

    fn anomalies(&self) -> Vec<Anomaly> {
        check(&self.0)
    }
}

/// Two writers in two partitions; the last record was never answered, and is there.
fn sound() -> Told {
    let other = |offset, number| {
        let value = Value { writer: 1, number };
        Placed { partition: 1, offset, value }
    };
    Told::default()
        .sends(1, Done, &[at(0, 0)])
        .sends(2, Done, &[other(0, 0)])
        .reads(3, &[at(0, 0), other(0, 0)])
        .sends(1, Done, &[at(1, 1)])
        .sends(2, Done, &[other(1, 1)])
        .reads(3, &[at(1, 1)])
        .sends(1, Unknown, &[at(NOT_TOLD, 2)])
        .ends_with(&[at(0, 0), at(1, 1), at(2, 2), other(0, 0), other(1, 1)])
}

#[test]
fn a_sound_history_passes_and_every_planted_fault_is_seen() {
    assert_eq!(sound().anomalies(), []);
    assert_eq!(prove_the_checker(&sound().0), Ok(()));
}

#[test]
fn a_history_without_an_answer_or_without_a_last_reading_proves_nothing() {
    let unanswered = Told::default().sends(1, Unknown, &[at(NOT_TOLD, 0)]).ends_with(&[]);
    assert_eq!(unanswered.anomalies(), [Anomaly::ProvesNothing]);
    let unread = Told::default().sends(1, Done, &[at(0, 0)]).reads(2, &[at(0, 0)]);
    assert!(unread.anomalies().contains(&Anomaly::ProvesNothing));
}

#[test]
fn what_was_acknowledged_and_is_not_there_is_lost() {
    let told = Told::default().sends(1, Done, &[at(0, 0)]).sends(1, Done, &[at(1, 1)]);
    assert_eq!(told.clone().ends_with(&[at(0, 0)]).anomalies(), [Anomaly::Lost(at(1, 1))]);
    // Also if somebody had read it before it went.
    let seen = told.reads(2, &[at(0, 0), at(1, 1)]).ends_with(&[at(0, 0)]);
    assert_eq!(seen.anomalies(), [Anomaly::Lost(at(1, 1))]);
}

#[test]
fn what_nobody_answered_may_be_missing_until_somebody_has_seen_it() {
    let told = Told::default().sends(1, Done, &[at(0, 0)]).sends(1, Unknown, &[at(NOT_TOLD, 1)]);
    assert_eq!(told.clone().ends_with(&[at(0, 0)]).anomalies(), []);
    let seen = told.reads(2, &[at(0, 0), at(1, 1)]).ends_with(&[at(0, 0)]);
    assert_eq!(seen.anomalies(), [Anomaly::Lost(at(1, 1))]);
}

#[test]
fn an_offset_with_two_values_was_reused() {
    let told = Told::default().sends(1, Done, &[at(0, 0)]).sends(2, Done, &[at(0, 1)]).ends_with(&[at(0, 1)]);
    let reused = Anomaly::Reused { partition: 0, offset: 0, values: (value(0), value(1)) };
    assert_eq!(told.anomalies(), [Anomaly::Lost(at(0, 0)), reused]);
}

#[test]
fn the_offset_of_a_send_that_failed_for_all_we_know_conflicts_with_nothing() {
    let both = [at(0, 0), in_partition(1, at(NOT_TOLD, 1))];
    let told = Told::default().sends(1, Unknown, &both).sends(2, Done, &[at(0, 2)]);
    assert_eq!(told.clone().ends_with(&[at(0, 2)]).anomalies(), []);
    // Its other record was read: so it had committed, and the offset is told twice.
    let told = told.reads(3, &[in_partition(1, at(0, 1))]).ends_with(&[at(0, 2), in_partition(1, at(0, 1))]);
    let reused = Anomaly::Reused { partition: 0, offset: 0, values: (value(0), value(2)) };
    assert_eq!(told.anomalies(), [Anomaly::Lost(at(0, 0)), reused]);
}

#[test]
fn a_record_acknowledged_at_another_offset_has_moved() {
    let told = Told::default().sends(1, Done, &[at(0, 0)]).sends(2, Unknown, &[at(NOT_TOLD, 1)]);
    let told = told.ends_with(&[at(0, 1), at(1, 0)]);
    let reused = Anomaly::Reused { partition: 0, offset: 0, values: (value(0), value(1)) };
    assert_eq!(told.anomalies(), [reused, Anomaly::Moved { acked: at(0, 0), read_at: 1 }]);
}

#[test]
fn a_record_read_at_two_offsets_is_duplicated() {
    let told = Told::default().sends(1, Done, &[at(0, 0)]).ends_with(&[at(0, 0), at(1, 0)]);
    let duplicated = Anomaly::Duplicated { partition: 0, value: value(0), offsets: (0, 1) };
    assert!(told.anomalies().contains(&duplicated));
}

#[test]
fn among_many_conflicts_every_duplicate_is_named() {
    let mut told = Told::default();
    for number in 0..10 {
        told = told
            .sends(1, Done, &[at(0, number)])
            .reads(number + 2, &[at(0, number)])
            .reads(number + 20, &[at(1, number)]);
    }
    let anomalies = told.anomalies();
    let duplicated = |number| Anomaly::Duplicated { partition: 0, value: value(number), offsets: (0, 1) };
    assert!((0..10).all(|number| anomalies.contains(&duplicated(number))), "{anomalies:?}");
}

#[test]
fn what_nobody_sent_is_a_phantom_and_what_is_sent_twice_is_the_loads_fault() {
    let told = Told::default().sends(1, Done, &[at(0, 0)]).ends_with(&[at(0, 0), at(1, 9)]);
    assert_eq!(told.anomalies(), [Anomaly::Phantom { read: at(1, 9), by: 1 }]);
    let told = Told::default().sends(1, Done, &[at(0, 0)]).sends(2, Done, &[at(0, 0)]).ends_with(&[at(0, 0)]);
    assert_eq!(told.anomalies()[0], Anomaly::SentTwice { partition: 0, value: value(0) });
}

#[test]
fn offsets_without_a_record_are_gaps_unless_something_leaves_them() {
    let told = Told::default().sends(1, Done, &[at(3, 0)]).ends_with(&[at(3, 0)]);
    assert_eq!(told.anomalies(), [Anomaly::Gap { partition: 0, from: 0, to: 3 }]);
    assert_eq!(told.with_gaps().anomalies(), []);
}

#[test]
fn two_readings_without_a_clock_make_a_history() {
    let observed = Observed {
        sent: [(0, 3)].into(),
        acked: vec![at(0, 0), at(1, 1)],
        seen: vec![at(0, 0)],
        read: vec![at(0, 0), at(1, 1), at(2, 2)],
        ..Observed::default()
    };
    assert_eq!(check(&observed.history()), []);
    assert_eq!(prove_the_checker(&observed.history()), Ok(()));
}

#[test]
fn a_long_history_is_judged() -> anyhow::Result<()> {
    let operations: u32 = crate::crash::setting("LOGSPINE_OPERATIONS", 100_000)?;
    let mut history = History::default();
    let (writers, partitions) = (8, 16);
    let record = |number: u32| Placed {
        partition: number % partitions,
        offset: i64::from(number / partitions),
        value: Value { writer: number % writers, number: number / writers },
    };
    for number in 0..operations {
        let record = record(number);
        let op = history.send(record.value.writer, u64::from(number), record.partition, record.value);
        history.answer(op, Done, u64::from(number) + 100, record.offset);
    }
    let all: Vec<Placed> = (0..operations).map(record).collect();
    history.push(LAST_READER, Done, (u64::MAX - 2, u64::MAX - 1), &[], &all);
    assert_eq!(check(&history), []);
    Ok(())
}

#[test]
fn values_read_back_as_they_were_written() {
    let value = Value { writer: 12, number: 345 };
    assert_eq!("w12-345".parse(), Ok(value));
    assert_eq!(value.to_string(), "w12-345");
    assert!("12-345".parse::<Value>().is_err());
}
