//! What was acknowledged or shown, and the laws that it puts on every replica.
//!
//! An offset that was acknowledged, or that any replica showed below its watermark, keeps its record for good, on every
//! replica that reaches so far; and whoever is in sync, or begins to lead, has all of them.

use std::collections::BTreeMap;

use logspine_protocol::types::Offset;
use logspine_replica::Isolation;
use logspine_storage::sim_disk::Rng;

use super::broker::Broker;
use super::{Checked, visible_end};

#[derive(Default)]
pub struct Promises {
    /// offset -> number.
    promised: BTreeMap<i64, i32>,
    /// number -> offset: nothing comes twice.
    offsets: BTreeMap<i32, i64>,
}

impl Promises {
    pub fn acknowledged(&mut self, first: Offset, first_number: i32, records: i32) -> Checked {
        (0..records).try_for_each(|record| self.promise(first.0 + i64::from(record), first_number + record))
    }

    fn promise(&mut self, offset: i64, number: i32) -> Checked {
        let before = self.promised.insert(offset, number);
        if before.is_some_and(|before| before != number) {
            return Err(format!("offset {offset} held {before:?}, and now {number}"));
        }
        match self.offsets.insert(number, offset) {
            Some(other) if other != offset => Err(format!("number {number} stands at {other} and {offset}")),
            _ => Ok(()),
        }
    }

    /// Somebody reads from a replica, leader or not, what it shows.
    pub fn consume(&mut self, rng: &mut Rng, broker: &Broker) -> Checked {
        let Some(view) = broker.view() else { return Ok(()) };
        let (start, end) = (view.log_start_offset(), view.high_watermark());
        if start >= end {
            return Ok(());
        }
        let from = start + rng.below((end - start) as u64) as i64;
        let bytes_max = 1 + rng.below(700) as u32;
        for (offset, number) in broker.read(from, Isolation::HighWatermark, bytes_max)? {
            if offset >= end.0 {
                return Err(format!("{}: offset {offset} was shown, the watermark is {end}", broker.id));
            }
            self.promise(offset, number)?;
        }
        Ok(())
    }

    /// `log_start <= high_watermark <= durable_end <= log_end`, and the watermark does not fall under one leader.
    pub fn check_positions(&self, broker: &mut Broker) -> Checked {
        let id = broker.id;
        let Some(life) = &mut broker.life else { return Ok(()) };
        let view = life.partition.view();
        let (start, watermark) = (view.log_start_offset(), view.high_watermark());
        let (durable, end) = (view.durable_end(), view.log_end_offset());
        // A log that was begun anew is empty, and that is not on disk yet.
        let durable = if start == end { end } else { durable };
        if !(start <= watermark && watermark <= durable && durable <= end) {
            return Err(format!("{id}: positions out of order: {start} {watermark} {durable} {end}"));
        }
        let epoch = view.leader_epoch();
        if life.seen.0 == epoch && watermark < life.seen.1 {
            return Err(format!(
                "{id}: the watermark fell from {} to {watermark} in epoch {epoch}",
                life.seen.1
            ));
        }
        life.seen = (epoch, watermark);
        Ok(())
    }

    /// What was promised is there as it was, as far as this log reaches; a leader's reaches to the last of it.
    pub fn check_log(&mut self, broker: &Broker) -> Checked {
        let Some(view) = broker.view() else { return Ok(()) };
        let (found, start, end) = (broker.contents()?, view.log_start_offset(), view.log_end_offset());
        let visible = visible_end(broker);
        let must_hold = if view.is_leader() { i64::MAX } else { visible.0 };
        for (offset, number) in self.promised.range(start.0..must_hold.max(start.0)) {
            if found.get(offset) != Some(number) {
                return Err(format!(
                    "{}: offset {offset} was promised as {number} and is {:?}, log {start}..{end}",
                    broker.id,
                    found.get(offset)
                ));
            }
        }
        let shown = found.range(..visible.0).map(|(offset, number)| (*offset, *number));
        shown.into_iter().try_for_each(|(offset, number)| self.promise(offset, number))
    }

    /// Nobody writes any more: all logs are one.
    pub fn check_equal(&mut self, brokers: &[Broker]) -> Checked {
        let mut whole = BTreeMap::new();
        for broker in brokers {
            self.check_log(broker)?;
            for (offset, number) in broker.contents()? {
                if *whole.entry(offset).or_insert(number) != number {
                    return Err(format!(
                        "{}: offset {offset} is {number} here, {:?} elsewhere",
                        broker.id, whole[&offset]
                    ));
                }
            }
        }
        Ok(())
    }
}
