//! AlterPartitionReassignments, v0 to v1: replicas move to other brokers, or a move is taken back (a null list).
//!
//! The answer says that a move has begun; ListPartitionReassignments says when it is over. v1 may forbid a change of
//! the replication factor.

use logspine_cluster::metadata::{Outcome, PartitionName, Reassignment, Request, RequestError};
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartitionResponse,
    ReassignableTopicResponse,
};
use logspine_protocol::types::{BrokerId, PartitionIndex};

use super::{RequestContext, metadata_errors};

pub async fn handle(
    context: &RequestContext,
    request: AlterPartitionReassignmentsRequest<'_>,
) -> AlterPartitionReassignmentsResponse<'static> {
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| Reassignment {
            partition: PartitionName {
                topic: topic.name.to_string(),
                index: PartitionIndex(partition.partition_index),
            },
            replicas: partition.replicas.as_ref().map(|ids| ids.iter().copied().map(BrokerId).collect()),
        })
    });
    let change = Request::AlterPartitionReassignments {
        partitions: partitions.collect(),
        allow_replication_factor_change: request.allow_replication_factor_change,
    };
    let allow_replication_factor_change = request.allow_replication_factor_change;
    let deadline = context.deadline(request.timeout_ms);
    let refuse = |code: ErrorCode, message: String| AlterPartitionReassignmentsResponse {
        allow_replication_factor_change,
        error_code: code.code(),
        error_message: Some(message.into()),
        ..AlterPartitionReassignmentsResponse::default()
    };
    match context.broker.metadata.propose_until(deadline, change).await {
        Ok(Outcome::ReassignmentsAltered(results)) => AlterPartitionReassignmentsResponse {
            allow_replication_factor_change,
            error_message: None,
            responses: responses(&request, results),
            ..AlterPartitionReassignmentsResponse::default()
        },
        Ok(_) => refuse(ErrorCode::UnknownServerError, "the controller answered something else".to_owned()),
        Err(error) => {
            let (code, message) = metadata_errors::of_propose(&error);
            refuse(code, message)
        }
    }
}

/// One result for each partition, in the order in which they were asked for.
fn responses(
    request: &AlterPartitionReassignmentsRequest<'_>,
    results: Vec<Result<(), RequestError>>,
) -> Vec<ReassignableTopicResponse<'static>> {
    let mut results = results.into_iter();
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(results.by_ref()).map(|(partition, result)| {
            let refusal = result.err().map(|error| metadata_errors::of_request(&error));
            ReassignablePartitionResponse {
                partition_index: partition.partition_index,
                error_code: refusal.as_ref().map_or(ErrorCode::None, |(code, _)| *code).code(),
                error_message: refusal.map(|(_, message)| message.into()),
            }
        });
        ReassignableTopicResponse { name: topic.name.to_string().into(), partitions: partitions.collect() }
    });
    topics.collect()
}
