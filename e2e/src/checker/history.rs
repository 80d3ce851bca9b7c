//! What clients asked a cluster for and what they were told, in a form that ten million operations fit into.
//!
//! An operation sends records, reads records, or both, which is a transaction. Its answer is one of three, because a
//! broken connection says nothing about what the cluster did. A process is a client that stands at one place at a
//! time: a producer, a consumer with one assignment (a new assignment is a new process). Operations of a process are
//! in the order in which it began them; those of different processes in any. Times are nanoseconds of one clock.

use std::fmt;

/// One value as a writer numbered it; nobody sends it twice.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Value {
    pub writer: u32,
    pub number: u32,
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "w{}-{}", self.writer, self.number)
    }
}

impl std::str::FromStr for Value {
    type Err = String;

    fn from_str(text: &str) -> Result<Value, String> {
        let parts = text.strip_prefix('w').and_then(|rest| rest.split_once('-'));
        let numbers = parts.map(|(writer, number)| (writer.parse(), number.parse()));
        match numbers {
            Some((Ok(writer), Ok(number))) => Ok(Value { writer, number }),
            _ => Err(format!("{text:?} is not of the form w<writer>-<number>")),
        }
    }
}

/// Where a value stands, as an answer says. The offset of a send that was not told is `NOT_TOLD`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Placed {
    pub partition: u32,
    pub offset: i64,
    pub value: Value,
}

pub const NOT_TOLD: i64 = -1;
/// When an operation ended that nobody answered, or one whose time is not known.
pub const NEVER: u64 = u64::MAX;

/// The process that reads every partition from its beginning to its end when all else is over.
pub const LAST_READER: u32 = u32::MAX;

/// What a client knows of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// Refused for good: nothing of it may ever be seen.
    Refused,
    /// No answer, or one that says nothing: it may have happened, and may still happen.
    Unknown,
}

/// One operation; its records are in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Op {
    pub process: u32,
    pub outcome: Outcome,
    pub invoked_ns: u64,
    pub completed_ns: u64,
    /// Where its records end in the history's; they begin where those of the operation before it end.
    sends_end: u32,
    reads_end: u32,
}

/// Everything that clients did to the partitions of a cluster.
#[derive(Debug, Clone, Default)]
pub struct History {
    ops: Vec<Op>,
    sends: Vec<Placed>,
    reads: Vec<Placed>,
    /// Transactions, compaction and deletion leave offsets without records.
    pub has_gaps: bool,
}

impl History {
    pub fn len(&self) -> usize {
        self.ops.len()
    }

    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    pub fn ops(&self) -> &[Op] {
        &self.ops
    }

    pub fn sends(&self) -> &[Placed] {
        &self.sends
    }

    pub fn reads(&self) -> &[Placed] {
        &self.reads
    }

    /// Adds an operation; returns its number.
    pub fn push(
        &mut self,
        process: u32,
        outcome: Outcome,
        (invoked_ns, completed_ns): (u64, u64),
        sends: &[Placed],
        reads: &[Placed],
    ) -> usize {
        self.sends.extend_from_slice(sends);
        self.reads.extend_from_slice(reads);
        let end =
            |records: &[Placed]| u32::try_from(records.len()).expect("a history has under 2^32 records");
        let (sends_end, reads_end) = (end(&self.sends), end(&self.reads));
        self.ops.push(Op { process, outcome, invoked_ns, completed_ns, sends_end, reads_end });
        self.ops.len() - 1
    }

    /// A record leaves, and nothing is known of it yet.
    pub fn send(&mut self, process: u32, invoked_ns: u64, partition: u32, value: Value) -> usize {
        let record = Placed { partition, offset: NOT_TOLD, value };
        self.push(process, Outcome::Unknown, (invoked_ns, NEVER), &[record], &[])
    }

    /// The answer to `send`.
    pub fn answer(&mut self, op: usize, outcome: Outcome, completed_ns: u64, offset: i64) {
        let at = self.sends_of(op).start;
        self.ops[op].outcome = outcome;
        self.ops[op].completed_ns = completed_ns;
        self.sends[at].offset = offset;
    }

    /// The record of a `send`.
    pub fn sent(&self, op: usize) -> &Placed {
        &self.sends[self.sends_of(op).start]
    }

    /// Each operation with what it sent and read.
    pub fn iter(&self) -> impl Iterator<Item = (usize, &Op, &[Placed], &[Placed])> {
        (0..self.ops.len()).map(|number| {
            let reads = &self.reads[self.reads_of(number)];
            (number, &self.ops[number], &self.sends[self.sends_of(number)], reads)
        })
    }

    fn sends_of(&self, op: usize) -> std::ops::Range<usize> {
        let start = op.checked_sub(1).map_or(0, |before| self.ops[before].sends_end);
        start as usize..self.ops[op].sends_end as usize
    }

    fn reads_of(&self, op: usize) -> std::ops::Range<usize> {
        let start = op.checked_sub(1).map_or(0, |before| self.ops[before].reads_end);
        start as usize..self.ops[op].reads_end as usize
    }

    /// A copy in which each record is what `edit` makes of it; `true`: it was read. So faults are planted.
    pub fn edited(&self, edit: impl Fn(&Placed, bool) -> Option<Placed>) -> History {
        let mut edited = History { has_gaps: self.has_gaps, ..History::default() };
        for (_, op, sends, reads) in self.iter() {
            let sends: Vec<Placed> = sends.iter().filter_map(|sent| edit(sent, false)).collect();
            let reads: Vec<Placed> = reads.iter().filter_map(|read| edit(read, true)).collect();
            edited.push(op.process, op.outcome, (op.invoked_ns, op.completed_ns), &sends, &reads);
        }
        edited
    }
}
