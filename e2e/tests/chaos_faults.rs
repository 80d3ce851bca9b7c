//! Promise: whatever strikes a cluster of three, nothing that was acknowledged is lost, doubled or reordered, and
//! everybody is served again.
//!
//! `LOGSPINE_FAULTS`, `LOGSPINE_SEED` and `LOGSPINE_CHAOS_ONLY` (names of faults) widen, replay and narrow it. Most of a fault is
//! waiting, so `LOGSPINE_CHAOS_CLUSTERS` clusters share the faults, side by side. The story and its judge are `src/chaos/story.rs`.

use anyhow::{Context as _, ensure};
use logspine_e2e::chaos::clients::{GO, Load};
use logspine_e2e::chaos::nemesis::{ALL, Nemesis};
use logspine_e2e::chaos::network::NAMESPACES;
use logspine_e2e::chaos::peer::Peer;
use logspine_e2e::chaos::story::Story;
use logspine_e2e::crash::setting;
use logspine_e2e::faultfs::FUSE;
use logspine_e2e::foreign::{KAFKA_JARS, PYTHON_WITH_LIBRDKAFKA, skip_without};
use logspine_e2e::random::{SplitMix, seed_of_the_clock};

/// Between two records of a producer for a partition, in all clusters together.
const TICK_MS: u32 = 25;

#[test]
fn a_cluster_of_three_survives_every_fault() -> anyhow::Result<()> {
    if skip_without("chaos_faults", &[NAMESPACES, FUSE, KAFKA_JARS, GO, PYTHON_WITH_LIBRDKAFKA]) {
        return Ok(());
    }
    let peer = Peer::chosen()?;
    let faults: usize = setting("LOGSPINE_FAULTS", ALL.len())?;
    let clusters: usize = setting("LOGSPINE_CHAOS_CLUSTERS", 4)?;
    let mut random = SplitMix(setting("LOGSPINE_SEED", seed_of_the_clock())?);
    println!("LOGSPINE_SEED={} LOGSPINE_FAULTS={faults} LOGSPINE_CHAOS_CLUSTERS={clusters}", random.0);
    let only: String = setting("LOGSPINE_CHAOS_ONLY", String::new())?;
    let kinds = kinds(peer, &only)?;
    let order = order(&kinds, faults, &mut random);
    // Lines of server.properties, to see what a setting does.
    let overrides: String = setting("LOGSPINE_CHAOS_OVERRIDES", String::new())?;
    let load = Load::build(TICK_MS * clusters as u32)?;
    let tell = |faults: &[Nemesis], seed| {
        let dir = tempfile::tempdir()?;
        let told = Story::begin(peer, &overrides, &load, SplitMix(seed), dir.path()).and_then(|mut story| {
            faults.iter().try_for_each(|nemesis| story.strike(*nemesis))?;
            story.end()
        });
        // What brokers logged and clients printed tells what happened.
        let told = told.with_context(|| format!("all of it is in {}", dir.keep().display()));
        told.inspect_err(|error| println!("FAILED: {error:#}"))
    };
    let checked: anyhow::Result<usize> = std::thread::scope(|scope| {
        let shares = order.chunks(faults.div_ceil(clusters)).map(|share| (share, random.next_u64()));
        let stories: Vec<_> = shares.map(|(share, seed)| scope.spawn(move || tell(share, seed))).collect();
        stories.into_iter().map(|story| story.join().expect("a story does not panic")).sum()
    });
    println!("FIGURE acknowledged records checked: {}", checked?);
    println!(
        "FIGURE faults that bit: {faults}, each of {} kinds at least {} times",
        kinds.len(),
        faults / kinds.len()
    );
    Ok(())
}

/// Those that are asked for and can strike this peer.
fn kinds(peer: Peer, only: &str) -> anyhow::Result<Vec<Nemesis>> {
    let names: Vec<&str> = only.split(',').filter(|name| !name.is_empty()).collect();
    for name in &names {
        ensure!(ALL.iter().any(|(_, known)| known == name), "there is no fault {name}; there are {ALL:?}");
    }
    let is_wanted = |(nemesis, name): &&(Nemesis, &str)| {
        (names.is_empty() || names.contains(name)) && (peer == Peer::Logspine || nemesis.strikes_kafka())
    };
    Ok(ALL.iter().filter(is_wanted).map(|(nemesis, _)| *nemesis).collect())
}

/// Each as often as the others, in an order that differs from round to round.
fn order(kinds: &[Nemesis], faults: usize, random: &mut SplitMix) -> Vec<Nemesis> {
    let mut order = Vec::new();
    while order.len() < faults {
        let mut round = kinds.to_vec();
        while !round.is_empty() {
            order.push(round.swap_remove(random.below(round.len() as u64) as usize));
        }
    }
    order.truncate(faults);
    order
}
