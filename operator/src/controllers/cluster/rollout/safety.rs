//! What the restart of one broker would do to partitions, by their leaders' own word. Pure.
//!
//! A broker may go when every partition keeps `min.insync.replicas` without it and nobody else is behind anywhere: the one
//! that is behind is the one that would be missed. A topic with too few replicas cannot be protected; that is the user's to
//! accept, and no reason to forget it.

use crate::brokers::{ActualPartition, Placement};

/// Why partitions would suffer if this broker went now; the first one is named.
pub fn objection(id: i32, topics: &[Placement], accept_unavailable: bool) -> Option<String> {
    let mut objections = topics.iter().flat_map(|topic| {
        (0..).zip(&topic.partitions).filter_map(move |(index, partition)| {
            let words = suffers(id, partition, topic.min_in_sync, accept_unavailable)?;
            Some(format!("partition {}-{index} {words}", topic.topic))
        })
    });
    let first = objections.next()?;
    match objections.count() {
        0 => Some(first),
        more => Some(format!("{first} (and {more} more)")),
    }
}

fn suffers(id: i32, partition: &ActualPartition, min_in_sync: usize, accept: bool) -> Option<String> {
    let replicas = &partition.replicas;
    let is_behind = |other: &&i32| **other != id && !partition.in_sync.contains(*other);
    if let Some(behind) = replicas.iter().find(is_behind) {
        return Some(format!("waits for broker {behind}: in sync are {}", list(&partition.in_sync)));
    }
    if !replicas.contains(&id) {
        return None;
    }
    // No partition can have more replicas in sync than it has, whatever is asked for.
    let needed = min_in_sync.clamp(1, replicas.len());
    let left = partition.in_sync.iter().filter(|other| **other != id).count();
    if left >= needed || accept {
        return None;
    }
    Some(format!(
        "would be unavailable: it needs {needed} in-sync replicas and has {}; raise its replication factor, or set \
         rollout.acceptUnavailable",
        replicas.len()
    ))
}

/// Whether every replica of this broker is in sync.
pub fn has_caught_up(id: i32, topics: &[Placement]) -> bool {
    let partitions = || topics.iter().flat_map(|topic| &topic.partitions);
    partitions().all(|partition| !partition.replicas.contains(&id) || partition.in_sync.contains(&id))
}

/// Partitions that are led by another than their preferred replica, which could lead them.
pub fn led_by_others(topics: &[Placement]) -> Vec<(String, i32)> {
    let is_elsewhere = |partition: &ActualPartition| {
        let preferred = partition.replicas.first();
        preferred != partition.leader.as_ref() && preferred.is_some_and(|id| partition.in_sync.contains(id))
    };
    let of_topic = |topic: &Placement| {
        let elsewhere = (0..).zip(&topic.partitions).filter(|(_, partition)| is_elsewhere(partition));
        elsewhere.map(|(index, _)| (topic.topic.clone(), index)).collect::<Vec<_>>()
    };
    topics.iter().flat_map(of_topic).collect()
}

fn list(ids: &[i32]) -> String {
    match ids {
        [] => "none".into(),
        ids => ids.iter().map(i32::to_string).collect::<Vec<_>>().join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(min_in_sync: usize, replicas: &[i32], in_sync: &[i32]) -> Vec<Placement> {
        let partition = ActualPartition {
            leader: in_sync.first().copied(),
            replicas: replicas.to_vec(),
            in_sync: in_sync.to_vec(),
        };
        vec![Placement { topic: "orders".into(), min_in_sync, partitions: vec![partition] }]
    }

    #[test]
    fn a_broker_goes_when_every_partition_keeps_enough_in_sync_replicas() {
        type Case = (usize, &'static [i32], &'static [i32], Option<&'static str>);
        let cases: [Case; 8] = [
            (2, &[0, 1, 2], &[0, 1, 2], None),
            (2, &[0, 1, 2], &[1, 2], None),
            (2, &[0, 1, 2], &[0, 1], Some("waits for broker 2: in sync are 0, 1")),
            (2, &[1, 2, 3], &[1, 2], Some("waits for broker 3")),
            (2, &[1, 2, 3], &[1, 2, 3], None),
            (2, &[0, 1], &[0, 1], Some("needs 2 in-sync replicas and has 2")),
            (1, &[0, 1], &[0, 1], None),
            (2, &[0], &[0], Some("needs 1 in-sync replicas and has 1")),
        ];
        for (min, replicas, in_sync, expected) in cases {
            let found = objection(0, &topic(min, replicas, in_sync), false);
            match expected {
                None => assert_eq!(found, None, "{replicas:?} {in_sync:?}"),
                Some(words) => {
                    assert!(found.as_ref().is_some_and(|found| found.contains(words)), "{found:?}")
                }
            }
        }
    }

    #[test]
    fn too_few_replicas_can_be_accepted_and_a_broker_that_is_behind_cannot() {
        assert_eq!(objection(0, &topic(2, &[0], &[0]), true), None);
        assert!(objection(0, &topic(2, &[0, 1, 2], &[0, 1]), true).is_some());
    }

    #[test]
    fn leaders_go_back_to_the_preferred_replicas_that_are_in_sync() {
        assert_eq!(led_by_others(&topic(2, &[0, 1, 2], &[1, 0, 2])), [("orders".to_owned(), 0)]);
        assert_eq!(led_by_others(&topic(2, &[0, 1, 2], &[1, 2])), []);
        assert_eq!(led_by_others(&topic(2, &[1, 0, 2], &[1, 2])), []);
        assert!(has_caught_up(0, &topic(2, &[1, 2], &[1])) && !has_caught_up(0, &topic(2, &[0, 1], &[1])));
    }
}
