//! Promise: a cluster grows from one broker to three without a stop, and then does without the first.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod support;

use logspine_protocol::api_key::ApiKey;
use logspine_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartition,
    ReassignableTopic,
};
use logspine_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use support::calls::{batch, create_topic, fetch, fetch_request, offsets, produce};
use support::cluster::{becomes, voters};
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
