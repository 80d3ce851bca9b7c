//! Questions about a cluster, each answered with the seconds that it took to come true.
//!
//! Invariant: nothing is loaded here; a broker is asked until things are as they should be. Called by cli.rs.

use std::time::Instant;

use clap::Args;

use crate::broker::{Broker, Replicas};

#[derive(Args)]
pub struct Topic {
    #[command(flatten)]
    of: Of,
    #[arg(short, long, default_value_t = 1)]
    partitions: u32,
    #[arg(long, default_value_t = 3)]
    replication_factor: i16,
}

#[derive(Args)]
pub struct Handover {
    #[command(flatten)]
    of: Of,
    /// The broker that has gone
    #[arg(long)]
    from: i32,
}

#[derive(Args)]
pub struct Controller {
    #[arg(short, long, default_value = "127.0.0.1:9092")]
    bootstrap: String,
}

/// Whom to ask about what.
#[derive(Args)]
struct Of {
    /// ADDRESS:PORT of a broker
    #[arg(short, long, default_value = "127.0.0.1:9092")]
    bootstrap: String,
    #[arg(short, long, default_value = "kblast")]
    topic: String,
}

impl Topic {
    pub fn run(self) -> anyhow::Result<String> {
        let started = Instant::now();
        let mut broker = Broker::connect(&self.of.bootstrap)?;
        let replicas = Replicas::Anywhere(self.replication_factor);
        broker.make_topic(&self.of.topic, self.partitions, &replicas, &[])?;
        let replicas = usize::try_from(self.replication_factor)?;
        broker.wait_for_partitions(&self.of.topic, |partition| {
            partition.leader_id >= 0 && partition.isr_nodes.len() == replicas
        })?;
        Ok(seconds(started))
    }
}

impl Handover {
    pub fn run(self) -> anyhow::Result<String> {
        let started = Instant::now();
        let mut broker = Broker::connect(&self.of.bootstrap)?;
        broker.wait_for_partitions(&self.of.topic, |partition| {
            partition.leader_id >= 0 && partition.leader_id != self.from
        })?;
        Ok(seconds(started))
    }
}

impl Controller {
    pub fn run(self) -> anyhow::Result<String> {
        let id = Broker::connect(&self.bootstrap)?.controller()?;
        Ok(serde_json::json!({ "id": id }).to_string())
    }
}

fn seconds(since: Instant) -> String {
    serde_json::json!({ "seconds": since.elapsed().as_secs_f64() }).to_string()
}
