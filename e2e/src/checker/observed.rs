//! What was observed of one topic: numbers of sends, acknowledgements, and two readings.
//!
//! Its history has no times: sends have none. Writer `i` sends to partition `i`. Used by the tests that strike one broker, and by
//! those on Kubernetes.

use std::collections::{BTreeMap, HashMap};

use super::healing::Acks;
use super::history::{History, LAST_READER, NEVER, Outcome, Placed, Value};

/// Everything that was observed.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// How many values each writer may have sent: its numbers are `0..sent`.
    pub sent: BTreeMap<u32, u32>,
    pub acked: Vec<Placed>,
    /// When that was.
    pub acks: Acks,
    /// What a consumer was given while all this went on.
    pub seen: Vec<Placed>,
    /// A read of every partition from the beginning to the end, in the order of delivery.
    pub read: Vec<Placed>,
}

/// The process that read along.
const READS_ALONG: u32 = LAST_READER - 1;

impl Observed {
    pub fn history(&self) -> History {
        let mut history = History::default();
        let acked: HashMap<Value, &Placed> = self.acked.iter().map(|acked| (acked.value, acked)).collect();
        for (&writer, &sent) in &self.sent {
            for value in (0..sent).map(|number| Value { writer, number }) {
                let op = history.send(writer, 0, writer, value);
                if let Some(acked) = acked.get(&value) {
                    history.answer(op, Outcome::Done, NEVER, acked.offset);
                }
            }
        }
        history.push(READS_ALONG, Outcome::Done, (0, NEVER), &[], &self.seen);
        history.push(LAST_READER, Outcome::Done, (0, NEVER), &[], &self.read);
        history
    }
}
