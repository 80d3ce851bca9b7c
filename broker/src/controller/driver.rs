//! The one thread that owns the metadata log.
//!
//! It takes what waits in the queue (requests, messages of other voters, ticks), decides about each, makes all of it
//! durable with one sync (group commit), and hands the new image with the answers to the carrier. A metadata log that
//! cannot be written promises nothing more: changes are refused, the last image is served. If the disk had only refused a
//! write, each later request first opens the log again, as a restart would; after a failed sync only a restart does. The
//! clock is read here and goes inward as an argument.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicI64;
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use logspine_cluster::metadata::{
    CLUSTER_METADATA_TOPIC_NAME, Input, MetadataImage, Outcome, Reply, Request,
};
use logspine_cluster::quorum::{Member, Message, NodeId, StepError};
use logspine_protocol::types::{BrokerId, Offset};
use logspine_replica::metadata_log::{MetadataLog, MetadataLogError};
use tokio::sync::{mpsc, oneshot, watch};
use tracing::{debug, error, info};

use super::METADATA_PARTITION;
use super::carrier::{Carrier, Shown, Starter};
use super::conversation::Members;
use super::handle::{MetadataHandle, ProposeError};
use super::producer_ids::ProducerIds;
use super::publisher::Publisher;
use super::quorum::{QuorumAnswer, QuorumRequest};
use super::route::{Leadership, Route};
use super::salvage::note_others;
use super::voters;
use super::witness::Witness;
use crate::clock;
use crate::lifecycle::Lifecycle;
use crate::partition::{Recovery, Registry, disk_error};
use crate::peers::{Inbound, PeerEvent};

/// Requests that may wait for the driver; whoever comes later waits before the queue.
const QUEUE_LEN: usize = 4096;
/// Between two attempts to open a log that the disk had refused.
const REOPEN_AFTER: Duration = Duration::from_secs(1);
/// Commands that share one sync.
const BATCH_LEN: usize = 256;

/// Who waits for what became of a request.
pub type Answer = oneshot::Sender<Result<Outcome, ProposeError>>;

/// Opens the metadata log up to its newest committed record; what was durable is an argument.
pub type OpenLog = Box<dyn Fn(Offset) -> Result<MetadataLog, MetadataLogError> + Send>;

/// What the driver is told.
pub enum Command {
    /// Not begun after the deadline.
    Propose {
        request: Request,
        deadline: Option<Instant>,
        answer: Answer,
    },
    Message(Message),
    /// `TICK` has passed.
    Tick,
    Peer(NodeId, PeerEvent),
    Quorum {
        request: QuorumRequest,
        answer: oneshot::Sender<QuorumAnswer>,
    },
    Stop,
}

/// The running threads.
pub struct ControllerThread {
    commands: mpsc::Sender<Command>,
    thread: JoinHandle<()>,
    starter: Starter,
}

impl ControllerThread {
    /// Has the partitions of this broker opened, and every later change carried out. Blocks until that has begun.
    pub fn carry_out(&self, publisher: Publisher, lifecycle: &Arc<Lifecycle>) -> std::io::Result<Recovery> {
        self.starter.begin(publisher, lifecycle)
    }

    /// Lets the driver answer what it has taken, closes the metadata log, and waits for the threads. Blocks.
    pub fn stop(self) {
        let _ = self.commands.blocking_send(Command::Stop);
        if self.thread.join().is_err() {
            error!("the controller's thread panicked");
        }
    }
}

/// What the threads are started with.
pub struct Spawn {
    pub log: MetadataLog,
    pub open_log: OpenLog,
    pub partitions: Arc<Registry>,
    pub broker: BrokerId,
    pub cluster_id: String,
    pub inbound: Option<Inbound>,
    pub acquaintances: Vec<Member>,
}

/// Starts the threads; the image is that of an empty log until the first commit.
pub fn spawn(spawn: Spawn) -> std::io::Result<(MetadataHandle, ControllerThread)> {
    let Spawn { log, open_log, partitions, broker, cluster_id, inbound, acquaintances } = spawn;
    let (commands, queue) = mpsc::channel(QUEUE_LEN);
    let image = Arc::new(ArcSwap::from_pointee(log.image().clone()));
    let (index, published) = watch::channel(0);
    let carrier = Carrier::start(Shown { image: Arc::clone(&image), index })?;
    let starter = carrier.starter();
    let (leadership, leaders) = watch::channel(Leadership::default());
    let members = inbound.map(|inbound| Members::new(inbound, &commands, cluster_id, acquaintances));
    let handle = MetadataHandle {
        image,
        published,
        route: Route {
            broker,
            commands: commands.clone(),
            leaders,
            peers: members.as_ref().map(Members::peers),
            stale: Arc::default(),
        },
        broker_epoch: Arc::new(AtomicI64::new(-1)),
        producer_ids: Arc::new(ProducerIds::default()),
    };
    if let Some(members) = &members {
        members.serve(handle.clone());
    }
    let driver = Driver {
        log: Life::Up(Box::new(log)),
        open_log,
        partitions,
        carrier,
        members,
        broker,
        leadership,
        witness: Witness::default(),
        stale: Arc::clone(&handle.route.stale),
        leader_heard: None,
        gone: BTreeSet::new(),
        carried_index: 0,
        waiting: BTreeMap::new(),
        next_token: NOBODY + 1,
    };
    let thread =
        std::thread::Builder::new().name("controller".to_owned()).spawn(move || driver.run(queue))?;
    Ok((handle, ControllerThread { commands, thread, starter }))
}

/// The token of requests that the driver makes itself.
const NOBODY: u64 = 0;

/// The log, or why there is none.
enum Life {
    Up(Box<MetadataLog>),
    Down { reason: Arc<str>, durable_end: Offset, may_reopen: bool, retry_at: Instant },
}

struct Driver {
    log: Life,
    open_log: OpenLog,
    partitions: Arc<Registry>,
    carrier: Carrier,
    /// `None` for a quorum that nobody can join.
    members: Option<Members>,
    broker: BrokerId,
    /// Who leads, as everybody here sees it.
    leadership: watch::Sender<Leadership>,
    witness: Witness,
    stale: Arc<OnceLock<String>>,
    /// The last leader that was another node, and when it spoke.
    leader_heard: Option<(BrokerId, i64)>,
    /// Nodes whose hosts say that nobody listens.
    gone: BTreeSet<NodeId>,
    /// Up to where the log was handed to the carrier.
    carried_index: u64,
    /// Who waits for the reply with this token. Bounded by the appends that the log holds uncommitted.
    waiting: BTreeMap<u64, Answer>,
    next_token: u64,
}

impl Driver {
    fn run(mut self, mut queue: mpsc::Receiver<Command>) {
        // A single voter leads from here on.
        self.round(&mut Vec::new());
        let mut batch = Vec::with_capacity(BATCH_LEN);
        while queue.blocking_recv_many(&mut batch, BATCH_LEN) > 0 {
            let stops = batch.iter().any(|command| matches!(command, Command::Stop));
            self.round(&mut batch);
            if stops {
                break;
            }
        }
        self.carrier.stop();
        let Life::Up(log) = self.log else { return };
        match log.close() {
            Ok(()) => info!("the metadata log is closed"),
            Err(error) => error!("the metadata log did not close well: {error}"),
        }
    }

    fn round(&mut self, commands: &mut Vec<Command>) {
        self.reopen(commands);
        let mut replies = Vec::new();
        for command in commands.drain(..) {
            replies.extend(self.take(command));
        }
        loop {
            match self.advance() {
                Some(committed) => replies.extend(committed),
                None => return,
            }
            if !self.follow_leadership() {
                break;
            }
        }
        self.carry(replies);
    }

    /// Has the log written, sent and committed. `None` if there is none any more.
    fn advance(&mut self) -> Option<Vec<Reply>> {
        let members = &self.members;
        let Life::Up(log) = &mut self.log else { return None };
        let advanced = log.advance(&mut |message| {
            if let Some(members) = members {
                members.send(&message);
            }
        });
        advanced.inspect_err(|error| self.fail(error)).ok()
    }

    /// Acts on one command; replies that rest on nothing new are returned.
    fn take(&mut self, command: Command) -> Vec<Reply> {
        let Command::Propose { request, deadline, answer } = command else {
            self.listen(command);
            return Vec::new();
        };
        let log = match &mut self.log {
            Life::Up(log) => log,
            Life::Down { reason, .. } => {
                refuse(answer, reason);
                return Vec::new();
            }
        };
        if deadline.is_some_and(|deadline| deadline <= Instant::now()) {
            let _ = answer.send(Err(ProposeError::TimedOut));
            return Vec::new();
        }
        let token = self.next_token;
        self.next_token += 1;
        self.waiting.insert(token, answer);
        log.submit(clock::steady_ms(), Input { token, request })
    }

    /// What other nodes and the clock say.
    fn listen(&mut self, command: Command) {
        let Life::Up(log) = &mut self.log else { return };
        match command {
            Command::Message(message) => {
                self.witness.hear(clock::wall_ms(), message.from);
                if log.leader() == Some(message.from) {
                    self.leader_heard = Some((BrokerId(message.from), clock::steady_ms()));
                }
                match log.step(message) {
                    Ok(()) => {}
                    Err(proof @ StepError::Forgotten { .. }) => self.give_up_as_stale(&proof),
                    Err(refusal) => debug!("a message of the quorum is not taken: {refusal}"),
                }
            }
            Command::Tick => {
                log.tick();
                if log.is_leader() {
                    self.decide(Request::Tick);
                }
            }
            Command::Peer(node_id, event) => self.hear_of(node_id, event),
            Command::Quorum { request, answer } => {
                // Nobody listens when the client's connection is gone.
                let _ = answer.send(voters::answer(log, &mut self.witness, request));
            }
            Command::Propose { .. } | Command::Stop => {}
        }
    }

    fn hear_of(&mut self, node_id: NodeId, event: PeerEvent) {
        let Life::Up(log) = &mut self.log else { return };
        match event {
            PeerEvent::Connected => drop(self.gone.remove(&node_id)),
            PeerEvent::Unreachable => {
                log.unreachable(node_id);
                if log.leader() == Some(node_id) {
                    // Those who still hear it do not vote.
                    log.leader_is_gone();
                }
            }
            PeerEvent::Gone => {
                self.gone.insert(node_id);
                log.unreachable(node_id);
                if log.leader() == Some(node_id) {
                    info!(node_id, "the process of the active controller is gone");
                    log.leader_is_gone();
                }
                self.bury(node_id);
            }
        }
    }

    /// Has the broker of a process that is gone fenced, if this node leads.
    fn bury(&mut self, node_id: NodeId) {
        let Life::Up(log) = &self.log else { return };
        if let Some(broker) = log.image().broker(BrokerId(node_id)).filter(|_| log.is_leader()) {
            let (broker_id, broker_epoch) = (broker.id, broker.epoch);
            self.decide(Request::BrokerGone { broker_id, broker_epoch });
        }
    }

    /// A request of the driver's own, for whose answer nobody waits.
    fn decide(&mut self, request: Request) {
        let Life::Up(log) = &mut self.log else { return };
        let _ = log.submit(clock::steady_ms(), Input { token: NOBODY, request });
    }

    /// Says who leads now, and begins a reign of our own. True if there is news.
    fn follow_leadership(&mut self) -> bool {
        let Life::Up(log) = &mut self.log else { return false };
        let now = Leadership { leader: log.leader().map(BrokerId), term: log.raft().quorum().term() };
        if *self.leadership.borrow() == now {
            return false;
        }
        if log.is_leader() {
            info!(term = now.term, "this node is the active controller");
            let before = self.leader_heard.take();
            self.decide(Request::LeadershipBegan { before });
            // Whoever went with the last controller, or before it noticed.
            Vec::from_iter(self.gone.clone()).into_iter().for_each(|node_id| self.bury(node_id));
        } else if let Some(leader) = now.leader {
            info!(term = now.term, "node {leader} is the active controller");
        }
        self.leadership.send_replace(now);
        true
    }

    /// Tries to get a log that had to be given up: whenever somebody asks, and among several voters every second.
    fn reopen(&mut self, commands: &[Command]) {
        let Life::Down { durable_end, may_reopen: true, retry_at, .. } = &mut self.log else { return };
        let is_asked = commands.iter().any(|command| matches!(command, Command::Propose { .. }));
        if !is_asked && Instant::now() < *retry_at {
            return;
        }
        *retry_at = Instant::now() + REOPEN_AFTER;
        match (self.open_log)(*durable_end) {
            Ok(log) => {
                info!("the metadata log takes changes again");
                self.log = Life::Up(Box::new(log));
            }
            Err(error) => debug!("the metadata log still takes no changes: {error}"),
        }
    }

    /// An older copy of the disk must not vote: it could elect a leader that lacks what it had acknowledged.
    fn give_up_as_stale(&mut self, proof: &StepError) {
        let sentence = format!(
            "this data directory is stale ({proof}); start the broker on its newest one, or on an empty one that the \
             other brokers fill"
        );
        self.go_down(sentence.as_str().into(), false);
        let _ = self.stale.set(sentence);
    }

    fn fail(&mut self, error: &MetadataLogError) {
        if let Some(error) = disk_error(error) {
            self.partitions.disk().failed(error);
        }
        self.go_down(error.to_string().into(), error.is_refused_write());
    }

    /// Whoever waits is told that nobody knows.
    fn go_down(&mut self, reason: Arc<str>, may_reopen: bool) {
        let Life::Up(log) = &self.log else { return };
        let durable_end = log.raft().recovery_point();
        error!("the metadata log takes no changes; topics are served as they are: {reason}");
        std::mem::take(&mut self.waiting).into_values().for_each(|answer| refuse(answer, &reason));
        let retry_at = Instant::now() + REOPEN_AFTER;
        self.log = Life::Down { reason, durable_end, may_reopen, retry_at };
        // Among several voters another one will lead; on its own this one goes on refusing.
        let leader = self.members.is_none().then_some(self.broker);
        self.leadership.send_replace(Leadership { leader, term: 0 });
    }

    /// Hands over what was committed, and the answers that follow from it.
    fn carry(&mut self, replies: Vec<Reply>) {
        let Life::Up(log) = &self.log else { return };
        let recovery_point = log.raft().recovery_point();
        self.partitions.note_recovery_point(CLUSTER_METADATA_TOPIC_NAME, METADATA_PARTITION, recovery_point);
        let index = log.committed_index();
        let is_news = index != self.carried_index;
        if self.members.as_mut().is_some_and(|members| members.follow(log.members())) {
            note_others(self.partitions.log_dir(), log.members().iter().count() > 1);
        }
        self.carried_index = index;
        let image: Option<(MetadataImage, u64)> = is_news.then(|| (log.image().clone(), index));
        let held = replies.into_iter().filter_map(|reply| {
            let answer = self.waiting.remove(&reply.token)?;
            Some((answer, reply.result.map_err(ProposeError::Refused)))
        });
        let held: Vec<_> = held.collect();
        if image.is_some() || !held.is_empty() {
            self.carrier.carry(image, held);
        }
    }
}

fn refuse(answer: Answer, reason: &Arc<str>) {
    let _ = answer.send(Err(ProposeError::NotWritable { reason: reason.to_string() }));
}
