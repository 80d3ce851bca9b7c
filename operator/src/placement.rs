//! Which brokers keep a partition when the number of its copies changes. Pure.
//!
//! Few records move: replicas that may stay stay, and the first copies to go are those that are behind. New ones go to racks
//! without a copy, then to the broker with the fewest. Leadership is spread over the brokers by the order of the replicas,
//! so that a topic of a cluster that was one broker is not led by that one for ever.

use std::collections::BTreeMap;

use crate::brokers::{ActualBroker, ActualPartition};

/// New replicas of the partitions that are to have another number of them, the preferred leader first. `target` says how many
/// a partition with so many is to have. `None` when there are too few brokers that are not fenced.
pub fn replicate(
    partitions: &[ActualPartition],
    target: impl Fn(usize) -> usize,
    brokers: &[ActualBroker],
) -> Option<BTreeMap<i32, Vec<i32>>> {
    let live: Vec<&ActualBroker> = brokers.iter().filter(|broker| !broker.fenced).collect();
    let mut load = Load::of(partitions);
    let mut moved = BTreeMap::new();
    for (index, partition) in (0..).zip(partitions) {
        let factor = target(partition.replicas.len());
        if partition.replicas.len() == factor {
            continue;
        }
        let mut replicas = partition.replicas.clone();
        while replicas.len() > factor {
            let gone = least_missed(&replicas, partition, brokers, &load);
            replicas.retain(|id| *id != gone);
            load.copies_change(gone, -1);
        }
        while replicas.len() < factor {
            let new = best_host(&replicas, &live, &load)?;
            replicas.push(new);
            load.copies_change(new, 1);
        }
        load.choose_leader(partition, &mut replicas);
        moved.insert(index, replicas);
    }
    Some(moved)
}

/// How many copies each broker keeps of the topic, and how many of them lead.
struct Load {
    copies: BTreeMap<i32, i32>,
    leads: BTreeMap<i32, i32>,
}

impl Load {
    fn of(partitions: &[ActualPartition]) -> Load {
        let mut load = Load { copies: BTreeMap::new(), leads: BTreeMap::new() };
        for partition in partitions {
            partition.replicas.iter().for_each(|id| load.copies_change(*id, 1));
            if let Some(first) = partition.replicas.first() {
                *load.leads.entry(*first).or_default() += 1;
            }
        }
        load
    }

    fn copies_of(&self, id: i32) -> i32 {
        self.copies.get(&id).copied().unwrap_or(0)
    }

    fn leads_of(&self, id: i32) -> i32 {
        self.leads.get(&id).copied().unwrap_or(0)
    }

    fn copies_change(&mut self, id: i32, by: i32) {
        *self.copies.entry(id).or_default() += by;
    }

    /// Puts the replica first that leads the fewest; the old preferred leader stays unless another leads two less.
    fn choose_leader(&mut self, partition: &ActualPartition, replicas: &mut [i32]) {
        let old = partition.replicas.first().copied();
        let key = |id: &i32| (self.leads_of(*id) + i32::from(old != Some(*id)), old != Some(*id));
        let Some(at) = (0..replicas.len()).min_by_key(|at| key(&replicas[*at])) else { return };
        replicas[..=at].rotate_right(1);
        if let Some(old) = old {
            *self.leads.entry(old).or_default() -= 1;
        }
        *self.leads.entry(replicas[0]).or_default() += 1;
    }
}

fn rack_of(id: i32, brokers: &[ActualBroker]) -> Option<&str> {
    brokers.iter().find(|broker| broker.id == id)?.rack.as_deref()
}

/// The replica that goes first: one that is behind, then one whose rack has another copy, then one of the fullest broker.
fn least_missed(replicas: &[i32], partition: &ActualPartition, brokers: &[ActualBroker], load: &Load) -> i32 {
    let same_rack = |id: i32| {
        let rack = rack_of(id, brokers);
        rack.is_some() && replicas.iter().any(|other| *other != id && rack_of(*other, brokers) == rack)
    };
    let key = |id: &&i32| (!partition.in_sync.contains(*id), same_rack(**id), load.copies_of(**id), **id);
    *replicas.iter().max_by_key(key).expect("there are more replicas than wanted, and at least one is")
}

/// The broker that takes a new copy: in a rack with the fewest copies, and the emptiest there.
fn best_host(replicas: &[i32], live: &[&ActualBroker], load: &Load) -> Option<i32> {
    let in_rack = |broker: &ActualBroker| {
        let shares = |id: &&i32| {
            broker.rack.is_some() && live.iter().any(|other| other.id == **id && other.rack == broker.rack)
        };
        replicas.iter().filter(shares).count()
    };
    let free = live.iter().filter(|broker| !replicas.contains(&broker.id));
    free.min_by_key(|broker| (in_rack(broker), load.copies_of(broker.id), broker.id)).map(|broker| broker.id)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn partition(replicas: &[i32], in_sync: &[i32]) -> ActualPartition {
        ActualPartition {
            leader: in_sync.first().copied(),
            replicas: replicas.to_vec(),
            in_sync: in_sync.to_vec(),
        }
    }

    fn brokers(racks: &[&str]) -> Vec<ActualBroker> {
        let broker =
            |(id, rack): (i32, &&str)| ActualBroker { id, rack: Some((*rack).to_owned()), fenced: false };
        (0..).zip(racks).map(broker).collect()
    }

    #[test]
    fn a_topic_of_one_broker_spreads_over_three_with_its_leaders() {
        let one = vec![partition(&[0], &[0]); 6];
        let moved = replicate(&one, |_| 3, &brokers(&["a", "b", "c"])).unwrap();
        assert_eq!(moved.len(), 6);
        let mut leads = [0; 3];
        for replicas in moved.values() {
            assert_eq!(replicas.iter().collect::<BTreeSet<_>>().len(), 3, "{replicas:?}");
            leads[usize::try_from(replicas[0]).unwrap()] += 1;
        }
        assert_eq!(leads, [2, 2, 2]);
    }

    #[test]
    fn a_new_copy_goes_to_a_rack_without_one() {
        let moved = replicate(&[partition(&[0], &[0])], |_| 2, &brokers(&["a", "a", "b"])).unwrap();
        assert_eq!(moved[&0], [0, 2]);
    }

    #[test]
    fn copies_that_are_behind_or_share_a_rack_go_first() {
        let racks = brokers(&["a", "b", "b"]);
        let behind = replicate(&[partition(&[0, 1, 2], &[1, 2])], |_| 2, &racks).unwrap();
        assert_eq!(behind[&0], [1, 2]);
        let shared = replicate(&[partition(&[0, 1, 2], &[0, 1, 2])], |_| 2, &racks).unwrap();
        assert_eq!(shared[&0], [0, 1]);
    }

    #[test]
    fn what_has_its_copies_is_left_alone_and_too_few_brokers_are_said() {
        let partitions = [partition(&[0, 1], &[0]), partition(&[1], &[1])];
        let two = brokers(&["a", "b"]);
        assert_eq!(replicate(&partitions, |_| 2, &two).unwrap().keys().collect::<Vec<_>>(), [&1]);
        assert_eq!(replicate(&partitions, |have| have.max(1), &two), Some(BTreeMap::new()));
        assert_eq!(replicate(&partitions, |_| 3, &two), None);
        let mut fenced = two;
        fenced[0].fenced = true;
        assert_eq!(replicate(&partitions, |_| 2, &fenced), None);
    }
}
