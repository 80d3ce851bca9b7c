//! Promise: a cluster grows from one broker to three without a stop, and then does without the first; also over a
//! directory of the version that knew one broker only.
//!
//! `testdata/single_broker.tar.gz` is the data directory of that version (commit 79d64d8) after kill -9: topic `orders` with one
//! record, which group `readers` has read.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod support;

use std::process::Command;

use logspine_protocol::api_key::ApiKey;
use logspine_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartition,
    ReassignableTopic,
};
use logspine_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use support::calls::{batch, create_topic, fetch, fetch_request, offsets, produce};
use support::cluster::{becomes, voters};
use support::groups::committed_once_loaded;
use support::raw::RawClient;
use support::{Broker, free_port};

/// Brokers with a controller listener each; the first is alone until the others come.
fn prepared() -> Vec<Broker> {
    let controllers: Vec<u16> = (0..3).map(|_| free_port()).collect();
    let servers = controllers.iter().map(|port| format!("127.0.0.1:{port}")).collect::<Vec<_>>().join(",");
    let with_listener = |(id, controller): (usize, &u16)| {
        let mut broker = Broker::prepared(&[]);
        let listeners = format!("PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{controller}", broker.port);
        let own = if id == 0 { format!("127.0.0.1:{controller}") } else { servers.clone() };
        broker.reconfigure(&[
            &format!("node.id={id}"),
            &format!("listeners={listeners}"),
            "controller.listener.names=CONTROLLER",
            &format!("controller.quorum.bootstrap.servers={own}"),
        ]);
        broker
    };
    controllers.iter().enumerate().map(with_listener).collect()
}

fn voter_ids(client: &mut RawClient) -> Vec<i32> {
    voters(client).into_iter().map(|(node_id, _)| node_id).collect()
}

fn isr(client: &mut RawClient, topic: &str) -> Vec<i32> {
    let topics =
        vec![MetadataRequestTopic { name: Some(topic.to_owned().into()), ..MetadataRequestTopic::default() }];
    let request = MetadataRequest { topics: Some(topics), ..MetadataRequest::default() };
    let response: MetadataResponse<'_> = client.call(&request, ApiKey::Metadata, 12);
    let mut isr = response.topics[0].partitions[0].isr_nodes.clone();
    isr.sort_unstable();
    isr
}

fn move_to_all(client: &mut RawClient, topic: &str) {
    let partitions = vec![ReassignablePartition { partition_index: 0, replicas: Some(vec![1, 2, 0]) }];
    let topics = vec![ReassignableTopic { name: topic.to_owned().into(), partitions }];
    let request = AlterPartitionReassignmentsRequest {
        topics,
        allow_replication_factor_change: true,
        ..AlterPartitionReassignmentsRequest::default()
    };
    let response: AlterPartitionReassignmentsResponse<'_> =
        client.call(&request, ApiKey::AlterPartitionReassignments, 1);
    assert_eq!((response.error_code, response.responses[0].partitions[0].error_code), (0, 0));
}

#[test]
fn one_broker_becomes_three_and_the_first_may_go() {
    let mut brokers = prepared();
    brokers[0].start_again();
    let mut client = RawClient::connect(&brokers[0].address());
    create_topic(&mut client, "orders", 1, &[]);
    assert_eq!(produce(&mut client, "orders", 0, &batch(1, &["before"])).base_offset, 0);
    grows(brokers);
}

#[test]
fn so_does_a_broker_of_the_version_that_knew_no_others() {
    let mut brokers = prepared();
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/single_broker.tar.gz");
    std::fs::create_dir_all(brokers[0].data_dir()).unwrap();
    assert!(
        Command::new("tar")
            .args(["-xzf", archive, "-C"])
            .arg(brokers[0].data_dir())
            .status()
            .unwrap()
            .success()
    );
    // The bookmark is as old as the archive.
    brokers[0].also("offsets.retention.minutes=100000000");
    brokers[0].start_again();
    assert_eq!(committed_once_loaded(&mut RawClient::connect(&brokers[0].address()), "readers"), 1);
    grows(brokers);
}

/// The first of them runs, and has one record.
fn grows(mut brokers: Vec<Broker>) {
    let mut client = RawClient::connect(&brokers[0].address());
    assert_eq!(voter_ids(&mut client), [0]);
    brokers[1].start_again();
    brokers[2].start_again();
    becomes("three voters", || voter_ids(&mut client) == [0, 1, 2]);
    move_to_all(&mut client, "orders");
    becomes("three replicas in sync", || isr(&mut client, "orders") == [0, 1, 2]);
    brokers[0].kill();
    let mut client = RawClient::connect(&brokers[1].address());
    becomes("a leader that lives", || {
        produce(&mut client, "orders", 0, &batch(2, &["after"])).error_code == 0
    });
    let read = fetch(&mut client, &fetch_request("orders", 0, 0, i32::MAX));
    assert_eq!(offsets(&read)[..2], [(0, 0), (1, 1)]);
}
