//! What each partition's log must have held, put together from everybody who was told an offset.
//!
//! Everybody counts who read, whatever became of the operation, and every writer whose record is certainly there: it was
//! answered, or one of its operation's records was read. Offsets without a record are no places, so two neighbours in
//! `places` are neighbours in the log as far as anybody can know.

use std::collections::HashMap;

use super::history::{History, LAST_READER, NOT_TOLD, Outcome, Placed, Value};

/// An offset that held a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    pub offset: i64,
    pub value: Value,
    /// When somebody was first told.
    pub known_ns: u64,
    /// Whether somebody read it there; otherwise only its writer was told.
    pub is_read: bool,
    /// Places of one offset share their rank.
    pub rank: u32,
}

/// What is known of one value.
#[derive(Debug, Clone, Copy)]
pub struct Fate {
    /// The operation that sent it.
    pub writer: Option<u32>,
    /// Whether it was there at the end.
    pub is_there: bool,
    /// Its first and last place.
    pub places: Option<(u32, u32)>,
}

/// One partition.
#[derive(Debug, Default)]
pub struct Log {
    /// In order of offset, then value.
    pub places: Vec<Place>,
    pub fates: HashMap<Value, Fate>,
}

impl Log {
    /// The rank of a record where it was told to be; of one whose offset was not told, where it stands first.
    pub fn rank(&self, record: &Placed) -> Option<u32> {
        let (first, last) = self.fates.get(&record.value)?.places?;
        let places = &self.places[first as usize..=last as usize];
        let told = places.iter().find(|place| (place.offset, place.value) == (record.offset, record.value));
        Some(told.unwrap_or(&places[0]).rank)
    }

    pub fn writer(&self, value: &Value) -> Option<usize> {
        self.fates.get(value)?.writer.map(|writer| writer as usize)
    }

    fn fate(&mut self, value: Value) -> &mut Fate {
        self.fates.entry(value).or_insert(Fate { writer: None, is_there: false, places: None })
    }

    fn place(&mut self, record: &Placed, known_ns: u64, is_read: bool) {
        let Placed { offset, value, .. } = *record;
        self.places.push(Place { offset, value, known_ns, is_read, rank: 0 });
    }

    /// One place for all who were told the same, ranked, and known to its value.
    fn settle(&mut self) {
        self.places.sort_by_key(|place| (place.offset, place.value));
        self.places.dedup_by(|next, kept| {
            let is_same = (next.offset, next.value) == (kept.offset, kept.value);
            if is_same {
                kept.known_ns = kept.known_ns.min(next.known_ns);
                kept.is_read |= next.is_read;
            }
            is_same
        });
        let (mut rank, mut last) = (0, None);
        for (at, place) in self.places.iter_mut().enumerate() {
            rank += u32::from(last.is_some_and(|last| last != place.offset));
            last = Some(place.offset);
            place.rank = rank;
            let at = at as u32;
            let fate = self.fates.get_mut(&place.value).expect("everything placed has a fate");
            fate.places = Some((fate.places.map_or(at, |(first, _)| first), at));
        }
    }
}

/// All partitions of a history.
#[derive(Debug)]
pub struct Logs {
    pub logs: Vec<Log>,
    /// By operation: what it sent is certainly there.
    pub is_committed: Vec<bool>,
}

impl Logs {
    pub fn of(history: &History) -> Logs {
        let records = history.sends().iter().chain(history.reads());
        let partitions = records.map(|record| record.partition as usize + 1).max().unwrap_or(0);
        let mut logs: Vec<Log> = std::iter::repeat_with(Log::default).take(partitions).collect();
        for (number, _, sends, _) in history.iter() {
            for sent in sends {
                logs[sent.partition as usize].fate(sent.value).writer = Some(number as u32);
            }
        }
        let is_committed = committed(history, &mut logs);
        for (number, op, sends, reads) in history.iter() {
            for read in reads {
                let log = &mut logs[read.partition as usize];
                log.fate(read.value);
                log.place(read, op.completed_ns, true);
            }
            for sent in sends.iter().filter(|sent| is_committed[number] && sent.offset != NOT_TOLD) {
                logs[sent.partition as usize].place(sent, op.completed_ns, false);
            }
        }
        logs.iter_mut().for_each(Log::settle);
        Logs { logs, is_committed }
    }

    pub fn log(&self, partition: u32) -> &Log {
        &self.logs[partition as usize]
    }
}

/// A write is there if it was answered, or if somebody has read any record of its operation.
fn committed(history: &History, logs: &mut [Log]) -> Vec<bool> {
    let mut is_committed: Vec<bool> = history.ops().iter().map(|op| op.outcome == Outcome::Done).collect();
    for (_, op, _, reads) in history.iter().filter(|(_, op, ..)| op.outcome == Outcome::Done) {
        for read in reads {
            let fate = logs[read.partition as usize].fate(read.value);
            fate.is_there |= op.process == LAST_READER;
            if let Some(writer) = fate.writer {
                let is_refused = history.ops()[writer as usize].outcome == Outcome::Refused;
                is_committed[writer as usize] |= !is_refused;
            }
        }
    }
    is_committed
}
