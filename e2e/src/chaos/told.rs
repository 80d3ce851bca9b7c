//! What the load's clients print, line by line, and the history that it makes.
//!
//!     send VALUE PARTITION NS                        a record leaves
//!     ack VALUE OFFSET NS, fail VALUE ERROR NS       its answer
//!     read READER PARTITION NS NS OFFSET VALUE ...   a poll, from when to when
//!     hold GROUP/MEMBER PARTITION NS                 the member was given the partition
//!     back READER PARTITION                          its library went back by itself: see `clients/python/chaos.py`
//!     commit GROUP/MEMBER PARTITION NS NS done|ERROR OFFSET
//!     error WHO ERROR                                an error reached the application
//!     stopped, end                                   the producer ended, all ended
//!
//! Errors are Kafka's names. Which of them say that nothing happened is decided here, for all clients alike.

use std::collections::{BTreeMap, HashMap};

use anyhow::{Context as _, bail};

use super::clients::WRITERS;
use crate::checker::commits::{self, Commit};
use crate::checker::healing::Acks;
use crate::checker::{History, NEVER, NOT_TOLD, Outcome, Placed, Value};

/// Refused before anything could be written, also by an earlier attempt whose answer was lost: clients repeat by
/// themselves, so that the last answer says nothing about the first.
const NOTHING_HAPPENED: [&str; 5] = [
    "TOPIC_AUTHORIZATION_FAILED",
    "CLUSTER_AUTHORIZATION_FAILED",
    "INVALID_TOPIC_EXCEPTION",
    "MESSAGE_TOO_LARGE",
    "INVALID_RECORD",
];

/// Processes of readers are numbered from here; producers have their writer's number.
const READERS: u32 = 1000;

/// A reader at a partition, since it was given it.
struct Stay {
    process: u32,
    /// Until its first record shows where it began.
    given_ns: Option<u64>,
}

/// Everything that was told so far.
#[derive(Default)]
pub struct Told {
    pub history: History,
    pub commits: Vec<Commit>,
    pub answers: Vec<commits::Told>,
    pub acks: Acks,
    pub acks_by_writer: BTreeMap<u32, Acks>,
    /// How often which error reached an application.
    pub errors: BTreeMap<String, u32>,
    /// How many producers have ended, and how many clients.
    pub stopped: usize,
    pub ended: usize,
    /// The next offset of each reader, of a group the greatest that it committed.
    pub positions: BTreeMap<(String, u32), i64>,
    sent: HashMap<Value, usize>,
    stays: HashMap<(String, u32), Stay>,
    processes: u32,
}

impl Told {
    /// Whether every producer has had a record acknowledged by every partition since.
    pub fn all_write_since(&self, since_ns: u64) -> bool {
        let writes = |acks: &&Acks| acks.all_again_ns(since_ns).is_some();
        self.acks_by_writer.values().filter(writes).count() == WRITERS.len()
    }

    /// Takes a line in.
    pub fn line(&mut self, line: &str) -> anyhow::Result<()> {
        let words: Vec<&str> = line.split(' ').collect();
        self.words(&words).with_context(|| format!("a client printed {line:?}"))
    }

    fn words(&mut self, words: &[&str]) -> anyhow::Result<()> {
        match *words {
            ["send", value, partition, ns] => {
                let value = parse(value)?;
                self.sent
                    .insert(value, self.history.send(value.writer, ns.parse()?, partition.parse()?, value));
            }
            ["ack", value, offset, ns] => {
                let op = self.sent.remove(&parse(value)?).context("it was never sent")?;
                let ns = ns.parse()?;
                self.history.answer(op, Outcome::Done, ns, offset.parse()?);
                let sent = self.history.sent(op);
                self.acks.add(sent.partition, ns);
                self.acks_by_writer.entry(sent.value.writer).or_default().add(sent.partition, ns);
            }
            ["fail", value, error, ns] => {
                let op = self.sent.remove(&parse(value)?).context("it was never sent")?;
                if NOTHING_HAPPENED.contains(&error) {
                    self.history.answer(op, Outcome::Refused, ns.parse()?, NOT_TOLD);
                }
                self.error(&format!("send: {error}"));
            }
            ["read", reader, partition, began, ended, ref records @ ..] => {
                self.read(reader, partition.parse()?, (began.parse()?, ended.parse()?), records)?;
            }
            ["hold", member, partition, ns] => {
                let stay = self.begin(Some(ns.parse()?));
                self.stays.insert((member.to_owned(), partition.parse()?), stay);
            }
            ["back", reader, partition] => {
                self.stays.remove(&(reader.to_owned(), partition.parse()?));
                self.error(&format!("{reader}: read a leader epoch again"));
            }
            ["commit", member, partition, began, ended, outcome, offset] => {
                let register = (group(member).to_owned(), partition.parse()?);
                self.commit(register, (began.parse()?, ended.parse()?), outcome, offset.parse()?);
            }
            ["error", who, error] => self.error(&format!("{who}: {error}")),
            ["stopped"] => self.stopped += 1,
            ["end"] => self.ended += 1,
            _ => bail!("nobody knows what that means"),
        }
        Ok(())
    }

    fn begin(&mut self, given_ns: Option<u64>) -> Stay {
        self.processes += 1;
        Stay { process: READERS + self.processes, given_ns }
    }

    fn error(&mut self, error: &str) {
        *self.errors.entry(error.to_owned()).or_default() += 1;
    }

    fn read(
        &mut self,
        reader: &str,
        partition: u32,
        times: (u64, u64),
        records: &[&str],
    ) -> anyhow::Result<()> {
        let place = |pair: &[&str]| {
            let (offset, value) =
                (pair[0].parse()?, parse(pair.get(1).context("an offset without a value")?)?);
            anyhow::Ok(Placed { partition, offset, value })
        };
        let records: Vec<Placed> = records.chunks(2).map(place).collect::<anyhow::Result<_>>()?;
        let (first, last) = records.first().zip(records.last()).context("a poll of nothing")?;
        let key = (reader.to_owned(), partition);
        if !self.stays.contains_key(&key) {
            let stay = self.begin(None);
            self.stays.insert(key.clone(), stay);
        }
        let stay = self.stays.get_mut(&key).context("it was put there")?;
        if let Some(given_ns) = stay.given_ns.take() {
            // Without a commit a member begins at the beginning.
            let offset = (first.offset > 0).then_some(first.offset);
            let register = (group(reader).to_owned(), partition);
            self.answers.push(commits::Told {
                register,
                offset,
                invoked_ns: given_ns,
                completed_ns: times.1,
            });
        }
        if group(reader) == reader {
            self.positions.insert(key, last.offset + 1);
        }
        self.history.push(stay.process, Outcome::Done, times, &[], &records);
        Ok(())
    }

    fn commit(
        &mut self,
        register: (String, u32),
        (invoked_ns, ended_ns): (u64, u64),
        outcome: &str,
        offset: i64,
    ) {
        let is_done = outcome == "done";
        if is_done {
            let position = self.positions.entry(register.clone()).or_default();
            *position = offset.max(*position);
        } else {
            self.error(&format!("commit: {outcome}"));
        }
        let outcome = if is_done { Outcome::Done } else { Outcome::Unknown };
        let completed_ns = if is_done { ended_ns } else { NEVER };
        self.commits.push(Commit { register, offset, outcome, invoked_ns, completed_ns });
    }
}

fn group(reader: &str) -> &str {
    reader.split('/').next().unwrap_or(reader)
}

fn parse(value: &str) -> anyhow::Result<Value> {
    value.parse().map_err(anyhow::Error::msg)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::{Anomaly, LAST_READER, check};

    fn told(lines: &[&str]) -> Told {
        let mut told = Told::default();
        lines.iter().for_each(|line| told.line(line).unwrap());
        told
    }

    #[test]
    fn lines_make_a_history_that_the_checker_judges() {
        let mut told = told(&[
            "send w1-0 0 10",
            "send w1-1 0 11",
            "ack w1-0 0 20",
            "fail w1-1 REQUEST_TIMED_OUT 30",
            "read all 0 12 25 0 w1-0",
            "read all 0 25 40 1 w1-1",
            "stopped",
            "end",
        ]);
        assert_eq!((told.stopped, told.ended, told.positions[&("all".to_owned(), 0)]), (1, 1, 2));
        assert_eq!(told.errors, [("send: REQUEST_TIMED_OUT".to_owned(), 1)].into());
        let all: Vec<Placed> = told.history.reads().to_vec();
        told.history.push(LAST_READER, Outcome::Done, (50, 60), &[], &all);
        assert_eq!(check(&told.history), []);
    }

    #[test]
    fn only_an_error_that_leaves_no_doubt_is_a_refusal() {
        let outcome = |error: &str| {
            let told = told(&["send w1-0 0 10", &format!("fail w1-0 {error} 20")]);
            told.history.ops()[0].outcome
        };
        assert_eq!(outcome("MESSAGE_TOO_LARGE"), Outcome::Refused);
        for error in ["NOT_LEADER_OR_FOLLOWER", "_MSG_TIMED_OUT", "UNKNOWN_SERVER_ERROR", "TimeoutException"]
        {
            assert_eq!(outcome(error), Outcome::Unknown, "{error}");
        }
    }

    #[test]
    fn a_member_that_does_not_begin_at_the_committed_offset_is_seen() {
        let began_at = |offset: u32| {
            let second = format!("read g/2 0 50 60 {offset} w1-{offset}");
            let lines = [
                "hold g/1 0 5",
                "read g/1 0 10 20 0 w1-0 1 w1-1",
                "commit g/1 0 21 22 done 2",
                "hold g/2 0 40",
            ];
            let told = told(&[&lines[..], &[&second]].concat());
            commits::check(&told.commits, &told.answers).len()
        };
        assert_eq!((began_at(1), began_at(2), began_at(3), began_at(0)), (1, 0, 1, 1));
    }

    #[test]
    fn a_new_stay_at_a_partition_may_begin_behind_the_old_one() {
        let lines = ["hold g/1 0 5", "read g/1 0 10 20 0 w1-0", "read g/1 0 30 40 5 w1-5"];
        let skips = |lines: &[&str]| {
            let told = told(lines);
            check(&told.history).iter().filter(|anomaly| matches!(anomaly, Anomaly::Skipped { .. })).count()
        };
        // Somebody must have seen what lies between.
        let other = "read all 0 1 2 0 w1-0 1 w1-1 2 w1-2 3 w1-3 4 w1-4 5 w1-5";
        assert_eq!(skips(&[&lines[..], &[other]].concat()), 1);
        assert_eq!(skips(&[lines[0], lines[1], "hold g/1 0 25", lines[2], other]), 0);
    }
}
