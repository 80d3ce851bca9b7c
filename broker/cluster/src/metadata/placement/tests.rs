//! Racks, evenness, and what happens to clusters that grow.

use std::collections::BTreeSet;

use logspine_protocol::types::PartitionIndex;

use super::*;
use crate::metadata::record::MetadataRecord;

fn join(image: &mut MetadataImage, id: i32, rack: Option<&str>) {
    let rack = rack.map(str::to_owned);
    let broker = Broker { id: BrokerId(id), epoch: i64::from(id) + 1, rack, ..Broker::default() };
    image.replay(&MetadataRecord::RegisterBroker(broker));
}

fn cluster(racks: &[Option<&str>]) -> MetadataImage {
    let mut image = MetadataImage::default();
    (0..).zip(racks).for_each(|(id, rack)| join(&mut image, id, *rack));
    image
}

/// Creates a topic with the replicas that were found for it.
fn create(image: &mut MetadataImage, number: u8, partitions: i32, factor: i16) -> Vec<Vec<BrokerId>> {
    let topic_id = TopicId([number; 16]);
    let placed = place(image, topic_id, [].iter(), partitions, factor).unwrap();
    image.replay(&MetadataRecord::Topic { name: format!("t{number}"), topic_id });
    for (index, replicas) in (0..).map(PartitionIndex).zip(&placed) {
        let partition = Partition { replicas: replicas.clone(), ..Partition::default() };
        image.replay(&MetadataRecord::Partition { topic_id, index, partition });
    }
    placed
}

/// How often each broker stands at this place; the difference between the most and the least.
fn spread(image: &MetadataImage, placed: &[Vec<BrokerId>], at: usize) -> usize {
    let count = |id| placed.iter().filter(|replicas| replicas[at] == id).count();
    let counts: Vec<usize> = image.brokers().map(|broker| count(broker.id)).collect();
    counts.iter().max().unwrap() - counts.iter().min().unwrap()
}

#[test]
fn a_topic_is_spread_evenly_and_so_is_what_a_dead_broker_leaves() {
    let mut image = cluster(&[None; 5]);
    let placed = create(&mut image, 7, 60, 3);
    for replicas in &placed {
        assert_eq!(replicas.iter().collect::<BTreeSet<_>>().len(), 3, "{replicas:?}");
    }
    assert_eq!(spread(&image, &placed, 0), 0, "12 leaders each");
    let loads: Vec<usize> = image.brokers().map(|broker| image.load(broker.id).replicas).collect();
    assert!(loads.iter().all(|replicas| replicas.abs_diff(36) <= 1), "{loads:?}");
    for broker in image.brokers() {
        let led: Vec<_> = placed.iter().filter(|replicas| replicas[0] == broker.id).cloned().collect();
        let heirs: BTreeSet<_> = led.iter().map(|replicas| replicas[1]).collect();
        assert_eq!(heirs.len(), 4, "only {heirs:?} take over from broker {}", broker.id);
    }
}

#[test]
fn each_replica_is_on_another_rack_while_racks_last() {
    let mut image = cluster(&[Some("a"), Some("a"), Some("a"), Some("b"), Some("c")]);
    let rack = |image: &MetadataImage, id: &BrokerId| image.broker(*id).unwrap().rack.clone();
    for replicas in create(&mut image, 9, 30, 3) {
        let racks: BTreeSet<_> = replicas.iter().map(|id| rack(&image, id)).collect();
        assert_eq!(racks.len(), 3, "{replicas:?}");
    }
    let mut image = cluster(&[Some("a"), Some("a"), Some("a"), Some("b"), Some("b")]);
    for replicas in create(&mut image, 9, 30, 4) {
        let on_a = replicas.iter().filter(|id| rack(&image, id).as_deref() == Some("a")).count();
        assert_eq!(on_a, 2, "{replicas:?}");
    }
}

#[test]
fn many_small_topics_spread_like_a_large_one() {
    let mut image = cluster(&[None; 3]);
    for number in 1..=240 {
        create(&mut image, number, 1, 2);
    }
    let loads: Vec<_> = image.brokers().map(|broker| image.load(broker.id)).collect();
    let within = |counts: Vec<usize>, middle: usize| counts.iter().all(|count| count.abs_diff(middle) <= 3);
    assert!(within(loads.iter().map(|load| load.preferred).collect(), 80), "{loads:?}");
    assert!(within(loads.iter().map(|load| load.replicas).collect(), 160), "{loads:?}");
}

#[test]
fn a_new_broker_catches_up_and_is_not_flooded() {
    let mut image = cluster(&[None; 3]);
    for number in 1..=120 {
        create(&mut image, number, 1, 1);
    }
    join(&mut image, 3, None);
    for number in 121..=160 {
        create(&mut image, number, 1, 1);
    }
    let new = image.load(BrokerId(3)).preferred;
    assert!((15..=25).contains(&new), "{new} of the 40 newest topics are on the new broker");
}

#[test]
fn more_partitions_fill_the_gaps_that_the_first_ones_left() {
    let mut image = cluster(&[None; 4]);
    let mut placed = create(&mut image, 3, 6, 2);
    let topic = image.topic_by_id(TopicId([3; 16])).unwrap().clone();
    let present: Vec<&Partition> = topic.partitions.values().collect();
    placed.extend(place(&image, topic.topic_id, present.into_iter(), 6, 2).unwrap());
    assert_eq!((spread(&image, &placed, 0), placed.len()), (0, 12));
}

#[test]
fn a_fenced_broker_gets_replicas_where_the_others_are_too_few_and_leads_none() {
    let mut image = cluster(&[None; 4]);
    let fenced = Broker { id: BrokerId(0), fenced: true, ..Broker::default() };
    image.replay(&MetadataRecord::RegisterBroker(fenced));
    assert!(create(&mut image, 1, 12, 3).iter().all(|replicas| !replicas.contains(&BrokerId(0))));
    let placed = create(&mut image, 2, 12, 4);
    assert!(placed.iter().all(|replicas| replicas[3] == BrokerId(0)), "{placed:?}");
}

#[test]
fn what_cannot_be_placed_is_refused_in_kafkas_words() {
    let refusal =
        |image: &MetadataImage| place(image, TopicId::ZERO, [].iter(), 1, 3).unwrap_err().to_string();
    assert_eq!(refusal(&cluster(&[])), "All brokers are currently fenced.");
    assert_eq!(
        refusal(&cluster(&[None])),
        "The target replication factor of 3 cannot be reached because only 1 broker(s) are registered."
    );
}
