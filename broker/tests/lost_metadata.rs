//! A broker that is alone gets over the loss of its metadata log: records, topic ids and committed offsets are there.

#![allow(clippy::unwrap_used, reason = "a test that meets an error has failed")]

mod support;

use std::fs;
use std::path::{Path, PathBuf};

use logspine_protocol::types::TopicId;
use support::Broker;
use support::calls::{batch, create_topic, fetch, fetch_request, offsets, produce};
use support::groups::{commit, committed_once_loaded};
use support::raw::RawClient;

const RECORDS: i64 = 20;

/// A broker with a topic, whose second partition holds the records, and a group that read some of them.
fn with_orders() -> (Broker, TopicId) {
    let broker = Broker::start(&["offsets.topic.num.partitions=5"]);
    let mut client = RawClient::connect(&broker.address());
    let topic_id = create_topic(&mut client, "orders", 2, &[("retention.ms", "86400000")]);
    for number in 0..RECORDS {
        // Older than any retention by default.
        assert_eq!(produce(&mut client, "orders", 1, &batch(1_000, &["some value"])).base_offset, number);
    }
    commit(&mut client, "readers", "orders", 7);
    (broker, topic_id)
}

fn metadata_dir(broker: &Broker) -> PathBuf {
    broker.data_dir().join("__cluster_metadata-0")
}

fn log_of(dir: &Path) -> PathBuf {
    let files = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|suffix| suffix == "log")).max().unwrap()
}

/// Everything is there, and goes on. A clean stop and another start find nothing to mend.
fn holds_everything(broker: &mut Broker, topic_id: TopicId) {
    broker.start_again();
    let mut client = RawClient::connect(&broker.address());
    let records = offsets(&fetch(&mut client, &fetch_request("orders", 1, 0, i32::MAX)));
    assert_eq!(records.len(), RECORDS as usize, "{}", broker.log());
    assert_eq!(committed_once_loaded(&mut client, "readers"), 7);
    let id = fs::read_to_string(broker.data_dir().join("orders-1/partition.metadata")).unwrap();
    assert!(id.contains(&topic_id.to_string()), "{id}");
    assert_eq!(produce(&mut client, "orders", 1, &batch(1, &["next"])).base_offset, RECORDS);
    assert_eq!(produce(&mut client, "orders", 0, &batch(1, &["first"])).base_offset, 0);
    commit(&mut client, "readers", "orders", 8);
    assert!(broker.log().contains("written anew"), "{}", broker.log());
    assert!(broker.stop().success());
    let before = broker.log().matches("written anew").count();
    broker.start_again();
    let mut client = RawClient::connect(&broker.address());
    assert_eq!(produce(&mut client, "orders", 1, &batch(1, &["and on"])).base_offset, RECORDS + 1);
    assert_eq!(committed_once_loaded(&mut client, "readers"), 8);
    assert_eq!(broker.log().matches("written anew").count(), before, "{}", broker.log());
    assert!(broker.stop().success());
}

#[test]
fn its_directory_is_gone() {
    let (mut broker, topic_id) = with_orders();
    broker.kill();
    fs::remove_dir_all(metadata_dir(&broker)).unwrap();
    holds_everything(&mut broker, topic_id);
}

#[test]
fn each_way_to_damage_its_log_keeps_the_old_one_aside() {
    for (name, damage) in [
        ("emptied", (|_| Vec::new()) as fn(Vec<u8>) -> Vec<u8>),
        ("cut in half", |bytes| bytes[..bytes.len() / 2].to_vec()),
        ("noise from the start", |bytes| (0..bytes.len()).map(|at| (at * 167 % 251) as u8).collect()),
        ("one bit in the middle", |mut bytes| {
            let written = bytes.iter().rposition(|byte| *byte != 0).unwrap();
            bytes[written / 2] ^= 0x10;
            bytes
        }),
    ] {
        let (mut broker, topic_id) = with_orders();
        assert!(broker.stop().success());
        let log = log_of(&metadata_dir(&broker));
        let damaged = damage(fs::read(&log).unwrap());
        fs::write(&log, &damaged).unwrap();
        println!("{name}");
        holds_everything(&mut broker, topic_id);
        let kept = broker.data_dir().join("__cluster_metadata-0.unreadable-0").join(log.file_name().unwrap());
        assert!(fs::read(&kept).unwrap().starts_with(&damaged), "{name}");
    }
}

#[test]
fn a_new_log_that_a_crash_left_without_its_name_gets_it() {
    let (mut broker, topic_id) = with_orders();
    assert!(broker.stop().success());
    fs::create_dir(broker.data_dir().join("metadata.rebuilt")).unwrap();
    let rebuilt = broker.data_dir().join("metadata.rebuilt/__cluster_metadata-0");
    fs::rename(metadata_dir(&broker), &rebuilt).unwrap();
    broker.start_again();
    assert!(metadata_dir(&broker).exists() && !rebuilt.exists());
    assert!(!broker.log().contains("written anew"), "{}", broker.log());
    let mut client = RawClient::connect(&broker.address());
    let records = offsets(&fetch(&mut client, &fetch_request("orders", 1, 0, i32::MAX)));
    assert_eq!(records.len(), RECORDS as usize);
    assert_eq!(topic_id, topic_id_of(&broker));
    assert!(broker.stop().success());

    // Beside a sound log it is of no use, and would be old if that were lost one day.
    fs::create_dir(broker.data_dir().join("metadata.rebuilt")).unwrap();
    broker.start_again();
    assert!(!broker.data_dir().join("metadata.rebuilt").exists());
    assert!(broker.stop().success());
}

fn topic_id_of(broker: &Broker) -> TopicId {
    let text = fs::read_to_string(broker.data_dir().join("orders-1/partition.metadata")).unwrap();
    let id = text.lines().find_map(|line| line.strip_prefix("topic_id: ")).unwrap();
    id.parse().unwrap()
}
