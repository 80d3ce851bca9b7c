//! The partitions of one fetcher: which of them have something to ask, and which must be left alone for a while.
//!
//! A partition is fresh when it was added, when what it got is on disk, or when its role changed; it is asked for its
//! next question then, and stays silent until it tells again. One whose answer was an error waits, longer each time. The
//! clock comes in. Used by `fetcher.rs` alone.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use logspine_replica::Want;

use super::{Key, key};
use crate::partition::{PartitionHandle, Sees, Watch};

/// The first pause after an error; it doubles up to `replica.fetch.backoff.ms`.
const FIRST_PAUSE: Duration = Duration::from_millis(10);

struct Followed {
    partition: Arc<PartitionHandle>,
    /// The question that the leader has.
    asked: Option<Want>,
    pause: Duration,
}

#[derive(Default)]
pub struct FollowedSet {
    /// By slot.
    partitions: Vec<Option<Followed>>,
    free_slots: Vec<u32>,
    slots: HashMap<Key, u32>,
    watch: Arc<Watch>,
    fresh: BTreeSet<u32>,
    pausing: BTreeSet<(Instant, u32)>,
    forgotten: Vec<Key>,
}

impl FollowedSet {
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Told when a partition has something to ask.
    pub fn watch(&self) -> &Arc<Watch> {
        &self.watch
    }

    pub fn add(&mut self, partition: Arc<PartitionHandle>) {
        let key = key(&partition);
        if let Some(slot) = self.slots.get(&key) {
            // The same replica in another epoch, or one that was opened anew.
            let known = self.partitions[*slot as usize].as_ref();
            if known.is_some_and(|known| Arc::ptr_eq(&known.partition, &partition)) {
                self.fresh.insert(*slot);
                return;
            }
            self.remove(key);
        }
        let slot = self.free_slots.pop().unwrap_or_else(|| {
            self.partitions.push(None);
            self.partitions.len() as u32 - 1
        });
        self.forgotten.retain(|forgotten| *forgotten != key);
        partition.watch(&self.watch, slot, Sees::Durable);
        self.partitions[slot as usize] = Some(Followed { partition, asked: None, pause: FIRST_PAUSE });
        self.slots.insert(key, slot);
        self.fresh.insert(slot);
    }

    pub fn remove(&mut self, key: Key) {
        let Some(slot) = self.slots.remove(&key) else { return };
        self.partitions[slot as usize] = None;
        self.free_slots.push(slot);
        self.fresh.remove(&slot);
        self.pausing.retain(|(_, pausing)| *pausing != slot);
        self.forgotten.push(key);
    }

    /// Notes who told since, and whose pause is over. Whether anybody has.
    pub fn look(&mut self, now: Instant) -> bool {
        self.fresh.extend(self.watch.take_moved());
        while let Some((until, slot)) = self.pausing.first().copied().filter(|(until, _)| *until <= now) {
            self.pausing.remove(&(until, slot));
            self.fresh.insert(slot);
        }
        !self.fresh.is_empty()
    }

    /// When the next pause is over.
    pub fn next_pause_ends(&self) -> Option<Instant> {
        self.pausing.first().map(|(until, _)| *until)
    }

    /// The questions of those that are fresh and have one, and what is not followed any more. Those that must wait,
    /// by `pause`, are asked again later.
    pub fn questions(
        &mut self,
        now: Instant,
        pause: impl Fn(&PartitionHandle) -> Option<Duration>,
    ) -> (Vec<(Key, Want)>, Vec<Key>) {
        let mut wants = Vec::new();
        for slot in std::mem::take(&mut self.fresh) {
            let Some(Some(followed)) = self.partitions.get_mut(slot as usize) else { continue };
            let want = followed.partition.want();
            if want.is_some() && want != followed.asked {
                if let Some(pause) = pause(&followed.partition) {
                    self.pausing.insert((now + pause, slot));
                    continue;
                }
                wants.extend(want.map(|want| (key(&followed.partition), want)));
                followed.asked = want;
            }
        }
        (wants, std::mem::take(&mut self.forgotten))
    }

    /// The partition that an answer is for, with the question that it answers.
    pub fn asked(&self, key: Key) -> Option<(u32, Arc<PartitionHandle>, Want)> {
        let slot = *self.slots.get(&key)?;
        let followed = self.partitions[slot as usize].as_ref()?;
        Some((slot, Arc::clone(&followed.partition), followed.asked?))
    }

    /// The answer was taken; the leader gives no more before the partition is named again.
    pub fn answered(&mut self, slot: u32) {
        if let Some(Some(followed)) = self.partitions.get_mut(slot as usize) {
            (followed.asked, followed.pause) = (None, FIRST_PAUSE);
            self.fresh.insert(slot);
        }
    }

    /// The answer was an error: the partition asks again after a while, or when it has another role.
    pub fn pause(&mut self, slot: u32, now: Instant, pause_max: Duration) {
        if let Some(Some(followed)) = self.partitions.get_mut(slot as usize) {
            followed.asked = None;
            self.pausing.insert((now + followed.pause, slot));
            followed.pause = (followed.pause * 2).min(pause_max);
        }
    }

    /// The leader knows nothing of what was named: everything is asked anew.
    pub fn begin_anew(&mut self) {
        self.forgotten.clear();
        for (slot, followed) in self.partitions.iter_mut().enumerate() {
            if let Some(followed) = followed {
                followed.asked = None;
                self.fresh.insert(slot as u32);
            }
        }
    }
}
