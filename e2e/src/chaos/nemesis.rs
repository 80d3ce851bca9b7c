//! The faults: what each does to a cluster, and the proof that it bit.
//!
//! A fault that did not bite counts for nothing. `Cluster::heal` takes back all of them alike.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, ensure};
use logspine_client::{ProducerConfig, ProducerRecord};
use logspine_protocol::types::PartitionIndex;
use rustix::process::Signal;

use super::cluster::{CLOCK_TOPIC, Cluster, TOPIC};
use super::cuts::{Shape, everywhere};
use super::view::View;
use crate::faultfs::{Cut, Lost};
use crate::random::SplitMix;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Nemesis {
    /// SIGKILL: of any broker, of one that leads a partition of the load, of the active controller, of all.
    KillOne,
    KillLeader,
    KillController,
    KillAll,
    /// SIGSTOP until the others have noticed.
    Pause,
    Isolate,
    Deafen,
    Mute,
    Bridge,
    Ring,
    /// Isolated and back, several times a second.
    Flap,
    /// A part of all packets between brokers.
    Loss,
    /// The wall clock of a leader, an hour ahead or behind.
    Clock,
    DiskFull,
    /// What was not synced is gone: of one broker, of all at once.
    PowerCut,
    PowerCutAll,
    /// SIGTERM, and a start.
    Restart,
    /// Every partition gets another leader, again and again.
    LeaderStorm,
    /// A voter of the metadata quorum loses its vote; every other time it is killed on top of that.
    Membership,
    /// A broker is killed and comes back with an empty disk, as somebody new to the quorum.
    LoseDisk,
}

/// All of them, by the name that the ledger gives them.
pub const ALL: [(Nemesis, &str); 20] = [
    (Nemesis::KillOne, "kill"),
    (Nemesis::KillLeader, "kill leader"),
    (Nemesis::KillController, "kill controller"),
    (Nemesis::KillAll, "kill all"),
    (Nemesis::Pause, "pause"),
    (Nemesis::Isolate, "isolate"),
    (Nemesis::Deafen, "deafen"),
    (Nemesis::Mute, "mute"),
    (Nemesis::Bridge, "bridge"),
    (Nemesis::Ring, "ring"),
    (Nemesis::Flap, "flap"),
    (Nemesis::Loss, "loss"),
    (Nemesis::Clock, "clock"),
    (Nemesis::DiskFull, "disk full"),
    (Nemesis::PowerCut, "power cut"),
    (Nemesis::PowerCutAll, "power cut of all"),
    (Nemesis::Restart, "restart"),
    (Nemesis::LeaderStorm, "leader storm"),
    (Nemesis::Membership, "membership"),
    (Nemesis::LoseDisk, "lose disk"),
];

const HOUR_MS: i64 = 3_600_000;
/// How often a flapping link changes, and leaders move in a storm.
const TURNS: u32 = 8;

/// A fault that is over and did not bite: it does not count, and is dealt again.
#[derive(Debug)]
pub struct Missed;

impl std::fmt::Display for Missed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the fault did not bite")
    }
}

/// A fault that goes on.
pub struct Blow {
    /// Whom it strikes, or who stands in its middle; `None`: everybody.
    pub victim: Option<usize>,
    proof: Proof,
}

/// What must be true before a fault counts.
enum Proof {
    /// It is over, or cannot fail to bite.
    Given(String),
    /// The others took leadership or the place in the in-sync set away.
    Dropped {
        broker: usize,
        before: View,
    },
    /// It has no vote.
    Observer {
        broker: usize,
    },
    Packets,
    /// The leader of the clock's topic stamps records with another time than ours.
    Clock,
    /// Writes found no room; so many had before.
    NoRoom {
        broker: usize,
        before: u64,
    },
}

impl Nemesis {
    pub fn name(self) -> &'static str {
        ALL.iter().find(|(nemesis, _)| *nemesis == self).map_or("", |(_, name)| name)
    }

    /// Whether it can strike Apache Kafka as it is started here: with fixed voters, and a clock that no file moves.
    pub fn strikes_kafka(self) -> bool {
        !matches!(self, Nemesis::Clock | Nemesis::Membership | Nemesis::LoseDisk)
    }

    /// Whether nobody can be served until it is healed.
    pub fn stops_all(self) -> bool {
        matches!(self, Nemesis::KillAll | Nemesis::PowerCutAll | Nemesis::Ring)
    }

    /// Strikes a cluster that looked like this a moment ago.
    pub fn strike(self, cluster: &mut Cluster, random: &mut SplitMix, before: View) -> anyhow::Result<Blow> {
        let brokers = cluster.brokers();
        let victim = match self {
            Nemesis::KillController => before.controller,
            Nemesis::KillLeader | Nemesis::Restart => {
                leader(&before, TOPIC, random.below(brokers as u64) as i32)?
            }
            Nemesis::Clock => leader(&before, CLOCK_TOPIC, 0)?,
            _ => 1 + random.below(brokers as u64) as usize,
        };
        let cut = |cluster: &Cluster, shape: Shape| {
            cluster.network.cut(&shape.directions(victim, brokers), 100).map(|()| Proof::Packets)
        };
        let proof = match self {
            Nemesis::KillOne | Nemesis::KillLeader | Nemesis::KillController => kill(cluster, &[victim])?,
            Nemesis::KillAll => kill(cluster, &(1..=brokers).collect::<Vec<_>>())?,
            Nemesis::Pause => {
                cluster.node(victim).signal(Signal::STOP)?;
                Proof::Dropped { broker: victim, before }
            }
            Nemesis::Isolate => cut(cluster, Shape::Isolated)?,
            Nemesis::Deafen => cut(cluster, Shape::Deaf)?,
            Nemesis::Mute => cut(cluster, Shape::Mute)?,
            Nemesis::Bridge => cut(cluster, Shape::Bridge)?,
            Nemesis::Ring => cut(cluster, Shape::Ring)?,
            Nemesis::Flap => flap(cluster, random, victim)?,
            Nemesis::Loss => {
                cluster.network.cut(&everywhere(brokers), 5 + random.below(25) as u32)?;
                Proof::Packets
            }
            Nemesis::Clock => {
                cluster.node(victim).set_clock(if random.below(2) == 0 { HOUR_MS } else { -HOUR_MS })?;
                Proof::Clock
            }
            Nemesis::DiskFull => {
                let disk = &cluster.node(victim).disk;
                disk.leave_room(Some(0));
                Proof::NoRoom { broker: victim, before: disk.counters().full }
            }
            Nemesis::PowerCut => cut_power(cluster, random, &[victim])?,
            Nemesis::PowerCutAll => cut_power(cluster, random, &(1..=brokers).collect::<Vec<_>>())?,
            Nemesis::Restart => {
                cluster.node(victim).stop()?;
                Proof::Given(format!("broker {victim} stopped when it was asked to"))
            }
            Nemesis::LeaderStorm => storm(cluster, &before)?,
            Nemesis::Membership => demote(cluster, random, victim, &before)?,
            Nemesis::LoseDisk => {
                cluster.node(victim).lose_disk()?;
                Proof::Dropped { broker: victim, before }
            }
        };
        let strikes_all = self.stops_all() || matches!(self, Nemesis::Loss | Nemesis::LeaderStorm);
        Ok(Blow { victim: (!strikes_all).then_some(victim), proof })
    }
}

impl Blow {
    /// The facts, once there are some.
    pub fn proof(&self, cluster: &mut Cluster) -> anyhow::Result<Option<String>> {
        Ok(match &self.proof {
            Proof::Given(facts) => Some(facts.clone()),
            Proof::Dropped { broker, before } => {
                let view = cluster.observer.view().ok();
                let is_out = view.is_some_and(|view| view.has_dropped(*broker, before));
                is_out.then(|| format!("broker {broker} was taken out of what it led or followed"))
            }
            Proof::Observer { broker } => {
                let view = cluster.observer.view().ok().filter(|view| view.observers.contains_key(broker));
                view.map(|view| format!("broker {broker} observes, {:?} vote", view.voters.keys()))
            }
            Proof::Packets => {
                let dropped = cluster.network.dropped()?;
                (dropped > 0).then(|| format!("{dropped} packets were dropped"))
            }
            Proof::Clock => {
                let ahead_ms = ahead_ms(cluster)?;
                (ahead_ms.abs() > HOUR_MS / 2).then(|| format!("a record was stamped {ahead_ms} ms ahead"))
            }
            Proof::NoRoom { broker, before } => {
                let refused = cluster.node(*broker).disk.counters().full - before;
                (refused > 0).then(|| format!("{refused} writes of broker {broker} found no room"))
            }
        })
    }
}

fn leader(view: &View, topic: &str, partition: i32) -> anyhow::Result<usize> {
    let partition = view.partitions.get(&(topic.to_owned(), partition));
    partition.and_then(|partition| partition.leader).with_context(|| format!("nobody leads {topic}"))
}

fn kill(cluster: &mut Cluster, victims: &[usize]) -> anyhow::Result<Proof> {
    victims.iter().try_for_each(|victim| cluster.node(*victim).kill())?;
    Ok(Proof::Given(format!("the processes of brokers {victims:?} are gone")))
}

fn cut_power(cluster: &mut Cluster, random: &mut SplitMix, victims: &[usize]) -> anyhow::Result<Proof> {
    kill(cluster, victims)?;
    let mut lost = Lost::default();
    for victim in victims {
        let cut = if random.below(2) == 0 { Cut::Drop } else { Cut::Tear { seed: random.next_u64() } };
        lost += cluster.node(*victim).disk.cut(cut);
    }
    ensure!(lost != Lost::default(), Missed);
    Ok(Proof::Given(format!(
        "{} bytes and {} names of brokers {victims:?} were not synced",
        lost.bytes, lost.names
    )))
}

fn flap(cluster: &Cluster, random: &mut SplitMix, victim: usize) -> anyhow::Result<Proof> {
    let directions = Shape::Isolated.directions(victim, cluster.brokers());
    let mut dropped = 0;
    for _ in 0..TURNS {
        cluster.network.cut(&directions, 100)?;
        std::thread::sleep(Duration::from_millis(50 + random.below(450))); // The fault itself.
        dropped += cluster.network.heal()?;
        std::thread::sleep(Duration::from_millis(50 + random.below(450)));
    }
    ensure!(dropped > 0, Missed);
    Ok(Proof::Given(format!("{dropped} packets were dropped in {TURNS} turns")))
}

fn demote(
    cluster: &mut Cluster,
    random: &mut SplitMix,
    victim: usize,
    before: &View,
) -> anyhow::Result<Proof> {
    cluster.observer.remove_voter(victim, before.voters[&victim])?;
    if random.below(2) == 0 {
        cluster.node(victim).kill()?;
    }
    Ok(Proof::Observer { broker: victim })
}

fn storm(cluster: &Cluster, before: &View) -> anyhow::Result<Proof> {
    for _ in 0..TURNS {
        cluster.observer.move_leaders(TOPIC)?;
    }
    let epochs = |view: &View| view.partitions.values().map(|partition| partition.leader_epoch).sum::<i32>();
    let moved = epochs(&cluster.observer.view()?) - epochs(before);
    ensure!(moved >= TURNS as i32, Missed);
    Ok(Proof::Given(format!("leaders moved {moved} times")))
}

/// How far the clock of the broker that leads the clock's topic is ahead of ours.
fn ahead_ms(cluster: &Cluster) -> anyhow::Result<i64> {
    let stamped = cluster.observer.ask(|client| async move {
        let record =
            ProducerRecord { partition: Some(PartitionIndex(0)), ..ProducerRecord::new(CLOCK_TOPIC, "?") };
        Ok(client.producer(ProducerConfig::default())?.send(record).await?.await?.timestamp_ms)
    })?;
    Ok(stamped - UNIX_EPOCH.elapsed()?.as_millis() as i64)
}
