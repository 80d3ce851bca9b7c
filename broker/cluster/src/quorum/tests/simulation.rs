//! Several members in memory: a network that loses, repeats and reorders, crashes in the middle of a write, lost disks.
//! A failure prints its seed, which repeats it exactly.

use std::collections::{BTreeMap, BTreeSet};

use super::super::election::mix;
use super::*;

/// Chances in percent, and directions in which nothing gets through.
#[derive(Debug, Clone, Default)]
pub struct Weather {
    pub loss: u64,
    pub repeats: u64,
    pub crashes: u64,
    pub lost_disks: u64,
    pub snapshots: u64,
    pub cuts: BTreeSet<(NodeId, NodeId)>,
}

impl Weather {
    pub fn bad() -> Weather {
        Weather { loss: 10, repeats: 5, crashes: 2, snapshots: 5, ..Weather::default() }
    }
}

pub struct Node {
    pub member: Member,
    /// `None` while its process is down.
    pub quorum: Option<Quorum>,
    pub disk: Disk,
    /// What it applied since its last start, by index.
    pub applied: BTreeMap<u64, Entry>,
    pub wants_a_vote: bool,
}

pub struct Simulation {
    random: u64,
    pub nodes: BTreeMap<NodeId, Node>,
    network: Vec<Message>,
    pub weather: Weather,
    /// What any node ever applied at an index: must never be contradicted.
    pub agreed: BTreeMap<u64, Entry>,
    proposed: u64,
    pub trace: u64,
    snapshots_sent: u64,
    pub leaders: BTreeMap<u64, NodeId>,
}

/// A message of the simulated cluster.
pub fn message(kind: MessageKind, from: NodeId, to: NodeId) -> Message {
    Message {
        kind,
        cluster_id: "simulated".to_owned(),
        from,
        from_directory: member(from, 1).directory_id,
        to,
        to_directory: if kind.is_answer() { TopicId::ZERO } else { member(to, 1).directory_id },
        term: 1,
        log_term: 0,
        index: 0,
        entries: vec![],
        commit: 0,
        commit_term: 0,
        image: None,
        reject: false,
        reject_hint: 0,
        is_transfer: false,
    }
}

impl Simulation {
    /// A cluster that its first voter has just founded.
    pub fn new(seed: u64, voters: NodeId) -> Simulation {
        let mut simulation = Simulation {
            random: seed,
            nodes: BTreeMap::new(),
            network: Vec::new(),
            weather: Weather::default(),
            agreed: BTreeMap::new(),
            proposed: 0,
            trace: 0,
            snapshots_sent: 0,
            leaders: BTreeMap::new(),
        };
        (0..voters).for_each(|node_id| simulation.add(node_id));
        let voters = (0..voters).map(|node_id| member(node_id, 1)).collect();
        simulation.nodes.get_mut(&0).unwrap().disk.entries.push(founding_entry(voters));
        simulation
    }

    /// A node with an empty disk, not started yet.
    pub fn add(&mut self, node_id: NodeId) {
        let member = member(node_id, 1);
        let disk = Disk::default();
        let node = Node { member, quorum: None, disk, applied: BTreeMap::new(), wants_a_vote: true };
        self.nodes.insert(node_id, node);
    }

    fn draw(&mut self, below: u64) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        mix(self.random) % below
    }

    fn percent(&mut self, chance: u64) -> bool {
        self.draw(100) < chance
    }

    pub fn restart(&mut self, node_id: NodeId) {
        let seed = self.random;
        let node = self.nodes.get_mut(&node_id).unwrap();
        let config = QuorumConfig {
            me: node.member.clone(),
            cluster_id: "simulated".to_owned(),
            initial_voters: Vec::new(),
            election_ticks: 10,
            heartbeat_ticks: 2,
            seed,
        };
        let covered = self.agreed.range(..=node.disk.snapshot.index);
        node.applied = covered.map(|(index, entry)| (*index, entry.clone())).collect();
        node.quorum = Some(Quorum::start(config, node.disk.clone()).unwrap());
    }

    pub fn leader(&self) -> Option<NodeId> {
        let leads = |(_, node): &(&NodeId, &Node)| node.quorum.as_ref().is_some_and(Quorum::is_leader);
        let newest = |(_, node): &(&NodeId, &Node)| node.quorum.as_ref().map(Quorum::term);
        self.nodes.iter().filter(leads).max_by_key(newest).map(|(node_id, _)| *node_id)
    }

    pub fn quorum(&mut self, node_id: NodeId) -> &mut Quorum {
        self.nodes.get_mut(&node_id).unwrap().quorum.as_mut().expect("its process runs")
    }

    fn note(&mut self, what: impl std::fmt::Debug) {
        for byte in format!("{what:?}").bytes() {
            self.trace = mix(self.trace ^ u64::from(byte));
        }
    }

    fn apply(&mut self, node_id: NodeId, committed: Vec<Entry>) {
        for entry in committed {
            self.note((node_id, &entry));
            let agreed = self.agreed.entry(entry.index).or_insert_with(|| entry.clone());
            assert_eq!(*agreed, entry, "two nodes applied different entries");
            self.nodes.get_mut(&node_id).unwrap().applied.insert(entry.index, entry);
        }
    }

    /// Power fails while `ready` is being written: nothing of it, its entries, or all of it is on disk.
    fn crash(&mut self, node_id: NodeId, mut ready: Ready) {
        let reached = self.draw(3);
        if reached < 2 {
            ready.hard_state = None;
        }
        let node = self.nodes.get_mut(&node_id).unwrap();
        if reached > 0 {
            write(&mut node.disk, &ready);
        }
        node.quorum = None;
    }

    /// Messages leave; a snapshot takes the sender's state with it, which must be what the quorum says it is.
    fn send(&mut self, node_id: NodeId, messages: Vec<Message>) {
        let last = self.nodes[&node_id].applied.keys().next_back().copied();
        for mut message in messages {
            if let Some(image) = &mut message.image {
                assert_eq!(Some(image.mark.index), last, "a snapshot of another state");
                image.bytes = b"state".to_vec();
                self.snapshots_sent += 1;
            }
            self.network.push(message);
        }
    }

    /// A leader's snapshot replaces what a node had applied.
    fn install(&mut self, node_id: NodeId, image: &Image) {
        assert_eq!(image.bytes, b"state");
        let covered = self.agreed.range(..=image.mark.index);
        let applied = covered.map(|(index, entry)| (*index, entry.clone())).collect();
        self.nodes.get_mut(&node_id).unwrap().applied = applied;
    }

    /// A node writes a snapshot and forgets most of what it covers.
    fn snapshot(&mut self, node_id: NodeId) {
        let kept = self.draw(10);
        let node = self.nodes.get_mut(&node_id).unwrap();
        let Some(quorum) = node.quorum.as_mut() else { return };
        let mark = quorum.applied();
        let from = mark.index.saturating_sub(kept);
        (node.disk.snapshot, node.disk.members) = (mark, quorum.members().clone());
        node.disk.entries.retain(|entry| entry.index > from);
        quorum.compact(from);
    }

    /// One node's cycle. With `crash`, power fails before `persisted` is heard.
    pub fn cycle(&mut self, node_id: NodeId, crash: bool) {
        for _ in 0..100 {
            let node = self.nodes.get_mut(&node_id).unwrap();
            let Some(mut ready) = node.quorum.as_mut().and_then(Quorum::ready) else { return };
            self.send(node_id, std::mem::take(&mut ready.messages));
            if crash {
                return self.crash(node_id, ready);
            }
            write(&mut self.nodes.get_mut(&node_id).unwrap().disk, &ready);
            let quorum = self.quorum(node_id);
            let persisted = quorum.persisted();
            if let Some(term) = quorum.is_leader().then(|| quorum.term()) {
                let first = *self.leaders.entry(term).or_insert(node_id);
                assert_eq!(first, node_id, "two leaders in term {term}");
            }
            self.send(node_id, persisted.messages);
            ready.image.iter().for_each(|image| self.install(node_id, image));
            self.apply(node_id, ready.committed);
            self.apply(node_id, persisted.committed);
        }
        panic!("a cycle does not end");
    }

    /// In good weather everything arrives within a tick, answers included; in bad weather some of it.
    fn deliver(&mut self) {
        let is_good = self.weather.loss + self.weather.repeats == 0;
        let most = if is_good { 10_000 } else { self.network.len() };
        for _ in 0..most {
            if self.network.is_empty() {
                return;
            }
            let picked = usize::try_from(self.draw(self.network.len() as u64)).unwrap();
            let message = self.network.swap_remove(picked);
            if self.percent(self.weather.repeats) {
                self.network.push(message.clone());
            }
            let is_lost = self.percent(self.weather.loss);
            let (from, to) = (message.from, message.to);
            if is_lost || self.weather.cuts.contains(&(from, to)) {
                continue;
            }
            // What crossed the way of bytes is the same.
            let message = Message::decode(&message.encode()).unwrap();
            if let Some(quorum) = self.nodes.get_mut(&to).and_then(|node| node.quorum.as_mut()) {
                let _ = quorum.step(message);
                self.cycle(to, false);
            }
        }
    }

    /// Whoever is no member yet, or another one than it was, asks the leader to be.
    fn join(&mut self) {
        let Some(leader) = self.leader() else { return };
        let known = self.quorum(leader).members().clone();
        let asks = |node: &&Node| {
            let is_known = known.get(node.member.node_id).is_some_and(|member| member.is_same(&node.member));
            node.quorum.is_some() && !is_known
        };
        let asking: Vec<_> =
            self.nodes.values().filter(asks).map(|node| (node.member.clone(), node.wants_a_vote)).collect();
        for (member, as_voter) in asking {
            // A leader that is about to step down refuses; the next one is asked again.
            let _ = self.quorum(leader).admit(member, as_voter);
        }
    }

    /// A node comes back with an empty disk, if all others hold what was agreed.
    fn lose_a_disk(&mut self) {
        let Some(leader) = self.leader() else { return };
        let members = self.quorum(leader).members().clone();
        let last = self.agreed.keys().next_back().copied();
        let is_whole = |voter: &Member| {
            let node = &self.nodes[&voter.node_id];
            node.member.is_same(voter) && node.disk.entries.last().map(|entry| entry.index) >= last
        };
        if members.voters.len() < 3 || !members.outgoing.is_empty() || !members.voters.iter().all(is_whole) {
            return;
        }
        let victim = members.voters[usize::try_from(self.draw(members.voters.len() as u64)).unwrap()].node_id;
        self.note(("a disk is lost", victim));
        let node = self.nodes.get_mut(&victim).unwrap();
        node.member.directory_id.0[0] += 1;
        node.disk = Disk::default();
        node.quorum = None;
    }

    pub fn round(&mut self) {
        for node_id in Vec::from_iter(self.nodes.keys().copied()) {
            if self.nodes[&node_id].quorum.is_none() {
                self.restart(node_id);
            }
            let payload = self.proposed.to_be_bytes().to_vec();
            let quorum = self.quorum(node_id);
            quorum.tick();
            if quorum.is_leader() && quorum.propose(payload).is_ok() {
                self.proposed += 1;
            }
            let crash = self.percent(self.weather.crashes);
            self.cycle(node_id, crash);
            if self.percent(self.weather.snapshots) {
                self.snapshot(node_id);
            }
        }
        if self.percent(self.weather.lost_disks) {
            self.lose_a_disk();
        }
        self.join();
        self.deliver();
    }

    pub fn run(&mut self, rounds: usize) {
        (0..rounds).for_each(|_| self.round());
    }

    /// The faults end: a leader works again, and everybody gets to hold everything.
    pub fn heal(&mut self) {
        self.weather = Weather::default();
        let before = self.agreed.len();
        self.run(150);
        assert!(self.agreed.len() > before + 20, "no progress after the faults ended");
        let last = *self.agreed.keys().nth(before).unwrap();
        for (node_id, node) in &self.nodes {
            assert!(node.applied.contains_key(&last), "entry {last} did not reach node {node_id}");
        }
    }
}

#[test]
fn three_voters_elect_one_and_replicate_to_all() {
    let mut simulation = Simulation::new(7, 3);
    simulation.run(100);
    assert!(simulation.agreed.len() > 80, "only {} entries in 100 rounds", simulation.agreed.len());
    simulation.heal();
    assert_eq!(simulation.leaders.len(), 1);
}

#[test]
fn no_weather_makes_two_nodes_disagree() {
    let mut snapshots_sent = 0;
    for seed in 1..=20 {
        eprintln!("seed {seed}");
        let mut simulation = Simulation::new(seed, 3);
        simulation.weather = Weather::bad();
        simulation.run(600);
        assert!(simulation.agreed.len() > 100, "seed {seed}: only {} entries", simulation.agreed.len());
        simulation.heal();
        snapshots_sent += simulation.snapshots_sent;
    }
    assert!(snapshots_sent > 20, "only {snapshots_sent} snapshots were sent");
}

#[test]
fn one_seed_gives_one_trace() {
    let trace = |seed| {
        let mut simulation = Simulation::new(seed, 3);
        simulation.weather = Weather { lost_disks: 3, ..Weather::bad() };
        simulation.run(300);
        simulation.trace
    };
    assert_eq!(trace(42), trace(42));
    assert_ne!(trace(42), trace(43), "the trace must depend on the seed, or it proves nothing");
}
