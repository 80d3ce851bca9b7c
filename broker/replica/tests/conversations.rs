//! Promise: replicas of one partition settle the hard cases as `testdata/*.txt` tells them, step by step.
//!
//! The files are conversations between shipped replicas on simulated disks, to be read by people: a command, `----`,
//! what was said, and the logs as they are then. Commands: `lead 1 epoch=2 isr=1,2` (the metadata's word, to all that
//! live, or `to=` some), `produce 1 a b`, `fetch 2` (one question to the leader, its answer, and the flush), `flush 1`,
//! `tick 1` (time passes), `read 1`, `crash 2`, `lose 2` (its disk), `rot 2` (a bit of its first record),
//! `start 2`. With `lost=yes` the answer to a fetch never arrives; with
//! `unflushed=yes` a flush is left out; `acks-all=yes` is a producer's wish. Rewrite the expected parts with `LOGSPINE_REWRITE=1`, then read the diff.

#![allow(clippy::unwrap_used, reason = "a conversation that cannot go on has failed")]

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;
use std::sync::Arc;

use logspine_cluster::partition::FollowerFetch;
use logspine_protocol::batch::{BatchBuilder, iter_batches};
use logspine_protocol::compression::Codec;
use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};
use logspine_replica::{
    Answer, Effects, FollowerAnswer, Isolation, LeaderAppend, LeaderWord, OpenPartition, Partition,
    ReadBudget, Role,
};
use logspine_storage::sim_disk::SimDisk;
use logspine_storage::{LogConfig, LogDir};

const ALL: ReadBudget = ReadBudget { bytes_max: 1 << 20, at_least_one_batch: true };

#[derive(Default)]
struct Broker {
    disk: SimDisk,
    partition: Option<Partition>,
    /// Of its registration.
    epoch: i64,
}

#[derive(Default)]
struct Conversation {
    brokers: BTreeMap<i32, Broker>,
    /// How often the metadata has spoken, and when.
    partition_epoch: i32,
    now_ms: i64,
    said: String,
}

impl Conversation {
    fn say(&mut self, broker: i32, effects: &Effects) {
        if let Some(proposal) = &effects.propose_isr {
            let members: Vec<_> = proposal.isr.iter().map(|(id, _)| id.to_string()).collect();
            writeln!(self.said, "{broker} proposes the in-sync set {}", members.join(",")).unwrap();
        }
    }

    fn partition(&mut self, broker: i32) -> &mut Partition {
        self.brokers.get_mut(&broker).and_then(|broker| broker.partition.as_mut()).expect("it lives")
    }

    fn start(&mut self, id: i32) {
        let broker = self.brokers.entry(id).or_default();
        broker.epoch += 1;
        let disk = Arc::new(broker.disk.clone());
        let dir = LogDir::open(disk.clone(), Path::new("/data")).unwrap();
        let open = OpenPartition {
            disk,
            dir: dir.partition_path("t", 0),
            topic: "t".to_owned(),
            topic_id: TopicId([3; 16]),
            partition: PartitionIndex(0),
            config: LogConfig::default(),
            broker: BrokerId(id),
            recovery_point: LogDir::offset_of(&dir.recovery_points().unwrap(), "t", 0),
            log_start: LogDir::offset_of(&dir.log_starts().unwrap(), "t", 0),
            high_watermark: LogDir::offset_of(&dir.high_watermarks().unwrap(), "t", 0),
            clean: false,
            now_ms: self.now_ms,
        };
        broker.partition = Some(Partition::open(open).unwrap().0);
    }

    fn crash(&mut self, id: i32) {
        let broker = self.brokers.get_mut(&id).unwrap();
        broker.partition = None;
        broker.disk.power_cut(0);
    }

    /// What was known to be safe turns bad behind everybody's back.
    fn rot(&mut self, id: i32) {
        let point = self.partition(id).recovery_point();
        let disk = &self.brokers[&id].disk;
        let dir = LogDir::open(Arc::new(disk.clone()), Path::new("/data")).unwrap();
        dir.write_recovery_points(|| [(("t".to_owned(), 0), point)].into()).unwrap();
        let first = dir.partition_path("t", 0).join("00000000000000000000.log");
        disk.damage(&first, |bytes| bytes[64] ^= 1).unwrap();
    }

    fn lead(&mut self, leader: i32, arguments: &Arguments<'_>) {
        self.partition_epoch += 1;
        let leader_epoch = LeaderEpoch(arguments.number("epoch"));
        let word = LeaderWord {
            leader_epoch,
            partition_epoch: self.partition_epoch,
            replicas: self.brokers.keys().map(|id| BrokerId(*id)).collect(),
            isr: arguments.brokers("isr").unwrap().into_iter().map(BrokerId).collect(),
            min_insync_replicas: arguments.optional("min-isr").map_or(1, |count| count as usize),
            lag_time_max_ms: 1_000,
        };
        let told = arguments.brokers("to");
        let living = self.brokers.iter().filter(|(_, broker)| broker.partition.is_some());
        let living: Vec<i32> = living.map(|(id, _)| *id).collect();
        for id in living.into_iter().filter(|id| told.as_ref().is_none_or(|told| told.contains(id))) {
            let role = match id == leader {
                true => Role::Leader(word.clone()),
                false => Role::Follower { leader: BrokerId(leader), leader_epoch },
            };
            let now_ms = self.now_ms;
            match role {
                Role::Leader(word) => {
                    let effects = self.partition(id).become_leader(now_ms, word);
                    self.say(id, &effects);
                }
                Role::Follower { leader, leader_epoch } => {
                    self.partition(id).become_follower(leader, leader_epoch);
                }
            }
        }
    }

    fn flush(&mut self, id: i32) {
        while let Some(flush) = self.partition(id).begin_flush_of_all() {
            let effects = self.partition(id).end_flush(flush.run()).unwrap();
            self.say(id, &effects);
        }
    }

    fn produce(&mut self, id: i32, arguments: &Arguments<'_>) {
        for value in &arguments.words {
            let mut batch = BatchBuilder::new(Codec::None);
            batch.append(0, None, Some(value.as_bytes()), &[]);
            let append = LeaderAppend { require_min_isr: arguments.flag("acks-all"), now_ms: 0 };
            match self.partition(id).append(&batch.build(), append) {
                Ok(appended) => self.say(id, &appended.effects),
                Err(error) => writeln!(self.said, "{id} refuses: {error}").unwrap(),
            }
        }
        if !arguments.flag("unflushed") {
            self.flush(id);
        }
    }

    /// One question, its answer, and the flush.
    fn fetch(&mut self, id: i32, arguments: &Arguments<'_>) {
        let (leader, want) = (self.partition(id).leader(), self.partition(id).want());
        let (Some(BrokerId(leader)), Some(want)) = (leader, want) else {
            return writeln!(self.said, "{id} has nothing to ask").unwrap();
        };
        if self.brokers[&leader].partition.is_none() {
            return writeln!(self.said, "{leader} does not answer").unwrap();
        }
        let (from, last) = (want.fetch_offset, want.last_fetched_epoch);
        writeln!(self.said, "{id} asks {leader} from {from} on, its last record is of epoch {last}").unwrap();
        let fetch = FollowerFetch {
            broker: BrokerId(id),
            broker_epoch: self.brokers[&id].epoch,
            leader_epoch: want.leader_epoch,
            fetch_offset: from,
            log_start: want.log_start,
            may_join: true,
        };
        let now_ms = self.now_ms;
        let answer = self.partition(leader).follower_fetch(now_ms, last, fetch);
        let view = self.partition(leader).view();
        let batches;
        let answer = match answer {
            Err(reject) => return writeln!(self.said, "{leader}: {reject}").unwrap(),
            Ok(FollowerAnswer::Diverging(end)) => {
                writeln!(self.said, "{leader}: epoch {} ends at {} here", end.epoch, end.end_offset).unwrap();
                Answer::Diverging(end)
            }
            Ok(FollowerAnswer::OutOfRange) => {
                let log_start = view.log_start_offset();
                writeln!(self.said, "{leader}: the log begins at {log_start}").unwrap();
                Answer::OutOfRange { log_start }
            }
            Ok(FollowerAnswer::Counted(effects)) => {
                self.say(leader, &effects);
                batches = view.read(from, Isolation::LogEnd, ALL).unwrap().to_vec().unwrap();
                let (high_watermark, log_start) = (view.high_watermark(), view.log_start_offset());
                Answer::Records { batches: &batches, high_watermark, log_start }
            }
        };
        if arguments.flag("lost") {
            return writeln!(self.said, "the answer is lost").unwrap();
        }
        match self.partition(id).answer(&want, answer) {
            Ok(Effects { truncated_to: Some(end), .. }) => {
                writeln!(self.said, "{id} cuts its log to {end}").unwrap()
            }
            Ok(_) => {}
            Err(error) => writeln!(self.said, "{id} does not take it: {error}").unwrap(),
        }
        if !arguments.flag("unflushed") {
            self.flush(id);
        }
    }

    fn read(&mut self, id: i32) {
        let view = self.partition(id).view();
        let seen = records(
            &view.read(view.log_start_offset(), Isolation::HighWatermark, ALL).unwrap().to_vec().unwrap(),
        );
        writeln!(self.said, "a consumer sees {}", seen.replace("e", "epoch ")).unwrap();
    }

    fn run(&mut self, command: &str) {
        let mut words = command.split_whitespace();
        let (verb, id) = (words.next().unwrap(), words.next().unwrap().parse().unwrap());
        let arguments = Arguments::of(words);
        match verb {
            "start" => self.start(id),
            "crash" => self.crash(id),
            // A new disk; the broker remembers only that it lived before.
            "lose" => {
                let epoch = self.brokers[&id].epoch;
                self.brokers.insert(id, Broker { epoch, ..Broker::default() });
            }
            "rot" => self.rot(id),
            "lead" => self.lead(id, &arguments),
            "produce" => self.produce(id, &arguments),
            "flush" => self.flush(id),
            "fetch" => self.fetch(id, &arguments),
            "read" => self.read(id),
            "tick" => {
                self.now_ms += 2_000;
                let now_ms = self.now_ms;
                let effects = self.partition(id).tick(now_ms, |_| true);
                self.say(id, &effects);
            }
            other => panic!("unknown command {other}"),
        }
    }

    /// Every log, with its epochs.
    fn show(&mut self) -> String {
        let mut out = std::mem::take(&mut self.said);
        for (id, broker) in &self.brokers {
            let Some(partition) = &broker.partition else {
                writeln!(out, "{id} is down").unwrap();
                continue;
            };
            let view = partition.view();
            let log = match view.read(view.log_start_offset(), Isolation::LogEnd, ALL) {
                Ok(read) => records(&read.to_vec().unwrap()),
                Err(_) => "is damaged".to_owned(),
            };
            let role = if view.is_leader() { "leads  " } else { "follows" };
            let high_watermark = view.high_watermark();
            writeln!(out, "{id} {role}  {log:<24} watermark {high_watermark}").unwrap();
        }
        out
    }
}

/// `e1: a b  e3: c`
fn records(log: &[u8]) -> String {
    let mut epochs: BTreeMap<i32, Vec<String>> = BTreeMap::new();
    for batch in iter_batches(log) {
        let batch = batch.unwrap();
        let records = batch.records().unwrap();
        let values =
            records.iter().map(|record| String::from_utf8_lossy(record.unwrap().value.unwrap()).into_owned());
        epochs.entry(batch.partition_leader_epoch().0).or_default().extend(values);
    }
    let shown: Vec<_> =
        epochs.iter().map(|(epoch, values)| format!("e{epoch}: {}", values.join(" "))).collect();
    if shown.is_empty() { "nothing".to_owned() } else { shown.join("  ") }
}

struct Arguments<'a> {
    named: BTreeMap<&'a str, &'a str>,
    words: Vec<&'a str>,
}

impl<'a> Arguments<'a> {
    fn of(words: impl Iterator<Item = &'a str>) -> Arguments<'a> {
        let (named, words): (Vec<_>, Vec<_>) = words.partition(|word| word.contains('='));
        let named = named.into_iter().map(|word| word.split_once('=').unwrap()).collect();
        Arguments { named, words }
    }

    fn number(&self, key: &str) -> i32 {
        self.optional(key).unwrap_or_else(|| panic!("{key}= is missing"))
    }

    fn optional(&self, key: &str) -> Option<i32> {
        self.named.get(key).map(|number| number.parse().unwrap())
    }

    fn brokers(&self, key: &str) -> Option<Vec<i32>> {
        self.named.get(key).map(|ids| ids.split(',').map(|id| id.parse().unwrap()).collect())
    }

    /// A word that stands for itself, written `unflushed=yes`.
    fn flag(&self, key: &str) -> bool {
        self.named.contains_key(key)
    }
}

/// One file: blocks of comments, commands (one a line), `----`, the answer, an empty line.
fn replay(text: &str) -> String {
    let mut conversation = Conversation::default();
    let mut out = String::new();
    for block in text.split("\n\n").map(str::trim).filter(|block| !block.is_empty()) {
        let told = block.split("\n----").next().unwrap();
        out.push_str(told);
        let mut commands = told.lines().filter(|line| !line.starts_with('#')).peekable();
        if commands.peek().is_some() {
            commands.for_each(|command| conversation.run(command));
            out.push_str(&format!("\n----\n{}", conversation.show().trim_end()));
        }
        out.push_str("\n\n");
    }
    out.trim_end().to_owned() + "\n"
}

#[test]
fn the_conversations_go_as_written() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata");
    let mut files: Vec<_> = std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    assert!(files.len() >= 5, "the conversations are missing from {}", folder.display());
    for path in files {
        let written = std::fs::read_to_string(&path).unwrap();
        let happened = replay(&written);
        if std::env::var_os("LOGSPINE_REWRITE").is_some() {
            std::fs::write(&path, &happened).unwrap();
        } else {
            assert_eq!(written, happened, "in {}", path.display());
        }
    }
}

/// A leader that is deposed while its answer leaves may have cut its file and written it anew in between.
#[test]
fn a_batch_of_an_epoch_that_the_leader_could_not_have_is_not_appended() {
    let mut conversation = Conversation::default();
    for command in ["start 1", "start 2", "lead 1 epoch=3 isr=1,2", "produce 1 a", "fetch 2"] {
        conversation.run(command);
    }
    let want = conversation.partition(2).want().unwrap();
    for (epoch, is_taken) in [(2, false), (4, false), (3, true)] {
        let mut batch =
            BatchBuilder::new(Codec::None).base_offset(Offset(1)).leader_epoch(LeaderEpoch(epoch));
        batch.append(0, None, Some(b"b"), &[]);
        let batches = batch.build();
        let answer = Answer::Records { batches: &batches, high_watermark: Offset(0), log_start: Offset(0) };
        let taken = conversation.partition(2).answer(&want, answer);
        assert_eq!(taken.is_ok(), is_taken, "epoch {epoch} between 3 and 3: {taken:?}");
    }
}
