//! Where the replicas of new partitions go.
//!
//! Within a topic evenly: over racks first, then over brokers, and so that what a broker led is led by all the others
//! when it dies. Among equals two are drawn, and the one that carries less in the whole cluster gets the replica: so
//! many small topics spread as well as a large one, and a new, empty broker is not handed everything that is new. The
//! topic's id decides the draw: the same request gives the same answer. Fenced brokers get replicas where the others
//! are too few. Kafka: `StripedReplicaPlacer`, whose goals and sentences these are.

use std::collections::BTreeMap;

use logspine_protocol::types::{BrokerId, TopicId};
use thiserror::Error;

use super::image::{Broker, Load, MetadataImage, Partition};

/// Why partitions cannot be placed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PlacementError {
    #[error("All brokers are currently fenced.")]
    NoBroker,
    #[error(
        "The target replication factor of {wanted} cannot be reached because only {registered} broker(s) are \
         registered."
    )]
    TooFewBrokers { wanted: i16, registered: usize },
}

/// A broker that may hold replicas, and what it carries.
struct Seat<'a> {
    broker: &'a Broker,
    /// In the whole cluster.
    load: Load,
    /// Of this topic.
    here: Load,
}

/// Places `count` more partitions of a topic that has those of `present`.
pub(super) fn place<'a>(
    image: &MetadataImage,
    topic_id: TopicId,
    present: impl ExactSizeIterator<Item = &'a Partition>,
    count: i32,
    replication_factor: i16,
) -> Result<Vec<Vec<BrokerId>>, PlacementError> {
    let brokers = image.brokers();
    let seats: Vec<_> =
        brokers.map(|broker| Seat { broker, load: image.load(broker.id), here: Load::default() }).collect();
    if !seats.iter().any(|seat| seat.broker.is_active()) {
        return Err(PlacementError::NoBroker);
    }
    let wanted = usize::try_from(replication_factor).unwrap_or(0);
    if wanted > seats.len() {
        return Err(PlacementError::TooFewBrokers { wanted: replication_factor, registered: seats.len() });
    }
    let dice = Dice::new(topic_id, present.len());
    let mut table = Table { seats, successors: BTreeMap::new(), dice };
    present.for_each(|partition| table.note(&partition.replicas));
    Ok((0..count).map(|_| table.seat(wanted)).collect())
}

struct Table<'a> {
    seats: Vec<Seat<'a>>,
    /// How often the second replica stands behind the first.
    successors: BTreeMap<(BrokerId, BrokerId), usize>,
    dice: Dice,
}

impl Table<'_> {
    /// The replicas of one more partition.
    fn seat(&mut self, wanted: usize) -> Vec<BrokerId> {
        let mut chosen = Vec::with_capacity(wanted);
        while chosen.len() < wanted {
            chosen.push(self.choose(&chosen));
        }
        self.note(&chosen);
        self.seats.iter_mut().for_each(|seat| seat.load.gain(seat.broker.id, &chosen));
        chosen
    }

    fn note(&mut self, replicas: &[BrokerId]) {
        self.seats.iter_mut().for_each(|seat| seat.here.gain(seat.broker.id, replicas));
        if let [first, second, ..] = replicas {
            *self.successors.entry((*first, *second)).or_default() += 1;
        }
    }

    /// The next replica of a partition: the first leads and has to be there.
    fn choose(&mut self, chosen: &[BrokerId]) -> BrokerId {
        let racks = self.seats.iter().filter(|seat| chosen.contains(&seat.broker.id));
        let racks: Vec<&String> = racks.filter_map(|seat| seat.broker.rack.as_ref()).collect();
        let rank = |seat: &Seat<'_>| {
            let shared = racks.iter().filter(|rack| Some(**rack) == seat.broker.rack.as_ref()).count();
            let away = usize::from(!seat.broker.is_active());
            match chosen {
                [] => [away, seat.here.preferred, 0, 0],
                [leader] => [shared, away, seat.here.replicas, self.successions(*leader, seat.broker.id)],
                _ => [shared, away, seat.here.replicas, 0],
            }
        };
        let free = || self.seats.iter().filter(|seat| !chosen.contains(&seat.broker.id));
        let best = free().map(rank).min().expect("there are more brokers than replicas wanted");
        let equals: Vec<&Seat<'_>> = free().filter(|seat| rank(seat) == best).collect();
        let weight = |seat: &Seat<'_>| match chosen.is_empty() {
            true => (seat.load.preferred, seat.load.replicas),
            false => (seat.load.replicas, seat.load.preferred),
        };
        let (one, other) = self.dice.two_of(equals.len());
        let lighter = if weight(equals[other]) < weight(equals[one]) { other } else { one };
        equals[lighter].broker.id
    }

    fn successions(&self, leader: BrokerId, broker: BrokerId) -> usize {
        self.successors.get(&(leader, broker)).copied().unwrap_or(0)
    }
}

/// Draws that are decided by the topic's id. SplitMix64.
struct Dice(u64);

impl Dice {
    fn new(topic_id: TopicId, partitions: usize) -> Self {
        let bits = u128::from_be_bytes(topic_id.0);
        let (high, low) = ((bits >> 64) as u64, bits as u64);
        Dice(high.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ low ^ partitions as u64)
    }

    fn roll(&mut self, sides: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % sides as u64).expect("below a usize")
    }

    /// Two different positions below `count`, or the only one twice.
    fn two_of(&mut self, count: usize) -> (usize, usize) {
        let one = self.roll(count);
        let step = if count > 1 { 1 + self.roll(count - 1) } else { 0 };
        (one, (one + step) % count)
    }
}

#[cfg(test)]
mod tests;
