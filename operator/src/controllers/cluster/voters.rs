//! Which brokers vote in the metadata quorum. Pure.
//!
//! An odd number, so that one more voter is never one more that must answer: three, or five where there are so many brokers.
//! Who votes once goes on; new ones are taken from all pools in turn, because a pool may be a zone. The choice is recorded in
//! status before a broker is told, so that no later edit of the spec can undo it.

use super::names::Member;

/// Ids of the voters in order; none with a single broker, which is a quorum of itself. `before` is what status recorded.
pub fn choose(members: &[Member], before: &[i32]) -> Vec<i32> {
    let wanted = match members.len() {
        0..3 => 0,
        3..5 => 3,
        _ => 5,
    };
    let mut candidates: Vec<&Member> = members.iter().collect();
    candidates.sort_by_key(|member| (!before.contains(&member.id), member.ordinal, member.id));
    let mut voters: Vec<i32> = candidates.into_iter().take(wanted).map(|member| member.id).collect();
    voters.sort_unstable();
    voters
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pools of these sizes, with ids from 0, 100, 200 on.
    fn members(pools: &[i32]) -> Vec<Member> {
        let member = |first_id: i32, ordinal: i32| Member {
            id: first_id + ordinal,
            ordinal,
            stateful_set: format!("s{first_id}"),
            pod: format!("s{first_id}-{ordinal}"),
            claim: String::new(),
        };
        let first_ids = (0..).step_by(100);
        let pool = |(first_id, size): (i32, &i32)| (0..*size).map(move |ordinal| member(first_id, ordinal));
        first_ids.zip(pools).flat_map(pool).collect()
    }

    #[test]
    fn three_vote_or_five_and_never_an_even_number() {
        for (brokers, voters) in [(1, 0), (3, 3), (4, 3), (5, 5), (9, 5)] {
            assert_eq!(choose(&members(&[brokers]), &[]).len(), voters, "{brokers} brokers");
        }
    }

    #[test]
    fn every_pool_has_a_voter_before_one_has_two() {
        assert_eq!(choose(&members(&[3, 3, 3]), &[]), [0, 1, 100, 101, 200]);
        assert_eq!(choose(&members(&[2, 1, 1]), &[]), [0, 100, 200]);
    }

    #[test]
    fn who_votes_once_goes_on_whatever_is_added() {
        assert_eq!(choose(&members(&[3, 1]), &[0, 1, 2]), [0, 1, 2]);
        assert_eq!(choose(&members(&[3, 2]), &[0, 1, 2]), [0, 1, 2, 100, 101]);
        assert_eq!(choose(&members(&[3]), &[]), [0, 1, 2], "the one that was alone is among them");
    }
}
