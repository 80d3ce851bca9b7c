//! ElectLeaders, v0 to v2: preferred leaders back to their places, or a leader at any price (type 1, from v1).
//!
//! A null list asks for every partition that needs it; those that do not are then left out of the answer, as in Kafka.

use std::collections::BTreeMap;

use logspine_cluster::metadata::{
    ElectionType, Outcome, PartitionName, Request, RequestError, RequestErrorCode,
};
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use logspine_protocol::types::PartitionIndex;

use super::{RequestContext, metadata_errors};

pub async fn handle(
    context: &RequestContext,
    request: ElectLeadersRequest<'_>,
) -> ElectLeadersResponse<'static> {
    let election = match request.election_type {
        0 => ElectionType::Preferred,
        1 => ElectionType::Unclean,
        _ => return refuse(ErrorCode::InvalidRequest),
    };
    let asks_for_all = request.topic_partitions.is_none();
    let partitions = request.topic_partitions.map(|topics| {
        let names = topics.iter().flat_map(|topic| {
            let name =
                |index: &i32| PartitionName { topic: topic.topic.to_string(), index: PartitionIndex(*index) };
            topic.partitions.iter().map(name)
        });
        names.collect()
    });
    let change = Request::ElectLeaders { election, partitions };
    match context.broker.metadata.propose_until(context.deadline(request.timeout_ms), change).await {
        Ok(Outcome::LeadersElected(results)) => answer(results, asks_for_all),
        Ok(_) => refuse(ErrorCode::UnknownServerError),
        Err(error) => refuse(metadata_errors::of_propose(&error).0),
    }
}

fn refuse(code: ErrorCode) -> ElectLeadersResponse<'static> {
    ElectLeadersResponse { error_code: code.code(), ..ElectLeadersResponse::default() }
}

fn answer(
    results: Vec<(PartitionName, Result<(), RequestError>)>,
    asks_for_all: bool,
) -> ElectLeadersResponse<'static> {
    let mut topics: BTreeMap<String, Vec<PartitionResult<'static>>> = BTreeMap::new();
    for (partition, result) in results {
        let is_no_news = matches!(&result, Err(error) if error.code == RequestErrorCode::ElectionNotNeeded);
        if asks_for_all && is_no_news {
            continue;
        }
        let refusal = result.err().map(|error| metadata_errors::of_request(&error));
        topics.entry(partition.topic).or_default().push(PartitionResult {
            partition_id: partition.index.0,
            error_code: refusal.as_ref().map_or(ErrorCode::None, |(code, _)| *code).code(),
            error_message: refusal.map(|(_, message)| message.into()),
        });
    }
    let topic = |(topic, partition_result): (String, _)| ReplicaElectionResult {
        topic: topic.into(),
        partition_result,
    };
    ElectLeadersResponse {
        replica_election_results: topics.into_iter().map(topic).collect(),
        ..ElectLeadersResponse::default()
    }
}
