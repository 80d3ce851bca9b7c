//! Consumers along the log, writers behind each other, and time.

use super::*;

/// Four records in the log, by one writer.
fn four() -> Told {
    Told::default().sends(1, Done, &[at(0, 0), at(1, 1), at(2, 2), at(3, 3)])
}

fn end(told: Told) -> Vec<Anomaly> {
    told.ends_with(&[at(0, 0), at(1, 1), at(2, 2), at(3, 3)]).anomalies()
}

#[test]
fn a_consumer_that_passes_over_a_record_has_skipped_it() {
    let told = four().reads(2, &[at(0, 0), at(1, 1)]).reads(2, &[at(3, 3)]);
    assert_eq!(end(told), [Anomaly::Skipped { by: 2, partition: 0, offsets: (1, 3) }]);
    let within_one = four().reads(2, &[at(0, 0), at(2, 2)]);
    assert_eq!(end(within_one), [Anomaly::Skipped { by: 1, partition: 0, offsets: (0, 2) }]);
}

#[test]
fn a_consumer_that_goes_back_is_rewound() {
    let told = four().reads(2, &[at(0, 0), at(1, 1), at(2, 2)]).reads(2, &[at(1, 1), at(2, 2), at(3, 3)]);
    assert_eq!(end(told), [Anomaly::Rewound { by: 2, partition: 0, offsets: (2, 1) }]);
    let same_again = four().reads(2, &[at(2, 2), at(2, 2)]);
    assert_eq!(end(same_again), [Anomaly::Rewound { by: 1, partition: 0, offsets: (2, 2) }]);
}

#[test]
fn a_new_assignment_may_begin_anywhere() {
    let told = four().reads(2, &[at(0, 0), at(1, 1)]).reads(3, &[at(3, 3)]).reads(4, &[at(0, 0)]);
    assert_eq!(end(told), []);
}

#[test]
fn offsets_that_hold_no_record_are_not_skipped() {
    let told = Told::default().sends(1, Done, &[at(0, 0), at(5, 1)]).ends_with(&[at(0, 0), at(5, 1)]);
    assert_eq!(told.with_gaps().anomalies(), []);
}

#[test]
fn a_later_send_that_stands_before_an_earlier_one_is_reordered() {
    let told = Told::default().sends(1, Done, &[at(1, 0)]).sends(1, Unknown, &[at(NOT_TOLD, 1)]);
    let told = told.ends_with(&[at(0, 1), at(1, 0)]);
    let reordered = Anomaly::Reordered { by: 1, partition: 0, offsets: (1, 0) };
    assert!(told.anomalies().contains(&reordered), "{:?}", told.anomalies());
    let within_one = Told::default().sends(1, Done, &[at(1, 0), at(0, 1)]).ends_with(&[at(0, 1), at(1, 0)]);
    assert_eq!(within_one.anomalies(), [Anomaly::Reordered { by: 0, partition: 0, offsets: (1, 0) }]);
}

#[test]
fn an_offset_below_one_that_was_known_before_the_send_is_backdated() {
    let told = Told::default().sends(1, Done, &[at(1, 0)]).sends(2, Done, &[at(0, 1)]);
    let told = told.ends_with(&[at(0, 1), at(1, 0)]);
    assert_eq!(told.anomalies(), [Anomaly::Backdated { sent: at(0, 1), known: at(1, 0) }]);
    // At the same time either may be first.
    let mut history = History::default();
    history.push(1, Done, (0, 10), &[at(1, 0)], &[]);
    history.push(2, Done, (5, 15), &[at(0, 1)], &[]);
    history.push(LAST_READER, Done, (20, 25), &[], &[at(0, 1), at(1, 0)]);
    assert_eq!(check(&history), []);
}

#[test]
fn what_is_read_before_it_is_sent_was_foretold() {
    let told = Told::default().reads(2, &[at(0, 0)]).sends(1, Done, &[at(0, 0)]).ends_with(&[at(0, 0)]);
    assert_eq!(told.anomalies(), [Anomaly::Foretold(at(0, 0))]);
}
