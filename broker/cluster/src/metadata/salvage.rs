//! What a broker that is alone can say of its cluster when its metadata log is damaged or gone. Pure.
//!
//! Partition directories bear topic, index and topic id; the log before the damage tells what it can. From both comes
//! a new image in which this broker has every partition that it holds. What nobody knows any more is chosen so that no
//! record goes: topics keep everything until somebody sets their retention again. Carried out by the broker's
//! `controller/salvage.rs`.

use std::collections::BTreeMap;

use logspine_protocol::types::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};

use super::image::{Broker, ConfigResource, MetadataImage, Partition, Topic};
use super::is_internal;
use super::record::MetadataRecord;

/// Nobody counts leader epochs, and one that is given twice would be two reigns: so the new ones begin far above what is
/// known, which lags behind by what had no flush.
const EPOCHS_SKIPPED: i32 = 1000;
/// Ids are handed out far slower than a thousand in a millisecond.
const PRODUCER_IDS_PER_MS: i64 = 1000;

/// A partition directory that tells whose it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundPartition {
    pub topic: String,
    pub topic_id: TopicId,
    pub index: PartitionIndex,
    /// The newest that its files know.
    pub leader_epoch: LeaderEpoch,
}

/// What is known beside the files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Survivor {
    pub broker: BrokerId,
    pub directory_id: TopicId,
    /// Wall clock, in milliseconds since 1970.
    pub now_ms: i64,
    /// Partitions and settings of `__consumer_offsets`: a group's partition follows from their number.
    pub internal_partitions: i32,
    pub internal_configs: Vec<(String, String)>,
}

/// The records of a new metadata log. `known` is the image as of the last record that reads back.
pub fn salvage(known: &MetadataImage, found: &[FoundPartition], survivor: &Survivor) -> Vec<MetadataRecord> {
    let mut image = known.clone();
    let topics = by_topic(found);
    // A topic without directories was deleted behind the damage, or never held anything.
    let gone = known.topics().filter(|topic| !topics.contains_key(&topic.topic_id));
    gone.for_each(|topic| image.replay(&MetadataRecord::RemoveTopic { topic_id: topic.topic_id }));
    image.replay(&MetadataRecord::RegisterBroker(Broker {
        id: survivor.broker,
        // Registers anew at once, with the next one.
        epoch: known.last_broker_epoch().max(1),
        fenced: true,
        log_dirs: vec![survivor.directory_id],
        ..known.broker(survivor.broker).cloned().unwrap_or_default()
    }));
    for (topic_id, partitions) in &topics {
        // The first that is found; a directory of another name is put in its place by its id, as at any start.
        let name = known.topic_by_id(*topic_id).map_or(&*partitions[0].topic, |topic| &*topic.name);
        if image.topic_by_name(name).is_some_and(|other| other.topic_id != *topic_id) {
            continue;
        }
        let known = known.topic_by_id(*topic_id);
        if known.is_none() {
            image.replay(&MetadataRecord::Topic { name: name.to_owned(), topic_id: *topic_id });
        }
        let least = if is_internal(name) { survivor.internal_partitions } else { 1 };
        let all = partitions_of(known.map(AsRef::as_ref), partitions, PartitionIndex(least - 1), survivor);
        all.into_iter().for_each(|(index, partition)| {
            image.replay(&MetadataRecord::Partition { topic_id: *topic_id, index, partition });
        });
        settings_of(name, survivor).iter().for_each(|record| image.replay(record));
    }
    image.replay(&MetadataRecord::ProducerIds {
        broker_id: survivor.broker,
        broker_epoch: known.last_broker_epoch().max(1),
        next_producer_id: known.next_producer_id().max(survivor.now_ms.saturating_mul(PRODUCER_IDS_PER_MS)),
    });
    image.records()
}

fn by_topic(found: &[FoundPartition]) -> BTreeMap<TopicId, Vec<&FoundPartition>> {
    let mut topics: BTreeMap<TopicId, Vec<&FoundPartition>> = BTreeMap::new();
    found.iter().for_each(|dir| topics.entry(dir.topic_id).or_default().push(dir));
    topics
}

/// All partitions up to the last one: clients count on there being no gap.
fn partitions_of(
    known: Option<&Topic>,
    found: &[&FoundPartition],
    least: PartitionIndex,
    survivor: &Survivor,
) -> Vec<(PartitionIndex, Partition)> {
    let last_known = known.and_then(|topic| topic.partitions.keys().max().copied());
    let last = found.iter().map(|dir| dir.index).chain(last_known).fold(least, PartitionIndex::max);
    let partition = |index: PartitionIndex| {
        let before = known.and_then(|topic| topic.partitions.get(&index));
        let epochs = found.iter().filter(|dir| dir.index == index).map(|dir| dir.leader_epoch);
        let epoch = epochs.chain(before.map(|partition| partition.leader_epoch)).max().unwrap_or_default();
        Partition {
            replicas: vec![survivor.broker],
            isr: vec![survivor.broker],
            leader: survivor.broker,
            leader_epoch: LeaderEpoch(epoch.0.max(0).saturating_add(EPOCHS_SKIPPED)),
            partition_epoch: before.map_or(0, |partition| partition.partition_epoch + 1),
            directories: vec![survivor.directory_id],
            ..Partition::default()
        }
    };
    (0..=last.0).map(PartitionIndex).map(|index| (index, partition(index))).collect()
}

/// Whatever retention was set behind the damage: nothing is deleted until somebody sets it again.
fn settings_of(topic: &str, survivor: &Survivor) -> Vec<MetadataRecord> {
    let keep = || ["retention.ms", "retention.bytes"].map(|key| (key.to_owned(), "-1".to_owned())).to_vec();
    let settings = if is_internal(topic) { survivor.internal_configs.clone() } else { keep() };
    let resource = ConfigResource::topic(topic);
    let set = |(name, value)| MetadataRecord::Config { resource: resource.clone(), name, value: Some(value) };
    settings.into_iter().map(set).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: BrokerId = BrokerId(3);
    const ORDERS: TopicId = TopicId([1; 16]);

    fn survivor() -> Survivor {
        let internal_configs = vec![("cleanup.policy".to_owned(), "compact".to_owned())];
        Survivor {
            broker: ME,
            directory_id: TopicId([9; 16]),
            now_ms: 5_000_000,
            internal_partitions: 3,
            internal_configs,
        }
    }

    fn dir(topic: &str, topic_id: TopicId, index: i32, epoch: i32) -> FoundPartition {
        let (index, leader_epoch) = (PartitionIndex(index), LeaderEpoch(epoch));
        FoundPartition { topic: topic.to_owned(), topic_id, index, leader_epoch }
    }

    fn rebuilt(known: &[MetadataRecord], found: &[FoundPartition]) -> MetadataImage {
        let image = |records: &[MetadataRecord]| {
            let mut image = MetadataImage::default();
            records.iter().for_each(|record| image.replay(record));
            image
        };
        image(&salvage(&image(known), found, &survivor()))
    }

    #[test]
    fn directories_alone_tell_topics_and_partitions_and_nothing_is_deleted_by_age() {
        let image = rebuilt(&[], &[dir("orders", ORDERS, 2, 7), dir("orders", ORDERS, 0, -1)]);
        let topic = image.topic_by_name("orders").unwrap();
        assert_eq!(topic.topic_id, ORDERS);
        let leaders: Vec<_> = topic.partitions.values().map(|p| (p.leader, p.leader_epoch.0)).collect();
        assert_eq!(leaders, [(ME, 1000), (ME, 1000), (ME, 1007)], "no gap at 1, no reign twice");
        let configs = image.configs(&ConfigResource::topic("orders"));
        assert_eq!(configs.get("retention.ms").map(String::as_str), Some("-1"));
        assert_eq!(configs.get("retention.bytes").map(String::as_str), Some("-1"));
        assert_eq!(image.next_producer_id(), 5_000_000_000);
        assert!(image.broker(ME).is_some_and(|broker| broker.fenced && broker.epoch == 1));
    }

    #[test]
    fn what_the_log_knew_before_the_damage_stays() {
        let known = [
            MetadataRecord::Topic { name: "orders".to_owned(), topic_id: ORDERS },
            MetadataRecord::Partition {
                topic_id: ORDERS,
                index: PartitionIndex(0),
                partition: Partition { leader_epoch: LeaderEpoch(40), ..Partition::default() },
            },
            MetadataRecord::Config {
                resource: ConfigResource::topic("orders"),
                name: "max.message.bytes".to_owned(),
                value: Some("77".to_owned()),
            },
            MetadataRecord::Topic { name: "deleted".to_owned(), topic_id: TopicId([2; 16]) },
        ];
        let image = rebuilt(&known, &[dir("orders", ORDERS, 0, 38)]);
        let partition = &image.topic_by_name("orders").unwrap().partitions[&PartitionIndex(0)];
        assert_eq!((partition.leader_epoch.0, &partition.replicas), (1040, &vec![ME]));
        let configs = image.configs(&ConfigResource::topic("orders"));
        assert_eq!(configs.get("max.message.bytes").map(String::as_str), Some("77"));
        assert!(image.topic_by_name("deleted").is_none(), "it has no directory");
    }

    #[test]
    fn a_topic_that_was_created_again_behind_the_damage_has_its_new_id() {
        let known = [MetadataRecord::Topic { name: "orders".to_owned(), topic_id: TopicId([5; 16]) }];
        let image = rebuilt(&known, &[dir("orders", ORDERS, 0, 0)]);
        assert_eq!(image.topic_by_name("orders").unwrap().topic_id, ORDERS);
    }

    #[test]
    fn the_offsets_of_groups_keep_their_own_settings() {
        let image = rebuilt(&[], &[dir("__consumer_offsets", ORDERS, 0, 0)]);
        let configs = image.configs(&ConfigResource::topic("__consumer_offsets"));
        assert_eq!(configs.get("cleanup.policy").map(String::as_str), Some("compact"));
        assert_eq!(configs.get("retention.ms"), None);
        assert_eq!(
            image.topic_by_name("__consumer_offsets").unwrap().partitions.len(),
            3,
            "a group keeps its place"
        );
    }
}
