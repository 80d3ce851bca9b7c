//! Which change of the members comes next. Pure: the members as they are, what was wished for, and how they do.
//!
//! Each step is a whole new set that follows the one before by Raft's rules: one node comes, goes or changes its part,
//! or several learners become voters together, by way of a joint set in which both majorities must agree. A node that
//! came back with another directory first goes and then comes as somebody new. A set whose majority is not there has to
//! wait: with it nobody could decide anything. Called by the leader, who alone changes members.

use std::collections::BTreeMap;

use super::members::{Member, Members};
use super::types::NodeId;

/// What the leader was asked to bring about for one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Wish {
    /// It takes part; as a voter once it has caught up, or without changing what it is.
    Admitted {
        member: Member,
        as_voter: bool,
    },
    /// It keeps the log and loses its vote.
    Demoted,
    Gone,
}

/// What the leader knows of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Standing {
    /// It was heard from within an election timeout, and since the newest wish.
    pub is_there: bool,
    /// It holds everything that is committed.
    pub has_caught_up: bool,
}

/// The set that shall follow `now`, or `None` when all is as it was wished, or has to wait. Forgets the wishes that
/// came true.
pub(super) fn next(
    now: &Members,
    wishes: &mut BTreeMap<NodeId, Wish>,
    standing: impl Fn(NodeId) -> Standing,
) -> Option<Members> {
    if !now.outgoing.is_empty() {
        return Some(Members { outgoing: Vec::new(), ..now.clone() });
    }
    wishes.retain(|node_id, wish| towards(now, *node_id, wish) != *now);
    let can_decide = |members: &Members| {
        let there = members.voters.iter().filter(|voter| standing(voter.node_id).is_there).count();
        there > members.voters.len() / 2
    };
    let wished = wishes.iter().map(|(node_id, wish)| towards(now, *node_id, wish));
    let promoted = promotion(now, |node_id| standing(node_id).has_caught_up);
    wished.chain([promoted]).find(|next| next != now && can_decide(next))
}

/// One step towards what is wished for a node; `now` when it is so already.
fn towards(now: &Members, node_id: NodeId, wish: &Wish) -> Members {
    let mut next = now.clone();
    let known = now.get(node_id);
    match wish {
        Wish::Admitted { member, .. } if known.is_some_and(|known| !known.is_same(member)) => {
            next.remove(node_id);
        }
        Wish::Admitted { member, as_voter } => {
            next.put(member.clone());
            if *as_voter && !next.is_voter(node_id) {
                next.joining.insert(node_id);
            }
        }
        Wish::Demoted => {
            if let Some(member) = known {
                next.remove(node_id);
                next.put(member.clone());
            }
        }
        Wish::Gone => next.remove(node_id),
    }
    next
}

/// Makes voters of all who have caught up. Several at once pass through a joint set.
fn promotion(now: &Members, has_caught_up: impl Fn(NodeId) -> bool) -> Members {
    let mut next = now.clone();
    for &node_id in now.joining.iter().filter(|node_id| has_caught_up(**node_id)) {
        next.promote(node_id);
    }
    if next.voters.len() > now.voters.len() + 1 {
        next.outgoing = now.voters.clone();
    }
    next
}

#[cfg(test)]
mod tests {
    use super::super::tests::member;
    use super::*;

    const WELL: Standing = Standing { is_there: true, has_caught_up: true };

    /// Steps until nothing is left to do; each set on the way in words.
    fn walk(mut now: Members, wishes: &[(NodeId, Wish)]) -> Vec<String> {
        let mut wishes: BTreeMap<_, _> = wishes.iter().cloned().collect();
        let mut seen = Vec::new();
        while let Some(next) = next(&now, &mut wishes, |_| WELL) {
            assert!(seen.len() < 20, "no end: {seen:?}");
            seen.push(next.to_string());
            now = next;
        }
        assert!(wishes.is_empty());
        seen
    }

    fn admitted(node_id: NodeId, directory: u8, as_voter: bool) -> (NodeId, Wish) {
        (node_id, Wish::Admitted { member: member(node_id, directory), as_voter })
    }

    #[test]
    fn one_grows_to_three_through_a_joint_set() {
        let now = Members::of_voters(vec![member(0, 1)]);
        assert_eq!(
            walk(now, &[admitted(1, 1, true), admitted(2, 1, true)]),
            ["voters 0, learners 1*", "voters 0, learners 1* 2*", "voters 0 1 2, outgoing 0", "voters 0 1 2",]
        );
    }

    #[test]
    fn a_member_with_another_directory_goes_and_comes_as_somebody_new() {
        let now = Members::of_voters(vec![member(0, 1), member(1, 1), member(2, 1)]);
        assert_eq!(
            walk(now, &[admitted(1, 2, true)]),
            ["voters 0 2", "voters 0 2, learners 1*", "voters 0 1 2"]
        );
    }

    #[test]
    fn an_address_is_corrected_and_a_part_is_kept() {
        let now = Members::of_voters(vec![member(0, 1), member(1, 1)]);
        let moved = Member { host: "elsewhere".to_owned(), ..member(1, 1) };
        let mut wishes = [(1, Wish::Admitted { member: moved.clone(), as_voter: false })].into();
        let next = next(&now, &mut wishes, |_| WELL).expect("it moved");
        assert_eq!(next.voters[1], moved);
        assert_eq!(walk(now, &[admitted(1, 1, false)]), [] as [&str; 0]);
    }

    #[test]
    fn voters_are_demoted_and_removed() {
        let now = Members::of_voters(vec![member(0, 1), member(1, 1), member(2, 1)]);
        assert_eq!(
            walk(now, &[(1, Wish::Demoted), (2, Wish::Gone), (7, Wish::Gone)]),
            ["voters 0 2, learners 1", "voters 0, learners 1"]
        );
    }
    #[test]
    fn nobody_goes_whom_the_others_need_to_decide() {
        let now = Members::of_voters(vec![member(0, 1), member(1, 1), member(2, 1)]);
        let standing = |node_id| Standing { is_there: node_id != 2, ..WELL };
        let mut wishes: BTreeMap<_, _> = [(1, Wish::Demoted)].into();
        assert_eq!(next(&now, &mut wishes, standing), None, "0 could not decide without 2");
        wishes.extend([admitted(2, 2, true)]);
        assert_eq!(next(&now, &mut wishes, standing).expect("2 is replaced").to_string(), "voters 0 1");
    }
}
