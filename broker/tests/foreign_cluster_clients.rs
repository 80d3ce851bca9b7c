//! Promise: a stock client at its default settings tells its whole story while one broker after the other is killed, and
//! notices nothing but time.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod foreign;
mod support;

use std::io::Write as _;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use support::calls::{fetch, fetch_request, offsets};
use support::cluster::{Cluster, becomes, create_on};
use support::raw::RawClient;

/// Between the end of one broker's recovery and the next kill: a client is in a different part of its story each time.
const PEACE: Duration = Duration::from_millis(700);

/// No more kills than this. A member whose farewell met a dead coordinator is missed only when its session has ended, and
/// every new coordinator gives each member a whole session again, as Apache Kafka's does: without an end to the kills
/// such a group would never settle.
const KILLS_MAX: usize = 10;

/// Kills the brokers in turn, each when the one before is back and in sync, while the story is told. Returns how many.
fn told_under_kills(cluster: &mut Cluster, program: &mut Command) -> (String, usize) {
    let bootstrap = cluster.bootstrap();
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let killer = scope.spawn(|| {
            let mut kills = 0;
            while kills < KILLS_MAX && !is_over.load(Ordering::Acquire) {
                let broker = &mut cluster.brokers[kills % 3];
                broker.kill();
                broker.start_again();
                kills += 1;
                std::thread::park_timeout(PEACE);
            }
            kills
        });
        let facts = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            foreign::run_at(program, &bootstrap, &["story"])
        }));
        is_over.store(true, Ordering::Release);
        killer.thread().unpark();
        let kills = killer.join().unwrap();
        (facts.unwrap_or_else(|failure| std::panic::resume_unwind(failure)), kills)
    })
}

fn tells_its_story(teller: &str, program: &mut Command) {
    let settings = ["group.initial.rebalance.delay.ms=0", "num.partitions=6", "min.insync.replicas=2"];
    let mut cluster = Cluster::start(3, &settings);
    let made = Command::new(env!("CARGO_BIN_EXE_logspine"))
        .args(["topic", "create", "story", "--replication-factor", "3", "--bootstrap", &cluster.bootstrap()])
        .status();
    assert!(made.unwrap().success());
    let (facts, kills) = told_under_kills(&mut cluster, program);
    foreign::story::Story::parse(&facts).believe(teller);
    assert!(kills >= 2, "{kills} kills are no trouble");
    println!("{teller}: {kills} brokers killed meanwhile");
}

#[test]
fn apaches_java_client_notices_only_time() {
    let Some(mut java) = foreign::java("apaches_java_client_notices_only_time") else { return };
    tells_its_story("Apache's Java client", java.arg(foreign::clients().join("java/Story.java")));
}

#[test]
fn franz_go_notices_only_time() {
    let Some(mut program) = foreign::go_program("franz_go_notices_only_time", "story") else { return };
    tells_its_story("franz-go", &mut program);
}

#[test]
fn librdkafka_notices_only_time() {
    let Some(mut python) = foreign::python("librdkafka_notices_only_time") else { return };
    tells_its_story("librdkafka", python.arg(foreign::clients().join("python/story.py")));
}

#[test]
fn kcat_writes_through_the_death_of_its_leader() {
    if !support::needs("kcat_writes_through_the_death_of_its_leader", "kcat") {
        return;
    }
    let mut cluster = Cluster::start(3, &[]);
    let leader = &mut RawClient::connect(&cluster.brokers[0].address());
    create_on(leader, "numbers", &[0, 1, 2]);
    let mut kcat = Command::new("kcat");
    // Without -E it ends at the first connection that breaks.
    kcat.args(["-b", &cluster.bootstrap(), "-P", "-E", "-t", "numbers", "-X", "enable.idempotence=true"]);
    let mut kcat = kcat.stdin(Stdio::piped()).spawn().unwrap();
    let mut input = kcat.stdin.take().unwrap();
    let numbers: String = (0..50_000).map(|number| format!("{number}\n")).collect();
    let (before, after) = numbers.as_bytes().split_at(numbers.len() / 2);

    input.write_all(before).unwrap();
    becomes("its leader has records", || {
        !offsets(&fetch(leader, &fetch_request("numbers", 0, 0, 1))).is_empty()
    });
    cluster.brokers[0].kill();
    input.write_all(after).unwrap();
    drop(input);

    assert!(kcat.wait().unwrap().success());
    let read = support::kcat(&cluster.brokers[1], &["-C", "-t", "numbers", "-o", "beginning", "-e"]);
    assert!(read == numbers.as_bytes(), "{} bytes of {}", read.len(), numbers.len());
}
