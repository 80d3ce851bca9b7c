//! Promise: the voters of the metadata quorum change while the cluster serves (KIP-853): an answer means that it is so, a
//! broker without a vote is a broker still, and a controller that is asked to stop names its heir first.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod support;

use logspine_protocol::api_key::ApiKey;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use logspine_protocol::messages::describe_quorum::ReplicaState;
use logspine_protocol::messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};
use logspine_protocol::messages::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use logspine_protocol::types::TopicId;
use support::calls::create_topic;
use support::cluster::{Cluster, becomes, quorum, voters};
use support::raw::RawClient;

fn add(client: &mut RawClient, (voter_id, voter_directory_id): (i32, TopicId)) -> ErrorCode {
    let request = AddRaftVoterRequest {
        cluster_id: None,
        voter_id,
        voter_directory_id,
        timeout_ms: 10_000,
        ..Default::default()
    };
    let response: AddRaftVoterResponse<'_> = client.call(&request, ApiKey::AddRaftVoter, 1);
    ErrorCode::from_code(response.error_code).unwrap()
}

fn remove(client: &mut RawClient, (voter_id, voter_directory_id): (i32, TopicId)) -> ErrorCode {
    let request = RemoveRaftVoterRequest { cluster_id: None, voter_id, voter_directory_id };
    let response: RemoveRaftVoterResponse<'_> = client.call(&request, ApiKey::RemoveRaftVoter, 0);
    ErrorCode::from_code(response.error_code).unwrap()
}

/// Node ids of voters and observers.
fn members(client: &mut RawClient) -> (Vec<i32>, Vec<i32>) {
    let quorum = quorum(client);
    let ids = |members: &[ReplicaState]| members.iter().map(|member| member.replica_id).collect();
    (ids(&quorum.current_voters), ids(&quorum.observers))
}

#[test]
fn the_active_controller_loses_its_vote_serves_on_and_gets_it_back() {
    let cluster = Cluster::start(3, &[]);
    let leader = quorum(&mut RawClient::connect(&cluster.brokers[0].address())).leader_id;
    let client = &mut RawClient::connect(&cluster.brokers[leader as usize].address());
    let voter = voters(client)[leader as usize];
    let stranger = (leader, TopicId([7; 16]));
    assert_eq!(add(client, stranger), ErrorCode::DuplicateVoter);
    assert_eq!(remove(client, stranger), ErrorCode::VoterNotFound);

    assert_eq!(remove(client, voter), ErrorCode::None);
    assert_eq!(members(client), ((0..3).filter(|id| *id != leader).collect(), vec![leader]));
    // Answered only once this broker has learnt of it.
    create_topic(client, "orders", 1, &[]);

    assert_eq!(add(client, stranger), ErrorCode::InvalidRequest);
    assert_eq!(add(client, voter), ErrorCode::None);
    assert_eq!(members(client), (vec![0, 1, 2], vec![]));
}

#[test]
fn a_broker_that_was_forgotten_comes_back_as_an_observer() {
    let mut cluster = Cluster::start(3, &[]);
    let client = &mut RawClient::connect(&cluster.brokers[0].address());
    cluster.brokers[2].stop();
    let voter = voters(client)[2];
    assert_eq!(remove(client, voter), ErrorCode::None);
    becomes("broker 2 is fenced, and can be unregistered", || {
        let request = UnregisterBrokerRequest { broker_id: 2 };
        client.call::<UnregisterBrokerResponse<'_>>(&request, ApiKey::UnregisterBroker, 0).error_code == 0
    });
    assert_eq!(members(client), (vec![0, 1], vec![]));

    cluster.brokers[2].start_again();
    assert_eq!(members(client), (vec![0, 1], vec![2]));
}

#[test]
fn a_controller_that_stops_sees_its_heir_lead() {
    let mut cluster = Cluster::start(3, &[]);
    let leader = quorum(&mut RawClient::connect(&cluster.brokers[0].address())).leader_id;
    let broker = &mut cluster.brokers[leader as usize];
    assert!(broker.stop().success());
    let log = broker.log();
    assert!(log.split_once("SIGTERM").unwrap().1.contains("is the active controller"), "{log}");
}
