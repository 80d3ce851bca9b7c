//! What can be asked of the metadata quorum itself: how it stands, who joins, who leaves. Its leader answers.
//!
//! Kafka: `KafkaRaftClient.handleDescribeQuorumRequest`, `AddVoterHandler`, `RemoveVoterHandler`.

use std::time::{Duration, Instant};

use logspine_cluster::quorum::{Member, NodeId};
use logspine_protocol::types::TopicId;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::conversation::Question;
use super::driver::Command;
use super::route::Route;

/// Between two attempts while nobody leads.
const RETRY_AFTER: Duration = Duration::from_millis(50);
/// One attempt: a leader that does not answer may not be one any more.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuorumRequest {
    Describe,
    /// Takes a node in as a learner, which becomes a voter once it has caught up if it may.
    Admit {
        member: Member,
        as_voter: bool,
    },
    /// With a directory id only if that is still the one.
    Remove {
        node_id: NodeId,
        directory_id: Option<TopicId>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuorumAnswer {
    Description(Description),
    /// Begun; it is done when the description says so.
    Done,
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

/// No leader took the request in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the metadata quorum has no leader")]
pub struct NoLeader;

impl Route {
    /// Asks whoever leads.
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
                    let question = Question::Quorum(request.clone());
                    let question = serde_json::to_vec(&question).expect("questions are always JSON");
                    let answer = timeout(ANSWERED_WITHIN, peers.ask(leader.0, question)).await;
                    answer.ok().and_then(Result::ok).and_then(|json| serde_json::from_slice(&json).ok())
                }
                (Some(_), _) => self.ask_own_quorum(request.clone()).await,
                (None, _) => None,
            };
            match answer {
                Some(QuorumAnswer::NotLeader) | None if Instant::now() >= deadline => return Err(NoLeader),
                Some(QuorumAnswer::NotLeader) | None => {
                    let _ = timeout(RETRY_AFTER, leaders.changed()).await;
                }
                Some(answer) => return Ok(answer),
            }
        }
    }

    /// Asks the driver of this node.
    pub async fn ask_own_quorum(&self, request: QuorumRequest) -> Option<QuorumAnswer> {
        let (answer, answered) = oneshot::channel();
        self.commands.send(Command::Quorum { request, answer }).await.ok()?;
        answered.await.ok()
    }
}
