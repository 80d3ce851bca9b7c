//! Promise: Apache Kafka's own tools administer a cluster of three: its quorum, its replicas, its leaders; and read the files of
//! each replica.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod foreign;
mod support;

use std::time::{Duration, Instant};

use foreign::toolbox::{Toolbox, table};
use serde_json::json;
use support::Broker;
use support::calls::{batch, produce};
use support::cluster::Cluster;
use support::raw::RawClient;

const TOPICS: &str = "org.apache.kafka.tools.TopicCommand --bootstrap-server BROKER";
const QUORUM: &str = "org.apache.kafka.tools.MetadataQuorumCommand --bootstrap-server BROKER";
const REASSIGN: &str = "org.apache.kafka.tools.reassign.ReassignPartitionsCommand --bootstrap-server BROKER";
const DUMP: &str = "org.apache.kafka.tools.DumpLogSegments --files";
const ELECTION: &str = "org.apache.kafka.tools.LeaderElectionCommand --bootstrap-server BROKER";

/// One partition as kafka-topics describes it: leader, replicas, in-sync replicas in order of their ids.
fn described(tools: &mut Toolbox, topic: &str) -> (String, String, Vec<String>) {
    let printed = tools.ok(&format!("{TOPICS} --describe --topic {topic}"));
    let line =
        printed.lines().find(|line| line.contains("Partition: 0")).unwrap_or_else(|| panic!("{printed}"));
    let field = |name: &str| {
        let start = line.find(name).unwrap() + name.len();
        line[start..].split_whitespace().next().unwrap_or_default().to_owned()
    };
    let mut isr: Vec<String> = field("Isr: ").split(',').map(str::to_owned).collect();
    isr.sort();
    (field("Leader: "), field("Replicas: "), isr)
}

/// Asks again until it is so: moves and elections go on after their answer.
fn becomes(tools: &mut Toolbox, topic: &str, leader: &str, replicas: &str, isr: &[&str]) {
    let give_up = Instant::now() + Duration::from_secs(30);
    loop {
        let told = described(tools, topic);
        if (told.0.as_str(), told.1.as_str()) == (leader, replicas) && told.2 == isr {
            return;
        }
        assert!(Instant::now() < give_up, "{topic} stays {told:?}");
    }
}

#[test]
fn quorum_replicas_and_leaders_are_what_the_tools_say() {
    let mut cluster = Cluster::start(3, &["auto.leader.rebalance.enable=false"]);
    let test = "quorum_replicas_and_leaders_are_what_the_tools_say";
    let Some(mut tools) = Toolbox::open(test, &cluster.brokers[0]) else { return };

    let status = tools.ok(&format!("{QUORUM} describe --status"));
    let value = |name: &str| {
        let line = status.lines().find(|line| line.starts_with(name)).unwrap_or_else(|| panic!("{status}"));
        line[name.len()..].trim().to_owned()
    };
    assert!(["0", "1", "2"].contains(&value("LeaderId:").as_str()), "{status}");
    assert_eq!(value("CurrentVoters:").matches("\"id\"").count(), 3, "{status}");
    let replication = tools.ok(&format!("{QUORUM} describe --replication"));
    let roles: Vec<_> = table(&replication).into_iter().filter_map(|row| row.last().copied()).collect();
    assert_eq!(roles.iter().filter(|role| **role == "Follower").count(), 2, "{replication}");
    assert_eq!(roles.iter().filter(|role| **role == "Leader").count(), 1, "{replication}");

    tools.ok(&format!("{TOPICS} --create --topic orders --replica-assignment 0:1"));
    becomes(&mut tools, "orders", "0", "0,1", &["0", "1"]);
    let file = cluster.brokers[0].dir.path().join("move.json");
    let wanted =
        json!({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [2, 1, 0]}]});
    std::fs::write(&file, wanted.to_string()).unwrap();
    let throttles = "--throttle 10000000 --replica-alter-log-dirs-throttle 10000000";
    let moving =
        tools.ok(&format!("{REASSIGN} --reassignment-json-file {} --execute {throttles}", file.display()));
    assert!(moving.contains("The inter-broker throttle limit was set to 10000000 B/s"), "{moving}");
    assert!(moving.contains("Successfully started partition reassignment for orders-0"), "{moving}");
    becomes(&mut tools, "orders", "0", "2,1,0", &["0", "1", "2"]);
    let verified = tools.ok(&format!("{REASSIGN} --reassignment-json-file {} --verify", file.display()));
    assert!(verified.contains("Reassignment of partition orders-0 is completed."), "{verified}");
    assert!(verified.contains("Clearing broker-level throttles on brokers 0,1,2"), "{verified}");

    let elected = tools.ok(&format!("{ELECTION} --election-type PREFERRED --topic orders --partition 0"));
    assert!(elected.contains("Successfully completed leader election (PREFERRED)"), "{elected}");
    becomes(&mut tools, "orders", "2", "2,1,0", &["0", "1", "2"]);

    cluster.brokers[2].kill();
    becomes(&mut tools, "orders", "1", "2,1,0", &["0", "1"]);
    let under = tools.ok(&format!("{TOPICS} --describe --under-replicated-partitions"));
    assert!(under.contains("Topic: orders"), "{under}");
    cluster.brokers[2].start_again();
    becomes(&mut tools, "orders", "1", "2,1,0", &["0", "1", "2"]);
}

/// Files of the topic's only partition whose names end so, as the tool takes them.
fn files(broker: &Broker, topic: &str, suffix: &str) -> Vec<String> {
    let folder = std::fs::read_dir(broker.data_dir().join(format!("{topic}-0"))).unwrap();
    let paths = folder.map(|entry| entry.unwrap().path().display().to_string());
    let mut files: Vec<_> = paths.filter(|path| path.ends_with(suffix)).collect();
    files.sort();
    files
}

/// The batches of a replica: offsets, epochs, checksums, but not where in which file each of them lies.
fn batches(tools: &mut Toolbox, broker: &Broker) -> Vec<String> {
    let printed = tools.ok(&format!("{DUMP} {}", files(broker, "orders", ".log").join(",")));
    let lines = printed.lines().filter(|line| line.starts_with("baseOffset: "));
    let without_place = |line: &str| {
        let (before, place) = line.split_once("position: ").unwrap();
        before.to_owned() + place.split_once(' ').unwrap().1
    };
    lines.map(without_place).collect()
}

#[test]
fn dump_log_segments_finds_the_same_batches_in_every_replica() {
    const BATCHES: usize = 15;
    let settings = ["auto.leader.rebalance.enable=false", "log.segment.bytes=1048576"];
    let mut cluster = Cluster::start(3, &settings);
    let test = "dump_log_segments_finds_the_same_batches_in_every_replica";
    let Some(mut tools) = Toolbox::open(test, &cluster.brokers[2]) else { return };
    tools.ok(&format!("{TOPICS} --create --topic orders --replica-assignment 0:1:2"));
    let value = "v".repeat(100_000);
    let fill = |leader: &Broker| {
        let mut client = RawClient::connect(&leader.address());
        for number in 0..BATCHES {
            let records = batch(number as i64, &[&value, "w"]);
            assert_eq!(produce(&mut client, "orders", 0, &records).error_code, 0);
        }
    };
    becomes(&mut tools, "orders", "0", "0,1,2", &["0", "1", "2"]);
    fill(&cluster.brokers[0]);
    cluster.brokers[0].kill();
    becomes(&mut tools, "orders", "1", "0,1,2", &["1", "2"]);
    fill(&cluster.brokers[1]);
    cluster.brokers[0].start_again();
    becomes(&mut tools, "orders", "1", "0,1,2", &["0", "1", "2"]);
    cluster.brokers.iter().for_each(|broker| broker.signal("TERM"));
    cluster.brokers.iter_mut().for_each(|broker| assert!(broker.wait().success()));

    let first = batches(&mut tools, &cluster.brokers[0]);
    assert_eq!(first.len(), 2 * BATCHES, "{first:#?}");
    assert!(first.iter().all(|line| line.contains("isvalid: true")), "{first:#?}");
    let epochs = |line: &str| {
        line.split_once("partitionLeaderEpoch: ").unwrap().1.split(' ').next().unwrap().to_owned()
    };
    assert_ne!(epochs(&first[0]), epochs(&first[BATCHES]), "another leader, another epoch");
    for broker in &cluster.brokers {
        assert_eq!(batches(&mut tools, broker), first);
        for suffix in [".index", ".timeindex"] {
            let indexes = files(broker, "orders", suffix);
            assert!(indexes.len() >= 2, "{indexes:?}");
            let printed = tools.ok(&format!("{DUMP} {} --index-sanity-check", indexes.join(",")));
            assert_eq!(printed.matches("passed sanity check.").count(), indexes.len(), "{printed}");
        }
    }
}
