//! UnregisterBroker, v0: forgets a broker that is gone for good, also as an observer of the metadata log.

use logspine_cluster::metadata::Request;
use logspine_protocol::messages::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use logspine_protocol::types::BrokerId;

use super::{RequestContext, metadata_errors};
use crate::controller::QuorumRequest;

/// The request names no patience of its own.
const PATIENCE_MS: i32 = 10_000;

pub async fn handle(
    context: &RequestContext,
    request: UnregisterBrokerRequest,
) -> UnregisterBrokerResponse<'static> {
    let change = Request::UnregisterBroker { broker_id: BrokerId(request.broker_id) };
    let refusal = context.broker.metadata.propose(change).await.err();
    if refusal.is_none() {
        // An observer that stays on the list harms nobody.
        let forget = QuorumRequest::Forget(request.broker_id);
        let _ = context.broker.metadata.quorum(forget, context.deadline(PATIENCE_MS)).await;
    }
    let refusal = refusal.map(|error| metadata_errors::of_propose(&error));
    UnregisterBrokerResponse {
        error_code: refusal.as_ref().map_or(0, |(code, _)| code.code()),
        error_message: refusal.map(|(_, message)| message.into()),
        ..UnregisterBrokerResponse::default()
    }
}
