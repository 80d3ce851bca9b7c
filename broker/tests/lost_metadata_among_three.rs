//! A broker among others that loses its metadata log, or finds it damaged, gets it from them, votes again, and still has
//! what it alone had.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod support;

use std::path::Path;

use support::calls::{batch, create_topic, fetch, fetch_request, offsets, produce};
use support::cluster::{Cluster, becomes, voters};
use support::raw::RawClient;

const RECORDS: usize = 20;
/// Partitions of one replica each: every broker has some that nobody else has.
const PARTITIONS: i32 = 3;

/// Partitions that this broker leads, with as many records as they have.
fn led(client: &mut RawClient) -> Vec<(i32, usize)> {
    let records = |index| offsets(&fetch(client, &fetch_request("alone", index, 0, i32::MAX))).len();
    (0..PARTITIONS).map(records).enumerate().map(|(index, count)| (index as i32, count)).collect()
}

fn loses_and_regains(damage: fn(&Path), stops_once: bool) {
    let mut cluster = Cluster::start(3, &[]);
    let mut clients = [0, 1, 2].map(|id: usize| RawClient::connect(&cluster.brokers[id].address()));
    create_topic(&mut clients[0], "alone", PARTITIONS, &[]);
    for index in 0..PARTITIONS {
        let mut taken = 0;
        becomes("its leader takes records", || {
            let take = |client| produce(client, "alone", index, &batch(1, &["v"])).error_code == 0;
            taken += clients.iter_mut().filter_map(|client| take(client).then_some(())).count();
            taken == RECORDS
        });
    }
    let before = led(&mut clients[2]);
    assert!(before.iter().any(|(_, records)| *records == RECORDS), "{before:?}");
    let known = voters(&mut clients[0]);

    let victim = &mut cluster.brokers[2];
    assert!(victim.stop().success());
    damage(&victim.data_dir().join("__cluster_metadata-0"));
    if stops_once {
        let (status, said) = victim.run_to_end(victim.command());
        assert!(!status.success() && said.contains("start again"), "{said}");
    }
    victim.start_again();
    let mut client = RawClient::connect(&victim.address());
    becomes("it leads what it alone has", || led(&mut client) == before);
    becomes("it votes, as somebody new", || {
        let now = voters(&mut clients[0]);
        now.len() == 3 && now[..2] == known[..2] && now[2] != known[2]
    });
    assert!(cluster.brokers[2].stop().success());
}

#[test]
fn after_its_directory_is_gone() {
    loses_and_regains(|dir| std::fs::remove_dir_all(dir).unwrap(), false);
}

#[test]
fn after_a_bit_of_it_has_turned() {
    let turn = |dir: &Path| {
        let files = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
        let log = files.filter(|path| path.extension().is_some_and(|suffix| suffix == "log")).max().unwrap();
        let mut bytes = std::fs::read(&log).unwrap();
        let written = bytes.iter().rposition(|byte| *byte != 0).unwrap();
        bytes[written / 2] ^= 0x10;
        std::fs::write(&log, bytes).unwrap();
    };
    loses_and_regains(turn, true);
}

#[test]
fn after_it_forgot_whom_it_voted_for() {
    loses_and_regains(|dir| std::fs::write(dir.join("quorum-state"), "rot").unwrap(), true);
}
