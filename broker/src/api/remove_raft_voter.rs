//! RemoveRaftVoter, v0 (KIP-853): a node loses its vote, by its id and directory; its broker goes on as an observer.

use std::time::Duration;

use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use super::RequestContext;
use super::quorum_errors::{self, Refused};
use crate::controller::QuorumRequest;

/// The request names no patience of its own.
const PATIENCE: Duration = Duration::from_secs(10);

pub async fn handle(
    context: &RequestContext,
    request: RemoveRaftVoterRequest<'_>,
) -> RemoveRaftVoterResponse<'static> {
    let (error_code, error_message) = quorum_errors::said(remove(context, &request).await);
    RemoveRaftVoterResponse { error_code, error_message, ..RemoveRaftVoterResponse::default() }
}

async fn remove(context: &RequestContext, request: &RemoveRaftVoterRequest<'_>) -> Result<(), Refused> {
    quorum_errors::check_cluster_id(context, request.cluster_id.as_deref())?;
    let (metadata, deadline) = (&context.broker.metadata, context.received_at + PATIENCE);
    let (node_id, directory_id) = (request.voter_id, request.voter_directory_id);
    if !metadata.describe_quorum(deadline).await?.voters.iter().any(|voter| voter.is(node_id, directory_id)) {
        let sentence = format!("node {node_id} with directory {directory_id} is no voter");
        return Err(Refused(ErrorCode::VoterNotFound, sentence));
    }
    quorum_errors::of_change(metadata.quorum(QuorumRequest::Demote(node_id), deadline).await?)
}
