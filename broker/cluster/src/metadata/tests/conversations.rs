//! The language of `testdata/metadata_*.txt`: what happens to a cluster, and what the active controller makes of it.
//!
//! A command is answered with its refusal, if any, and then with every broker and partition that changed. What each
//! verb does stands beside its name in `run`; brokers and partitions are named like `1` and `orders/0`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use logspine_protocol::types::{BrokerId, PartitionIndex, TopicId};

use super::Controller;
use crate::metadata::*;

/// One session timeout.
const SESSION_MS: i64 = 9_000;

/// A cluster that is told what happens to it.
pub(super) struct Cluster {
    controller: Controller,
    /// The disk of each broker, by its number.
    disks: BTreeMap<BrokerId, u8>,
    processes: u8,
}

struct Command<'a> {
    words: Vec<&'a str>,
}

impl<'a> Command<'a> {
    fn get(&self, key: &str) -> Option<&'a str> {
        self.words.iter().find_map(|word| word.strip_prefix(key)?.strip_prefix('='))
    }

    fn has(&self, flag: &str) -> bool {
        self.words.contains(&flag)
    }

    fn word(&self, at: usize) -> &'a str {
        self.words.get(at).unwrap_or_else(|| panic!("word {at} is missing in {:?}", self.words))
    }

    fn broker(&self) -> BrokerId {
        brokers(self.word(0))[0]
    }

    fn partition(&self, at: usize) -> PartitionName {
        let (topic, index) = self.word(at).split_once('/').expect("topic/partition");
        PartitionName { topic: topic.to_owned(), index: PartitionIndex(index.parse().expect("a number")) }
    }
}

fn brokers(list: &str) -> Vec<BrokerId> {
    list.split(',').map(|id| BrokerId(id.parse().expect("a number"))).collect()
}

impl Cluster {
    pub(super) fn new() -> Self {
        let mut controller = Controller::new(0);
        controller.ask(Request::LeadershipBegan { before: None }).unwrap();
        Self { controller, disks: BTreeMap::new(), processes: 0 }
    }

    pub(super) fn run(&mut self, line: &str) -> String {
        let mut words = line.split_whitespace();
        let verb = words.next().expect("a verb");
        let command = Command { words: words.collect() };
        let before = self.controller.machine.image().clone();
        let mut answer = match verb {
            // Brokers whose processes start and are ready at once.
            "start" => brokers(command.word(0)).into_iter().map(|id| self.start(id, &command)).collect(),
            // A process that has still to recover.
            "register" => self.register(command.broker(), &command).1,
            "ready" => self.heartbeat(command.broker(), false, false),
            "stop" => self.heartbeat(command.broker(), false, true),
            "leave" => self.heartbeat(command.broker(), true, false),
            "gone" => {
                let (broker_id, broker_epoch) = (command.broker(), self.epoch(command.broker()));
                self.ask(Request::BrokerGone { broker_id, broker_epoch })
            }
            // Time passes, a session timeout or `for=MS`, in which only the named brokers are heard.
            "silence" => self.silence(&command),
            // Minutes in which everybody is heard who is there.
            "calm" => self.calm(command.word(0).parse().expect("minutes")),
            "topic" => self.create(&command),
            "set" => self.set(&command),
            // The leader proposes an in-sync set.
            "isr" => self.propose(&command),
            "elect" => {
                let election = match command.word(0) {
                    "preferred" => ElectionType::Preferred,
                    _ => ElectionType::Unclean,
                };
                self.ask(Request::ElectLeaders { election, partitions: Some(vec![command.partition(1)]) })
            }
            "move" => self.reassign(&command),
            // `feature NAME LEVEL`, `down` if it is lower.
            "feature" => {
                let name = command.word(0).to_owned();
                let level = command.word(1).parse().expect("a level");
                let is_down = command.has("down");
                let upgrade_type = if is_down { UpgradeType::SafeDowngrade } else { UpgradeType::Upgrade };
                let updates = vec![FeatureUpdate { name, level, upgrade_type }];
                self.ask(Request::UpdateFeatures { updates, validate_only: false })
            }
            "unregister" => self.ask(Request::UnregisterBroker { broker_id: command.broker() }),
            // Another node becomes the active controller; it knows what the log says, and nobody's sessions.
            // `silent=B/MS`: its leader was broker B, last heard so long ago.
            "controller" => {
                let before = command.get("silent").and_then(|silent| silent.split_once('/'));
                let before = before.map(|(id, ms)| {
                    (brokers(id)[0], self.controller.now_ms - ms.parse::<i64>().expect("milliseconds"))
                });
                self.ask(Request::LeadershipBegan { before })
            }
            other => panic!("unknown verb {other}"),
        };
        answer.push_str(&changes(&before, self.controller.machine.image()));
        answer
    }

    fn ask(&mut self, request: Request) -> String {
        match self.controller.ask(request) {
            Ok(outcome) => refusals(&outcome),
            Err(refusal) => in_words(&refusal),
        }
    }

    fn epoch(&self, id: BrokerId) -> i64 {
        self.controller.machine.image().broker(id).map_or(-1, |broker| broker.epoch)
    }

    fn start(&mut self, id: BrokerId, command: &Command<'_>) -> String {
        let (is_registered, answer) = self.register(id, command);
        if is_registered { answer + &self.heartbeat(id, false, false) } else { answer }
    }

    /// `disk=new`: the old one is lost; `disk=N`: that of broker N. `closed`: the last stop was in order, `closed=E`: that
    /// of the life with epoch E was the last that this disk saw. `old`: a version that knows no eligible leaders.
    fn register(&mut self, id: BrokerId, command: &Command<'_>) -> (bool, String) {
        self.processes += 1;
        let disk = match command.get("disk") {
            Some("new") => 100 + self.processes,
            Some(other) => other.parse().expect("a number"),
            None => self.disks.get(&id).copied().unwrap_or(id.0 as u8),
        };
        let previous = match command.get("closed") {
            Some(epoch) => epoch.parse().expect("a number"),
            None if command.has("closed") => self.epoch(id),
            None => -1,
        };
        let mut features = supported_features();
        if command.has("old") {
            features.remove("eligible.leader.replicas.version");
        }
        let answer = self.ask(Request::RegisterBroker(RegisterBroker {
            broker_id: id,
            incarnation_id: TopicId([self.processes; 16]),
            rack: command.get("rack").map(str::to_owned),
            log_dirs: vec![TopicId([disk; 16])],
            previous_broker_epoch: previous,
            features,
            ..RegisterBroker::default()
        }));
        if answer.is_empty() {
            self.disks.insert(id, disk);
        }
        (answer.is_empty(), answer)
    }

    fn heartbeat(&mut self, broker_id: BrokerId, wants_fence: bool, wants_shutdown: bool) -> String {
        let broker_epoch = self.epoch(broker_id);
        let heartbeat = Request::BrokerHeartbeat { broker_id, broker_epoch, wants_fence, wants_shutdown };
        match self.controller.ask(heartbeat) {
            Ok(Outcome::Heartbeat { may_shut_down: true, .. }) => "may stop\n".to_owned(),
            Ok(Outcome::Heartbeat { .. }) if wants_shutdown => "not yet\n".to_owned(),
            Ok(_) => String::new(),
            Err(refusal) => in_words(&refusal),
        }
    }

    fn silence(&mut self, command: &Command<'_>) -> String {
        let heard = command.words.first().filter(|word| !word.contains('='));
        let heard: Vec<BrokerId> = heard.map_or(vec![], |list| brokers(list));
        let passed_ms = command.get("for").map_or(SESSION_MS, |ms| ms.parse().expect("milliseconds"));
        self.controller.now_ms += passed_ms - 1;
        let mut answer: String = heard.into_iter().map(|id| self.heartbeat(id, false, false)).collect();
        self.controller.now_ms += 1;
        answer.push_str(&self.ask(Request::Tick));
        answer
    }

    fn calm(&mut self, minutes: i64) -> String {
        let there = |broker: &&Broker| !broker.fenced;
        for _ in 0..minutes * 12 {
            self.controller.now_ms += 5_000;
            let there: Vec<_> =
                self.controller.machine.image().brokers().filter(there).map(|b| b.id).collect();
            there.into_iter().for_each(|id| drop(self.heartbeat(id, false, false)));
            self.ask(Request::Tick);
        }
        String::new()
    }

    fn create(&mut self, command: &Command<'_>) -> String {
        let mut topic = self.controller.topic(command.word(0));
        let replicas = command.words[1..].iter().filter(|word| !word.contains('='));
        topic.assignments = (0..).map(PartitionIndex).zip(replicas.map(|list| brokers(list))).collect();
        let configs = command.words.iter().filter_map(|word| word.split_once('='));
        topic.configs = configs.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).collect();
        self.ask(Request::CreateTopics { topics: vec![topic], validate_only: false })
    }

    fn set(&mut self, command: &Command<'_>) -> String {
        let configs = command.words[1..].iter().filter_map(|word| word.split_once('='));
        let configs = configs.map(|(name, value)| IncrementalAlteration {
            name: name.to_owned(),
            op: AlterOp::Set,
            value: Some(value.to_owned()),
        });
        let resource = ConfigResource::topic(command.word(0));
        let resources = vec![ResourceIncrementalAlteration { resource, configs: configs.collect() }];
        self.ask(Request::IncrementalAlterConfigs { resources, validate_only: false })
    }

    /// With the epochs that the leader has to know, unless `leader-epoch=`, `partition-epoch=` or `from=` says otherwise;
    /// `2@5` is broker 2 in its life with epoch 5.
    fn propose(&mut self, command: &Command<'_>) -> String {
        let PartitionName { topic, index } = command.partition(0);
        let image = self.controller.machine.image();
        let topic = image.topic_by_name(&topic).expect("the topic exists");
        let partition = &topic.partitions[&index];
        let number = |key: &str, known: i32| command.get(key).map_or(known, |word| word.parse().unwrap());
        let member = |word: &str| match word.split_once('@') {
            Some((id, epoch)) => (brokers(id)[0], epoch.parse().expect("a number")),
            None => (brokers(word)[0], self.epoch(brokers(word)[0])),
        };
        let broker_id = command.get("from").map_or(partition.leader, |id| brokers(id)[0]);
        let change = IsrChange {
            topic_id: topic.topic_id,
            index,
            leader_epoch: number("leader-epoch", partition.leader_epoch.0).into(),
            partition_epoch: number("partition-epoch", partition.partition_epoch),
            isr: command.word(1).split(',').map(member).collect(),
        };
        let broker_epoch = self.epoch(broker_id);
        self.ask(Request::AlterPartition { broker_id, broker_epoch, partitions: vec![change] })
    }

    fn reassign(&mut self, command: &Command<'_>) -> String {
        let replicas = Some(command.word(1)).filter(|word| *word != "back").map(brokers);
        let partitions = vec![Reassignment { partition: command.partition(0), replicas }];
        let allow_replication_factor_change = !command.has("same-factor");
        self.ask(Request::AlterPartitionReassignments { partitions, allow_replication_factor_change })
    }
}

fn in_words(refusal: &RequestError) -> String {
    format!("{:?}: {}\n", refusal.code, refusal.message)
}

fn refusals(outcome: &Outcome) -> String {
    let results: Vec<Option<&RequestError>> = match outcome {
        Outcome::PartitionsAltered(results)
        | Outcome::ReassignmentsAltered(results)
        | Outcome::ConfigsAltered(results) => results.iter().map(|result| result.as_ref().err()).collect(),
        Outcome::LeadersElected(results) => results.iter().map(|(_, result)| result.as_ref().err()).collect(),
        Outcome::TopicsCreated(results) => results.iter().map(|result| result.as_ref().err()).collect(),
        _ => vec![],
    };
    results.into_iter().flatten().map(in_words).collect()
}

/// Every broker and partition that is not what it was.
fn changes(before: &MetadataImage, after: &MetadataImage) -> String {
    let mut told = String::new();
    for broker in after.brokers().filter(|broker| before.broker(broker.id) != Some(broker)) {
        let state = match (broker.fenced, broker.in_controlled_shutdown) {
            (true, _) => "fenced",
            (false, true) => "about to stop",
            (false, false) => "there",
        };
        writeln!(told, "broker {}: {state}, epoch {}", broker.id, broker.epoch).unwrap();
    }
    for broker in before.brokers().filter(|broker| after.broker(broker.id).is_none()) {
        writeln!(told, "broker {}: unregistered", broker.id).unwrap();
    }
    for topic in after.topics() {
        for (index, partition) in topic.partitions.iter() {
            let old = before.topic_by_id(topic.topic_id).and_then(|topic| topic.partitions.get(index));
            if old != Some(partition) {
                writeln!(told, "{}/{index}: {}", topic.name, partition_in_words(partition)).unwrap();
            }
        }
    }
    for (name, level) in
        after.features().iter().filter(|(name, level)| before.features().get(*name) != Some(level))
    {
        writeln!(told, "{name} is {level}").unwrap();
    }
    told
}

fn partition_in_words(partition: &Partition) -> String {
    let list = |brokers: &[BrokerId]| brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let mut told = match partition.leader {
        NO_LEADER => "no leader".to_owned(),
        leader => format!("leader {leader}"),
    };
    let isr = if partition.isr.is_empty() { "of nobody".to_owned() } else { list(&partition.isr) };
    write!(told, " (epoch {}), isr {isr}", partition.leader_epoch).unwrap();
    let lists = [
        (", eligible", &partition.eligible_leader_replicas),
        (", last led by", &partition.last_known_elr),
        (", adding", &partition.adding_replicas),
        (", removing", &partition.removing_replicas),
    ];
    for (words, brokers) in lists.into_iter().filter(|(_, brokers)| !brokers.is_empty()) {
        write!(told, "{words} {}", list(brokers)).unwrap();
    }
    if partition.leader_recovery_state != 0 {
        told.push_str(", recovering");
    }
    told
}

macro_rules! conversations {
    ($($name:ident)*) => { $(#[test] fn $name() {
        let mut cluster = Cluster::new();
        crate::conversation::play(concat!("metadata_", stringify!($name), ".txt"), |line| cluster.run(line));
    })* };
}

conversations! {
    broker_dies
    silent_controller
    eligible_leaders
    controlled_shutdown
    one_broker
    two_with_one_id
    lost_disk
    power_cut
    reassignment
    stale_proposals
    balancing
    changed_rules
    unregistered
    mixed_versions
}
