//! The one Cluster of three brokers that tests share, and when it is whole.
//!
//! Making it costs more than using it: a test takes it over when it is whole, and makes it otherwise, so that each runs
//! on its own too. Used by `tests/kube_three_*.rs`.

use std::time::Duration;

use anyhow::Context as _;

use crate::chaos::view::Observer;
use crate::kube::{Brokers, Kubernetes, Story, operator};

pub const NAMESPACE: &str = "e2e-three";
/// The first of its node ports.
pub const NODE_PORT: u16 = 30300;

/// The shared Cluster of three brokers.
pub fn shared(kube: &Kubernetes, story: &mut Story) -> anyhow::Result<Brokers> {
    story.step("the operator is installed", 60, || operator::install(kube, &[]))?;
    let brokers = Brokers::of(kube, NAMESPACE, NODE_PORT);
    let is_there = brokers.pods().is_ok_and(|pods| pods.len() == 3);
    if is_there && brokers.await_ready(story, 60).is_ok() {
        return Ok(brokers);
    }
    Brokers::create_many(kube, story, NAMESPACE, NODE_PORT, 3)
}

/// Waits until clients find every replica in sync, and the Cluster is Ready.
pub fn await_whole(story: &mut Story, brokers: &Brokers, bound_s: u64) -> anyhow::Result<()> {
    story.until("every replica is in sync", bound_s, || {
        let partitions = brokers.partitions()?;
        Ok(partitions
            .iter()
            .all(|partition| partition.leader.is_some() && partition.in_sync == partition.replicas))
    })?;
    brokers.await_ready(story, 60)
}

/// Has every partition led by the broker that its replicas begin with.
pub fn elect_preferred(brokers: &Brokers) -> anyhow::Result<()> {
    let count = brokers.pods()?.len();
    Observer::connect(&brokers.outside()?, count, Duration::from_secs(5))?.elect_preferred()
}

/// A broker's id, which is its pod's ordinal in the first pool.
pub fn id_of(pod: &str) -> anyhow::Result<i64> {
    let ordinal = pod.rsplit('-').next().context("a name has a last part")?;
    ordinal.parse().with_context(|| format!("{pod} has no ordinal"))
}
