//! AddRaftVoter, v0 to v1 (KIP-853): a running node becomes a voter of the metadata log once it has caught up.
//!
//! Nodes that the configuration names as peers join by themselves; this is for `kafka-metadata-quorum add-controller`.

use logspine_cluster::quorum::Member;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};

use super::{RequestContext, quorum_errors};
use crate::controller::QuorumRequest;

pub async fn handle(
    context: &RequestContext,
    request: AddRaftVoterRequest<'_>,
) -> AddRaftVoterResponse<'static> {
    let refused = quorum_errors::of_cluster_id(context, request.cluster_id.as_deref());
    let (code, message) = match (refused, request.listeners.first()) {
        (Some(refused), _) => refused,
        (None, None) => (ErrorCode::InvalidRequest, Some("a voter needs a listener".to_owned())),
        (None, Some(listener)) => {
            let member = Member {
                node_id: request.voter_id,
                directory_id: request.voter_directory_id,
                host: listener.host.to_string(),
                port: listener.port,
            };
            let deadline = context.deadline(request.timeout_ms);
            let change = QuorumRequest::Admit { member, as_voter: true };
            quorum_errors::of_change(context.broker.metadata.quorum(change, deadline).await)
        }
    };
    AddRaftVoterResponse {
        error_code: code.code(),
        error_message: message.map(Into::into),
        ..AddRaftVoterResponse::default()
    }
}
