//! Promise: who does not belong to a cluster is told so in one sentence and changes nothing in it.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod support;

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use support::Broker;
use support::calls::{batch, create_topic, produce};
use support::cluster::{Cluster, becomes, quorum, voters};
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

/// Puts that directory in the place of the broker's own, and the broker's own in its place.
fn exchange(broker: &Broker, other: &Path) {
    let aside = broker.dir.path().join("aside");
    std::fs::rename(broker.data_dir(), &aside).unwrap();
    std::fs::rename(other, broker.data_dir()).unwrap();
    std::fs::rename(aside, other).unwrap();
}

/// The broker refuses to start on that directory, and starts on its own again.
fn is_refused_as_stale(broker: &mut Broker, stale: &Path) {
    broker.stop();
    exchange(broker, stale);
    let command = broker.command();
    let sentence = refused(broker, command);
    assert!(sentence.contains("an empty one that the other brokers fill"), "{sentence}");
    exchange(broker, stale);
    broker.start_again();
}

/// A cluster, and one of its brokers that is not the active controller.
fn with_a_follower() -> (Cluster, usize) {
    let cluster = Cluster::start(3, &[]);
    let leader = quorum(&mut RawClient::connect(&cluster.brokers[0].address())).leader_id;
    (cluster, (leader as usize + 1) % 3)
}

#[test]
fn an_older_copy_of_a_disk_is_refused() {
    let (mut cluster, follower) = with_a_follower();
    let broker = &mut cluster.brokers[follower];
    broker.kill();
    let copy = broker.dir.path().join("copy");
    assert!(Command::new("cp").arg("-a").arg(broker.data_dir()).arg(&copy).status().unwrap().success());
    broker.start_again();
    create_topic(&mut RawClient::connect(&broker.address()), "since", 1, &[]);
    is_refused_as_stale(broker, &copy);
}

#[test]
fn a_disk_that_was_replaced_is_refused() {
    let (mut cluster, follower) = with_a_follower();
    let broker = &mut cluster.brokers[follower];
    broker.kill();
    let replaced = broker.dir.path().join("replaced");
    std::fs::rename(broker.data_dir(), &replaced).unwrap();
    broker.start_again();
    let mut client = RawClient::connect(&broker.address());
    becomes("the new disk votes", || voters(&mut client).len() == 3);
    is_refused_as_stale(broker, &replaced);
}

#[test]
fn without_a_majority_a_broker_says_so_and_serves_nobody() {
    let mut cluster = Cluster::start(3, &[]);
    create_topic(&mut RawClient::connect(&cluster.brokers[0].address()), "orders", 1, &[]);
    let append = |cluster: &Cluster| {
        let mut clients = cluster.brokers.iter().map(|broker| RawClient::connect(&broker.address()));
        clients.find_map(|mut client| {
            let answer = produce(&mut client, "orders", 0, &batch(0, &["one"]));
            (answer.error_code == 0).then_some(answer.base_offset)
        })
    };
    becomes("its leader takes a record", || append(&cluster) == Some(0));
    cluster.brokers.iter_mut().for_each(Broker::kill);

    let alone = &mut cluster.brokers[0];
    alone.spawn(alone.command());
    becomes("it says what it waits for", || alone.log().contains("once a majority of the voters is running"));
    assert_eq!(alone.http("/readyz").unwrap().0, 503);
    alone.kill();

    cluster.start_all();
    becomes("the next record follows the first", || {
        append(&cluster).inspect(|at| assert!(*at > 0)).is_some()
    });
}
