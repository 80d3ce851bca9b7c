//! Everything that is still to happen, in the order of time: packets that are late, lost, doubled and overtaken, links that are
//! cut one way, and the nodes' own timers.

use std::collections::{BTreeMap, BTreeSet};

use logspine_cluster::metadata::Request;
use logspine_cluster::partition::EpochEnd;
use logspine_cluster::quorum::{Member, Message};
use logspine_protocol::types::Offset;
use logspine_replica::Want;
use logspine_storage::sim_disk::Rng;

/// What happens to a node.
#[derive(Debug, Clone)]
pub enum Event {
    Tick,
    /// The disk has done a part of a flush.
    Disk,
    Quorum(Message),
    /// For the active controller.
    Ask(Request),
    Admit(Member),
    Return(Member),
    /// The others have noticed that this node's process is gone.
    Gone(usize),
    Fetch {
        from: usize,
        broker_epoch: i64,
        want: Want,
    },
    Diverging {
        want: Want,
        end: EpochEnd,
    },
    Records {
        want: Want,
        batches: Vec<u8>,
        high_watermark: Offset,
    },
    /// The group commits this offset.
    Commit(i64),
}

pub struct Network {
    pub rng: Rng,
    /// The true time, which no node knows.
    pub now_ms: i64,
    /// By when, and in which order they were made.
    events: BTreeMap<(i64, u64), (usize, Box<Event>)>,
    made: u64,
    pub cut: BTreeSet<(usize, usize)>,
    /// The chance in percent that a packet is lost; and that it is doubled, or very late.
    pub roughness: u64,
}

impl Network {
    pub fn new(seed: u64) -> Network {
        Network {
            rng: Rng::new(seed),
            now_ms: 0,
            events: BTreeMap::new(),
            made: 0,
            cut: BTreeSet::new(),
            roughness: 0,
        }
    }

    pub fn clear(&mut self) {
        (self.cut, self.roughness) = (BTreeSet::new(), 0);
    }

    /// Something that is sure to happen.
    pub fn wake(&mut self, at: usize, after_ms: i64, event: Event) {
        self.made += 1;
        self.events.insert((self.now_ms + after_ms, self.made), (at, Box::new(event)));
    }

    pub fn send(&mut self, from: usize, to: usize, event: Event) {
        if self.cut.contains(&(from, to)) || self.rng.percent(self.roughness) {
            return;
        }
        let copy = self.rng.percent(self.roughness).then(|| event.clone());
        for event in copy.into_iter().chain([event]) {
            let delay_max_ms = if self.rng.percent(self.roughness) { 1_500 } else { 10 };
            let delay_ms = 1 + self.rng.below(delay_max_ms) as i64;
            self.wake(to, delay_ms, event);
        }
    }

    /// Moves the time on to the next event, or to `until_ms`.
    pub fn next(&mut self, until_ms: i64) -> Option<(usize, Event)> {
        let next = self.events.first_entry().filter(|next| next.key().0 < until_ms);
        self.now_ms = next.as_ref().map_or(until_ms, |next| next.key().0);
        next.map(|next| next.remove()).map(|(at, event)| (at, *event))
    }
}
