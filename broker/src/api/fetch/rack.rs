//! Reads from the replica next door (KIP-392): a consumer that names its rack is sent to a follower there.
//!
//! Only with `replica.selector.class` set to the rack-aware selector. The leader names an in-sync follower of the
//! consumer's rack that holds the offset, and sends no records; the follower serves what is below the watermark that
//! it knows, and only consumers of its own rack: all others ask the leader. Kafka: `RackAwareReplicaSelector`.

use std::sync::Arc;

use logspine_cluster::metadata::MetadataImage;
use logspine_cluster::partition::InSyncFollower;
use logspine_protocol::messages::fetch::FetchRequest;
use logspine_protocol::types::{BrokerId, Offset};

use crate::api::RequestContext;
use crate::config::ListenerName;
use crate::partition::PartitionHandle;

/// A consumer whose rack matters.
pub struct RackReader {
    rack: String,
    image: Arc<MetadataImage>,
    listener: ListenerName,
    here: BrokerId,
}

impl RackReader {
    pub fn of(context: &RequestContext, request: &FetchRequest<'_>) -> Option<RackReader> {
        let broker = &context.broker;
        if !broker.config.replication.is_rack_aware || request.rack_id.is_empty() {
            return None;
        }
        Some(RackReader {
            rack: request.rack_id.to_string(),
            image: broker.metadata.image(),
            listener: context.connection.listener.clone(),
            here: broker.metadata.broker(),
        })
    }

    /// Whether a follower on this broker may serve it.
    pub fn is_neighbour(&self) -> bool {
        self.is_in_rack(self.here)
    }

    /// The follower that it should read from instead of this leader.
    pub fn preferred(&self, partition: &PartitionHandle, offset: Offset) -> Option<BrokerId> {
        if self.is_neighbour() {
            return None;
        }
        let followers = partition.in_sync_followers(offset);
        let neighbours = followers.into_iter().filter(|follower| self.is_in_rack(follower.broker));
        // The one that is furthest, then the one that was so last; ids keep the choice stable.
        let order = |follower: &InSyncFollower| {
            (follower.log_end, follower.caught_up_ms, std::cmp::Reverse(follower.broker))
        };
        neighbours.max_by_key(order).map(|follower| follower.broker)
    }

    fn is_in_rack(&self, broker: BrokerId) -> bool {
        let known = self.image.broker(broker).filter(|known| !known.fenced);
        known.is_some_and(|known| {
            known.rack.as_deref() == Some(&*self.rack) && known.endpoint(&self.listener.0).is_some()
        })
    }
}
