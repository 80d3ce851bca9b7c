//! Promise: of three brokers on three nodes any one may go, its process, its node's network, its node or its volume, while clients
//! write: they see a pause and no error, the cluster is whole again by itself, and nothing that was acknowledged is lost.

use std::time::Duration;

use anyhow::bail;
use logspine_e2e::kube::nodes::Fault;
use logspine_e2e::kube::under_load::UnderLoad;
use logspine_e2e::kube::{Brokers, Kubernetes, Story, operator, three};

/// A process that is gone is noticed at once.
const KILLED_MAX: Duration = Duration::from_secs(10);
/// Silence proves nothing: others lead after 9 s, but librdkafka waits a minute for the answer of the old leader.
const CUT_MAX: Duration = Duration::from_secs(75);

#[test]
fn any_one_broker_may_be_lost_under_load() -> anyhow::Result<()> {
    let Some(kube) = Kubernetes::for_test("kube_three_lost") else { return Ok(()) };
    let mut story = Story::begin("a process, a network, a node and a volume are lost, one after the other");
    let brokers = three::shared(&kube, &mut story)?;
    let mut load = UnderLoad::begin(&mut story, &brokers, "lost")?;
    load.during("a broker's process killed", KILLED_MAX, |load| kill(&mut story, &brokers, load))?;
    load.during("a node cut off", CUT_MAX, |load| {
        break_node(&mut story, &brokers, load, "cut a node off the network", Fault::Cut)
    })?;
    load.during("a node crashed", CUT_MAX, |load| {
        break_node(&mut story, &brokers, load, "crash a node", Fault::Crash)
    })?;
    load.during("a volume lost", KILLED_MAX, |load| lose_volume(&mut story, &brokers, load))?;
    load.judge(&mut story)?;
    story.end();
    Ok(())
}

fn kill(story: &mut Story, brokers: &Brokers, load: &UnderLoad<'_>) -> anyhow::Result<()> {
    let (kube, namespace) = (&brokers.kube, brokers.namespace.as_str());
    let pod = victim(story, brokers)?;
    let restarts = kube.restarts(namespace, &pod)?;
    story.step("SIGKILL a broker's process", 5, || kube.kill_process_of_pod(namespace, &pod))?;
    load.goes_on(story, 15)?;
    story.until("Kubernetes has started it again", 30, || Ok(kube.restarts(namespace, &pod)? > restarts))?;
    three::await_whole(story, brokers, 60)
}

fn break_node(
    story: &mut Story,
    brokers: &Brokers,
    load: &UnderLoad<'_>,
    words: &str,
    fault: Fault,
) -> anyhow::Result<()> {
    let pod = victim(story, brokers)?;
    let id = three::id_of(&pod)?;
    let node = brokers.kube.node_of(&brokers.namespace, &pod)?;
    let broken = story.step(words, 10, || brokers.kube.break_node(&node, fault))?;
    story.until("the others lead every partition", 20, || {
        Ok(brokers.partitions()?.iter().all(|partition| partition.leader.is_some_and(|leader| leader != id)))
    })?;
    load.goes_on(story, CUT_MAX.as_secs())?;
    story.until("the Cluster says that a broker is away", 60, || {
        Ok(brokers.status()?["readyBrokers"] == "2/3")
    })?;
    story.step("put the node right", 60, || broken.mend())?;
    three::await_whole(story, brokers, 120)
}

/// The broker comes back empty under its old name and id, and refills.
fn lose_volume(story: &mut Story, brokers: &Brokers, load: &UnderLoad<'_>) -> anyhow::Result<()> {
    let (kube, namespace) = (&brokers.kube, brokers.namespace.as_str());
    let pod = victim(story, brokers)?;
    let volume = brokers.volume_of(&pod)?;
    let claim = format!("data-{pod}");
    story.step("delete a broker's claim and its pod", 60, || {
        kube.kubectl(&["delete", "persistentvolumeclaim", &claim, "--namespace", namespace, "--wait=false"])?;
        kube.kubectl(&["delete", "pod", &pod, "--namespace", namespace])
    })?;
    load.goes_on(story, 15)?;
    story.until("the broker is ready on another volume", 60, || {
        Ok(kube.pod_is_ready(namespace, &pod)? && brokers.volume_of(&pod)? != volume)
    })?;
    three::await_whole(story, brokers, 60)
}

/// A broker that leads something, on a node that is not the operator's: the status shall go on speaking.
fn victim(story: &mut Story, brokers: &Brokers) -> anyhow::Result<String> {
    story.step("every broker leads what it prefers to lead", 10, || three::elect_preferred(brokers))?;
    let kube = &brokers.kube;
    let operators = kube.node_of(operator::NAMESPACE, &operator::running_pod(kube)?)?;
    let partitions = brokers.partitions()?;
    for pod in brokers.pods()? {
        let id = three::id_of(&pod)?;
        let leads =
            partitions.iter().any(|partition| partition.topic == "lost" && partition.leader == Some(id));
        if leads && kube.node_of(&brokers.namespace, &pod)? != operators {
            return Ok(pod);
        }
    }
    bail!("no broker leads anything but beside the operator: {partitions:?}")
}
