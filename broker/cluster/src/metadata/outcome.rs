//! What the metadata answers, and why it refuses.
//!
//! A request with several parts has one result per part, in the order asked: one refused part does not hinder the
//! others, as in Kafka. Only `NotController` and the like refuse a whole request.

use logspine_protocol::types::{ProducerId, TopicId};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::configs::{ConfigError, ConfigMap};
use super::request::PartitionName;

/// A topic as it was (or, with `validate_only`, would be) created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatedTopic {
    pub name: String,
    pub topic_id: TopicId,
    pub num_partitions: i32,
    pub replication_factor: i16,
    /// Its own settings.
    pub configs: ConfigMap,
}

/// A topic that was deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedTopic {
    pub name: String,
    pub topic_id: TopicId,
}

/// Producer ids `first .. first + count`, given to one broker and never to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerIdBlock {
    pub first: ProducerId,
    pub count: i32,
}

/// What was done, part by part in the order of the request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    BrokerRegistered {
        epoch: i64,
    },
    Heartbeat {
        is_fenced: bool,
        /// The broker leads nothing that anybody else could lead.
        may_shut_down: bool,
    },
    PartitionsAltered(Vec<Result<(), RequestError>>),
    /// With the names, because a request may ask for all.
    LeadersElected(Vec<(PartitionName, Result<(), RequestError>)>),
    ReassignmentsAltered(Vec<Result<(), RequestError>>),
    TopicsCreated(Vec<Result<CreatedTopic, RequestError>>),
    TopicsDeleted(Vec<Result<DeletedTopic, RequestError>>),
    PartitionsCreated(Vec<Result<(), RequestError>>),
    ConfigsAltered(Vec<Result<(), RequestError>>),
    ProducerIdsAllocated(ProducerIdBlock),
    /// There is nothing to tell.
    Done,
}

/// Why something was refused, named like Kafka's error codes; `api/` translates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestErrorCode {
    UnknownTopicOrPartition,
    UnknownTopicId,
    InvalidTopicException,
    TopicAlreadyExists,
    InvalidPartitions,
    InvalidReplicationFactor,
    InvalidReplicaAssignment,
    InvalidConfig,
    InvalidRequest,
    PolicyViolation,
    DuplicateBrokerRegistration,
    InvalidRegistration,
    UnsupportedVersion,
    BrokerIdNotRegistered,
    StaleBrokerEpoch,
    FencedLeaderEpoch,
    InvalidUpdateVersion,
    IneligibleReplica,
    NewLeaderElected,
    ElectionNotNeeded,
    PreferredLeaderNotAvailable,
    EligibleLeadersNotAvailable,
    NoReassignmentInProgress,
    NotController,
}

/// A refusal, with a sentence for the person at the other end.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
#[error("{message}")]
pub struct RequestError {
    pub code: RequestErrorCode,
    pub message: String,
}

impl RequestError {
    pub fn new(code: RequestErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// The records that the answer waited for will not be committed by this controller.
    pub fn not_controller() -> Self {
        Self::new(RequestErrorCode::NotController, "This is not the correct controller for this cluster.")
    }

    /// Kafka's sentence for a topic that does not exist.
    pub fn unknown_topic() -> Self {
        Self::new(
            RequestErrorCode::UnknownTopicOrPartition,
            "This server does not host this topic-partition.",
        )
    }
}

impl From<ConfigError> for RequestError {
    fn from(refusal: ConfigError) -> Self {
        Self::new(RequestErrorCode::InvalidConfig, refusal.to_string())
    }
}
