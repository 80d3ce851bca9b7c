//! An idempotent producer that follows the leader: it sends in order, and again what nobody acknowledged.
//!
//! It believes whoever says that he leads, a deposed one included. What it sent to a reign that is over is open: it
//! sends it again, to the next leader, under the same sequence. No leader may ever call that out of order: a real
//! producer would give up, or begin a new epoch and write twice what was open.

use std::collections::VecDeque;

use logspine_protocol::batch::BatchBuilder;
use logspine_protocol::compression::Codec;
use logspine_protocol::types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use logspine_replica::view::Fate;
use logspine_replica::{AppendError, Effects, LeaderAppend};
use logspine_storage::AppendError::OutOfOrderSequence;
use logspine_storage::sim_disk::Rng;

use super::broker::Broker;
use super::promises::Promises;

/// What an idempotent client may have in flight (max.in.flight.requests.per.connection).
const IN_FLIGHT_MAX: usize = 5;

/// Where a leader put a batch.
#[derive(Debug, Clone, Copy)]
struct Placed {
    first: Offset,
    end: Offset,
    leader_epoch: LeaderEpoch,
}

#[derive(Debug, Clone)]
struct Sent {
    /// Its sequence, too.
    first_number: i32,
    records: i32,
    placed: Option<Placed>,
}

#[derive(Default)]
pub struct Producer {
    next_number: i32,
    in_flight: VecDeque<Sent>,
    /// The leader it is connected to, in that life.
    connected: Option<(usize, i64)>,
    /// Why it was sent away last.
    refusal: String,
}

type Sends = Result<Vec<(usize, Effects)>, String>;

impl Producer {
    /// Sends a new batch, or all that is open again if there is another leader.
    pub fn produce(&mut self, rng: &mut Rng, now_ms: i64, brokers: &mut [Broker]) -> Sends {
        self.connect(brokers, rng.below(3) as usize, rng.percent(10));
        if self.in_flight.len() < IN_FLIGHT_MAX {
            // Many batches are as long as others.
            let records = if rng.percent(50) { 1 } else { 1 + rng.below(4) as i32 };
            self.in_flight.push_back(Sent { first_number: self.next_number, records, placed: None });
            self.next_number += records;
        }
        self.send_open(now_ms, brokers)
    }

    /// Sends what is open and nothing new.
    pub fn finish(&mut self, now_ms: i64, brokers: &mut [Broker]) -> Result<(), String> {
        self.connect(brokers, 0, false);
        self.send_open(now_ms, brokers).map(drop)
    }

    pub fn unacknowledged(&self) -> usize {
        self.in_flight.len()
    }

    pub fn refusal(&self) -> &str {
        &self.refusal
    }

    /// Stays with the leader that it knows, as long as that one answers; else it looks for another, from `first` on.
    fn connect(&mut self, brokers: &[Broker], first: usize, gives_up: bool) {
        let leads = |at: usize| {
            let life = brokers[at].life.as_ref().filter(|life| life.partition.view().is_leader())?;
            Some((at, life.epoch))
        };
        let known = self.connected.filter(|known| !gives_up && leads(known.0) == Some(*known));
        if known.is_none() {
            self.connected = (0..brokers.len()).find_map(|next| leads((first + next) % brokers.len()));
            self.in_flight.iter_mut().for_each(|sent| sent.placed = None);
        }
    }

    /// In order; the first that is refused ends it.
    fn send_open(&mut self, now_ms: i64, brokers: &mut [Broker]) -> Sends {
        let mut effects = Vec::new();
        let Some((at, _)) = self.connected else { return Ok(effects) };
        let Some(life) = &mut brokers[at].life else { return Ok(effects) };
        for sent in self.in_flight.iter_mut().skip_while(|sent| sent.placed.is_some()) {
            let append = LeaderAppend { require_min_isr: true, now_ms };
            let appended = match life.partition.append(&batch(sent, now_ms), append) {
                Ok(appended) => appended,
                Err(error @ AppendError::Log(OutOfOrderSequence { .. })) => {
                    return Err(format!("{sent:?} is forgotten: {error}"));
                }
                Err(error) => {
                    (self.connected, self.refusal) = (None, error.to_string());
                    break;
                }
            };
            let (first, last) = (appended.info.first_offset, appended.info.last_offset);
            if last - first != i64::from(sent.records) - 1 {
                return Err(format!("{sent:?} was put at {first}..={last}"));
            }
            let leader_epoch = appended.leader_epoch;
            sent.placed = Some(Placed { first, end: appended.end_offset, leader_epoch });
            effects.push((at, appended.effects));
        }
        Ok(effects)
    }

    /// Takes what is committed as acknowledged: from here on it is promised.
    pub fn acknowledge(&mut self, brokers: &[Broker], promises: &mut Promises) -> Result<(), String> {
        let Some((at, epoch)) = self.connected else { return Ok(()) };
        let life = brokers[at].life.as_ref().filter(|life| life.epoch == epoch);
        while let Some(placed) = self.in_flight.front().and_then(|sent| sent.placed) {
            match life.map(|life| life.partition.view().fate(placed.end, placed.leader_epoch)) {
                Some(None) => return Ok(()),
                Some(Some(Fate::Committed)) => {
                    let sent = self.in_flight.pop_front().expect("the loop saw a front");
                    promises.acknowledged(placed.first, sent.first_number, sent.records)?;
                }
                None | Some(Some(Fate::LeadershipLost)) => {
                    self.connected = None;
                    self.in_flight.iter_mut().for_each(|sent| sent.placed = None);
                }
            }
        }
        Ok(())
    }
}

fn batch(sent: &Sent, now_ms: i64) -> Vec<u8> {
    let mut builder =
        BatchBuilder::new(Codec::None).producer(ProducerId(1), ProducerEpoch(0), sent.first_number);
    for record in 0..sent.records {
        let value = (sent.first_number + record).to_be_bytes();
        builder.append(now_ms, Some(b"k"), Some(&value), &[]);
    }
    builder.build()
}
