//! Operations that send and read, are aborted, and see each other.

use super::*;

fn x(offset: i64, number: u32) -> Placed {
    at(offset, number)
}

fn y(offset: i64, number: u32) -> Placed {
    in_partition(1, at(offset, number))
}

#[test]
fn a_record_of_a_refused_writer_must_not_be_read() {
    let told = Told::default().sends(1, Refused, &[x(NOT_TOLD, 0)]).sends(1, Done, &[x(1, 1)]);
    let aborted = Anomaly::Aborted { read: x(0, 0), by: 2 };
    assert_eq!(told.ends_with(&[x(0, 0), x(1, 1)]).anomalies(), [aborted]);
}

#[test]
fn a_transaction_must_not_read_what_it_has_not_committed() {
    let told = Told::default().op(1, Done, &[x(0, 0)], &[x(0, 0)]).ends_with(&[x(0, 0)]);
    assert_eq!(told.anomalies(), [Anomaly::Uncommitted { read: x(0, 0), by: 0 }]);
}

#[test]
fn one_record_seen_of_a_transaction_without_an_answer_proves_all_of_it() {
    let told = Told::default().sends(1, Unknown, &[x(NOT_TOLD, 0), y(0, 1)]).sends(2, Done, &[y(1, 2)]);
    assert_eq!(told.clone().ends_with(&[y(1, 2)]).with_gaps().anomalies(), []);
    let half = told.ends_with(&[x(0, 0), y(1, 2)]);
    assert_eq!(half.anomalies(), [Anomaly::Lost(y(0, 1))]);
}

#[test]
fn after_an_aborted_transaction_a_consumer_reads_the_same_again() {
    let all = [x(0, 0), x(1, 1), x(2, 2), x(3, 3)];
    let begun = Told::default().sends(1, Done, &all).reads(2, &all[..1]).op(2, Refused, &[], &all[1..3]);
    assert_eq!(begun.clone().reads(2, &all[1..3]).ends_with(&all).anomalies(), []);
    assert_eq!(
        begun.clone().op(2, Unknown, &[], &all[1..3]).reads(2, &all[1..]).ends_with(&all).anomalies(),
        []
    );
    // It went on as if the transaction had been committed: also a transaction that fails must not see that.
    for outcome in [Done, Refused, Unknown] {
        let told = begun.clone().op(2, outcome, &[], &all[3..]).ends_with(&all);
        assert_eq!(told.anomalies(), [Anomaly::Skipped { by: 3, partition: 0, offsets: (0, 3) }]);
    }
}

#[test]
fn what_an_aborted_transaction_reads_is_true_all_the_same() {
    let told =
        Told::default().sends(1, Done, &[x(0, 0)]).op(2, Refused, &[], &[x(1, 0)]).ends_with(&[x(0, 0)]);
    let duplicated = Anomaly::Duplicated { partition: 0, value: value(0), offsets: (0, 1) };
    assert_eq!(told.anomalies(), [duplicated]);
    // The offset of an aborted send counts for nothing.
    let told = Told::default().sends(1, Refused, &[x(7, 5)]).sends(1, Done, &[x(0, 0)]);
    assert_eq!(told.op(2, Refused, &[], &[x(1, 5)]).ends_with(&[x(0, 0)]).anomalies(), []);
}

#[test]
fn records_of_others_within_a_transaction_and_write_cycles_are_normal() {
    let mut history = History::default();
    history.push(1, Done, (0, 10), &[x(0, 0), x(2, 2), y(1, 3)], &[]);
    history.push(2, Done, (0, 10), &[x(1, 1), x(3, 4), y(0, 5)], &[]);
    let all = [x(0, 0), x(1, 1), x(2, 2), x(3, 4), y(0, 5), y(1, 3)];
    history.push(LAST_READER, Done, (20, 25), &[], &all);
    assert_eq!(check(&history), []);
}

/// Two transactions at the same time, each of which may have read the other's record.
fn two(reads: [&[Placed]; 2]) -> History {
    let mut history = History::default();
    history.push(1, Done, (0, 10), &[x(0, 0)], reads[0]);
    history.push(2, Done, (0, 10), &[y(0, 1)], reads[1]);
    history.push(LAST_READER, Done, (50, 55), &[], &[x(0, 0), y(0, 1)]);
    history
}

#[test]
fn transactions_that_saw_each_other_are_a_cycle() {
    assert_eq!(check(&two([&[y(0, 1)], &[]])), []);
    let [Anomaly::Cycle(cycle)] = &check(&two([&[y(0, 1)], &[x(0, 0)]]))[..] else { panic!("no cycle") };
    assert_eq!((cycle.len(), cycle.contains(&0), cycle.contains(&1)), (2, true, true));
}

#[test]
fn a_transaction_seen_before_it_read_something_younger_is_a_cycle_by_way_of_the_clock() {
    let told = |reader_ends_ns| {
        let mut history = History::default();
        history.push(1, Done, (0, 100), &[x(0, 0)], &[y(0, 1)]);
        history.push(3, Done, (10, reader_ends_ns), &[], &[x(0, 0)]);
        history.push(2, Done, (30, 40), &[y(0, 1)], &[]);
        history.push(LAST_READER, Done, (200, 205), &[], &[x(0, 0), y(0, 1)]);
        check(&history)
    };
    assert_eq!(told(35), []);
    assert!(matches!(&told(20)[..], [Anomaly::Cycle(cycle)] if cycle.len() == 3), "{:?}", told(20));
}
