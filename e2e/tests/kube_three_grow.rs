//! Promise: a Cluster of one broker becomes one of three, and then of four, while clients write: everything is kept three times
//! in the end, and nothing that was acknowledged is lost on the way.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use logspine_e2e::kube::brokers::{CLUSTER, TOPIC};
use logspine_e2e::kube::manifest::of_brokers;
use logspine_e2e::kube::three::{NAMESPACE, NODE_PORT};
use logspine_e2e::kube::under_load::UnderLoad;
use logspine_e2e::kube::{Brokers, Kubernetes, Story, operator};

/// A single broker restarts once before others can join it: a new pod, its endpoint, and a client whose attempts to connect
/// back off meanwhile. Seen were 5 s, and 18 s on a busy machine.
const TO_THREE_MAX: Duration = Duration::from_secs(40);
const TO_FOUR_MAX: Duration = Duration::from_secs(2);

#[test]
fn one_broker_becomes_three_and_then_four_under_load() -> anyhow::Result<()> {
    let Some(kube) = Kubernetes::for_test("kube_three_grow") else { return Ok(()) };
    let mut story = Story::begin("from one broker to three to four, and nothing is lost");
    story.step("the operator is installed", 60, || operator::install(&kube, &[]))?;
    let brokers = Brokers::create(&kube, &mut story, NAMESPACE, NODE_PORT)?;
    // A bookmark, so that the brokers' own topic is there and has one copy.
    brokers.create_topic(&mut story, "read", 1)?;
    brokers.produce_numbers("read", 1, 100)?;
    read_in_group(&brokers)?;
    let mut load = UnderLoad::begin(&mut story, &brokers, "grown")?;

    load.during("one broker becomes three", TO_THREE_MAX, |load| {
        grow(&mut story, &brokers, 3)?;
        story.until("every topic has three replicas, the brokers' own too", 60, || {
            has_three_replicas(&brokers)
        })?;
        load.goes_on(&mut story, 15)
    })?;
    ensure!(zones(&brokers)?.len() == 3, "the brokers do not know their zones, or share one");
    load.during("three brokers become four", TO_FOUR_MAX, |load| {
        grow(&mut story, &brokers, 4)?;
        load.goes_on(&mut story, 15)
    })?;
    story.step("ask for two brokers less: refused in words, and nothing changes", 10, || {
        let error = kube.apply(&[of_brokers(brokers.manifest(), 2)]).err().context("it was accepted")?;
        ensure!(error.to_string().contains("must be drained before it goes"), "{error}");
        ensure!(kube.is_ready(NAMESPACE, CLUSTER, "main")?, "the Cluster is not Ready any more");
        Ok(())
    })?;
    load.judge(&mut story)?;
    story.end();
    Ok(())
}

fn grow(story: &mut Story, brokers: &Brokers, count: u32) -> anyhow::Result<()> {
    story.step(&format!("ask for {count} brokers"), 10, || {
        brokers.kube.apply(&[of_brokers(brokers.manifest(), count)])
    })?;
    brokers.await_ready(story, 90)?;
    ensure!(brokers.status()?["readyBrokers"] == format!("{count}/{count}"));
    Ok(())
}

fn read_in_group(brokers: &Brokers) -> anyhow::Result<()> {
    let bootstrap = brokers.inside()?;
    let line =
        format!("kcat -b {bootstrap} -G readers -c 100 -q -X auto.offset.reset=earliest read >/dev/null");
    brokers.kube.in_client(NAMESPACE, &line).map(drop)
}

/// What a client sees of every partition.
fn has_three_replicas(brokers: &Brokers) -> anyhow::Result<bool> {
    for topic in ["read", "grown"] {
        let topic = brokers.kube.get(NAMESPACE, TOPIC, topic)?.context("the Topic is gone")?;
        if topic["status"]["replicationFactor"] != 3 || topic["status"]["underReplicated"] != 0 {
            return Ok(false);
        }
    }
    Ok(brokers.partitions()?.iter().all(|partition| partition.in_sync == 3))
}

fn zones(brokers: &Brokers) -> anyhow::Result<BTreeSet<String>> {
    let status = brokers.status()?;
    let described = status["brokers"].as_array().context("the status names no brokers")?;
    Ok(described.iter().filter_map(|broker| broker["rack"].as_str()).map(str::to_owned).collect())
}
