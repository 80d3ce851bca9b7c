//! Who leads and who is in sync, as a stock client outside of Kubernetes is told.
//!
//! Used by `tests/kube_three_*.rs`.

use std::process::Command;

use anyhow::{Context as _, ensure};
use serde_json::Value;

use crate::kube::Brokers;

/// One partition of any topic, the brokers' own included.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    pub topic: String,
    pub index: i64,
    /// Nothing while there is none.
    pub leader: Option<i64>,
    pub replicas: usize,
    pub in_sync: usize,
}

impl Brokers {
    /// Every partition of the cluster, by the word of whichever broker answers first.
    pub fn partitions(&self) -> anyhow::Result<Vec<Partition>> {
        let output = Command::new("kcat").args(["-L", "-J", "-m", "5", "-b", &self.outside()?]).output()?;
        ensure!(output.status.success(), "kcat: {}", String::from_utf8_lossy(&output.stderr));
        let listing: Value = serde_json::from_slice(&output.stdout).context("kcat prints no JSON")?;
        let topics = listing["topics"].as_array().context("kcat lists no topics")?;
        Ok(topics.iter().flat_map(of_topic).collect())
    }
}

fn of_topic(topic: &Value) -> Vec<Partition> {
    let count = |list: &Value| list.as_array().map_or(0, Vec::len);
    let partition = |partition: &Value| Partition {
        topic: topic["topic"].as_str().unwrap_or_default().to_owned(),
        index: partition["partition"].as_i64().unwrap_or(-1),
        leader: partition["leader"].as_i64().filter(|leader| *leader >= 0),
        replicas: count(&partition["replicas"]),
        in_sync: count(&partition["isrs"]),
    };
    topic["partitions"].as_array().into_iter().flatten().map(partition).collect()
}
