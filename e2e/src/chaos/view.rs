//! The cluster as the active controller describes it: who leads what, who is in sync; and the few things asked of it.
//!
//! The wire is spoken by our own client, which is asked from the calling thread. A question has one short try per
//! broker, so that an answer is never old: most of the time some of them are struck.

use std::collections::BTreeMap;
use std::future::Future;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use logspine_client::{Client, ClientConfig};
use logspine_protocol::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use logspine_protocol::messages::alter_partition_reassignments as reassign;
use logspine_protocol::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, PartitionData, ReplicaState, TopicData,
};
use logspine_protocol::messages::elect_leaders::{ElectLeadersRequest, ElectLeadersResponse};
use logspine_protocol::messages::metadata::{MetadataRequest, MetadataResponse};
use logspine_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use logspine_protocol::types::{BrokerId, TopicId};

const PATIENCE: Duration = Duration::from_secs(2);

/// A partition, by topic and index.
pub type Name = (String, i32);

/// Who keeps a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partition {
    pub leader: Option<usize>,
    pub leader_epoch: i32,
    pub replicas: Vec<usize>,
    pub isr: Vec<usize>,
}

/// One moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    pub controller: usize,
    /// Members of the metadata quorum, with their directory ids.
    pub voters: BTreeMap<usize, TopicId>,
    pub observers: BTreeMap<usize, TopicId>,
    pub partitions: BTreeMap<Name, Partition>,
}

impl View {
    /// The partitions that nobody leads, or of which a replica is not in sync.
    pub fn lacking(&self) -> Vec<String> {
        let is_whole = |partition: &Partition| {
            partition.leader.is_some() && partition.isr.len() == partition.replicas.len()
        };
        let lacking = self.partitions.iter().filter(|(_, partition)| !is_whole(partition));
        let told = |((topic, index), partition): (&Name, &Partition)| {
            let Partition { leader, leader_epoch, replicas, isr } = partition;
            format!(
                "{topic}-{index}: led by {leader:?} in epoch {leader_epoch}, in sync {isr:?} of {replicas:?}"
            )
        };
        lacking.map(told).collect()
    }

    /// Whether this broker has lost a part that it had before: leadership, or a place in the in-sync set.
    pub fn has_dropped(&self, broker: usize, before: &View) -> bool {
        before.partitions.iter().any(|(name, before)| {
            let is_out = |now: &Partition| {
                (before.leader == Some(broker) && now.leader != Some(broker))
                    || (before.isr.contains(&broker) && !now.isr.contains(&broker))
            };
            self.partitions.get(name).is_some_and(is_out)
        })
    }
}

/// Somebody who asks.
pub struct Observer {
    runtime: tokio::runtime::Runtime,
    client: Client,
    brokers: usize,
}

impl Observer {
    /// Waits until some broker answers.
    pub fn connect(bootstrap: &str, brokers: usize, within: Duration) -> anyhow::Result<Observer> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let config = ClientConfig {
            request_timeout: PATIENCE,
            connect_timeout: PATIENCE / 4,
            api_timeout: within,
            ..ClientConfig::new(bootstrap)
        };
        let client = runtime.block_on(Client::connect(config))?;
        Ok(Observer { runtime, client, brokers })
    }

    /// Runs something with the client.
    pub fn ask<T, F: Future<Output = anyhow::Result<T>>>(
        &self,
        ask: impl FnOnce(Client) -> F,
    ) -> anyhow::Result<T> {
        self.runtime.block_on(ask(self.client.clone()))
    }

    /// The cluster as its controller has it now.
    pub fn view(&self) -> anyhow::Result<View> {
        self.ask(|client| async move {
            let mut last = None;
            for broker in (1..=self.brokers).map(|id| BrokerId(id as i32)) {
                match view(&client, broker).await {
                    Ok(view) => return Ok(view),
                    Err(error) => last = Some(error),
                }
            }
            Err(last.context("there are brokers")?)
        })
    }

    /// Gives every partition of the topic another preferred leader, and has it elected.
    pub fn move_leaders(&self, topic: &str) -> anyhow::Result<()> {
        let view = self.view()?;
        let of_topic = view.partitions.iter().filter(|((name, _), _)| name == topic);
        let partitions = of_topic.map(|((_, index), partition)| {
            let mut replicas: Vec<i32> = partition.replicas.iter().map(|id| *id as i32).collect();
            replicas.rotate_left(1);
            reassign::ReassignablePartition { partition_index: *index, replicas: Some(replicas) }
        });
        let partitions: Vec<_> = partitions.collect();
        let topic = reassign::ReassignableTopic { name: topic.to_owned().into(), partitions };
        let request = reassign::AlterPartitionReassignmentsRequest {
            timeout_ms: PATIENCE.as_millis() as i32,
            topics: vec![topic],
            ..Default::default()
        };
        self.ask(|client| async move {
            let reply = client.call_any(&request).await?;
            let answer = reply.decode::<reassign::AlterPartitionReassignmentsResponse<'_>>()?;
            let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
            let refused =
                partitions.filter(|partition| partition.error_code != 0).map(|one| &one.error_message);
            let refused: Vec<_> = refused.collect();
            ensure!(answer.error_code == 0 && refused.is_empty(), "reassignment: {refused:?} {answer:?}");
            Ok(())
        })?;
        self.elect_preferred()
    }

    /// What became of it the view tells: the answer may be that to a second try.
    pub fn remove_voter(&self, id: usize, voter_directory_id: TopicId) -> anyhow::Result<()> {
        let request = RemoveRaftVoterRequest { cluster_id: None, voter_id: id as i32, voter_directory_id };
        self.ask(|client| async move { Ok(client.call_any(&request).await.map(drop)?) })
    }

    pub fn add_voter(&self, id: usize, voter_directory_id: TopicId) -> anyhow::Result<()> {
        let (voter_id, timeout_ms) = (id as i32, PATIENCE.as_millis() as i32 / 2);
        let request = AddRaftVoterRequest {
            cluster_id: None,
            voter_id,
            voter_directory_id,
            timeout_ms,
            ..Default::default()
        };
        self.ask(|client| async move {
            let reply = client.call_any(&request).await?;
            let answer = reply.decode::<AddRaftVoterResponse<'_>>()?;
            ensure!(answer.error_code == 0, "{answer:?}");
            Ok(())
        })
    }

    /// Has every partition led by the broker that its replicas begin with.
    pub fn elect_preferred(&self) -> anyhow::Result<()> {
        let timeout_ms = PATIENCE.as_millis() as i32;
        let all = ElectLeadersRequest { timeout_ms, topic_partitions: None, ..Default::default() };
        self.ask(|client| async move {
            let reply = client.call_any(&all).await?;
            let answer = reply.decode::<ElectLeadersResponse<'_>>()?;
            ensure!(answer.error_code == 0, "election: error {}", answer.error_code);
            Ok(())
        })
    }
}

async fn view(client: &Client, asked: BrokerId) -> anyhow::Result<View> {
    let partitions = vec![PartitionData { partition_index: 0 }];
    let quorum = TopicData { topic_name: "__cluster_metadata".into(), partitions };
    let reply = client.call(asked, &DescribeQuorumRequest { topics: vec![quorum] }).await?;
    let answer = reply.decode::<DescribeQuorumResponse<'_>>()?;
    let quorum = answer.topics.first().and_then(|topic| topic.partitions.first());
    let quorum = quorum.filter(|quorum| quorum.error_code == 0 && quorum.leader_id > 0);
    let quorum = quorum.with_context(|| format!("no controller: error {}", answer.error_code))?;
    let members = |members: &[ReplicaState]| {
        members.iter().map(|member| (member.replica_id as usize, member.replica_directory_id)).collect()
    };
    let (controller, voters, observers) =
        (quorum.leader_id, members(&quorum.current_voters), members(&quorum.observers));
    let request = MetadataRequest { topics: None, ..MetadataRequest::default() };
    let reply = client.call(BrokerId(controller), &request).await?;
    let answer = reply.decode::<MetadataResponse<'_>>()?;
    let ids = |ids: &[i32]| ids.iter().map(|id| *id as usize).collect();
    let mut partitions = BTreeMap::new();
    for topic in &answer.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        for partition in &topic.partitions {
            let described = Partition {
                leader: usize::try_from(partition.leader_id).ok(),
                leader_epoch: partition.leader_epoch,
                replicas: ids(&partition.replica_nodes),
                isr: ids(&partition.isr_nodes),
            };
            partitions.insert((name.to_owned(), partition.partition_index), described);
        }
    }
    Ok(View { controller: controller as usize, voters, observers, partitions })
}
