//! A cluster under load, struck again and again, and what must be true afterwards.
//!
//! A fault goes on until it has bitten, then until every partition acknowledges again or nothing more is to be expected,
//! and a little longer. After it is healed everybody must be served and every replica in sync before the next one. At the end the
//! checker judges what all clients were told, after it was shown planted faults. Used by the `chaos_*` tests.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use logspine_client::{Client, ConsumerConfig, OffsetSpec, StartAt, TopicPartition};
use serde::Serialize;

use super::clients::{Clients, Load, WRITERS};
use super::cluster::{Cluster, TOPIC};
use super::nemesis::{Blow, Missed, Nemesis};
use super::node::Node;
use super::now_ns;
use super::peer::Peer;
use super::told::Told;
use crate::checker::commits::{self, Changed};
use crate::checker::healing::Acks;
use crate::checker::planted::prove_the_checker;
use crate::checker::{History, LAST_READER, Outcome, Placed, check, replicas};
use crate::random::SplitMix;

const BROKERS: usize = 3;
const GROUPS: [&str; 3] = ["franz-go-group", "java-group", "librdkafka-group"];
/// Groups, and as many readers of everything.
const READERS: usize = 2 * GROUPS.len();

/// A fault that misses so often in a row is no fault.
const MISSES_MAX: u32 = 20;
/// How long a fault may take to bite, and may then go on.
const BITES_WITHIN: Duration = Duration::from_secs(40);
const GOES_ON_FOR: Duration = Duration::from_secs(25);
/// Once it has bitten, and whoever is served again, it goes on for up to so long.
const LASTS_MS: u64 = 2000;
/// How long clients at default settings may take to notice, at the worst: their requests time out after 30 s.
const HEALS_WITHIN: Duration = Duration::from_secs(90);
/// Longer than any client keeps a record that nobody acknowledges.
const ANSWERS_WITHIN: Duration = Duration::from_secs(330);

/// One fault that bit, in milliseconds. `cargo xtask chaos` reads these lines.
#[derive(Debug, Serialize)]
pub struct Struck {
    fault: &'static str,
    proof: String,
    /// Whether the active controller was struck.
    was_controller: bool,
    /// The longest time that a partition acknowledged nothing.
    silence_ms: u64,
    /// The same as each producer saw it, its own time-outs included.
    silence_ms_by_client: BTreeMap<&'static str, u64>,
    /// Errors that reached an application meanwhile.
    client_errors: u32,
    /// From healing until every partition had acknowledged again, and until every replica was in sync.
    acked_again_ms: u64,
    whole_again_ms: u64,
}

/// Fields are dropped in this order.
pub struct Story {
    clients: Clients,
    cluster: Cluster,
    peer: Peer,
    random: SplitMix,
    strikes: usize,
}

impl Story {
    /// Forms a cluster and has it under load; files go to `dir`.
    pub fn begin(
        peer: Peer,
        overrides: &str,
        load: &Load,
        random: SplitMix,
        dir: &Path,
    ) -> anyhow::Result<Story> {
        let started = Instant::now();
        let cluster = Cluster::start(peer, BROKERS, overrides, dir)?;
        let clients = Clients::start(load, &cluster.bootstrap, TOPIC, BROKERS as u32, dir)?;
        let mut story = Story { clients, cluster, peer, random, strikes: 0 };
        let everybody_reads =
            |told: &Told| told.positions.len() == READERS * BROKERS && told.all_write_since(0);
        story.clients.await_told("everybody reads", HEALS_WITHIN, everybody_reads)?;
        println!("{peer:?}: {BROKERS} brokers under load after {:.1} s", started.elapsed().as_secs_f32());
        Ok(story)
    }

    /// Strikes until it has bitten, heals, and waits until all is well.
    pub fn strike(&mut self, nemesis: Nemesis) -> anyhow::Result<()> {
        self.strikes += 1;
        for _ in 0..MISSES_MAX {
            match self.strike_once(nemesis) {
                Err(error) if error.is::<Missed>() => self.heal().map(drop)?,
                struck => {
                    let struck =
                        struck.with_context(|| format!("fault {}: {}", self.strikes, nemesis.name()))?;
                    println!("STRUCK {}", serde_json::to_string(&struck)?);
                    return Ok(());
                }
            }
        }
        bail!("{} missed {MISSES_MAX} times", nemesis.name())
    }

    fn strike_once(&mut self, nemesis: Nemesis) -> anyhow::Result<Struck> {
        // Each broker leads its part, so that the same fault costs the same each time.
        self.cluster.observer.elect_preferred()?;
        let before = self.cluster.await_whole(HEALS_WITHIN)?;
        self.await_all_write(now_ns())?;
        let errors = |told: &Told| told.errors.values().sum::<u32>();
        let (controller, errors_before, struck_ns) =
            (before.controller, errors(&self.clients.told), now_ns());
        let blow = nemesis.strike(&mut self.cluster, &mut self.random, before)?;
        let proof = self.await_bite(&blow)?;
        let bitten_ns = now_ns();
        if !nemesis.stops_all() {
            // Served again without the victim, or not: some cuts leave no majority that sees each other.
            let is_served = |told: &Told| told.acks.all_again_ns(bitten_ns).is_some();
            let _ = self.clients.await_told("served again", GOES_ON_FOR, is_served);
        }
        std::thread::sleep(Duration::from_millis(self.random.below(LASTS_MS))); // The fault itself.
        let (healed_ns, whole_ns) = self.heal()?;
        self.ask_for_commits()?;
        let told = &self.clients.told;
        let silence_ms = |acks: &Acks| acks.silence_ns(struck_ns, whole_ns) / 1_000_000;
        Ok(Struck {
            fault: nemesis.name(),
            proof,
            was_controller: blow.victim.is_none_or(|victim| victim == controller),
            silence_ms: silence_ms(&told.acks),
            silence_ms_by_client: WRITERS
                .into_iter()
                .zip(told.acks_by_writer.values().map(silence_ms))
                .collect(),
            client_errors: errors(told) - errors_before,
            acked_again_ms: told.acks.all_again_ns(healed_ns).context("it was waited for")? / 1_000_000,
            whole_again_ms: (whole_ns - healed_ns) / 1_000_000,
        })
    }

    fn await_bite(&mut self, blow: &Blow) -> anyhow::Result<String> {
        let struck = Instant::now();
        loop {
            if let Some(proof) = blow.proof(&mut self.cluster)? {
                return Ok(proof);
            }
            ensure!(struck.elapsed() < BITES_WITHIN, "it did not bite in {BITES_WITHIN:?}");
            std::thread::sleep(Duration::from_millis(100)); // Polls what is outside.
        }
    }

    /// When the fault was taken back, and when every replica was in sync; returns once everybody writes again.
    fn heal(&mut self) -> anyhow::Result<(u64, u64)> {
        self.cluster.heal()?;
        let healed_ns = now_ns();
        let acked_again = |told: &Told| told.acks.all_again_ns(healed_ns).is_some();
        self.clients.await_told("every partition acknowledges again", HEALS_WITHIN, acked_again)?;
        self.cluster.await_whole(HEALS_WITHIN)?;
        let whole_ns = now_ns();
        self.await_all_write(whole_ns)?;
        Ok((healed_ns, whole_ns))
    }

    fn await_all_write(&mut self, since_ns: u64) -> anyhow::Result<()> {
        self.clients
            .await_told("every producer is served", HEALS_WITHIN, |told| told.all_write_since(since_ns))
    }

    /// What the groups have committed, as anybody may ask.
    fn ask_for_commits(&mut self) -> anyhow::Result<()> {
        for group in GROUPS {
            let invoked_ns = now_ns();
            let offsets = self
                .cluster
                .observer
                .ask(|client| async move { Ok(client.admin().group_offsets(group).await?) })?;
            let completed_ns = now_ns();
            for partition in 0..BROKERS as u32 {
                let offset =
                    offsets.get(&TopicPartition::new(TOPIC, partition as i32)).map(|found| found.offset.0);
                let register = (group.to_owned(), partition);
                self.clients.told.answers.push(commits::Told { register, offset, invoked_ns, completed_ns });
            }
        }
        Ok(())
    }

    /// Ends the load and the cluster, and judges what everybody was told; how many acknowledged records that were.
    pub fn end(mut self) -> anyhow::Result<usize> {
        self.clients.stop_producers(ANSWERS_WITHIN)?;
        self.cluster.await_whole(HEALS_WITHIN)?;
        let ends = self.cluster.observer.ask(ends)?;
        let has_read_all =
            |told: &Told| told.positions.iter().all(|((_, partition), at)| ends[partition] == *at);
        self.clients.await_told("every reader and every group is at the end", HEALS_WITHIN, has_read_all)?;
        self.ask_for_commits()?;
        let began_ns = now_ns();
        let last = self.cluster.observer.ask(read_all)?;
        let mut told = self.clients.end(HEALS_WITHIN)?;
        told.history.push(LAST_READER, Outcome::Done, (began_ns, now_ns()), &[], &last);
        let gave_up: u32 = self.cluster.nodes().iter().map(|node| node.gave_up).sum();
        ensure!(self.peer == Peer::Kafka || gave_up == 0, "brokers ended by themselves {gave_up} times");
        println!("brokers that ended by themselves: {gave_up}");
        compare_replicas(&mut self.cluster)?;
        judge(&told)
    }
}

/// Where each partition ends.
async fn ends(client: Client) -> anyhow::Result<BTreeMap<u32, i64>> {
    let partitions = (0..BROKERS as i32).map(|partition| TopicPartition::new(TOPIC, partition));
    let ends = client.admin().offsets_at(partitions, OffsetSpec::Latest).await?;
    Ok(ends.into_iter().map(|(name, end)| (name.partition.0 as u32, end.offset.0)).collect())
}

/// Every partition from its beginning to its end.
async fn read_all(client: Client) -> anyhow::Result<Vec<Placed>> {
    let mut consumer = client.consumer(ConsumerConfig::default());
    consumer.assign_topic(TOPIC, StartAt::Earliest).await?;
    consumer.stop_at_end().await?;
    let mut read = Vec::new();
    while !consumer.is_finished() {
        for record in consumer.poll(Duration::from_secs(1)).await? {
            let value = String::from_utf8(record.value.context("a record without a value")?)?;
            let value = value.parse().map_err(anyhow::Error::msg)?;
            read.push(Placed { partition: record.partition.0 as u32, offset: record.offset.0, value });
        }
    }
    Ok(read)
}

/// Ends all brokers and compares what lies on their disks. Killed: the last ones would wait for a controller to let them
/// go, and all is at rest.
fn compare_replicas(cluster: &mut Cluster) -> anyhow::Result<()> {
    cluster.nodes().iter_mut().try_for_each(Node::kill)?;
    let mut bytes = 0;
    for partition in 0..BROKERS {
        let dirs = cluster.nodes().iter().map(|node| node.log_dir().join(format!("{TOPIC}-{partition}")));
        let logs = dirs.map(|dir| replicas::read_log(&dir)).collect::<std::io::Result<Vec<_>>>()?;
        let differences = replicas::compare(&logs);
        ensure!(differences.is_empty(), "the replicas of {TOPIC}-{partition} differ: {differences:?}");
        bytes += logs.iter().map(Vec::len).sum::<usize>();
    }
    println!("{bytes} bytes of {BROKERS} partitions are the same on {BROKERS} brokers");
    Ok(())
}

fn judge(told: &Told) -> anyhow::Result<usize> {
    let history: &History = &told.history;
    prove_the_checker(history).map_err(anyhow::Error::msg)?;
    let anomalies = check(history);
    let shown: Vec<_> = anomalies.iter().take(10).collect();
    ensure!(anomalies.is_empty(), "{} anomalies, the first: {shown:#?}", anomalies.len());
    let changed: Vec<Changed> = commits::check(&told.commits, &told.answers);
    let shown: Vec<_> = changed.iter().take(5).collect();
    ensure!(changed.is_empty(), "{} committed offsets changed, the first: {shown:#?}", changed.len());
    let acked = history.iter().filter(|(_, op, sends, _)| op.outcome == Outcome::Done && !sends.is_empty());
    println!("{} commits and {} answers about them agree", told.commits.len(), told.answers.len());
    println!("errors that reached an application: {:?}", told.errors);
    Ok(acked.count())
}
