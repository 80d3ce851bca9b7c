//! How many replicas the partitions of a topic are to have, and which are on their way. Pure.
//!
//! A number in the spec holds exactly. Without one there are at least as many as the Cluster's default, which grows when it
//! does; nothing is taken away then. A move goes on in the brokers by itself: it is begun once, and watched until no
//! partition is listed any more.

use std::collections::BTreeMap;

use crate::brokers::{ActualBroker, ActualPartition, Replicas};
use crate::placement;

/// What the brokers say beside the topic itself. All but the default is asked only when something is due.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Surroundings {
    /// Replicas of a topic that does not say how many.
    pub default_factor: i32,
    /// Brokers that could keep replicas.
    pub brokers: Vec<ActualBroker>,
    /// Partitions whose replicas are being moved, with those that go.
    pub moving: BTreeMap<i32, Vec<i32>>,
}

/// What there is to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Judgement {
    /// Every partition has its replicas.
    AsWanted,
    /// So many partitions are getting theirs.
    Moving(i32),
    /// These are to be moved.
    Move(Replicas),
    /// There are too few brokers.
    TooFewBrokers(usize),
}

/// The number of replicas that a topic is to have.
pub fn factor(asked: Option<i32>, default: i32) -> i32 {
    asked.unwrap_or(default)
}

/// Whether a partition with so many replicas is to have another number, and which.
fn target(asked: Option<i32>, default: i32) -> impl Fn(usize) -> usize {
    let factor = usize::try_from(factor(asked, default)).unwrap_or(0);
    move |have| if asked.is_some() { factor } else { factor.max(have) }
}

/// Whether the number of replicas differs, by what anybody can see.
pub fn are_due(asked: Option<i32>, default: i32, partitions: &[ActualPartition]) -> bool {
    let target = target(asked, default);
    partitions.iter().any(|partition| target(partition.replicas.len()) != partition.replicas.len())
}

/// Decide about the partitions of `topic`.
pub fn judge(
    topic: &str,
    asked: Option<i32>,
    partitions: &[ActualPartition],
    surroundings: &Surroundings,
) -> Judgement {
    let settled: Vec<ActualPartition> = (0..)
        .zip(partitions)
        .map(|(index, partition)| without(partition, surroundings.moving.get(&index)))
        .collect();
    if !are_due(asked, surroundings.default_factor, &settled) {
        return match i32::try_from(surroundings.moving.len()) {
            Ok(0) => Judgement::AsWanted,
            left => Judgement::Moving(left.unwrap_or(i32::MAX)),
        };
    }
    let target = target(asked, surroundings.default_factor);
    match placement::replicate(&settled, target, &surroundings.brokers) {
        Some(moved) => {
            let of_topic = |(index, replicas)| ((topic.to_owned(), index), replicas);
            Judgement::Move(moved.into_iter().map(of_topic).collect())
        }
        None => Judgement::TooFewBrokers(surroundings.brokers.iter().filter(|broker| !broker.fenced).count()),
    }
}

/// The partition as it will be when the replicas that go are gone.
fn without(partition: &ActualPartition, going: Option<&Vec<i32>>) -> ActualPartition {
    let mut settled = partition.clone();
    if let Some(going) = going {
        settled.replicas.retain(|id| !going.contains(id));
    }
    settled
}

#[cfg(test)]
mod tests {
    use super::*;

    fn surroundings(brokers: i32, default_factor: i32) -> Surroundings {
        let broker = |id| ActualBroker { id, ..ActualBroker::default() };
        Surroundings { default_factor, brokers: (0..brokers).map(broker).collect(), moving: BTreeMap::new() }
    }

    fn partition(replicas: &[i32]) -> ActualPartition {
        ActualPartition { leader: Some(0), replicas: replicas.to_vec(), in_sync: vec![0] }
    }

    #[test]
    fn a_change_is_begun_once_and_watched_to_its_end() {
        let mut around = surroundings(3, 1);
        let Judgement::Move(moved) = judge("t", Some(3), &[partition(&[0])], &around) else { panic!("idle") };
        let replicas = moved[&("t".to_owned(), 0)].clone();
        assert_eq!(replicas.len(), 3);
        around.moving.insert(0, vec![]);
        assert_eq!(judge("t", Some(3), &[partition(&replicas)], &around), Judgement::Moving(1));
        around.moving.clear();
        assert_eq!(judge("t", Some(3), &[partition(&replicas)], &around), Judgement::AsWanted);
    }

    #[test]
    fn replicas_that_are_about_to_go_do_not_count() {
        let mut around = surroundings(3, 1);
        around.moving.insert(0, vec![1, 2]);
        assert_eq!(judge("t", Some(1), &[partition(&[0, 1, 2])], &around), Judgement::Moving(1));
        assert!(matches!(judge("t", Some(2), &[partition(&[0, 1, 2])], &around), Judgement::Move(_)));
    }

    #[test]
    fn without_a_number_the_default_is_the_least_and_nothing_is_taken_away() {
        let around = surroundings(3, 2);
        assert!(matches!(judge("t", None, &[partition(&[0])], &around), Judgement::Move(_)));
        assert_eq!(judge("t", None, &[partition(&[0, 1, 2])], &around), Judgement::AsWanted);
        assert_eq!(judge("t", None, &[partition(&[0])], &surroundings(1, 2)), Judgement::TooFewBrokers(1));
    }
}
