//! The metadata logs of several brokers: shipped machine, quorum, Raft log, snapshots and vote file, each on a disk of its own.
//!
//! The network loses, repeats, delays and reorders messages and is cut in one direction; the power goes after any single operation
//! of any disk; disks are lost whole, as long as the others hold everything; members come, go and are replaced; leadership
//! is handed over and leaders are wrongly given up. What is promised: one leader a term, the same image at the same index on every
//! node, every answered request in every later image of a leader, and answers again soon after the weather has cleared.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use logspine_cluster::metadata::{
    Input, MetadataImage, Outcome, RegisterBroker, Reply, Request, Settings, supported_features,
};
use logspine_cluster::quorum::{Member, Message, NodeId, QuorumConfig};
use logspine_protocol::types::{BrokerId, TopicId};
use logspine_replica::metadata_log::MetadataLog;
use logspine_replica::planted::Planted;
use logspine_replica::raft_log::OpenRaftLog;
use logspine_storage::LogDir;
use logspine_storage::sim_disk::{Rng, SimDisk};

const TOPIC: &str = "__cluster_metadata";
const DATA_DIR: &str = "/data";
/// So small that a life writes many.
const SNAPSHOT_INTERVAL_BYTES: u64 = 1500;
/// Beyond it the oldest messages are lost, as in a full queue.
const NETWORK_MAX: usize = 200;

type Checked = Result<(), String>;

struct Node {
    member: Member,
    disk: SimDisk,
    /// Held while the process runs.
    process: Option<(LogDir, MetadataLog)>,
    /// The index at which its image was looked at last.
    seen: u64,
}

/// Chances in percent for each message, and directions in which nothing gets through.
#[derive(Default)]
struct Weather {
    loss: u64,
    repeats: u64,
    cuts: BTreeSet<(NodeId, NodeId)>,
}

pub struct World {
    rng: Rng,
    planted: Planted,
    nodes: BTreeMap<NodeId, Node>,
    network: Vec<Message>,
    weather: Weather,
    now_ms: i64,
    next_request: i32,
    /// Brokers whose registration was answered with success, by the epoch that each was given.
    pub answered: BTreeMap<i64, i32>,
    /// What any node held at an index.
    images: BTreeMap<u64, MetadataImage>,
    leaders: BTreeMap<u64, NodeId>,
    pub cuts: u64,
    pub lost_disks: u64,
    pub trace: Vec<String>,
}

fn member(node_id: NodeId, directory: u8) -> Member {
    let directory_id = TopicId([directory; 16]);
    Member { node_id, directory_id, host: format!("broker-{node_id}"), port: 9093 }
}

impl World {
    /// Three nodes, of which the first has founded the cluster.
    pub fn new(seed: u64, planted: Planted) -> World {
        let mut world = World {
            rng: Rng::new(seed),
            planted,
            nodes: BTreeMap::new(),
            network: Vec::new(),
            weather: Weather { loss: 5, repeats: 5, cuts: BTreeSet::new() },
            now_ms: 1_700_000_000_000,
            next_request: 1000,
            answered: BTreeMap::new(),
            images: BTreeMap::new(),
            leaders: BTreeMap::new(),
            cuts: 0,
            lost_disks: 0,
            trace: Vec::new(),
        };
        for node_id in 0..3 {
            world.nodes.insert(
                node_id,
                Node { member: member(node_id, 1), disk: SimDisk::new(), process: None, seen: 0 },
            );
        }
        world
    }

    fn note(&mut self, what: String) {
        self.trace.push(what);
    }

    fn any(&mut self) -> NodeId {
        let ids = Vec::from_iter(self.nodes.keys().copied());
        ids[self.rng.below(ids.len() as u64) as usize]
    }

    fn leader(&self) -> Option<NodeId> {
        let leads = |node: &Node| node.process.as_ref().is_some_and(|(_, log)| log.is_leader());
        self.nodes.iter().find(|(_, node)| leads(node)).map(|(node_id, _)| *node_id)
    }

    fn log(&mut self, node_id: NodeId) -> Option<&mut MetadataLog> {
        self.nodes.get_mut(&node_id)?.process.as_mut().map(|(_, log)| log)
    }

    pub fn step(&mut self) -> Checked {
        self.now_ms += 1;
        match self.rng.below(1000) {
            0..100 => self.tick(),
            100..900 => self.deliver(),
            900..960 => self.ask(),
            960..968 => self.trouble(),
            968..976 => {
                let cut = (self.any(), self.any());
                self.weather.cuts = BTreeSet::from_iter(Some(cut).filter(|(from, to)| from != to));
                Ok(())
            }
            976..984 => self.change(),
            984..990 => self.lose_a_disk(),
            _ => self.checkpoint(),
        }
    }

    /// Time passes for everybody, and whoever is down starts again.
    fn tick(&mut self) -> Checked {
        for node_id in Vec::from_iter(self.nodes.keys().copied()) {
            if self.nodes[&node_id].process.is_none() {
                self.start(node_id)?;
            }
            if let Some(log) = self.log(node_id) {
                log.tick();
            }
            self.advance(node_id)?;
        }
        self.join();
        Ok(())
    }

    fn deliver(&mut self) -> Checked {
        if self.network.is_empty() {
            return Ok(());
        }
        // Mostly in order, as one connection delivers.
        let near = 1 + self.rng.below(self.network.len().min(8) as u64);
        let message = self.network.remove(self.rng.below(near) as usize);
        if self.rng.percent(self.weather.repeats) {
            self.network.push(message.clone());
        }
        if self.rng.percent(self.weather.loss) || self.weather.cuts.contains(&(message.from, message.to)) {
            return Ok(());
        }
        let to = message.to;
        let bytes = message.encode();
        if let Some(log) = self.log(to) {
            let message = Message::decode(&bytes).map_err(|error| format!("{message:?}: {error}"))?;
            let _ = log.step(message);
        }
        self.advance(to)
    }

    /// Registers a broker that nobody has registered before, with whoever leads, or thinks so.
    fn ask(&mut self) -> Checked {
        let Some(node_id) = self.leader() else { return Ok(()) };
        let number = self.next_request;
        self.next_request += 1;
        let request = Request::RegisterBroker(RegisterBroker {
            broker_id: BrokerId(number),
            incarnation_id: TopicId([1; 16]),
            features: supported_features(),
            ..RegisterBroker::default()
        });
        let (now_ms, token) = (self.now_ms, number as u64);
        let replies = self.log(node_id).map(|log| log.submit(now_ms, Input { token, request }));
        self.note(format!("ask {node_id} for {number}"));
        self.heard(replies.unwrap_or_default())?;
        if self.rng.percent(50) { self.advance(node_id) } else { Ok(()) }
    }

    fn heard(&mut self, replies: Vec<Reply>) -> Checked {
        for Reply { token, result } in replies {
            let Ok(Outcome::BrokerRegistered { epoch }) = result else { continue };
            self.note(format!("answer {token}"));
            if let Some(other) = self.answered.insert(epoch, token as i32) {
                return Err(format!("brokers {other} and {token} were both given epoch {epoch}"));
            }
        }
        Ok(())
    }

    /// One round of a driver, and everything that must hold after it.
    fn advance(&mut self, node_id: NodeId) -> Checked {
        let mut sent = Vec::new();
        let Some(log) = self.log(node_id) else { return Ok(()) };
        let advanced = log.advance(&mut |message| sent.push(message));
        self.network.extend(sent);
        let excess = self.network.len().saturating_sub(NETWORK_MAX);
        self.network.drain(..excess);
        match advanced {
            Ok(replies) => self.heard(replies)?,
            Err(error) => {
                self.note(format!("node {node_id} goes down: {error}"));
                return self.restart(node_id);
            }
        }
        self.check(node_id)
    }

    fn check(&mut self, node_id: NodeId) -> Checked {
        let node = self.nodes.get_mut(&node_id).expect("it was advanced");
        let Some((_, log)) = &node.process else { return Ok(()) };
        let (index, image, quorum) = (log.committed_index(), log.image(), log.raft().quorum());
        if std::mem::replace(&mut node.seen, index) == index {
            return Ok(());
        }
        let known = self.images.entry(index).or_insert_with(|| image.clone());
        if known != image {
            return Err(format!("node {node_id} holds {image:?} at {index}, and another {known:?}"));
        }
        if quorum.is_leader() {
            let (term, first) = (quorum.term(), *self.leaders.entry(quorum.term()).or_insert(node_id));
            if first != node_id {
                return Err(format!("nodes {first} and {node_id} both lead in term {term}"));
            }
        }
        let is_lost = |number: &&i32| image.broker(BrokerId(**number)).is_none();
        match self.answered.values().find(is_lost).filter(|_| log.is_leader()) {
            Some(lost) => Err(format!("{lost} was answered, and leader {node_id} does not know it")),
            None => Ok(()),
        }
    }

    /// The power goes now or after a few operations, or the process ends.
    fn trouble(&mut self) -> Checked {
        let node_id = self.any();
        match self.rng.below(3) {
            0 => {
                let operations = 1 + self.rng.below(12);
                self.nodes[&node_id].disk.cut_power_after(operations);
                Ok(())
            }
            1 => self.restart(node_id),
            _ => {
                self.nodes[&node_id].disk.cut_power_after(0);
                self.restart(node_id)
            }
        }
    }

    /// The process ends. If the power went, what was not synced may be gone.
    fn restart(&mut self, node_id: NodeId) -> Checked {
        let seed = self.rng.next_u64();
        let node = self.nodes.get_mut(&node_id).expect("it was picked");
        node.process = None;
        if node.disk.is_off() {
            node.disk.power_cut(seed);
            self.cuts += 1;
        }
        self.note(format!("node {node_id} is down"));
        Ok(())
    }

    fn start(&mut self, node_id: NodeId) -> Checked {
        let opened = self.open(node_id);
        if self.nodes[&node_id].disk.is_off() {
            return self.restart(node_id);
        }
        let process = opened.map_err(|error| format!("node {node_id} does not start: {error}"))?;
        self.note(format!("node {node_id} starts at {}", process.1.committed_index()));
        self.nodes.get_mut(&node_id).expect("it was looked at").process = Some(process);
        Ok(())
    }

    fn open(&mut self, node_id: NodeId) -> Result<(LogDir, MetadataLog), String> {
        let seed = self.rng.next_u64();
        let node = &self.nodes[&node_id];
        let is_founder = node.member == member(0, 1);
        let dir =
            LogDir::open(Arc::new(node.disk.clone()), Path::new(DATA_DIR)).map_err(|e| e.to_string())?;
        let points = dir.recovery_points().map_err(|e| e.to_string())?;
        let open = OpenRaftLog {
            disk: Arc::new(node.disk.clone()),
            data_dir: DATA_DIR.into(),
            recovery_point: LogDir::offset_of(&points, TOPIC, 0),
            quorum: QuorumConfig {
                me: node.member.clone(),
                cluster_id: "simulated".to_owned(),
                initial_voters: if is_founder {
                    (0..3).map(|id| member(id, 1)).collect()
                } else {
                    Vec::new()
                },
                election_ticks: 10,
                heartbeat_ticks: 2,
                seed,
            },
            snapshot_interval_bytes: SNAPSHOT_INTERVAL_BYTES,
            now_ms: self.now_ms,
        };
        let log = MetadataLog::open_planted(open, Settings::default(), self.planted);
        Ok((dir, log.map_err(|error| error.to_string())?))
    }

    /// What housekeeping does.
    fn checkpoint(&mut self) -> Checked {
        let node_id = self.any();
        if let Some((dir, log)) = &self.nodes[&node_id].process {
            let point = log.raft().recovery_point();
            // A disk that refuses keeps the old file, which is safe.
            let _ = dir.write_recovery_points(|| [((TOPIC.to_owned(), 0), point)].into());
        }
        Ok(())
    }

    /// Whoever is no voter asks the leader to be one.
    fn join(&mut self) {
        let Some(leader) = self.leader() else { return };
        let members = self.log(leader).map(|log| log.members().clone()).unwrap_or_default();
        let nodes = self.nodes.values().map(|node| node.member.clone());
        let asking = nodes.filter(|member| !members.voters.contains(member));
        for member in Vec::from_iter(asking) {
            let _ = self.log(leader).map(|log| log.admit(member, true));
        }
    }

    /// Something that people or the shell ask for.
    fn change(&mut self) -> Checked {
        let node_id = self.any();
        let Some(leader) = self.leader() else { return Ok(()) };
        let what = self.rng.below(6);
        self.note(format!("change {what} of node {node_id}"));
        match what {
            0 if self.nodes.len() < 5 => {
                let new = self.nodes.len() as NodeId;
                let node = Node { member: member(new, 1), disk: SimDisk::new(), process: None, seen: 0 };
                self.nodes.insert(new, node);
            }
            1 => drop(self.log(leader).map(|log| log.remove(node_id))),
            2 => drop(self.log(leader).map(|log| log.demote(node_id))),
            3 => drop(self.log(node_id).map(MetadataLog::leader_is_gone)),
            4 => drop(self.log(leader).map(|log| log.unreachable(node_id))),
            _ => drop(self.log(leader).map(|log| log.transfer_leadership(node_id))),
        }
        self.advance(leader)
    }

    /// A voter comes back with an empty disk, if all others have theirs and nothing is under way.
    fn lose_a_disk(&mut self) -> Checked {
        let Some(leader) = self.leader() else { return Ok(()) };
        let Some((_, log)) = &self.nodes[&leader].process else { return Ok(()) };
        let (members, committed) = (log.members().clone(), log.committed_index());
        let is_settled = self.images.keys().next_back() == Some(&committed)
            && log.raft().quorum().last_index() == committed;
        let knows_all = |voter: &Member| {
            let node = &self.nodes[&voter.node_id];
            let knows = |(_, log): &(LogDir, MetadataLog)| *log.members() == members;
            voter.is_same(&node.member) && node.process.iter().any(knows)
        };
        if !is_settled || members.voters.len() < 3 || !members.voters.iter().all(knows_all) {
            return Ok(());
        }
        let victim = members.voters[self.rng.below(members.voters.len() as u64) as usize].node_id;
        self.note(format!("node {victim} loses its disk"));
        let node = self.nodes.get_mut(&victim).expect("members are nodes");
        node.member.directory_id.0[0] += 1;
        (node.disk, node.process) = (SimDisk::new(), None);
        self.lost_disks += 1;
        Ok(())
    }

    /// The weather clears: within a while a new request is answered, and everybody holds it.
    pub fn heal(&mut self) -> Checked {
        self.note("the weather clears".to_owned());
        self.weather = Weather::default();
        for node_id in Vec::from_iter(self.nodes.keys().copied()) {
            self.restart(node_id)?;
            self.nodes[&node_id].disk.clear_faults();
        }
        for _ in 0..150 {
            self.tick()?;
            self.ask()?;
            while !self.network.is_empty() {
                self.deliver()?;
            }
        }
        let last = *self.answered.values().next_back().ok_or("nothing was ever answered")?;
        if last + 100 < self.next_request {
            return Err(format!("{last} was answered last, and {} asked for", self.next_request));
        }
        let lacks = |node: &&Node| {
            let image = node.process.as_ref().map(|(_, log)| log.image());
            image.and_then(|image| image.broker(BrokerId(last - 1))).is_none()
        };
        match self.nodes.values().find(lacks) {
            Some(node) => Err(format!("node {} never heard of {last}", node.member.node_id)),
            None => Ok(()),
        }
    }
}
