//! Three whole nodes: each a voter of the quorum, a controller, a replica of a partition of group offsets and, while it
//! leads that, their coordinator. All of it is the shipped code, on one disk a node.
//!
//! The other worlds look closely at one part; this one at how they meet: a controller that fails over while it elects, metadata
//! that comes late, a disk that takes vote and records with it. Time jumps from event to event (`network`); a `node` does
//! what the broker's shell does; `trouble` strikes; `invariants` judges after every event.

mod coordinator;
mod invariants;
mod network;
mod node;
mod process;
mod replica;
mod trouble;

use logspine_cluster::metadata::{NewTopic, Request};
use logspine_protocol::types::{BrokerId, PartitionIndex, TopicId};
use logspine_replica::planted::Planted;
use logspine_storage::planted::Planted as StoragePlanted;
use logspine_storage::sim_disk::Rng;

use invariants::Judge;
use network::{Event, Network};
use node::Node;

const NODES: usize = 3;
const TOPIC: &str = "offsets";
const TOPIC_ID: TopicId = TopicId([3; 16]);
const INDEX: PartitionIndex = PartitionIndex(0);
const MIN_INSYNC_REPLICAS: usize = 2;
/// One step of the world, and one tick of a node whose clock is right.
const TICK_MS: i64 = 100;
/// Steps within which a cluster without trouble must be well.
const WELL_WITHIN: usize = 300;

type Bugs = (Planted, StoragePlanted);
type Checked = Result<(), String>;

pub struct World {
    rng: Rng,
    network: Network,
    nodes: Vec<Node>,
    judge: Judge,
    /// The offset that the group commits next.
    next_offset: i64,
    pub trace: Vec<String>,
}

impl World {
    pub fn new(seed: u64, replica: Planted, storage: StoragePlanted) -> World {
        let mut rng = Rng::new(seed);
        let mut network = Network::new(rng.next_u64());
        let nodes = (0..NODES).map(|at| Node::new(at, (replica, storage), &mut rng)).collect();
        (0..NODES).for_each(|at| network.wake(at, 0, Event::Tick));
        World { rng, network, nodes, judge: Judge::default(), next_offset: 1, trace: Vec::new() }
    }

    pub fn cuts(&self) -> u64 {
        self.nodes.iter().map(|node| node.cuts).sum()
    }

    /// Commits that were answered, and reigns of the partition's leaders.
    pub fn reached(&self) -> (u64, u64) {
        (self.judge.answers, self.judge.partition().map_or(0, |partition| partition.leader_epoch.0 as u64))
    }

    /// Empty disks become a cluster with one partition.
    pub fn form(&mut self) -> Checked {
        let topic = NewTopic {
            name: TOPIC.to_owned(),
            topic_id: TOPIC_ID,
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![(INDEX, (0..NODES as i32).map(BrokerId).collect())],
            configs: vec![("min.insync.replicas".to_owned(), Some(MIN_INSYNC_REPLICAS.to_string()))],
        };
        self.eventually(|world| world.judge.all_take_part(&world.nodes))?;
        self.eventually(|world| {
            world.tell_all(&Event::Ask(Request::CreateTopics {
                topics: vec![topic.clone()],
                validate_only: false,
            }));
            world.judge.all_is_copied(&world.nodes)
        })
    }

    /// Perhaps trouble, perhaps a commit, and a tenth of a second.
    pub fn step(&mut self) -> Checked {
        if self.rng.percent(20) {
            let trouble = self.strike();
            self.trace.push(format!("{}: {trouble}", self.network.now_ms));
        }
        if self.rng.percent(50) {
            self.commit();
        }
        self.pass()
    }

    /// All trouble ends, and everything that must happen in the end does.
    pub fn heal(&mut self) -> Checked {
        self.network.clear();
        self.nodes.iter_mut().for_each(Node::recover);
        let first = self.next_offset;
        self.eventually(|world| {
            world.commit();
            world.judge.has_answered(first)
        })?;
        self.eventually(|world| {
            world.judge.all_take_part(&world.nodes).and(world.judge.all_is_copied(&world.nodes))
        })?;
        // Two that do not hear each other, and no leader to begin with.
        let term = self.judge.term();
        self.network.cut.extend([(0, 1), (1, 0)]);
        self.nodes.iter_mut().filter(|node| node.is_controller()).for_each(Node::kill);
        self.eventually(|world| match world.judge.term() > term {
            true => Ok(()),
            false => Err("LeaderElected: nobody leads while two voters do not hear each other".to_owned()),
        })
    }

    fn eventually(&mut self, mut is_so: impl FnMut(&mut World) -> Checked) -> Checked {
        for _ in 0..WELL_WITHIN {
            if is_so(self).is_ok() {
                return Ok(());
            }
            self.pass()?;
        }
        is_so(self)
    }

    /// With whoever believes to be the coordinator, a deposed one included.
    fn commit(&mut self) {
        let now_ms = self.network.now_ms;
        for at in (0..NODES).filter(|at| self.nodes[*at].pauses_ms <= now_ms) {
            self.network.wake(at, 0, Event::Commit(self.next_offset));
        }
        self.next_offset += 1;
    }

    fn tell_all(&mut self, event: &Event) {
        (0..NODES).for_each(|at| self.network.wake(at, 0, event.clone()));
    }

    fn pass(&mut self) -> Checked {
        let until_ms = self.network.now_ms + TICK_MS;
        while let Some((at, event)) = self.network.next(until_ms) {
            self.nodes[at].take(event, &mut self.network)?;
            self.judge.look(at, &mut self.nodes, &mut self.trace)?;
        }
        Ok(())
    }
}
