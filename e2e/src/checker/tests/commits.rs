//! Registers that only a commit changes, replicas that are equal, and the time without an acknowledgement.

use logspine_protocol::batch::BatchBuilder;
use logspine_protocol::compression::Codec;
use logspine_protocol::types::{LeaderEpoch, Offset};

use super::super::NEVER;
use super::super::commits::{Commit, Told as Answer, check};
use super::super::healing::Acks;
use super::super::replicas::{Differs, compare};
use super::*;

fn register() -> (String, u32) {
    ("group".to_owned(), 0)
}

fn commit(offset: i64, outcome: Outcome, (invoked_ns, completed_ns): (u64, u64)) -> Commit {
    Commit { register: register(), offset, outcome, invoked_ns, completed_ns }
}

fn told(offset: Option<i64>, (invoked_ns, completed_ns): (u64, u64)) -> Answer {
    Answer { register: register(), offset, invoked_ns, completed_ns }
}

/// How many of the answers cannot be right.
fn wrong(commits: &[Commit], answers: &[Answer]) -> usize {
    check(commits, answers).len()
}

#[test]
fn the_last_commit_is_told() {
    let commits = [commit(5, Done, (10, 20)), commit(7, Done, (30, 40))];
    let answers = [told(None, (0, 5)), told(Some(5), (21, 22)), told(Some(7), (41, 42))];
    assert_eq!(wrong(&commits, &answers), 0);
    // While a commit is on its way, either is right.
    assert_eq!(wrong(&commits, &[told(Some(5), (32, 33)), told(Some(7), (34, 35))]), 0);
}

#[test]
fn an_offset_that_no_commit_explains_has_changed() {
    let commits = [commit(5, Done, (10, 20)), commit(7, Done, (30, 40))];
    for answer in [None, Some(5), Some(6)] {
        assert_eq!(wrong(&commits, &[told(answer, (50, 51))]), 1, "{answer:?}");
    }
    assert_eq!(wrong(&commits, &[told(Some(7), (21, 22))]), 1, "told before it was committed");
    assert_eq!(wrong(&[commit(5, Refused, (10, 20))], &[told(Some(5), (50, 51))]), 1, "refused, and there");
}

#[test]
fn a_commit_without_an_answer_may_count_at_any_time_but_only_once() {
    let commits = [commit(5, Done, (10, 20)), commit(7, Unknown, (30, NEVER))];
    assert_eq!(wrong(&commits, &[told(Some(5), (50, 51)), told(Some(7), (60, 61))]), 0);
    let back_again = [told(Some(7), (50, 51)), told(Some(5), (60, 61))];
    assert_eq!(wrong(&commits, &back_again), 1, "nobody committed 5 again");
}

fn log(batches: &[(i64, i32)]) -> Vec<u8> {
    let batch = |(offset, epoch): &(i64, i32)| {
        let mut batch =
            BatchBuilder::new(Codec::None).base_offset(Offset(*offset)).leader_epoch(LeaderEpoch(*epoch));
        batch.append(1, None, Some(b"value"), &[]);
        batch.build()
    };
    batches.iter().flat_map(batch).collect()
}

#[test]
fn replicas_at_rest_are_equal_byte_for_byte() {
    let (first, longer) = (log(&[(0, 0), (1, 0)]), log(&[(0, 0), (1, 0), (2, 1)]));
    assert_eq!(compare(&[first.clone(), first.clone(), first.clone()]), []);
    let more = Differs { replica: 1, first: None, this: Some((2, 1)) };
    assert_eq!(compare(&[first.clone(), longer]), [more]);
    let diverged = Differs { replica: 2, first: Some((1, 0)), this: Some((1, 3)) };
    assert_eq!(compare(&[first.clone(), first, log(&[(0, 0), (1, 3)])]), [diverged]);
}

#[test]
fn a_partition_is_silent_between_two_acknowledgements() {
    let mut acks = Acks::default();
    for (partition, at_ns) in [(0, 20), (0, 10), (1, 15), (0, 95), (0, 90), (1, 25), (1, 60)] {
        acks.add(partition, at_ns);
    }
    assert_eq!(acks.silence_ns(30, 50), 70);
    assert_eq!(acks.silence_ns(91, 99), 5);
    assert_eq!(acks.silence_ns(12, 14), 10);
    assert_eq!(acks.all_again_ns(25), Some(65));
    assert_eq!(acks.all_again_ns(60), None, "partition 1 is silent since");
}
