//! Promise: a change of the configuration restarts all brokers, one after the other, while clients write: no client sees an
//! error, writing never stands still for long, and nothing that was acknowledged is lost.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::ensure;
use logspine_e2e::kube::manifest::{of_brokers, with};
use logspine_e2e::kube::under_load::UnderLoad;
use logspine_e2e::kube::{Brokers, Kubernetes, Story, three};
use serde_json::json;

/// No partition is without a leader for longer.
const SILENCE_MAX: Duration = Duration::from_secs(2);

#[test]
fn all_brokers_restart_for_a_change_and_clients_go_on() -> anyhow::Result<()> {
    let Some(kube) = Kubernetes::for_test("kube_three_roll") else { return Ok(()) };
    let mut story = Story::begin("a rolling restart under load");
    let brokers = three::shared(&kube, &mut story)?;
    let mut load = UnderLoad::begin(&mut story, &brokers, "rolled")?;
    let before = uids(&brokers)?;

    let count = u32::try_from(before.len())?;
    let changed =
        with(of_brokers(brokers.manifest(), count), "config", json!({ "log.retention.hours": "48" }));
    load.during("a rolling restart", SILENCE_MAX, |_| {
        story.step("change the configuration", 10, || kube.apply(&[changed]))?;
        brokers.await_ready(&mut story, 60 * u64::from(count))
    })?;
    let after = uids(&brokers)?;
    ensure!(
        after.iter().all(|(pod, uid)| before[pod] != *uid),
        "a broker was not restarted: {before:?} {after:?}"
    );
    load.judge(&mut story)?;
    story.end();
    Ok(())
}

fn uids(brokers: &Brokers) -> anyhow::Result<BTreeMap<String, String>> {
    let uid = |pod: String| {
        let uid = brokers.kube.uid(&brokers.namespace, "pod", &pod)?;
        Ok((pod, uid))
    };
    brokers.pods()?.into_iter().map(uid).collect()
}
