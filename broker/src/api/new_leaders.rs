//! Who leads a partition now, for a client that asked somebody who does not (KIP-951): it goes on there without asking for
//! metadata first.
//!
//! Only what the client does not know yet is worth telling: a leader that can be reached through its own listener. Used
//! by Produce and Fetch, each with its own kind of response. Kafka: `KafkaApis.getCurrentLeader`.

use std::collections::BTreeMap;
use std::sync::Arc;

use logspine_cluster::metadata::MetadataImage;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::types::{PartitionIndex, TopicId};

use super::RequestContext;
use crate::config::ListenerName;

/// Where a new leader is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    pub host: String,
    pub port: u16,
    pub rack: Option<String>,
}

/// The new leaders of one answer.
pub struct NewLeaders<'a> {
    image: Arc<MetadataImage>,
    listener: &'a ListenerName,
    here: i32,
    /// By node id.
    pub nodes: BTreeMap<i32, Node>,
}

/// Whether a refusal with this code may be answered with the leader's name.
pub fn is_about_leadership(code: i16) -> bool {
    [ErrorCode::NotLeaderOrFollower, ErrorCode::FencedLeaderEpoch].map(ErrorCode::code).contains(&code)
}

impl NewLeaders<'_> {
    pub fn of(context: &RequestContext) -> NewLeaders<'_> {
        NewLeaders {
            image: context.broker.metadata.image(),
            listener: &context.connection.listener,
            here: context.broker.node_id(),
            nodes: BTreeMap::new(),
        }
    }

    /// The id of a topic that a client knows by name.
    pub fn topic_id(&self, name: &str) -> TopicId {
        self.image.topic_by_name(name).map_or(TopicId::ZERO, |topic| topic.topic_id)
    }

    /// The leader and its epoch; its address goes into `nodes`.
    pub fn find(&mut self, topic_id: TopicId, index: i32) -> Option<(i32, i32)> {
        let partition = self.image.topic_by_id(topic_id)?.partitions.get(&PartitionIndex(index))?;
        let leader = self.image.broker(partition.leader).filter(|leader| leader.id.0 != self.here)?;
        let endpoint = leader.endpoint(&self.listener.0)?;
        let node = || Node { host: endpoint.host.clone(), port: endpoint.port, rack: leader.rack.clone() };
        self.nodes.entry(leader.id.0).or_insert_with(node);
        Some((leader.id.0, partition.leader_epoch.0))
    }
}
