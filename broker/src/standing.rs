//! How this broker stands in the cluster, by the committed metadata: what it leads, and what it still has to copy.
//!
//! `/readyz` waits for the last replica to be in sync once after a start, and `/status` counts for the operator, which restarts
//! a broker only when nobody misses it. Pure: an image in, counts out; one walk over all partitions.

use logspine_cluster::metadata::{MetadataImage, Partition};
use logspine_protocol::types::BrokerId;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Standing {
    /// Registered, and taking part.
    pub is_unfenced: bool,
    pub leaders: usize,
    pub replicas: usize,
    /// Partitions led here that lack a replica in sync.
    pub under_replicated: usize,
    /// Replicas here that are not in sync with a leader elsewhere.
    pub out_of_sync: usize,
}

impl Standing {
    pub fn of(image: &MetadataImage, broker: BrokerId) -> Standing {
        let is_unfenced = image.broker(broker).is_some_and(|broker| !broker.fenced);
        let mut standing = Standing { is_unfenced, ..Standing::default() };
        for partition in image.topics().flat_map(|topic| topic.partitions.values()) {
            standing.count(partition, broker);
        }
        standing
    }

    fn count(&mut self, partition: &Partition, broker: BrokerId) {
        if !partition.replicas.contains(&broker) {
            return;
        }
        self.replicas += 1;
        if partition.leader == broker {
            self.leaders += 1;
            self.under_replicated += usize::from(partition.isr.len() < partition.replicas.len());
        } else if partition.leader.0 >= 0 && !partition.isr.contains(&broker) {
            self.out_of_sync += 1;
        }
    }

    /// Whether the cluster can count on this broker.
    pub fn is_caught_up(&self) -> bool {
        self.is_unfenced && self.out_of_sync == 0
    }
}

#[cfg(test)]
mod tests {
    use logspine_cluster::metadata::{Broker, MetadataRecord};
    use logspine_protocol::types::{PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn a_broker_is_caught_up_when_it_is_in_sync_with_every_leader_that_there_is() {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect::<Vec<_>>();
        let topic_id = TopicId([1; 16]);
        let mut image = MetadataImage::default();
        image.replay(&MetadataRecord::RegisterBroker(Broker { id: BrokerId(1), ..Broker::default() }));
        image.replay(&MetadataRecord::Topic { name: "orders".to_owned(), topic_id });
        let mut put = |index: i32, leader: i32, isr: &[i32]| {
            let (leader, isr) = (BrokerId(leader), ids(isr));
            let partition = Partition { replicas: ids(&[1, 2]), isr, leader, ..Partition::default() };
            image.replay(&MetadataRecord::Partition { topic_id, index: PartitionIndex(index), partition });
            Standing::of(&image, BrokerId(1))
        };
        assert!(put(0, 1, &[1]).is_caught_up(), "it leads; the other one is late");
        assert!(put(1, -1, &[2]).is_caught_up(), "nobody is there to copy from");
        let late = put(2, 2, &[2]);
        assert_eq!((late.leaders, late.replicas, late.under_replicated, late.out_of_sync), (1, 3, 1, 1));
        assert!(!late.is_caught_up());
        assert!(put(2, 2, &[1, 2]).is_caught_up());
    }
}
