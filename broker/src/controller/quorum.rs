//! What can be asked of the metadata quorum itself: how it stands, who joins, who leaves. Its leader answers.
//!
//! Kafka: `KafkaRaftClient.handleDescribeQuorumRequest`, `AddVoterHandler`, `RemoveVoterHandler`.

use std::time::{Duration, Instant};

use futures::future::join_all;
use logspine_cluster::quorum::{Member, NodeId};
use logspine_protocol::types::TopicId;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::conversation::Question;
use super::driver::Command;
use super::route::Route;
use crate::peers::Peers;

/// Between two attempts while nobody leads, or a change is under way.
const RETRY_AFTER: Duration = Duration::from_millis(50);
/// One attempt: a leader that does not answer may not be one any more.
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuorumRequest {
    Describe,
    /// Takes a node in as a learner, which becomes a voter once it has caught up if it may.
    Admit {
        member: Member,
        as_voter: bool,
    },
    /// A node that has a metadata log and hears from nobody: taken in as a learner if it was forgotten meanwhile.
    Return(Member),
    /// Takes a node's vote. A registered broker goes on learning the log, which it cannot do without.
    Demote(NodeId),
    /// Lets a learner go.
    Forget(NodeId),
    /// Has another voter lead, if this node does.
    Resign(NodeId),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuorumAnswer {
    Description(Description),
    /// It is so, and committed.
    Done,
    /// Under way. A wish lives only as long as the leader who took it: ask again until it is done.
    Begun,
    Refused(String),
    /// Another node leads, or nobody.
    NotLeader,
}

/// The quorum as its leader sees it. Positions are indexes of the metadata log.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Description {
    pub leader: NodeId,
    pub term: u64,
    /// Everything up to here is durable on a majority.
    pub committed: u64,
    pub voters: Vec<Standing>,
    pub learners: Vec<Standing>,
}

/// One member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    pub member: Member,
    /// Its log is known to reach this far.
    pub log_end: u64,
    /// When it was last heard, and when it last held everything; -1 if never in this reign.
    pub heard_ms: i64,
    pub caught_up_ms: i64,
}

impl Standing {
    pub fn is(&self, node_id: NodeId, directory_id: TopicId) -> bool {
        (self.member.node_id, self.member.directory_id) == (node_id, directory_id)
    }
}

/// No leader took the request in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the metadata quorum has no leader")]
pub struct NoLeader;

impl Route {
    /// Asks whoever leads, until it is done. `Begun` says that it was not by the deadline.
    pub async fn ask_quorum(
        &self,
        request: QuorumRequest,
        deadline: Instant,
    ) -> Result<QuorumAnswer, NoLeader> {
        let mut leaders = self.leaders.clone();
        loop {
            let leader = leaders.borrow_and_update().leader;
            let answer = match (leader, &self.peers) {
                (Some(leader), Some(peers)) if leader != self.broker => {
                    ask_peer(peers, leader.0, &request).await
                }
                (Some(_), _) => self.ask_own_quorum(request.clone()).await,
                (None, _) => None,
            };
            match answer {
                Some(QuorumAnswer::NotLeader) | None if Instant::now() >= deadline => return Err(NoLeader),
                Some(QuorumAnswer::Begun) if Instant::now() >= deadline => return Ok(QuorumAnswer::Begun),
                Some(QuorumAnswer::NotLeader | QuorumAnswer::Begun) | None => {
                    let _ = timeout(RETRY_AFTER, leaders.changed()).await;
                }
                Some(answer) => return Ok(answer),
            }
        }
    }

    /// Why the others want nothing of this node, if that is so. One that they have only forgotten is taken in again.
    pub async fn refusal(&self, me: &Member) -> Option<String> {
        let peers = self.peers.as_ref()?;
        if let Some(sentence) = self.stale.get().cloned().or_else(|| peers.refusal()) {
            return Some(sentence);
        }
        let request = QuorumRequest::Return(me.clone());
        let answers =
            join_all(peers.nodes().into_iter().map(|node_id| ask_peer(peers, node_id, &request))).await;
        answers.into_iter().find_map(|answer| match answer {
            Some(QuorumAnswer::Refused(sentence)) => Some(sentence),
            _ => None,
        })
    }

    /// Asks the driver of this node.
    pub async fn ask_own_quorum(&self, request: QuorumRequest) -> Option<QuorumAnswer> {
        let (answer, answered) = oneshot::channel();
        self.commands.send(Command::Quorum { request, answer }).await.ok()?;
        answered.await.ok()
    }
}

/// `None` if it says nothing in time.
pub(super) async fn ask_peer(
    peers: &Peers,
    node_id: NodeId,
    request: &QuorumRequest,
) -> Option<QuorumAnswer> {
    let question = serde_json::to_vec(&Question::Quorum(request.clone())).expect("questions are always JSON");
    let answer = timeout(ANSWERED_WITHIN, peers.ask(node_id, question)).await.ok()?.ok()?;
    serde_json::from_slice(&answer).ok()
}
