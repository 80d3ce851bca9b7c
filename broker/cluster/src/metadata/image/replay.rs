//! The one function that changes an image, and the records that rebuild one.

use std::sync::Arc;

use logspine_protocol::types::{BrokerId, PartitionIndex, TopicId};

use super::{ConfigResource, MetadataImage, Partition, Partitions, Topic};
use crate::metadata::record::{BrokerRegistrationChange, MetadataRecord, PartitionChange};
use crate::metadata::topic_name::collision_key;

impl MetadataImage {
    /// Applies one committed record. Total: a record about something that is gone changes nothing.
    pub fn replay(&mut self, record: &MetadataRecord) {
        match record {
            MetadataRecord::NoOp => {}
            MetadataRecord::FeatureLevel { name, level: 0 } => {
                Arc::make_mut(&mut self.features).remove(name);
            }
            MetadataRecord::FeatureLevel { name, level } => {
                Arc::make_mut(&mut self.features).insert(name.clone(), *level);
            }
            MetadataRecord::RegisterBroker(broker) => {
                self.last_broker_epoch = self.last_broker_epoch.max(broker.epoch);
                Arc::make_mut(&mut self.brokers).insert(broker.id, broker.clone());
            }
            MetadataRecord::BrokerRegistrationChange(change) => self.replay_broker_change(change),
            MetadataRecord::UnregisterBroker { broker_id, .. } => {
                Arc::make_mut(&mut self.brokers).remove(broker_id);
            }
            MetadataRecord::Topic { name, topic_id } => self.replay_topic(name, *topic_id),
            MetadataRecord::RemoveTopic { topic_id } => self.replay_remove_topic(*topic_id),
            MetadataRecord::Partition { topic_id, index, partition } => {
                self.put_partition(*topic_id, *index, partition.clone());
            }
            MetadataRecord::PartitionChange(change) => self.replay_partition_change(change),
            MetadataRecord::Config { resource, name, value } => {
                self.replay_config(resource, name, value.as_deref());
            }
            MetadataRecord::ClientQuota(change) => Arc::make_mut(&mut self.quotas).replay(change),
            MetadataRecord::ProducerIds { broker_epoch, next_producer_id, .. } => {
                self.last_broker_epoch = self.last_broker_epoch.max(*broker_epoch);
                self.next_producer_id = *next_producer_id;
            }
        }
    }

    fn replay_broker_change(&mut self, change: &BrokerRegistrationChange) {
        let broker = Arc::make_mut(&mut self.brokers).get_mut(&change.broker_id);
        let Some(broker) = broker.filter(|broker| broker.epoch == change.broker_epoch) else { return };
        broker.fenced = change.fenced.unwrap_or(broker.fenced);
        // Whoever is unfenced does not stop after all.
        let stops = broker.in_controlled_shutdown && change.fenced != Some(false);
        broker.in_controlled_shutdown = stops || change.in_controlled_shutdown;
        if !change.log_dirs.is_empty() {
            broker.log_dirs.clone_from(&change.log_dirs);
        }
    }

    fn replay_topic(&mut self, name: &str, topic_id: TopicId) {
        let name: Arc<str> = name.into();
        self.names.insert_mut(name.clone(), topic_id);
        self.collisions.insert_mut(collision_key(&name), topic_id);
        let topic = Topic { name, topic_id, partitions: Partitions::default() };
        self.topics.insert_mut(topic_id, Arc::new(topic));
    }

    fn replay_remove_topic(&mut self, topic_id: TopicId) {
        let Some(topic) = self.topics.get(&topic_id).cloned() else { return };
        self.topics.remove_mut(&topic_id);
        self.names.remove_mut(&topic.name);
        self.collisions.remove_mut(&collision_key(&topic.name));
        self.configs.remove_mut(&ConfigResource::topic(&topic.name));
        topic.partitions.values().for_each(|partition| self.index.update(topic_id, Some(partition), None));
    }

    fn replay_partition_change(&mut self, change: &PartitionChange) {
        let known = self.topics.get(&change.topic_id).and_then(|topic| topic.partitions.get(&change.index));
        let Some(mut partition) = known.cloned() else { return };
        partition.apply(change);
        self.put_partition(change.topic_id, change.index, partition);
    }

    fn put_partition(&mut self, topic_id: TopicId, index: PartitionIndex, partition: Partition) {
        let Some(topic) = self.topics.get(&topic_id) else { return };
        self.index.update(topic_id, topic.partitions.get(&index), Some(&partition));
        let topic = self.topics.get_mut(&topic_id).map(Arc::make_mut).expect("it was there a line ago");
        topic.partitions.insert(index, partition);
    }

    fn replay_config(&mut self, resource: &ConfigResource, name: &str, value: Option<&str>) {
        let mut set = self.configs(resource).clone();
        match value {
            Some(value) => drop(set.insert(name.to_owned(), value.to_owned())),
            None => drop(set.remove(name)),
        }
        if set.is_empty() {
            self.configs.remove_mut(resource);
        } else {
            self.configs.insert_mut(resource.clone(), set);
        }
    }

    /// The records that rebuild this image from nothing: the content of a snapshot.
    pub fn records(&self) -> Vec<MetadataRecord> {
        let mut records = Vec::new();
        let features = self.features.iter();
        records.extend(
            features.map(|(name, level)| MetadataRecord::FeatureLevel { name: name.clone(), level: *level }),
        );
        records.extend(self.brokers.values().cloned().map(MetadataRecord::RegisterBroker));
        for topic in self.topics() {
            let topic_id = topic.topic_id;
            records.push(MetadataRecord::Topic { name: topic.name.to_string(), topic_id });
            records.extend(topic.partitions.iter().map(|(index, partition)| MetadataRecord::Partition {
                topic_id,
                index: *index,
                partition: partition.clone(),
            }));
        }
        for (resource, set) in self.configs.iter() {
            records.extend(set.iter().map(|(name, value)| MetadataRecord::Config {
                resource: resource.clone(),
                name: name.clone(),
                value: Some(value.clone()),
            }));
        }
        records.extend(self.quotas.records());
        // Says the last epoch, too: the broker that had it may be unregistered.
        if self.next_producer_id > 0 || self.last_broker_epoch > 0 {
            let (broker_id, broker_epoch) = (BrokerId(-1), self.last_broker_epoch);
            let next_producer_id = self.next_producer_id;
            records.push(MetadataRecord::ProducerIds { broker_id, broker_epoch, next_producer_id });
        }
        records
    }
}
