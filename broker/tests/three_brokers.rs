//! Promise: three brokers from Kafka's own kind of file are one cluster, and one of them may go at any time.
//!
//! What is acknowledged with acks=all is read back by a stock client whoever was killed, in order and once; a client at
//! its default settings sees a pause and no error.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod support;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use logspine_client::{
    Client, ClientConfig, ConsumerConfig, Producer, ProducerConfig, ProducerRecord, StartAt,
};
use logspine_protocol::types::BrokerId;
use support::cluster::Cluster;

/// The file asks for what a cluster of three wants by itself; said here so that the tests do not depend on it.
const DURABLE: &[&str] = &["default.replication.factor=3", "min.insync.replicas=2"];

/// Between the kill of a leader and the next acknowledged record.
const RESUMED_WITHIN: Duration = Duration::from_secs(3);

fn with_client(bootstrap: &str, act: impl AsyncFnOnce(Client)) {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(async {
        act(Client::connect(ClientConfig::new(bootstrap)).await.unwrap()).await;
    });
}

async fn create(client: &Client, topic: &str, partitions: i32) {
    client.admin().create_topic(topic, partitions, -1, &BTreeMap::new(), false).await.unwrap();
}

async fn send(producer: &Producer, topic: &str, numbers: std::ops::Range<u32>) {
    for number in numbers {
        let record = ProducerRecord::new(topic, number.to_string());
        producer.send(record).await.unwrap().await.unwrap();
    }
}

async fn read_all(client: &Client, topic: &str) -> Vec<u32> {
    let mut consumer = client.consumer(ConsumerConfig::default());
    consumer.assign_topic(topic, StartAt::Earliest).await.unwrap();
    consumer.stop_at_end().await.unwrap();
    let mut numbers = Vec::new();
    while !consumer.is_finished() {
        for record in consumer.poll(Duration::from_secs(1)).await.unwrap() {
            numbers.push(String::from_utf8(record.value.unwrap().to_vec()).unwrap().parse().unwrap());
        }
    }
    numbers
}

async fn leader(client: &Client, topic: &str) -> BrokerId {
    let described = client.admin().describe_topics(&[topic]).await.unwrap();
    described[0].partitions[0].leader.unwrap()
}

#[test]
fn one_file_makes_one_cluster_of_three() {
    let cluster = Cluster::start(3, DURABLE);
    with_client(&cluster.bootstrap(), async |client| {
        let described = client.admin().describe_cluster().await.unwrap();
        assert_eq!(described.brokers.len(), 3);
        create(&client, "orders", 6).await;
        let topic = client.admin().describe_topics(&["orders"]).await.unwrap().remove(0);
        for partition in &topic.partitions {
            assert_eq!(partition.replicas.len(), 3);
            assert_eq!(partition.isr.len(), 3);
        }
    });
    let ids: Vec<_> = cluster.brokers.iter().map(cluster_id).collect();
    assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
}

fn cluster_id(broker: &support::Broker) -> String {
    let meta = std::fs::read_to_string(broker.data_dir().join("meta.properties")).unwrap();
    meta.lines().find_map(|line| line.strip_prefix("cluster.id=")).unwrap().to_owned()
}

#[test]
fn what_was_acknowledged_survives_the_leader_and_writing_goes_on() {
    let mut cluster = Cluster::start(3, DURABLE);
    for round in 0..3 {
        let topic = format!("orders-{round}");
        let mut killed = 0;
        with_client(&cluster.bootstrap(), async |client| {
            create(&client, &topic, 1).await;
            let producer = client.producer(ProducerConfig::default()).unwrap();
            send(&producer, &topic, 0..100).await;
            killed = usize::try_from(leader(&client, &topic).await.0).unwrap();
            cluster.brokers[killed].kill();
            let at = Instant::now();
            send(&producer, &topic, 100..101).await;
            assert!(at.elapsed() < RESUMED_WITHIN, "resumed after {:?}", at.elapsed());
            send(&producer, &topic, 101..200).await;
            assert_eq!(read_all(&client, &topic).await, (0..200).collect::<Vec<_>>());
        });
        cluster.brokers[killed].start_again();
    }
}

#[test]
fn all_of_them_killed_at_once_come_back_with_everything() {
    let mut cluster = Cluster::start(3, DURABLE);
    with_client(&cluster.bootstrap(), async |client| {
        create(&client, "orders", 1).await;
        send(&client.producer(ProducerConfig::default()).unwrap(), "orders", 0..100).await;
    });
    cluster.brokers.iter_mut().for_each(support::Broker::kill);
    cluster.start_all();
    with_client(&cluster.bootstrap(), async |client| {
        assert_eq!(read_all(&client, "orders").await, (0..100).collect::<Vec<_>>());
        send(&client.producer(ProducerConfig::default()).unwrap(), "orders", 100..110).await;
    });
}
