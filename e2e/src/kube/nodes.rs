//! The machines of the test's Kubernetes, and what may happen to them: a cut cable, a power cut.
//!
//! Faults are those of `e2e/kube/cluster.sh`, which `LOGSPINE_E2E_KUBE_HOME` makes possible; every one is put right again when
//! its value goes, so that a failed test leaves a whole cluster. Used by `tests/kube_three_*.rs`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::kube::Kubernetes;

/// What can happen to a node, and what ends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Off the network; everything on it goes on.
    Cut,
    /// Everything on it has ended at once; its disk is as it was.
    Crash,
}

/// A node that has a fault until this value is dropped.
pub struct Broken<'k> {
    kube: &'k Kubernetes,
    number: String,
    fault: Fault,
}

impl Broken<'_> {
    /// Puts the node right; an error is worth more here than in a drop.
    pub fn mend(self) -> anyhow::Result<()> {
        self.kube.cluster_script(self.remedy(), &self.number)?;
        std::mem::forget(self);
        Ok(())
    }

    fn remedy(&self) -> &'static str {
        match self.fault {
            Fault::Cut => "heal",
            Fault::Crash => "boot",
        }
    }
}

impl Drop for Broken<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.kube.cluster_script(self.remedy(), &self.number) {
            println!("node n{} is left broken: {error:#}", self.number);
        }
    }
}

impl Kubernetes {
    /// Addresses of all nodes, each of which answers on every node port.
    pub fn node_addresses(&self) -> anyhow::Result<Vec<String>> {
        let path = "jsonpath={.items[*].status.addresses[?(@.type==\"InternalIP\")].address}";
        let addresses = self.kubectl(&["get", "nodes", "--output", path])?;
        Ok(addresses.split_whitespace().map(str::to_owned).collect())
    }

    /// The name of the node that a pod runs on.
    pub fn node_of(&self, namespace: &str, pod: &str) -> anyhow::Result<String> {
        let pod = self.get(namespace, "pod", pod)?.with_context(|| format!("there is no pod {pod}"))?;
        Ok(pod["spec"]["nodeName"].as_str().context("the pod has no node yet")?.to_owned())
    }

    /// Lets a fault happen to a node.
    pub fn break_node(&self, node: &str, fault: Fault) -> anyhow::Result<Broken<'_>> {
        let number = node.strip_prefix('n').context("the nodes of the tests are n1, n2, ...")?.to_owned();
        let verb = if fault == Fault::Cut { "cut" } else { "crash" };
        self.cluster_script(verb, &number)?;
        Ok(Broken { kube: self, number, fault })
    }

    fn cluster_script(&self, verb: &str, node: &str) -> anyhow::Result<()> {
        let home = std::env::var("LOGSPINE_E2E_KUBE_HOME").context("LOGSPINE_E2E_KUBE_HOME is not set")?;
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("kube/cluster.sh");
        let output = Command::new(script).args([verb, node]).env("KUBE_HOME", home).output()?;
        ensure!(output.status.success(), "{verb} {node}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }
}
