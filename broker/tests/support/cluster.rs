//! Several broker processes that form one cluster, from files that differ in `node.id` and ports only.

use std::time::{Duration, Instant};

use logspine_protocol::api_key::ApiKey;
use logspine_protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest, CreateTopicsResponse,
};
use logspine_protocol::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, PartitionData, PartitionDataResponse, TopicData,
};
use logspine_protocol::types::TopicId;

use super::raw::RawClient;
use super::{Broker, free_port};

const WITHIN: Duration = Duration::from_secs(30);

/// Asks other processes again until it is so.
pub fn becomes(what: &str, mut is_so: impl FnMut() -> bool) {
    let give_up = Instant::now() + WITHIN;
    while !is_so() {
        assert!(Instant::now() < give_up, "not within {WITHIN:?}: {what}");
        std::thread::sleep(Duration::from_millis(20)); // Between two looks at what nobody announces.
    }
}

/// The metadata quorum as its leader describes it.
pub fn quorum(client: &mut RawClient) -> PartitionDataResponse<'static> {
    let partitions = vec![PartitionData { partition_index: 0 }];
    let topics = vec![TopicData { topic_name: "__cluster_metadata".into(), partitions }];
    let mut response: DescribeQuorumResponse<'_> =
        client.call(&DescribeQuorumRequest { topics }, ApiKey::DescribeQuorum, 2);
    response.topics.remove(0).partitions.remove(0)
}

/// Its voters, and the directory ids by which it knows them.
pub fn voters(client: &mut RawClient) -> Vec<(i32, TopicId)> {
    quorum(client).current_voters.iter().map(|voter| (voter.replica_id, voter.replica_directory_id)).collect()
}

/// A topic of one partition on these brokers, led by the first.
pub fn create_on(client: &mut RawClient, name: &str, replicas: &[i32]) {
    let assignments = vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: replicas.to_vec() }];
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments,
        configs: Vec::new(),
    };
    let request = CreateTopicsRequest { topics: vec![topic], ..CreateTopicsRequest::default() };
    let response: CreateTopicsResponse<'_> = client.call(&request, ApiKey::CreateTopics, 7);
    assert_eq!(response.topics[0].error_code, 0, "{response:?}");
}

/// Brokers by node id, from 0 on.
pub struct Cluster {
    pub brokers: Vec<Broker>,
    voters: String,
}

impl Cluster {
    /// Starts all of them side by side and waits until each serves.
    pub fn start(count: usize, overrides: &[&str]) -> Cluster {
        let mut cluster = Cluster::prepared(count, overrides);
        cluster.start_all();
        cluster
    }

    /// Ports, directories and configurations, and no process yet.
    pub fn prepared(count: usize, overrides: &[&str]) -> Cluster {
        let controllers: Vec<u16> = (0..count).map(|_| free_port()).collect();
        let voters = controllers.iter().enumerate().map(|(id, port)| format!("{id}@127.0.0.1:{port}"));
        let voters = format!("controller.quorum.voters={}", voters.collect::<Vec<_>>().join(","));
        let brokers = controllers.iter().enumerate();
        let brokers = brokers.map(|(id, controller)| member(id, *controller, &voters, overrides)).collect();
        Cluster { brokers, voters }
    }

    /// A broker with the id of another one, and with a directory and ports of its own.
    pub fn impostor(&self, id: usize) -> Broker {
        member(id, free_port(), &self.voters, &[])
    }

    pub fn start_all(&mut self) {
        for broker in &mut self.brokers {
            let command = broker.command();
            broker.spawn(command);
        }
        self.brokers.iter_mut().for_each(Broker::wait_ready);
    }

    /// `host:port` of each, as clients take them.
    pub fn bootstrap(&self) -> String {
        self.brokers.iter().map(Broker::address).collect::<Vec<_>>().join(",")
    }
}

fn member(id: usize, controller: u16, voters: &str, overrides: &[&str]) -> Broker {
    let mut broker = Broker::prepared(&[]);
    let node_id = format!("node.id={id}");
    let listeners =
        format!("listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{controller}", broker.port);
    let own = [&node_id, &listeners, "controller.listener.names=CONTROLLER", voters];
    broker.reconfigure(&[&own, overrides].concat());
    broker
}
