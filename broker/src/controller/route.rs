//! The way of a request to the active controller, wherever it is.
//!
//! The leader of the metadata quorum decides. If that is this node, its driver is asked; otherwise the leader over the
//! link to it. While nobody leads, or the leader has just changed, the request waits and is tried again, until its
//! deadline: a client notices nothing of a failover but time.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use logspine_cluster::metadata::{Outcome, Request, RequestErrorCode};
use logspine_cluster::quorum::Member;
use logspine_protocol::types::BrokerId;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{timeout, timeout_at};
use tracing::debug;

use super::conversation::Question;
use super::driver::Command;
use super::handle::ProposeError;
use super::quorum::{QuorumRequest, ask_peer};
use crate::peers::{ANSWER_WITHIN, AskError, Peers};

#[cfg(test)]
mod tests;

/// Between two attempts if no other leader is announced meanwhile.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Who leads the metadata quorum, as far as this node knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Leadership {
    pub leader: Option<BrokerId>,
    pub term: u64,
}

/// An outcome, and up to where the log must be carried out to show it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decided {
    pub outcome: Result<Outcome, ProposeError>,
    pub index: u64,
}

#[derive(Clone)]
pub struct Route {
    pub broker: BrokerId,
    pub commands: mpsc::Sender<Command>,
    pub leaders: watch::Receiver<Leadership>,
    /// `None` in a quorum of one.
    pub peers: Option<Arc<Peers>>,
    /// Set once a leader has proven that this node's disk lacks what the node had acknowledged.
    pub stale: Arc<OnceLock<String>>,
}

impl Route {
    /// Brings a request to whoever leads. An index of 0 says that it was decided, and is carried out, here.
    pub async fn send(&self, request: Request, deadline: Option<Instant>) -> Decided {
        let Some(peers) = &self.peers else { return self.ask_driver(request, deadline).await };
        let until = deadline.unwrap_or_else(|| Instant::now() + ANSWER_WITHIN);
        let mut leaders = self.leaders.clone();
        loop {
            let leader = leaders.borrow_and_update().leader;
            let decided = match leader {
                Some(leader) if leader == self.broker => {
                    Some(self.ask_driver(request.clone(), Some(until)).await)
                }
                Some(leader) => tokio::select! {
                    decided = ask_leader(peers, leader, &request, until) => decided,
                    // Whoever is cut off answers when nobody waits any more.
                    () = another_leads(leaders.clone(), leader) => None,
                },
                None => None,
            };
            if let Some(decided) = decided.filter(|decided| !is_no_controller(decided)) {
                return decided;
            }
            if Instant::now() + RETRY_AFTER >= until {
                return Decided { outcome: Err(ProposeError::TimedOut), index: 0 };
            }
            // A new leader, or a pause: the old one may still answer for itself.
            let _ = timeout(RETRY_AFTER, leaders.changed()).await;
        }
    }

    /// Asks the voters, one after the other, to take this node in. Returns when a leader speaks to it.
    pub async fn join(&self, member: &Member, as_voter: bool, voters: &[Member]) {
        let Some(peers) = &self.peers else { return };
        let mut leaders = self.leaders.clone();
        let request = QuorumRequest::Admit { member: member.clone(), as_voter };
        for voter in voters.iter().cycle() {
            // Whoever does not lead says no; whoever is away says nothing.
            ask_peer(peers, voter.node_id, &request).await;
            if timeout(RETRY_AFTER, leaders.wait_for(|known| known.leader.is_some())).await.is_ok() {
                return;
            }
        }
    }

    /// Asks this node's own controller, without looking further.
    pub async fn ask_driver(&self, request: Request, deadline: Option<Instant>) -> Decided {
        let (answer, answered) = oneshot::channel();
        let command = Command::Propose { request, deadline, answer };
        let outcome = match self.commands.send(command).await {
            Ok(()) => answered.await.unwrap_or(Err(ProposeError::Stopped)),
            Err(_) => Err(ProposeError::Stopped),
        };
        Decided { outcome, index: 0 }
    }
}

/// Waits until the quorum is known to follow somebody else.
async fn another_leads(mut leaders: watch::Receiver<Leadership>, than: BrokerId) {
    let is_another = |known: &Leadership| known.leader.is_some_and(|leader| leader != than);
    if leaders.wait_for(is_another).await.is_err() {
        // The controller has stopped: whoever was asked may still answer.
        std::future::pending::<()>().await;
    }
}

/// `None` if the leader did not answer: another attempt may find it, or another one.
async fn ask_leader(peers: &Peers, leader: BrokerId, request: &Request, until: Instant) -> Option<Decided> {
    let question = serde_json::to_vec(&Question::Decide(request.clone())).expect("requests are always JSON");
    match timeout_at(until.into(), peers.ask(leader.0, question)).await {
        Ok(Ok(answer)) => match serde_json::from_slice(&answer) {
            Ok(decided) => Some(decided),
            Err(error) => {
                let reason = format!("node {leader} answered what this version does not understand: {error}");
                Some(Decided { outcome: Err(ProposeError::NotWritable { reason }), index: 0 })
            }
        },
        Ok(Err(error @ (AskError::Unreachable { .. } | AskError::Broken { .. }))) => {
            debug!("the active controller is asked again: {error}");
            None
        }
        Err(_) => Some(Decided { outcome: Err(ProposeError::TimedOut), index: 0 }),
    }
}

/// Whether the one who was asked does not lead any more.
fn is_no_controller(decided: &Decided) -> bool {
    match &decided.outcome {
        Err(ProposeError::Refused(refusal)) => refusal.code == RequestErrorCode::NotController,
        // It stops; another one will lead.
        Err(ProposeError::Stopped) => true,
        _ => false,
    }
}
