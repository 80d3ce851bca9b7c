//! RemoveRaftVoter, v0 (KIP-853): a voter leaves the metadata log for good, by its id and directory.

use std::time::Duration;

use logspine_protocol::messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use super::{RequestContext, quorum_errors};
use crate::controller::QuorumRequest;

/// The request names no patience of its own.
const PATIENCE: Duration = Duration::from_secs(10);

pub async fn handle(
    context: &RequestContext,
    request: RemoveRaftVoterRequest<'_>,
) -> RemoveRaftVoterResponse<'static> {
    let (code, message) = match quorum_errors::of_cluster_id(context, request.cluster_id.as_deref()) {
        Some(refused) => refused,
        None => {
            let (node_id, directory_id) = (request.voter_id, Some(request.voter_directory_id));
            let change = QuorumRequest::Remove { node_id, directory_id };
            let deadline = context.received_at + PATIENCE;
            quorum_errors::of_change(context.broker.metadata.quorum(change, deadline).await)
        }
    };
    RemoveRaftVoterResponse {
        error_code: code.code(),
        error_message: message.map(Into::into),
        ..RemoveRaftVoterResponse::default()
    }
}
