//! Promise: replicas are moved no faster than they may be, and a client is sent to the replica that it should ask.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod support;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use logspine_client::{Client, ClientConfig, ConfigOp, Resource, TopicPartition};
use logspine_protocol::api_key::ApiKey;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use logspine_protocol::messages::fetch::{self, FetchRequest, FetchResponse, PartitionData};
use logspine_protocol::messages::produce::ProduceResponse;
use logspine_protocol::types::{BrokerId, TopicId};
use support::calls::{FETCH, batch, fetch, fetch_request, offsets, produce, produce_request};
use support::cluster::{Cluster, becomes};
use support::raw::RawClient;

const WITHIN: Duration = Duration::from_secs(30);

/// What is moved, in batches that are smaller than a follower's fetch.
const BATCHES: u64 = 40;
const BATCH_BYTES: u64 = 50_000;
const FETCH_BYTES: u64 = 65_536;
const BYTES_PER_S: u64 = 500_000;

fn with_client(cluster: &Cluster, act: impl AsyncFnOnce(Client)) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        act(Client::connect(ClientConfig::new(&cluster.bootstrap())).await.unwrap()).await;
    });
}

fn connect(cluster: &Cluster, broker: BrokerId) -> RawClient {
    RawClient::connect(&cluster.brokers[usize::try_from(broker.0).unwrap()].address())
}

/// Leader and replicas of the topic's only partition.
async fn described(client: &Client, topic: &str) -> (BrokerId, Vec<BrokerId>) {
    let topic = client.admin().describe_topics(&[topic]).await.unwrap().remove(0);
    (topic.partitions[0].leader.unwrap(), topic.partitions[0].replicas.clone())
}

async fn set_rate(client: &Client, broker: BrokerId, side: &str, bytes_per_s: Option<u64>) {
    let name = format!("{side}.replication.throttled.rate");
    let op = match bytes_per_s {
        Some(rate) => ConfigOp::set(name, rate.to_string()),
        None => ConfigOp::delete(name),
    };
    client.admin().incremental_alter_configs(&Resource::Broker(broker), &[op], false).await.unwrap();
}

async fn begin_move(client: &Client, topic: &str, to: BrokerId) {
    let replicas = BTreeMap::from([(TopicPartition::new(topic, 0), vec![to])]);
    client.admin().alter_partition_reassignments(&replicas).await.unwrap();
}

async fn end_move(client: &Client, topic: &str, to: BrokerId) {
    let give_up = Instant::now() + WITHIN;
    while described(client, topic).await != (to, vec![to]) {
        assert!(Instant::now() < give_up, "{topic} is not moved within {WITHIN:?}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Appends to `t`, as soon as the broker knows that it leads it.
fn append(leader: &mut RawClient, batch: &[u8]) {
    let give_up = Instant::now() + WITHIN;
    while produce(leader, "t", 0, batch).error_code != 0 {
        assert!(Instant::now() < give_up, "the leader takes nothing");
    }
}

/// What a broker holds of the topic.
fn held_bytes(cluster: &Cluster, broker: BrokerId, name: &str) -> i64 {
    let request = DescribeLogDirsRequest { topics: None };
    let response: DescribeLogDirsResponse<'_> =
        connect(cluster, broker).call(&request, ApiKey::DescribeLogDirs, 4);
    let topic = response.results[0].topics.iter().find(|topic| topic.name == name);
    topic.map_or(0, |topic| topic.partitions[0].partition_size)
}

#[test]
fn a_replica_is_moved_at_the_rate_of_either_side_until_it_is_lifted() {
    let cluster = Cluster::start(3, &[&format!("replica.fetch.max.bytes={FETCH_BYTES}")]);
    with_client(&cluster, async |client| {
        let throttled = |side: &str| (format!("{side}.replication.throttled.replicas"), "*".to_owned());
        let configs = BTreeMap::from(["leader", "follower"].map(throttled));
        client.admin().create_topic("t", 1, 1, &configs, false).await.unwrap();
        let (mut from, _) = described(&client, "t").await;
        let mut leader = connect(&cluster, from);
        let value = "v".repeat(usize::try_from(BATCH_BYTES).unwrap());
        for _ in 0..BATCHES {
            append(&mut leader, &batch(1_000, &[&value]));
        }

        // All but the last fetch came within the rate, a second's worth of it ahead.
        let least =
            Duration::from_millis((BATCHES * BATCH_BYTES - FETCH_BYTES) * 1_000 / BYTES_PER_S - 1_000);
        for side in ["leader", "follower"] {
            let to = BrokerId((from.0 + 1) % 3);
            let limited = if side == "leader" { from } else { to };
            set_rate(&client, limited, side, Some(BYTES_PER_S)).await;
            let began = Instant::now();
            begin_move(&client, "t", to).await;
            end_move(&client, "t", to).await;
            assert!(began.elapsed() >= least, "{side}: moved after {:?}", began.elapsed());
            set_rate(&client, limited, side, None).await;
            from = to;
        }

        // At this rate it takes more than half an hour.
        let to = BrokerId((from.0 + 1) % 3);
        set_rate(&client, from, "leader", Some(1_000)).await;
        begin_move(&client, "t", to).await;
        let give_up = Instant::now() + WITHIN;
        while held_bytes(&cluster, to, "t") == 0 {
            assert!(Instant::now() < give_up, "nothing is copied");
        }
        assert_eq!(client.admin().list_partition_reassignments(None).await.unwrap().len(), 1);
        set_rate(&client, from, "leader", None).await;
        end_move(&client, "t", to).await;
        let read = fetch(&mut connect(&cluster, to), &fetch_request("t", 0, 0, i32::MAX));
        assert_eq!(offsets(&read).len() as u64, BATCHES);
    });
}

/// Three brokers, each in a rack of its own, and a topic with one record on all of them: its leader and another replica.
fn with_a_record(overrides: &[&str], check: impl FnOnce(&Cluster, TopicId, BrokerId, BrokerId)) {
    let mut cluster = Cluster::prepared(3, overrides);
    for (id, broker) in cluster.brokers.iter_mut().enumerate() {
        broker.also(&format!("broker.rack=rack-{id}"));
    }
    cluster.start_all();
    with_client(&cluster, async |client| {
        client.admin().create_topic("t", 1, 3, &BTreeMap::new(), false).await.unwrap();
        let (leader, replicas) = described(&client, "t").await;
        let other = replicas.into_iter().find(|replica| *replica != leader).unwrap();
        let topic_id = client.admin().describe_topics(&["t"]).await.unwrap()[0].topic_id;
        append(&mut connect(&cluster, leader), &batch(1_000, &["v"]));
        check(&cluster, topic_id, leader, other);
    });
}

fn partition(response: FetchResponse<'static>) -> PartitionData<'static> {
    response.responses.into_iter().next().unwrap().partitions.remove(0)
}

#[test]
fn a_consumer_is_sent_to_the_replica_in_its_rack_and_served_there() {
    const SELECTOR: &str = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector";
    with_a_record(&[SELECTOR], |cluster, _, leader, neighbour| {
        let from_rack = |id: BrokerId| FetchRequest {
            rack_id: format!("rack-{}", id.0).into(),
            ..fetch_request("t", 0, 0, i32::MAX)
        };
        let (mut at_leader, mut at_neighbour) = (connect(cluster, leader), connect(cluster, neighbour));
        let sent_away = fetch(&mut at_leader, &from_rack(neighbour));
        assert_eq!(offsets(&sent_away), []);
        assert_eq!(partition(sent_away).preferred_read_replica, neighbour.0);
        // It serves what it knows to be committed, and learns that with its next fetch.
        let give_up = Instant::now() + WITHIN;
        while offsets(&fetch(&mut at_neighbour, &from_rack(neighbour))) != [(0, 0)] {
            assert!(Instant::now() < give_up, "the replica next door has nothing to read");
        }
        for request in [from_rack(leader), fetch_request("t", 0, 0, i32::MAX)] {
            let served = fetch(&mut at_leader, &request);
            assert_eq!(offsets(&served), [(0, 0)], "whoever is not better served elsewhere stays");
            let refused = partition(fetch(&mut at_neighbour, &request));
            assert_eq!(refused.error_code, ErrorCode::NotLeaderOrFollower.code());
        }
    });
}

#[test]
fn who_asks_a_follower_is_told_who_leads_and_where() {
    with_a_record(&[], |cluster, topic_id, leader, other| {
        let port = i32::from(cluster.brokers[usize::try_from(leader.0).unwrap()].port);
        let mut client = connect(cluster, other);
        let not_leader = ErrorCode::NotLeaderOrFollower.code();

        let mut request = fetch_request("t", 0, 0, i32::MAX);
        request.topics[0].topic_id = topic_id;
        let mut answer: FetchResponse<'static> = client.call(&request, ApiKey::Fetch, 17);
        // It may follow a little before it is told of all that its image says.
        let give_up = Instant::now() + WITHIN;
        while answer.node_endpoints.is_empty() {
            assert!(Instant::now() < give_up, "nobody is named: {answer:?}");
            answer = client.call(&request, ApiKey::Fetch, 17);
        }
        let place = fetch::NodeEndpoint {
            node_id: leader.0,
            host: "127.0.0.1".into(),
            port,
            rack: Some(format!("rack-{}", leader.0).into()),
        };
        assert_eq!(answer.node_endpoints, [place]);
        let told = partition(answer);
        assert_eq!((told.error_code, told.current_leader.leader_id), (not_leader, leader.0));
        let fetch_epoch = told.current_leader.leader_epoch;
        // An older client is told no more than that it is wrong here.
        assert_eq!(partition(client.call(&request, ApiKey::Fetch, FETCH)).current_leader.leader_id, -1);

        let records = batch(1_000, &["w"]);
        let request = produce_request("t", 0, -1, &records);
        let answer: ProduceResponse<'static> = client.call(&request, ApiKey::Produce, 12);
        let places: Vec<_> = answer.node_endpoints.iter().map(|node| (node.node_id, node.port)).collect();
        assert_eq!(places, [(leader.0, port)]);
        let told = &answer.responses[0].partition_responses[0];
        assert_eq!(told.error_code, not_leader);
        assert_eq!(
            (told.current_leader.leader_id, told.current_leader.leader_epoch),
            (leader.0, fetch_epoch)
        );
    });
}

#[test]
fn a_broker_without_a_replica_does_not_call_the_partition_unknown() {
    let cluster = Cluster::start(3, &[]);
    with_client(&cluster, async |client| {
        client.admin().create_topic("t", 1, 1, &BTreeMap::new(), false).await.unwrap();
    });
    let code = |id, index| {
        let request = fetch_request("t", index, 0, i32::MAX);
        let answer = partition(connect(&cluster, BrokerId(id)).call(&request, ApiKey::Fetch, FETCH));
        ErrorCode::from_code(answer.error_code).unwrap()
    };
    becomes("two brokers send the client on", || {
        (0..3).filter(|id| code(*id, 0) == ErrorCode::NotLeaderOrFollower).count() == 2
    });
    assert_eq!([0, 1, 2].map(|id| code(id, 1)), [ErrorCode::UnknownTopicOrPartition; 3]);
}
