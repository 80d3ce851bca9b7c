//! The network between the replicas: packets that are late, lost, doubled, overtaken, and links that are cut one way.
//!
//! Records leave a broker when the packet does, not when the answer was made: as with sendfile, a file that was cut
//! and written anew in between is sent as it is then.

use std::collections::BTreeSet;

use logspine_cluster::partition::{EpochEnd, IsrProposal};
use logspine_protocol::types::{BrokerId, Offset};
use logspine_replica::Want;
use logspine_storage::LogSlice;
use logspine_storage::sim_disk::Rng;

/// What a leader answers.
#[derive(Debug, Clone)]
pub enum Answered {
    Diverging(EpochEnd),
    OutOfRange {
        log_start: Offset,
    },
    Records {
        slice: LogSlice,
        high_watermark: Offset,
        log_start: Offset,
    },
    /// As it left.
    Sent {
        batches: Vec<u8>,
        high_watermark: Offset,
        log_start: Offset,
    },
}

#[derive(Debug, Clone)]
pub enum Body {
    /// With the epoch of the follower's registration.
    Fetch {
        want: Want,
        broker_epoch: i64,
    },
    Answer {
        want: Want,
        answered: Answered,
    },
    /// To the controller.
    Propose(IsrProposal),
}

#[derive(Debug, Clone)]
pub struct Packet {
    pub from: BrokerId,
    /// The sender's registration: what has not left when it dies never does.
    pub sender_epoch: i64,
    /// -1 is the controller.
    pub to: BrokerId,
    pub body: Body,
}

/// More packets than this are lost.
const IN_FLIGHT_MAX: usize = 40;

#[derive(Default)]
pub struct Network {
    /// With the time before which they do not arrive.
    packets: Vec<(i64, Packet)>,
    cut: BTreeSet<(BrokerId, BrokerId)>,
}

impl Network {
    pub fn send(&mut self, rng: &mut Rng, now_ms: i64, packet: Packet) {
        if self.packets.len() >= IN_FLIGHT_MAX || rng.percent(5) {
            return;
        }
        // The way to the controller may be long, and a file goes out when its receiver has room.
        let may_wait =
            matches!(packet.body, Body::Propose(_) | Body::Answer { answered: Answered::Records { .. }, .. });
        let wait_ms = if may_wait && rng.percent(30) { rng.below(2_000) as i64 } else { 0 };
        if rng.percent(10) {
            self.packets.push((now_ms + wait_ms / 2, packet.clone()));
        }
        self.packets.push((now_ms + wait_ms, packet));
    }

    /// The next packet to arrive, mostly the oldest.
    pub fn deliver(&mut self, rng: &mut Rng, now_ms: i64) -> Option<Packet> {
        let due: Vec<usize> = (0..self.packets.len()).filter(|at| self.packets[*at].0 <= now_ms).collect();
        let late = if rng.percent(30) { rng.below(due.len() as u64) as usize } else { 0 };
        let (_, packet) = self.packets.remove(*due.get(late)?);
        (!self.cut.contains(&(packet.from, packet.to))).then_some(packet)
    }

    /// Cuts one direction between two, or mends it.
    pub fn toggle(&mut self, from: BrokerId, to: BrokerId) {
        if !self.cut.remove(&(from, to)) {
            self.cut.insert((from, to));
        }
    }

    pub fn is_cut(&self, from: BrokerId, to: BrokerId) -> bool {
        self.cut.contains(&(from, to))
    }

    pub fn heal(&mut self) {
        self.cut.clear();
    }
}
