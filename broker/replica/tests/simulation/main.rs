//! Promise: whatever was acknowledged, answered or shown survives every crash, nothing comes twice, and nothing appears
//! that was never decided: for a partition alone and on three brokers, for the groups' offsets, and for the metadata with
//! its vote.
//!
//! The shipped code runs on a simulated disk that forgets what was not synced. A seed decides what happens next; the
//! power goes after any single operation, writes and syncs fail, the disk fills up. Six worlds, each compared with a
//! model of what it promised: `partition.rs`, `offsets.rs`, `metadata.rs`, with several nodes `replication/` and `quorum.rs`,
//! and all of it together in `cluster/`; `seeds.rs` says which seeds run. Every planted bug must be found from its recorded seed.

mod cluster;
mod metadata;
mod offsets;
mod partition;
mod quorum;
mod replication;
mod seeds;
mod weather;

use std::collections::BTreeSet;

use logspine_cluster::quorum::planted::Bug as QuorumBug;
use logspine_replica::planted::{Bug, Planted};
use logspine_storage::planted::{Bug as StorageBug, Planted as StoragePlanted};

/// How often a world is stepped before its power goes for the last time.
const STEPS: usize = 150;
/// The same for several nodes, whose every message is a step.
const QUORUM_STEPS: usize = 5000;
/// The same for three replicas, before all trouble ends.
const REPLICATION_STEPS: usize = 600;

/// One seed of one world, with bugs or without: what it did, or the first broken promise.
type Run = fn(u64, Planted, StoragePlanted) -> Result<Lived, String>;

/// A life that broke no promise.
#[derive(Debug, Default, PartialEq, Eq)]
struct Lived {
    cuts: u64,
    /// Compactions, or logs that were opened again: what the workload must have reached to mean anything.
    rare: u64,
    answers: u64,
    trace: Vec<String>,
}

fn partition(seed: u64, replica: Planted, storage: StoragePlanted) -> Result<Lived, String> {
    let mut world = partition::World::new(seed, replica, storage);
    let mut done = Ok(());
    for _ in 0..STEPS {
        done = done.and_then(|()| world.step());
    }
    let done = done.and_then(|()| world.power_cut());
    finish(seed, done, &world.trace)?;
    Ok(Lived { cuts: world.cuts, trace: world.trace, ..Lived::default() })
}

fn replication(seed: u64, replica: Planted, storage: StoragePlanted) -> Result<Lived, String> {
    let mut world = replication::World::new(seed, replica, storage);
    let mut done = Ok(());
    for _ in 0..REPLICATION_STEPS {
        done = done.and_then(|()| world.step());
    }
    let done = done.and_then(|()| world.heal());
    finish(seed, done, &world.trace)?;
    Ok(Lived { cuts: world.cuts, rare: world.reigns, trace: world.trace, ..Lived::default() })
}

fn offsets(seed: u64, replica: Planted, storage: StoragePlanted) -> Result<Lived, String> {
    let mut world = offsets::World::new(seed, replica, storage);
    let mut done = Ok(());
    for _ in 0..STEPS {
        done = done.and_then(|()| world.step());
    }
    let done = done.and_then(|()| world.power_cut());
    finish(seed, done, &world.trace)?;
    Ok(Lived { cuts: world.cuts, rare: world.compactions, answers: world.answers, trace: world.trace })
}

fn metadata(seed: u64, replica: Planted, _storage: StoragePlanted) -> Result<Lived, String> {
    let mut world = metadata::World::new(seed, replica);
    let mut done = Ok(());
    for _ in 0..STEPS {
        done = done.and_then(|()| world.step());
    }
    let done = done.and_then(|()| world.power_cut());
    finish(seed, done, &world.trace)?;
    Ok(Lived { cuts: world.cuts, rare: world.reopened, answers: world.answers, trace: world.trace })
}

fn quorum(seed: u64, replica: Planted, _storage: StoragePlanted) -> Result<Lived, String> {
    let mut world = quorum::World::new(seed, replica);
    let mut done = Ok(());
    for _ in 0..QUORUM_STEPS {
        done = done.and_then(|()| world.step());
    }
    let done = done.and_then(|()| world.heal());
    finish(seed, done, &world.trace)?;
    let answers = world.answered.len() as u64;
    Ok(Lived { cuts: world.cuts, rare: world.lost_disks, answers, trace: world.trace })
}

fn cluster(seed: u64, replica: Planted, storage: StoragePlanted) -> Result<Lived, String> {
    let mut world = cluster::World::new(seed, replica, storage);
    let done =
        world.form().and_then(|()| (0..STEPS).try_for_each(|_| world.step())).and_then(|()| world.heal());
    finish(seed, done, &world.trace)?;
    let (answers, rare) = world.reached();
    Ok(Lived { cuts: world.cuts(), rare, answers, trace: world.trace })
}

/// The broken promise with its seed and what happened last.
fn finish(seed: u64, done: Result<(), String>, trace: &[String]) -> Result<(), String> {
    let last = &trace[trace.len().saturating_sub(20)..];
    done.map_err(|broken| format!("seed {seed}: {broken}\nlast {last:#?}"))
}

fn healthy(run: Run, seed: u64) -> Result<Lived, String> {
    run(seed, Planted::default(), StoragePlanted::default())
}

#[test]
fn nothing_that_a_partition_promised_is_lost_and_nothing_comes_twice() {
    seeds::each("partitions", 200, 300, |seed| Ok(healthy(partition, seed)?.cuts));
}

#[test]
fn three_replicas_keep_what_any_of_them_promised_and_become_one_again() {
    seeds::each("replicated partitions", 200, 300, |seed| Ok(healthy(replication, seed)?.cuts));
}

#[test]
fn offsets_that_were_answered_are_there_after_every_crash() {
    seeds::each("group offsets", 200, 300, |seed| Ok(healthy(offsets, seed)?.cuts));
}

#[test]
fn metadata_that_was_answered_is_there_after_every_crash_and_no_vote_goes_back() {
    seeds::each("metadata", 100, 200, |seed| Ok(healthy(metadata, seed)?.cuts));
}

#[test]
fn several_controllers_agree_in_any_weather_and_lose_nothing_that_was_answered() {
    seeds::each("metadata quorums", 5, 5, |seed| Ok(healthy(quorum, seed)?.cuts));
}

#[test]
fn whole_nodes_keep_every_invariant_of_the_models_in_any_trouble() {
    seeds::each("clusters", 0, 500, |seed| Ok(healthy(cluster, seed)?.cuts));
}

#[test]
fn a_node_that_a_late_request_of_its_lost_disk_has_put_out_comes_back() {
    healthy(cluster, 1_798_168_224).expect("a seed that once failed");
}

#[test]
fn a_cluster_in_trouble_still_answers_and_its_leaders_change() {
    let lives: Vec<_> = (0..20).map(|seed| healthy(cluster, seed).expect("a healthy cluster")).collect();
    let sum = |of: fn(&Lived) -> u64| lives.iter().map(of).sum::<u64>();
    let (answers, reigns) = (sum(|lived| lived.answers), sum(|lived| lived.rare));
    println!("{answers} answers, {reigns} reigns");
    assert!(answers > 400 && reigns > 60);
}

#[test]
fn one_seed_twice_gives_one_trace() {
    for run in [partition as Run, replication, offsets, metadata, quorum, cluster] {
        for seed in 0..5 {
            assert_eq!(healthy(run, seed), healthy(run, seed), "seed {seed}");
        }
    }
}

#[test]
fn the_workloads_reach_what_is_rare() {
    let (mut compactions, mut answers, mut reopened) = (0, 0, 0);
    for seed in 0..60 {
        let lived = healthy(offsets, seed).expect("a healthy shard");
        compactions += lived.rare;
        answers += lived.answers;
        reopened += healthy(metadata, seed).expect("a healthy metadata log").rare;
    }
    println!("{compactions} compactions, {answers} answers to groups, {reopened} logs opened again");
    assert!(compactions > 10 && answers > 1_000 && reopened > 5);
}

/// A bug, the world that catches it, and the seed from which it does; found by `find_seeds_of_planted_bugs`.
const CAUGHT: &[(&str, Run, Result<Bug, StorageBug>, u64)] = &[
    ("partition", partition, Ok(Bug::WatermarkFromLogEnd), 0),
    ("partition", partition, Err(StorageBug::DurableEndMovedInBeginFlush), 0),
    ("partition", partition, Err(StorageBug::DirectoryNotSynced), 1),
    ("partition", partition, Err(StorageBug::SyncForgottenAtRoll), 0),
    ("partition", partition, Err(StorageBug::FailedSyncRetried), 4),
    ("partition", partition, Err(StorageBug::CheckpointBeforeData), 0),
    ("replication", replication, Ok(Bug::WatermarkFromLogEnd), 4),
    ("replication", replication, Ok(Bug::TruncationByWatermark), 0),
    ("replication", replication, Ok(Bug::TruncationWithoutEpochs), 181),
    ("replication", replication, Ok(Bug::FetchBeforeSync), 859),
    ("replication", replication, Ok(Bug::OlderEpochCounted), 7660),
    ("replication", replication, Ok(Bug::DivergingFollowerCounted), 45),
    ("replication", replication, Ok(Bug::IsrExpandedBelowEpochStart), 1073),
    ("replication", replication, Ok(Bug::MinIsrIgnored), 0),
    ("replication", replication, Ok(Bug::LivesNotTold), 80038),
    ("replication", replication, Ok(Bug::ProposalNotCounted), 879),
    ("offsets", offsets, Ok(Bug::WatermarkFromLogEnd), 0),
    ("offsets", offsets, Ok(Bug::ResponseBeforeCommit), 0),
    ("offsets", offsets, Ok(Bug::PendingKeptAfterLoss), 4),
    ("offsets", offsets, Ok(Bug::ReplaySkipsTail), 0),
    ("offsets", offsets, Err(StorageBug::CheckpointBeforeData), 4),
    ("offsets", offsets, Err(StorageBug::SwapNotSynced), 91),
    ("metadata", metadata, Ok(Bug::CommitBeforeSync), 0),
    ("metadata", metadata, Ok(Bug::VoteNotSynced), 0),
    ("metadata", metadata, Ok(Bug::ReplaySkipsTail), 0),
    ("metadata", metadata, Ok(Bug::ResponseBeforeCommit), 0),
    ("quorum", quorum, Ok(Bug::CommitBeforeSync), 0),
    ("quorum", quorum, Ok(Bug::VoteNotSynced), 0),
    ("quorum", quorum, Ok(Bug::ReplaySkipsTail), 0),
    ("quorum", quorum, Ok(Bug::ResponseBeforeCommit), 0),
    ("quorum", quorum, Ok(Bug::PendingKeptAfterLoss), 17),
    ("quorum", quorum, Ok(Bug::SnapshotAheadOfState), 0),
    ("quorum", quorum, Ok(Bug::LogGoneBeforeSnapshot), 3),
    ("quorum", quorum, Ok(Bug::Quorum(QuorumBug::AnyDirectoryCounts)), 2),
    ("quorum", quorum, Ok(Bug::Quorum(QuorumBug::DecidesTooEarly)), 1),
    ("cluster", cluster, Ok(Bug::StaleProposalTaken), 4),
    ("cluster", cluster, Ok(Bug::DeposedLeaderHeard), 14),
    ("cluster", cluster, Ok(Bug::UncleanElection), 59),
    ("cluster", cluster, Ok(Bug::NewDiskTakenForOld), 0),
    ("cluster", cluster, Ok(Bug::FencedForGood), 0),
    ("cluster", cluster, Ok(Bug::TruncationByWatermark), 0),
    ("cluster", cluster, Ok(Bug::FetchBeforeSync), 11),
    ("cluster", cluster, Ok(Bug::MinIsrIgnored), 0),
    ("cluster", cluster, Ok(Bug::ProposalNotCounted), 0),
    ("cluster", cluster, Ok(Bug::PendingKeptAfterLoss), 0),
    ("cluster", cluster, Ok(Bug::ResponseBeforeCommit), 0),
    ("cluster", cluster, Ok(Bug::ReplaySkipsTail), 0),
    ("cluster", cluster, Ok(Bug::Quorum(QuorumBug::DecidesTooEarly)), 0),
];

fn with_bug(run: Run, bug: Result<Bug, StorageBug>, seed: u64) -> Result<Lived, String> {
    match bug {
        Ok(bug) => run(seed, Planted::bug(bug), StoragePlanted::default()),
        Err(bug) => run(seed, Planted::default(), StoragePlanted::bug(bug)),
    }
}

#[test]
fn each_planted_bug_is_caught_from_its_recorded_seed() {
    for &(world, run, bug, seed) in CAUGHT {
        let caught = with_bug(run, bug, seed);
        let caught = caught.expect_err(&format!("{bug:?} is not caught in {world} by seed {seed}"));
        println!("{bug:?}: {}", caught.chars().take(160).collect::<String>());
        healthy(run, seed).unwrap_or_else(|error| panic!("without the bug: {error}"));
    }
    let bugs: BTreeSet<_> = CAUGHT.iter().map(|(_, _, bug, _)| format!("{bug:?}")).collect();
    println!(
        "FIGURE planted bugs caught in replicas, controllers and coordinators: {}, in {} cases",
        bugs.len(),
        CAUGHT.len()
    );
}

/// Seeds in which a planted bug is looked for.
const SEARCHED: u64 = 100_000;

#[test]
#[ignore = "prints the table above, or the lines with LOGSPINE_BUG in them; run it when a workload changes"]
fn find_seeds_of_planted_bugs() {
    let wanted = std::env::var("LOGSPINE_BUG").unwrap_or_default();
    for &(world, run, bug, _) in CAUGHT {
        if !format!("{world} {bug:?}").contains(&wanted) {
            continue;
        }
        let seed = (0..SEARCHED).find(|seed| with_bug(run, bug, *seed).is_err());
        let seed = seed.map_or("NOT CAUGHT".to_owned(), |seed| seed.to_string());
        let bug = match bug {
            Ok(Bug::Quorum(bug)) => format!("Ok(Bug::Quorum(QuorumBug::{bug:?}))"),
            Ok(bug) => format!("Ok(Bug::{bug:?})"),
            Err(bug) => format!("Err(StorageBug::{bug:?})"),
        };
        println!("    (\"{world}\", {world}, {bug}, {seed}),");
    }
}
