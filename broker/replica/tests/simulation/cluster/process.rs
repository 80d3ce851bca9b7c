//! What the broker's shell does, without its threads and sockets: it carries messages to the metadata log, registers and
//! gives signs of life, and tells the replica what the committed metadata says of it. It decides nothing.

use std::path::Path;
use std::sync::Arc;

use logspine_cluster::metadata::{
    self, Input, MetadataImage, RegisterBroker, Request, Settings, supported_features,
};
use logspine_cluster::quorum::QuorumConfig;
use logspine_protocol::types::{BrokerId, Offset, TopicId};
use logspine_replica::metadata_log::MetadataLog;
use logspine_replica::raft_log::OpenRaftLog;
use logspine_storage::LogDir;

use super::network::{Event, Network};
use super::node::{Machine, first_member};
use super::replica::Replica;
use super::{INDEX, NODES, TOPIC_ID};

const SESSION_TIMEOUT_MS: i64 = 1_000;
/// Without a controller for so long, it asks whether it was forgotten.
const RETURNS_AFTER_TICKS: u32 = 100;

/// Ends the process.
pub type Fatal = Box<dyn std::error::Error>;

pub struct Process {
    dir: LogDir,
    pub log: MetadataLog,
    pub incarnation_id: TopicId,
    /// Of its registration, once it has seen that in the metadata.
    broker_epoch: Option<i64>,
    /// Up to where the metadata is carried out.
    published: u64,
    /// The last term in which it was the active controller.
    reign: u64,
    /// Since it knew a controller.
    unheard_ticks: u32,
    pub replica: Option<Replica>,
    pub wants_shutdown: bool,
}

pub fn partition_in(image: &MetadataImage) -> Option<&metadata::Partition> {
    image.topic_by_id(TOPIC_ID)?.partitions.get(&INDEX)
}

impl Process {
    pub fn start(machine: &Machine, network: &mut Network) -> Result<Process, Fatal> {
        let dir = LogDir::open(Arc::new(machine.disk.clone()), Path::new("/data"))?;
        let founds = machine.member == first_member(0);
        let open = OpenRaftLog {
            disk: Arc::clone(dir.disk()),
            data_dir: dir.path().into(),
            recovery_point: Offset(0),
            quorum: QuorumConfig {
                me: machine.member.clone(),
                cluster_id: "simulated".to_owned(),
                initial_voters: (0..NODES).filter(|_| founds).map(first_member).collect(),
                election_ticks: 5,
                heartbeat_ticks: 1,
                seed: network.rng.next_u64(),
            },
            snapshot_interval_bytes: 4_000,
            now_ms: machine.now_ms(network),
        };
        let file = [("broker.session.timeout.ms".to_owned(), SESSION_TIMEOUT_MS.to_string())].into();
        let log = MetadataLog::open_planted(open, Settings { file }, machine.bugs.0)?;
        let incarnation_id = TopicId(u128::from(network.rng.next_u64()).to_be_bytes());
        Ok(Process {
            dir,
            log,
            incarnation_id,
            broker_epoch: None,
            published: 0,
            reign: 0,
            unheard_ticks: 0,
            replica: None,
            wants_shutdown: false,
        })
    }

    pub fn take(&mut self, event: Event, machine: &Machine, network: &mut Network) -> Result<(), Fatal> {
        let now_ms = machine.now_ms(network);
        match event {
            Event::Tick => self.tick(machine, network)?,
            Event::Quorum(message) => drop(self.log.step(message)),
            Event::Ask(request) => self.decide(now_ms, request),
            Event::Admit(member) => drop(self.log.admit(member, true)),
            Event::Return(member) => drop(self.log.take_back(member)),
            Event::Gone(at) => self.bury(now_ms, BrokerId(at as i32)),
            event => return self.tell_replica(event, machine, network),
        }
        self.log
            .advance(&mut |message| network.send(machine.at, message.to as usize, Event::Quorum(message)))?;
        let term = self.log.raft().quorum().term();
        if self.log.is_leader() && std::mem::replace(&mut self.reign, term) != term {
            self.decide(now_ms, Request::LeadershipBegan { before: None });
        }
        self.publish(machine, network)
    }

    /// Whoever asked reads the answer from the metadata.
    fn decide(&mut self, now_ms: i64, request: Request) {
        if self.log.is_leader() {
            self.log.submit(now_ms, Input { token: 0, request });
        }
    }

    fn bury(&mut self, now_ms: i64, broker_id: BrokerId) {
        if self.log.leader() == Some(broker_id.0) {
            self.log.leader_is_gone();
        }
        if let Some(broker_epoch) = self.log.image().broker(broker_id).map(|broker| broker.epoch) {
            self.decide(now_ms, Request::BrokerGone { broker_id, broker_epoch });
        }
    }

    fn tick(&mut self, machine: &Machine, network: &mut Network) -> Result<(), Fatal> {
        self.log.tick();
        self.decide(machine.now_ms(network), Request::Tick);
        self.tell_replica(Event::Tick, machine, network)?;
        if !self.log.members().voters.contains(&machine.member) {
            (0..NODES).for_each(|to| network.send(machine.at, to, Event::Admit(machine.member.clone())));
        }
        let Some(controller) = self.log.leader() else {
            self.unheard_ticks += 1;
            if self.unheard_ticks > RETURNS_AFTER_TICKS {
                (0..NODES).for_each(|to| network.send(machine.at, to, Event::Return(machine.member.clone())));
            }
            return Ok(());
        };
        self.unheard_ticks = 0;
        let proposal = self.replica.as_ref().and_then(Replica::request);
        for request in [self.sign_of_life(machine)].into_iter().chain(proposal) {
            network.send(machine.at, controller as usize, Event::Ask(request));
        }
        Ok(())
    }

    fn sign_of_life(&self, machine: &Machine) -> Request {
        let (broker_id, wants_shutdown) = (BrokerId(machine.member.node_id), self.wants_shutdown);
        match self.registration(broker_id) {
            Some(broker_epoch) => {
                Request::BrokerHeartbeat { broker_id, broker_epoch, wants_fence: false, wants_shutdown }
            }
            None => Request::RegisterBroker(RegisterBroker {
                broker_id,
                incarnation_id: self.incarnation_id,
                log_dirs: vec![machine.member.directory_id],
                previous_broker_epoch: -1,
                features: supported_features(),
                ..RegisterBroker::default()
            }),
        }
    }

    fn registration(&self, me: BrokerId) -> Option<i64> {
        let broker = self.log.image().broker(me)?;
        (broker.incarnation_id == self.incarnation_id).then_some(broker.epoch)
    }

    /// Nothing that an earlier life was told is carried out.
    fn publish(&mut self, machine: &Machine, network: &mut Network) -> Result<(), Fatal> {
        let (me, index) = (BrokerId(machine.member.node_id), self.log.committed_index());
        if std::mem::replace(&mut self.published, index) == index {
            return Ok(());
        }
        self.broker_epoch = self.registration(me).or(self.broker_epoch);
        let here = partition_in(self.log.image()).filter(|partition| partition.replicas.contains(&me));
        let Some((partition, broker_epoch)) = here.zip(self.broker_epoch) else {
            self.replica = None;
            return Ok(());
        };
        let replica = match &mut self.replica {
            Some(replica) => replica,
            none => none.insert(Replica::open(&self.dir, machine, machine.now_ms(network))?),
        };
        replica.take_role(partition, broker_epoch, machine, network)
    }

    fn tell_replica(&mut self, event: Event, machine: &Machine, network: &mut Network) -> Result<(), Fatal> {
        self.replica
            .as_mut()
            .map_or(Ok(()), |replica| replica.take(event, self.log.image(), machine, network))
    }
}
