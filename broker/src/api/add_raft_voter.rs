//! AddRaftVoter, v0 to v1 (KIP-853): a running node becomes a voter of the metadata log once it has caught up.
//!
//! Nodes that the configuration names as peers join by themselves; this is for `kafka-metadata-quorum add-controller`.

use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};

use super::RequestContext;
use super::quorum_errors::{self, Refused};
use crate::controller::QuorumRequest;

pub async fn handle(
    context: &RequestContext,
    request: AddRaftVoterRequest<'_>,
) -> AddRaftVoterResponse<'static> {
    let (error_code, error_message) = quorum_errors::said(add(context, &request).await);
    AddRaftVoterResponse { error_code, error_message, ..AddRaftVoterResponse::default() }
}

/// Every node that runs is a learner already, and has said itself where it listens.
async fn add(context: &RequestContext, request: &AddRaftVoterRequest<'_>) -> Result<(), Refused> {
    quorum_errors::check_cluster_id(context, request.cluster_id.as_deref())?;
    let (metadata, deadline) = (&context.broker.metadata, context.deadline(request.timeout_ms));
    let (node_id, directory_id) = (request.voter_id, request.voter_directory_id);
    let quorum = metadata.describe_quorum(deadline).await?;
    if quorum.voters.iter().any(|voter| voter.member.node_id == node_id) {
        return Err(Refused(ErrorCode::DuplicateVoter, format!("node {node_id} is a voter already")));
    }
    let Some(learner) = quorum.learners.into_iter().find(|learner| learner.is(node_id, directory_id)) else {
        let sentence = format!("node {node_id} with directory {directory_id} is no observer; start it first");
        return Err(Refused(ErrorCode::InvalidRequest, sentence));
    };
    let change = QuorumRequest::Admit { member: learner.member, as_voter: true };
    quorum_errors::of_change(metadata.quorum(change, deadline).await?)
}
