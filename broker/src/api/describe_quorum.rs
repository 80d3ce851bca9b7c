//! DescribeQuorum, v0 to v2: the voters of the metadata log, who leads, and how far each is. `kafka-metadata-quorum` and
//! user interfaces ask. Positions count entries of the log, not records. Kafka: `KafkaRaftClient`.

use std::time::Duration;

use logspine_cluster::metadata::CLUSTER_METADATA_TOPIC_NAME;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, Listener, Node, PartitionDataResponse, ReplicaState,
    TopicDataResponse,
};

use super::RequestContext;
use crate::controller::{Description, Standing};

/// A leader is elected within a few seconds, or not at all.
const PATIENCE: Duration = Duration::from_secs(10);

pub async fn handle(
    context: &RequestContext,
    request: DescribeQuorumRequest<'_>,
) -> DescribeQuorumResponse<'static> {
    let is_asked = request.topics.iter().any(|topic| {
        topic.topic_name == CLUSTER_METADATA_TOPIC_NAME
            && topic.partitions.iter().any(|partition| partition.partition_index == 0)
    });
    if !is_asked {
        return refuse(ErrorCode::UnknownTopicOrPartition, "only the metadata log has a quorum");
    }
    let deadline = context.received_at + PATIENCE;
    match context.broker.metadata.describe_quorum(deadline).await {
        Ok(description) => answer(&description),
        Err(error) => refuse(ErrorCode::BrokerNotAvailable, &error.to_string()),
    }
}

fn refuse(code: ErrorCode, message: &str) -> DescribeQuorumResponse<'static> {
    DescribeQuorumResponse {
        error_code: code.code(),
        error_message: Some(message.to_owned().into()),
        ..DescribeQuorumResponse::default()
    }
}

fn answer(description: &Description) -> DescribeQuorumResponse<'static> {
    let position = |index: u64| i64::try_from(index).unwrap_or(i64::MAX);
    let state = |standing: &Standing| ReplicaState {
        replica_id: standing.member.node_id,
        replica_directory_id: standing.member.directory_id,
        log_end_offset: position(standing.log_end),
        last_fetch_timestamp: standing.heard_ms,
        last_caught_up_timestamp: standing.caught_up_ms,
    };
    let partition = PartitionDataResponse {
        partition_index: 0,
        error_message: None,
        leader_id: description.leader,
        leader_epoch: i32::try_from(description.term).unwrap_or(i32::MAX),
        high_watermark: position(description.committed),
        current_voters: description.voters.iter().map(state).collect(),
        observers: description.learners.iter().map(state).collect(),
        ..PartitionDataResponse::default()
    };
    let node = |standing: &Standing| Node {
        node_id: standing.member.node_id,
        listeners: vec![Listener {
            name: "CONTROLLER".into(),
            host: standing.member.host.clone().into(),
            port: standing.member.port,
        }],
    };
    DescribeQuorumResponse {
        error_message: None,
        topics: vec![TopicDataResponse {
            topic_name: CLUSTER_METADATA_TOPIC_NAME.into(),
            partitions: vec![partition],
        }],
        nodes: description.voters.iter().chain(&description.learners).map(node).collect(),
        ..DescribeQuorumResponse::default()
    }
}
