//! The local replica that a request names, or Kafka's code for why there is none. Used by every API on partitions.
//!
//! A partition that exists and is not served here, because it lives on other brokers or its log is still being opened, is
//! NOT_LEADER_OR_FOLLOWER: every client looks at the metadata and comes again. Kafka: `ReplicaManager.getPartitionOrError`.

use std::sync::Arc;

use logspine_cluster::metadata::Topic;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::types::{PartitionIndex, TopicId};

use super::RequestContext;
use crate::partition::{Lookup, PartitionHandle};

type Found = Result<Arc<PartitionHandle>, ErrorCode>;

pub fn by_name(context: &RequestContext, topic: &str, index: i32) -> Found {
    found(context.broker.partitions.lookup_name(topic, index), || {
        let image = context.broker.metadata.image();
        image.topic_by_name(topic).map_or(ErrorCode::UnknownTopicOrPartition, |topic| elsewhere(topic, index))
    })
}

pub fn by_id(context: &RequestContext, topic_id: TopicId, index: i32) -> Found {
    found(context.broker.partitions.lookup(topic_id, index), || {
        let image = context.broker.metadata.image();
        image.topic_by_id(topic_id).map_or(ErrorCode::UnknownTopicId, |topic| elsewhere(topic, index))
    })
}

fn found(lookup: Lookup, unknown: impl FnOnce() -> ErrorCode) -> Found {
    match lookup {
        Lookup::Here(partition) => Ok(partition),
        Lookup::Opening => Err(ErrorCode::NotLeaderOrFollower),
        Lookup::Offline => Err(ErrorCode::KafkaStorageError),
        Lookup::Unknown => Err(unknown()),
    }
}

fn elsewhere(topic: &Topic, index: i32) -> ErrorCode {
    match topic.partitions.get(&PartitionIndex(index)) {
        Some(_) => ErrorCode::NotLeaderOrFollower,
        None => ErrorCode::UnknownTopicOrPartition,
    }
}
