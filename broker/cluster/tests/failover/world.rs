//! What happens to a cluster: brokers that die, start, stop, are cut off, lag behind; partitions that are moved.
//! What a broker does about it is in `world/life.rs`.

mod life;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::AddAssign;

use logspine_cluster::machine::{Effect, Machine};
use logspine_cluster::metadata::*;
use logspine_protocol::types::{BrokerId, PartitionIndex, TopicId};

use crate::node::{Node, Place, Record};
use crate::{Bug, checks};

const BROKERS: i32 = 5;
const PARTITIONS: i32 = 4;
const MIN_ISR: usize = 2;
const TOPIC: TopicId = TopicId([1; 16]);

/// What a seed reached.
#[derive(Debug, Clone, Copy, Default)]
pub struct Lived {
    pub acknowledged: usize,
    pub elections: usize,
    /// Images in which somebody was eligible beside the in-sync set.
    pub eligible: usize,
    pub lost_disks: usize,
    /// Replicas that were moved to the end.
    pub moves: usize,
}

impl AddAssign for Lived {
    fn add_assign(&mut self, other: Lived) {
        self.acknowledged += other.acknowledged;
        self.elections += other.elections;
        self.eligible += other.eligible;
        self.lost_disks += other.lost_disks;
        self.moves += other.moves;
    }
}

/// SplitMix64: the same draws wherever it runs.
struct Dice(u64);

impl Dice {
    fn below(&mut self, n: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % n
    }

    fn broker(&mut self) -> BrokerId {
        BrokerId(self.below(BROKERS as u64) as i32)
    }

    fn place(&mut self) -> Place {
        (TOPIC, PartitionIndex(self.below(PARTITIONS as u64) as i32))
    }
}

pub struct World {
    dice: Dice,
    bug: Option<Bug>,
    machine: MetadataMachine,
    now_ms: i64,
    nodes: BTreeMap<BrokerId, Node>,
    heard: BTreeSet<BrokerId>,
    /// What was acknowledged, in order.
    acknowledged: BTreeMap<Place, Vec<Record>>,
    counter: u8,
    next_record: u64,
    lived: Lived,
    pub trace: Vec<String>,
}

impl World {
    pub fn new(seed: u64, bug: Option<Bug>) -> World {
        let mut world = World {
            dice: Dice(seed),
            bug,
            machine: MetadataMachine::new(Settings::default()),
            now_ms: 0,
            nodes: (0..BROKERS).map(|id| (BrokerId(id), Node::default())).collect(),
            heard: BTreeSet::new(),
            acknowledged: BTreeMap::new(),
            counter: 0,
            next_record: 0,
            lived: Lived::default(),
            trace: Vec::new(),
        };
        world.tell(Request::LeadershipBegan { before: None }).expect("nothing is there to be broken");
        for id in (0..BROKERS).map(BrokerId) {
            world.nodes.get_mut(&id).expect("a node").disk = id.0 as u8 + 100;
            world.start(id).and_then(|()| world.beat(id)).expect("a first start");
        }
        let topic = NewTopic {
            name: "orders".to_owned(),
            topic_id: TOPIC,
            num_partitions: PARTITIONS,
            replication_factor: 3,
            configs: vec![("min.insync.replicas".to_owned(), Some(MIN_ISR.to_string()))],
            ..NewTopic::default()
        };
        world
            .tell(Request::CreateTopics { topics: vec![topic], validate_only: false })
            .expect("five brokers");
        (0..BROKERS).for_each(|id| world.learn(BrokerId(id)));
        world
    }

    pub fn lived(&self) -> Lived {
        let acknowledged = self.acknowledged.values().map(Vec::len).sum();
        Lived { acknowledged, ..self.lived }
    }

    /// One thing happens.
    pub fn step(&mut self) -> Result<(), String> {
        let (id, place) = (self.dice.broker(), self.dice.place());
        match self.dice.below(100) {
            0..18 => self.produce(place),
            18..46 => self.replicate(place)?,
            46..60 => self.learn(id),
            60..75 => self.beat(id)?,
            75..78 => self.shrink(id, place)?,
            78..81 => self.die(id),
            81..86 => self.start(id)?,
            86..87 => self.stop(id)?,
            87..90 => self.tell_gone(id)?,
            90..93 => {
                self.now_ms += self.dice.below(4_000) as i64;
                self.tell(Request::Tick)?;
            }
            93..94 => {
                self.heard.clear();
                self.tell(Request::LeadershipBegan { before: None })?;
            }
            94..96 => self.reassign(place)?,
            _ => {
                let partitions = Some(vec![name(place)]);
                self.tell(Request::ElectLeaders { election: ElectionType::Preferred, partitions })?;
            }
        }
        self.check_leaders()
    }

    /// Everybody comes back and catches up, without a broken promise on the way.
    pub fn heal(&mut self) -> Result<(), String> {
        self.note("everybody comes back");
        let all: Vec<BrokerId> = self.nodes.keys().copied().collect();
        for _ in 0..12 {
            self.now_ms += 1_000;
            for id in &all {
                self.start(*id)?;
                self.beat(*id)?;
            }
            self.tell(Request::Tick)?;
            all.iter().for_each(|id| self.learn(*id));
            for place in (0..PARTITIONS).map(|index| (TOPIC, PartitionIndex(index))) {
                all.iter().try_for_each(|id| self.fetch(*id, place))?;
            }
            self.check_leaders()?;
        }
        Ok(())
    }

    fn note(&mut self, what: &str) {
        self.trace.push(what.to_owned());
    }

    /// Most brokers that can fetch a partition do, one after the other.
    fn replicate(&mut self, place: Place) -> Result<(), String> {
        let first = self.dice.broker().0;
        for id in (first..first + BROKERS).map(|id| BrokerId(id % BROKERS)) {
            if self.dice.below(4) > 0 {
                self.fetch(id, place)?;
            }
        }
        Ok(())
    }

    /// Asks, and does not care whether it is refused.
    fn tell(&mut self, request: Request) -> Result<(), String> {
        self.ask(request).map(drop)
    }

    /// Decides, commits, and holds the new image to what must be true of every image.
    fn ask(&mut self, request: Request) -> Result<Result<Outcome, RequestError>, String> {
        let before = self.machine.image().clone();
        let told = format!("{request:?}");
        let may_lose_disk = matches!(request, Request::RegisterBroker(_));
        let effect = self.machine.step(self.now_ms, Input { token: 1, request }).remove(0);
        let mut replies = match effect {
            Effect::Reply(reply) => vec![reply],
            Effect::Append { records, then } => {
                records.iter().for_each(|record| self.machine.stage(record));
                records.iter().for_each(|record| self.machine.replay(record));
                then
            }
        };
        let result = replies.remove(0).result;
        let after = self.machine.image();
        if *after != before || result.is_err() {
            let refusal =
                result.as_ref().err().map_or(String::new(), |refusal| format!(" refused: {refusal}"));
            let partitions = after.topic_by_id(TOPIC).into_iter().flat_map(|topic| &topic.partitions);
            let sets = partitions.map(|(index, p)| {
                format!(
                    " {index}: {} isr {:?} elr {:?}",
                    p.leader,
                    ids(&p.isr),
                    ids(&p.eligible_leader_replicas)
                )
            });
            self.trace.push(format!("{told}{refusal} ->{}", sets.collect::<String>()));
        }
        self.count(&before);
        checks::image(&before, self.machine.image(), &self.heard, MIN_ISR)?;
        if !may_lose_disk {
            checks::last_complete_is_kept(&before, self.machine.image())?;
        }
        Ok(result)
    }

    fn count(&mut self, before: &MetadataImage) {
        let Some(topic) = self.machine.image().topic_by_id(TOPIC) else { return };
        for (index, partition) in &topic.partitions {
            let old = before.topic_by_id(TOPIC).and_then(|topic| topic.partitions.get(index));
            let Some(old) = old.filter(|old| *old != partition) else { continue };
            self.lived.elections += usize::from(partition.has_leader() && old.leader != partition.leader);
            self.lived.eligible += usize::from(!partition.eligible_leader_replicas.is_empty());
            self.lived.moves += usize::from(old.is_reassigning() && !partition.is_reassigning());
        }
    }

    /// Nobody leads who lacks what was acknowledged.
    fn check_leaders(&self) -> Result<(), String> {
        let Some(topic) = self.machine.image().topic_by_id(TOPIC) else { return Ok(()) };
        for (index, partition) in topic.partitions.iter().filter(|(_, partition)| partition.has_leader()) {
            let place = (TOPIC, *index);
            let leader = &self.nodes[&partition.leader];
            if !leader.is_up {
                continue;
            }
            let log = leader.logs.get(&place).map_or(&[][..], Vec::as_slice);
            let acknowledged = self.acknowledged.get(&place).map_or(&[][..], Vec::as_slice);
            if !log.starts_with(acknowledged) {
                let at = log.iter().zip(acknowledged).take_while(|(has, promised)| has == promised).count();
                return Err(format!(
                    "broker {} leads partition {index} and lacks what was acknowledged from {at} on: it has {}, \
                     {} were promised",
                    partition.leader,
                    log.len(),
                    acknowledged.len()
                ));
            }
        }
        Ok(())
    }
}

fn ids(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|id| id.0).collect()
}

fn name(place: Place) -> PartitionName {
    PartitionName { topic: "orders".to_owned(), index: place.1 }
}
