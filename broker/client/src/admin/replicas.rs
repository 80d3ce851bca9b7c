//! Where replicas live and who of them leads: reassignments and elections.
//!
//! Both are asked of the controller and go on by themselves afterwards: an accepted reassignment is listed until its new
//! replicas have caught up. APIs: AlterPartitionReassignments and ListPartitionReassignments (KIP-455), ElectLeaders
//! (KIP-183).

use std::collections::BTreeMap;

use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartition,
    ReassignableTopic,
};
use logspine_protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, TopicPartitions,
};
use logspine_protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, ListPartitionReassignmentsTopics,
};
use logspine_protocol::types::BrokerId;

use super::Admin;
use crate::error::ClientError;
use crate::metadata::TopicPartition;

/// Kafka's `ElectionType.PREFERRED`: the first of the replicas, if it is in sync.
const PREFERRED: i8 = 0;

/// A partition whose replicas are being moved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reassignment {
    /// Old and new ones together.
    pub replicas: Vec<BrokerId>,
    /// Those that come.
    pub adding: Vec<BrokerId>,
    /// Those that go when the others have caught up.
    pub removing: Vec<BrokerId>,
}

impl Admin {
    /// Gives each partition these replicas, the preferred leader first. Returns once the controller has accepted all of it;
    /// the first partition that it refuses is the error.
    pub async fn alter_partition_reassignments(
        &self,
        replicas: &BTreeMap<TopicPartition, Vec<BrokerId>>,
    ) -> Result<(), ClientError> {
        let mut topics: BTreeMap<&str, Vec<ReassignablePartition>> = BTreeMap::new();
        for (partition, replicas) in replicas {
            topics.entry(&partition.topic).or_default().push(ReassignablePartition {
                partition_index: partition.partition.0,
                replicas: Some(replicas.iter().map(|id| id.0).collect()),
            });
        }
        let topic =
            |(name, partitions): (&str, _)| ReassignableTopic { name: name.to_owned().into(), partitions };
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: self.client.request_timeout_ms(),
            topics: topics.into_iter().map(topic).collect(),
            ..AlterPartitionReassignmentsRequest::default()
        };
        self.client.retrying(|| self.reassign_once(&request)).await
    }

    async fn reassign_once(
        &self,
        request: &AlterPartitionReassignmentsRequest<'_>,
    ) -> Result<(), ClientError> {
        let reply = self.client.call_controller(request).await?;
        let response = reply.decode::<AlterPartitionReassignmentsResponse<'_>>()?;
        reply.check(response.error_code, "the reassignment", response.error_message.as_deref())?;
        for topic in &response.responses {
            for partition in &topic.partitions {
                let subject = TopicPartition::new(topic.name.clone(), partition.partition_index);
                reply.check(
                    partition.error_code,
                    &subject.to_string(),
                    partition.error_message.as_deref(),
                )?;
            }
        }
        Ok(())
    }

    /// What of these topics' partitions is being moved; `None` asks about every topic.
    pub async fn list_partition_reassignments(
        &self,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<BTreeMap<TopicPartition, Reassignment>, ClientError> {
        let topics = partitions.map(|partitions| {
            let topic = |(name, partition_indexes): (&str, _)| ListPartitionReassignmentsTopics {
                name: name.to_owned().into(),
                partition_indexes,
            };
            by_topic(partitions).into_iter().map(topic).collect()
        });
        let request =
            ListPartitionReassignmentsRequest { timeout_ms: self.client.request_timeout_ms(), topics };
        self.client.retrying(|| self.list_reassignments_once(&request)).await
    }

    async fn list_reassignments_once(
        &self,
        request: &ListPartitionReassignmentsRequest<'_>,
    ) -> Result<BTreeMap<TopicPartition, Reassignment>, ClientError> {
        let reply = self.client.call_controller(request).await?;
        let response = reply.decode::<ListPartitionReassignmentsResponse<'_>>()?;
        reply.check(response.error_code, "the reassignments", response.error_message.as_deref())?;
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
        let mut moving = BTreeMap::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                let reassignment = Reassignment {
                    replicas: ids(&partition.replicas),
                    adding: ids(&partition.adding_replicas),
                    removing: ids(&partition.removing_replicas),
                };
                moving
                    .insert(TopicPartition::new(topic.name.clone(), partition.partition_index), reassignment);
            }
        }
        Ok(moving)
    }

    /// Gives leadership of these partitions back to their preferred replicas. One that leads already is no error.
    pub async fn elect_preferred_leaders(&self, partitions: &[TopicPartition]) -> Result<(), ClientError> {
        let topic =
            |(name, partitions): (&str, _)| TopicPartitions { topic: name.to_owned().into(), partitions };
        let request = ElectLeadersRequest {
            election_type: PREFERRED,
            topic_partitions: Some(by_topic(partitions).into_iter().map(topic).collect()),
            timeout_ms: self.client.request_timeout_ms(),
        };
        self.client.retrying(|| self.elect_once(&request)).await
    }

    async fn elect_once(&self, request: &ElectLeadersRequest<'_>) -> Result<(), ClientError> {
        let reply = self.client.call_controller(request).await?;
        let response = reply.decode::<ElectLeadersResponse<'_>>()?;
        reply.check(response.error_code, "the election", None)?;
        for topic in &response.replica_election_results {
            for partition in &topic.partition_result {
                if partition.error_code == ErrorCode::ElectionNotNeeded.code() {
                    continue;
                }
                let subject = TopicPartition::new(topic.topic.clone(), partition.partition_id);
                reply.check(
                    partition.error_code,
                    &subject.to_string(),
                    partition.error_message.as_deref(),
                )?;
            }
        }
        Ok(())
    }
}

fn by_topic(partitions: &[TopicPartition]) -> BTreeMap<&str, Vec<i32>> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        topics.entry(&partition.topic).or_default().push(partition.partition.0);
    }
    topics
}

#[cfg(test)]
mod tests {
    use logspine_protocol::messages::alter_partition_reassignments::{
        ReassignablePartitionResponse, ReassignableTopicResponse,
    };
    use logspine_protocol::messages::elect_leaders::{PartitionResult, ReplicaElectionResult};

    use crate::config::ClientConfig;
    use crate::played_broker::{Asked, Play, play};
    use crate::{Client, TopicPartition};

    use super::*;

    async fn client(script: impl FnMut(&Asked) -> Play + Send + 'static) -> Client {
        Client::connect(ClientConfig::new(&play(script).await)).await.expect("the played broker answers")
    }

    #[tokio::test]
    async fn replicas_are_sent_by_topic_and_a_refused_partition_is_the_error() {
        let client = client(|asked| {
            let request = asked.decode::<AlterPartitionReassignmentsRequest<'_>>();
            assert_eq!(request.topics.len(), 1);
            assert_eq!(request.topics[0].partitions[1].replicas, Some(vec![2, 0]));
            let partition = ReassignablePartitionResponse {
                partition_index: 1,
                error_code: ErrorCode::InvalidReplicaAssignment.code(),
                error_message: Some("no broker 2".into()),
            };
            let topic = ReassignableTopicResponse { name: "t".into(), partitions: vec![partition] };
            asked.with(&AlterPartitionReassignmentsResponse { responses: vec![topic], ..Default::default() })
        })
        .await;
        let replicas = BTreeMap::from([
            (TopicPartition::new("t", 0), vec![BrokerId(0), BrokerId(2)]),
            (TopicPartition::new("t", 1), vec![BrokerId(2), BrokerId(0)]),
        ]);
        let refused = client.admin().alter_partition_reassignments(&replicas).await.expect_err("refused");
        assert_eq!(refused.code(), Some(ErrorCode::InvalidReplicaAssignment));
        assert!(
            refused.to_string().contains("t-1") && refused.to_string().contains("no broker 2"),
            "{refused}"
        );
    }

    #[tokio::test]
    async fn a_preferred_leader_that_leads_already_is_no_error() {
        let client = client(|asked| {
            let request = asked.decode::<ElectLeadersRequest<'_>>();
            assert_eq!(request.election_type, PREFERRED);
            let result = PartitionResult {
                partition_id: 0,
                error_code: ErrorCode::ElectionNotNeeded.code(),
                error_message: None,
            };
            let topic = ReplicaElectionResult { topic: "t".into(), partition_result: vec![result] };
            asked.with(&ElectLeadersResponse { replica_election_results: vec![topic], ..Default::default() })
        })
        .await;
        client.admin().elect_preferred_leaders(&[TopicPartition::new("t", 0)]).await.expect("nothing to do");
    }
}
