//! Promise: with fewer replicas in sync than `min.insync.replicas` nothing is acknowledged to acks=all and nothing new is
//! shown (KIP-966), and the metrics say which partitions lack what, for as long as they do.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod support;

use logspine_protocol::api_key::ApiKey;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::produce::ProduceResponse;
use support::Broker;
use support::calls::{batch, fetch, fetch_request, offsets, produce, produce_request};
use support::cluster::{Cluster, becomes, create_on};
use support::raw::RawClient;

const GAUGES: [&str; 3] = [
    "kafka_server_replicamanager_underreplicatedpartitions ",
    "kafka_server_replicamanager_underminisrpartitioncount ",
    "kafka_controller_kafkacontroller_offlinepartitionscount ",
];

/// The greatest that any of them reports: under-replicated, under the minimum, offline.
fn gauges(brokers: &[Broker]) -> [u32; 3] {
    let scrapes: String = brokers.iter().map(|broker| broker.http("/metrics").unwrap().1).collect();
    GAUGES.map(|name| scrapes.lines().filter_map(|line| line.strip_prefix(name)?.parse().ok()).max().unwrap())
}

#[test]
fn what_too_few_replicas_have_is_neither_acknowledged_nor_shown() {
    let mut cluster = Cluster::start(3, &["min.insync.replicas=2"]);
    let client = &mut RawClient::connect(&cluster.brokers[0].address());
    create_on(client, "three", &[0, 1, 2]);
    create_on(client, "two", &[0, 2]);
    create_on(client, "one", &[2]);
    let record = batch(0, &["v"]);
    let shown = |client: &mut RawClient| offsets(&fetch(client, &fetch_request("two", 0, 0, i32::MAX)));
    assert_eq!(produce(client, "two", 0, &record).base_offset, 0);
    assert_eq!(gauges(&cluster.brokers), [0, 0, 0]);

    cluster.brokers[2].kill();
    becomes("the metrics miss broker 2", || gauges(&cluster.brokers[..2]) == [2, 1, 1]);
    assert_eq!(produce(client, "two", 0, &record).error_code, ErrorCode::NotEnoughReplicas.code());
    let answer: ProduceResponse<'_> = client.call(&produce_request("two", 0, 1, &record), ApiKey::Produce, 9);
    assert_eq!(answer.responses[0].partition_responses[0].base_offset, 1);
    assert_eq!(produce(client, "three", 0, &record).base_offset, 0);
    assert_eq!(shown(client), [(0, 0)]);

    cluster.brokers[2].start_again();
    becomes("nothing lacks", || gauges(&cluster.brokers) == [0, 0, 0]);
    becomes("what acks=1 wrote is shown", || shown(client) == [(0, 0), (1, 1)]);
}
