//! Promise: who does not belong to a cluster is told so in one sentence and changes nothing in it.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod support;

use std::process::Command;
use std::time::{Duration, Instant};

use support::Broker;
use support::calls::create_topic;
use support::cluster::Cluster;
use support::raw::RawClient;

/// Runs a broker that must end by itself; what it said last.
fn refused(broker: &mut Broker, command: Command) -> String {
    broker.spawn(command);
    let give_up = Instant::now() + Duration::from_secs(30);
    while std::fs::exists(format!("/proc/{}/exe", broker.id())).unwrap_or(false) {
        assert!(Instant::now() < give_up, "it still runs:\n{}", broker.log());
        std::thread::sleep(Duration::from_millis(20));
    }
    assert!(!broker.wait().success());
    broker.log().lines().last().unwrap_or_default().to_owned()
}

#[test]
fn a_disk_of_another_cluster_and_a_second_owner_of_an_id_are_refused() {
    let mut cluster = Cluster::start(3, &[]);
    let mut client = RawClient::connect(&cluster.brokers[0].address());
    create_topic(&mut client, "orders", 1, &[]);

    // Another process takes the id of broker 1, with the same file and a directory of its own.
    let mut double = cluster.impostor(1);
    let command = double.command();
    let sentence = refused(&mut double, command);
    assert!(sentence.contains("node.id=1"), "{sentence}");

    // Broker 2 comes back with the disk of a broker 2 that belongs to nobody here.
    let mut foreign = Broker::start(&["node.id=2"]);
    foreign.stop();
    let broker = &mut cluster.brokers[2];
    broker.stop();
    let own = broker.dir.path().join("own");
    std::fs::rename(broker.data_dir(), &own).unwrap();
    std::fs::rename(foreign.data_dir(), broker.data_dir()).unwrap();
    let command = broker.command();
    let sentence = refused(broker, command);
    assert!(sentence.matches("cluster").count() >= 2 && sentence.contains("node 2"), "{sentence}");

    std::fs::remove_dir_all(broker.data_dir()).unwrap();
    std::fs::rename(own, broker.data_dir()).unwrap();
    broker.start_again();
    // A majority that knows the topic of before decides about the next one.
    let mut client = RawClient::connect(&broker.address());
    create_topic(&mut client, "after", 1, &[]);
}
