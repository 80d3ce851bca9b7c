//! The other members of the quorum, as this controller deals with them.
//!
//! Outward: messages of the quorum, over links that follow its members. Inward: their messages, their requests to the
//! active controller, nodes that want to join, and the news that a process is gone; all of it becomes commands of the
//! driver. Time passes for the quorum only while it has more than one member: a broker on its own wakes nobody.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use logspine_cluster::metadata::Request;
use logspine_cluster::quorum::{Member, Members as QuorumMembers, Message};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;
use tracing::{debug, info};

use super::driver::Command;
use super::handle::{MetadataHandle, ProposeError};
use super::quorum::{QuorumAnswer, QuorumRequest};
use super::route::Decided;
use crate::config::Address;
use crate::peers::{Conversation, Inbound, Introductions, PeerEvent, Peers};

/// One tick of the quorum.
pub const TICK: Duration = Duration::from_millis(100);

/// What one node asks another.
#[derive(Debug, Serialize, Deserialize)]
pub enum Question {
    /// To the active controller. Answered with `Decided`.
    Decide(Request),
    /// To the leader of the quorum. Answered with `QuorumAnswer`.
    Quorum(QuorumRequest),
}

/// Links to the members, and what they say.
pub struct Members {
    /// Whom to talk to before the log names anybody.
    acquaintances: Vec<Member>,
    /// Accepts as long as the controller runs.
    inbound: Inbound,
    own: Arc<Introductions>,
    cluster_id: String,
    peers: Arc<Peers>,
    listener: Arc<Listener>,
    known: QuorumMembers,
    ticks: Option<JoinHandle<()>>,
    runtime: Handle,
}

impl Members {
    /// Call inside the runtime.
    pub fn new(
        inbound: Inbound,
        commands: &mpsc::Sender<Command>,
        cluster_id: String,
        acquaintances: Vec<Member>,
    ) -> Members {
        let own = Arc::clone(inbound.introductions());
        let listener = Arc::new(Listener { commands: commands.clone(), metadata: OnceLock::new() });
        let peers = Arc::new(Peers::new(Arc::clone(&own), Arc::clone(&listener) as Arc<dyn Conversation>));
        let mut members = Members {
            acquaintances,
            inbound,
            own,
            cluster_id,
            peers,
            listener,
            known: QuorumMembers::default(),
            ticks: None,
            runtime: Handle::current(),
        };
        members.keep_links();
        members
    }

    pub fn peers(&self) -> Arc<Peers> {
        Arc::clone(&self.peers)
    }

    /// From now on others are listened to.
    pub fn serve(&self, metadata: MetadataHandle) {
        let _ = self.listener.metadata.set(metadata);
        self.inbound.serve(Arc::clone(&self.listener) as Arc<dyn Conversation>);
    }

    pub fn send(&self, message: &Message) {
        self.peers.send(message.to, message.encode());
    }

    /// Keeps links to these members, and tells newcomers about them. False if that is no news.
    pub fn follow(&mut self, members: &QuorumMembers) -> bool {
        if *members == self.known {
            return false;
        }
        info!("the metadata quorum: {members}");
        self.known = members.clone();
        self.own.become_member(&self.cluster_id, members.voters.clone());
        self.keep_links();
        true
    }

    /// Time passes while there are others.
    fn keep_links(&mut self) {
        let own_id = self.own.own().node.node_id;
        let is_introduced = self.known.iter().next().is_some();
        let members = self.known.iter().chain(self.acquaintances.iter().filter(|_| !is_introduced));
        let address = |member: &Member| Address { host: member.host.clone(), port: member.port };
        let others: BTreeMap<i32, Address> = members
            .filter(|member| member.node_id != own_id)
            .map(|member| (member.node_id, address(member)))
            .collect();
        if others.is_empty() {
            self.ticks.take().inspect(JoinHandle::abort);
        } else if self.ticks.is_none() {
            self.ticks = Some(self.runtime.spawn(tick(self.listener.commands.clone())));
        }
        self.peers.keep(&others);
    }
}

impl Drop for Members {
    fn drop(&mut self) {
        self.ticks.take().inspect(JoinHandle::abort);
    }
}

async fn tick(commands: mpsc::Sender<Command>) {
    let mut interval = tokio::time::interval(TICK);
    interval.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        interval.tick().await;
        // A driver that is behind has other work; its next tick comes soon.
        if let Err(mpsc::error::TrySendError::Closed(_)) = commands.try_send(Command::Tick) {
            return;
        }
    }
}

/// Hears what other nodes say.
struct Listener {
    commands: mpsc::Sender<Command>,
    metadata: OnceLock<MetadataHandle>,
}

impl Conversation for Listener {
    fn message(&self, from: i32, message: Vec<u8>) {
        match Message::decode(&message) {
            // The quorum repeats what is lost because the driver is behind.
            Ok(message) => drop(self.commands.try_send(Command::Message(message))),
            Err(error) => debug!("node {from} sent what this version does not understand: {error}"),
        }
    }

    fn question(&self, from: i32, question: Vec<u8>) -> Pin<Box<dyn Future<Output = Vec<u8>> + Send>> {
        let metadata = self.metadata.get().cloned();
        Box::pin(async move {
            match serde_json::from_slice(&question) {
                Ok(Question::Decide(request)) => match metadata {
                    Some(metadata) => json(&metadata.decide(request).await),
                    None => json(&Decided { outcome: Err(ProposeError::Stopped), index: 0 }),
                },
                Ok(Question::Quorum(request)) => match metadata {
                    Some(metadata) => {
                        let answer = metadata.route.ask_own_quorum(request).await;
                        json(&answer.unwrap_or(QuorumAnswer::NotLeader))
                    }
                    None => json(&QuorumAnswer::NotLeader),
                },
                Err(error) => {
                    let reason = format!("node {from} asks what this version does not understand: {error}");
                    json(&Decided { outcome: Err(ProposeError::NotWritable { reason }), index: 0 })
                }
            }
        })
    }

    fn event(&self, node_id: i32, event: PeerEvent) {
        // Lost only if the driver is far behind; silence will tell the same later.
        let _ = self.commands.try_send(Command::Peer(node_id, event));
    }
}

fn json(answer: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(answer).expect("answers are always JSON")
}
