//! W17: what twenty thousand partitions cost a cluster of three, and how soon others lead when a broker dies.
//!
//! Invariants: everything is seen by a client of a broker that lives; time counts from the signal that kills. Ours alone:
//! a cluster of Apache Kafka needs longer to make the partitions than the whole benchmark may take. Called by the benchmark.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use serde_json::{Value, json};

use super::contender::{Contender, Home, Running};
use super::pairs::{Bench, settle};
use super::results::{Pair, VariantResult};

const TOPIC: &str = "large";
pub const MADE: &str = "made";
pub const AT_REST: &str = "at rest";
pub const HANDED_OVER: &str = "a broker killed";
pub const DECIDED: &str = "the active controller killed";
/// Directories of all replicas.
pub const PROBE: &str = "directories --count 60000";
const REST: Duration = Duration::from_secs(10);

pub fn measure(bench: &Bench<'_>) -> anyhow::Result<Vec<VariantResult>> {
    let homes: [Home; 3] = Home::cluster(bench.cache, &bench.programs, Contender::Logspine, "size")?;
    let mut nodes = Home::start_each(&homes)?;
    let floor = bench.kblast.floor(&bench.cache.folder("bench")?, PROBE, 0.0)?;
    settle();
    let lost_percent = bench.lost_percent()?;
    let ask = |node: &Running, words: &str| bench.kblast.ask(node, words);
    let asked = Instant::now();
    ask(&nodes[0], &format!("topic --topic {TOPIC} --partitions 20000"))?;
    // A broker shows a partition once it has made its own replica. There is no node 3.
    nodes[1..]
        .iter()
        .try_for_each(|node| ask(node, &format!("handover --topic {TOPIC} --from 3")).map(drop))?;
    let made = json!({ "seconds": asked.elapsed().as_secs_f64() });
    settle();
    // The first fetch of each partition and the first checkpoint are no rest.
    std::thread::sleep(REST);
    let at_rest = at_rest(&nodes)?;

    let controller = controller(bench, &nodes[0])?;
    let victim = (controller + 1) % nodes.len();
    let witness = (controller + 2) % nodes.len();
    let killed = Instant::now();
    nodes[victim].kill()?;
    ask(&nodes[witness], &format!("handover --topic {TOPIC} --from {victim}"))?;
    let handed_over = json!({ "seconds": killed.elapsed().as_secs_f64() });

    nodes[victim] = homes[victim].start()?;
    ask(&nodes[witness], "topic --topic whole-again")?;
    let killed = Instant::now();
    nodes[controller].kill()?;
    ask(&nodes[witness], "topic --topic decided --replication-factor 2")?;
    let decided = json!({ "seconds": killed.elapsed().as_secs_f64() });

    let result = |(name, logspine): (&str, Value)| {
        let floors = BTreeMap::from([(PROBE.to_owned(), floor.clone())]);
        VariantResult {
            name: name.to_owned(),
            pairs: vec![Pair { logspine, kafka: None, floors, lost_percent }],
            system_calls_per_1000_requests: BTreeMap::new(),
        }
    };
    let results = [(MADE, made), (AT_REST, at_rest), (HANDED_OVER, handed_over), (DECIDED, decided)];
    Ok(results.map(result).into())
}

fn controller(bench: &Bench<'_>, node: &Running) -> anyhow::Result<usize> {
    let id = bench.kblast.ask(node, "controller")?["id"].as_u64().context("a quorum without a leader")?;
    Ok(usize::try_from(id)?)
}

/// The share of a processor that the busiest node uses while nobody asks for anything.
fn at_rest(nodes: &[Running]) -> anyhow::Result<Value> {
    let all = || nodes.iter().map(Running::cpu_s).collect::<anyhow::Result<Vec<f64>>>();
    let before = all()?;
    std::thread::sleep(REST);
    let used = all()?.into_iter().zip(before).map(|(after, before)| after - before);
    Ok(json!({ "cpu_percent": 100.0 * used.fold(0.0, f64::max) / REST.as_secs_f64() }))
}
