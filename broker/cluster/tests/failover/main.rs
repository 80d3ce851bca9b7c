//! Promise: whatever brokers die, lose their disks, stop, come back or lag behind, no partition is ever led by a
//! replica that lacks an acknowledged record, and none is without a leader while a complete replica is there.
//!
//! The shipped metadata decisions face brokers that are modelled as small as they can be: logs of numbers, leaders that
//! count what their followers fetched, and images that arrive late. A seed decides what happens next. `node.rs` is a
//! broker, `world.rs` what happens to all of them, `checks.rs` what must hold. Each planted bug is one that Kafka had or that
//! its protocol prevents; it must be found from its recorded seed.

mod checks;
mod node;
mod world;

use world::{Lived, World};

const STEPS: usize = 400;
const SEEDS: u64 = 300;

/// A rule that brokers break.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// A broker with a new disk says that it has the old one.
    LostDiskNotTold,
    /// Records are committed with fewer than min.insync.replicas (KIP-966).
    CommitBelowMinIsr,
    /// A leader counts on the set that it proposed before it is agreed on (KIP-497).
    ProposalCountsAtOnce,
    /// A follower is proposed before it has what was committed.
    ExpansionTooEarly,
}

/// What one seed did, or the first promise that it broke.
fn live(seed: u64, bug: Option<Bug>) -> Result<Lived, String> {
    let mut world = World::new(seed, bug);
    let mut done = Ok(());
    for _ in 0..STEPS {
        done = done.and_then(|()| world.step());
    }
    done.and_then(|()| world.heal()).map_err(|broken| {
        let last = &world.trace[world.trace.len().saturating_sub(25)..];
        format!("seed {seed}: {broken}\nlast {last:#?}")
    })?;
    Ok(world.lived())
}

#[test]
fn no_leader_lacks_an_acknowledged_record_whatever_dies() {
    let first = std::env::var("LOGSPINE_SEED").ok().map(|seed| seed.parse().expect("a number"));
    let seeds = first.map_or(0..SEEDS, |seed: u64| seed..seed + 1);
    let mut lived = Lived::default();
    for seed in seeds.clone() {
        lived +=
            live(seed, None).unwrap_or_else(|broken| panic!("{broken}\nreplay it with LOGSPINE_SEED={seed}"));
    }
    println!("{lived:?}");
    if first.is_none() {
        let Lived { acknowledged, elections, eligible, lost_disks, moves } = lived;
        assert!(acknowledged > 5_000 && elections > 1_000 && lost_disks > 100, "{lived:?}");
        assert!(eligible > 100 && moves > 100, "the rare is not reached: {lived:?}");
    }
}

#[test]
fn one_seed_tells_one_story() {
    let story = |seed| {
        let mut world = World::new(seed, None);
        (0..STEPS).for_each(|_| world.step().expect("a healthy cluster"));
        world.trace
    };
    assert_eq!(story(5), story(5));
}

/// Each bug and a seed that finds it; `find_seeds_of_planted_bugs` prints the table.
const CAUGHT: [(Bug, u64); 4] = [
    (Bug::LostDiskNotTold, 0),
    (Bug::CommitBelowMinIsr, 6),
    (Bug::ProposalCountsAtOnce, 43),
    (Bug::ExpansionTooEarly, 23),
];

#[test]
fn each_planted_bug_is_caught_from_its_recorded_seed() {
    for (bug, seed) in CAUGHT {
        let caught = (seed..seed + 150).find_map(|seed| live(seed, Some(bug)).err());
        let caught = caught.unwrap_or_else(|| panic!("{bug:?} is not caught from seed {seed} on"));
        println!("{bug:?}: {}", caught.lines().next().unwrap_or_default());
    }
}

#[test]
#[ignore = "prints the table above; run it when the world changes"]
fn find_seeds_of_planted_bugs() {
    for (bug, _) in CAUGHT {
        let seed = (0..5_000).find(|seed| live(*seed, Some(bug)).is_err());
        println!("    (Bug::{bug:?}, {}),", seed.map_or("NOT CAUGHT".to_owned(), |seed| seed.to_string()));
    }
}
