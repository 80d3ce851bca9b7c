//! Cluster metadata: topics, partitions, brokers, settings, quotas and producer ids, as records in the metadata log.
//!
//! `MetadataMachine` looks at an image and a request and answers with records and an outcome; `MetadataImage::replay`
//! applies a committed record. Nothing else changes an image, so a live image equals a replayed one. What happens to
//! partitions when brokers come and go starts in `brokers.rs` and `fencing.rs` and ends in `leadership.rs`;
//! `testdata/metadata_*.txt` tell it as conversations.
//! Driven by `replica::state_log` over the Raft log; read by the broker through `controller::MetadataHandle`.
//! Records are Kafka's own (KIP-631); topic ids come in with the request, because nothing here draws at random.

mod alter_configs;
mod alter_partition;
mod balancing;
mod brokers;
mod codec;
pub mod configs;
mod create_partitions;
mod create_topics;
mod elect_leaders;
mod features;
mod fencing;
mod image;
mod leadership;
mod machine;
mod outcome;
mod placement;
mod producer_ids;
pub mod quotas;
mod reassignment;
mod record;
mod request;
pub mod salvage;
mod sessions;
#[cfg(test)]
mod tests;
mod topic_name;
mod topic_rules;

pub use codec::RecordCodecError;
pub use features::{Levels, supported_features};
pub use image::{
    Broker, ConfigResource, Endpoint, MetadataImage, NO_LEADER, Partition, Partitions, ResourceType, Topic,
    TopicsDelta,
};
pub use machine::{Input, MetadataMachine, Reply};
pub use outcome::{CreatedTopic, DeletedTopic, Outcome, ProducerIdBlock, RequestError, RequestErrorCode};
pub use placement::PlacementError;
pub use record::{BrokerRegistrationChange, LeaderChange, MetadataRecord, PartitionChange};
pub use request::{
    AlterOp, ConfigAlteration, ElectionType, FeatureUpdate, IncrementalAlteration, IsrChange, NewPartitions,
    NewTopic, PartitionName, Reassignment, RegisterBroker, Request, ResourceAlteration,
    ResourceIncrementalAlteration, Settings, TopicRef, UpgradeType,
};
pub use topic_name::{
    CLUSTER_METADATA_TOPIC_NAME, GROUP_METADATA_TOPIC_NAME, is_internal, validate_topic_name,
};
