//! Whose cluster is tested: how Apache Kafka and Logspine are formatted and started from one and the same file.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, bail, ensure};

use super::node::Node;
use crate::kafka;

/// Whose cluster is tested where `LOGSPINE_CHAOS_PEER` names none.
pub const DEFAULT: Peer = Peer::Logspine;

/// 22 characters, as Kafka writes a UUID.
const CLUSTER_ID: &str = "bG9nc3BpbmUtY2hhb3MtMQ";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Peer {
    Kafka,
    Logspine,
}

impl Peer {
    pub fn chosen() -> anyhow::Result<Peer> {
        match std::env::var("LOGSPINE_CHAOS_PEER").as_deref() {
            Err(_) => Ok(DEFAULT),
            Ok("kafka") => Ok(Peer::Kafka),
            Ok("logspine") => Ok(Peer::Logspine),
            Ok(other) => bail!("LOGSPINE_CHAOS_PEER={other}: there are kafka and logspine"),
        }
    }

    /// What only one of the two needs in its file.
    pub fn properties(self) -> &'static str {
        match self {
            // Ours syncs before it acknowledges; Kafka does when told so, and would lose records with the power otherwise.
            Peer::Kafka => "log.flush.interval.messages=1\n",
            Peer::Logspine => "admin.listeners=http://127.0.0.1:9644\n",
        }
    }

    /// Prepares empty data directories. Ours prepare themselves.
    pub fn format(self, nodes: &[Node]) -> anyhow::Result<()> {
        let Some((first, others)) = nodes.split_first().filter(|_| self == Peer::Kafka) else {
            return Ok(());
        };
        let mut format = kafka::java()?;
        format.args(["kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c"]).arg(first.config());
        let output = format.output().context("cannot run java")?;
        ensure!(output.status.success(), "format: {}", String::from_utf8_lossy(&output.stderr));
        // The tool takes seconds, and would write the same for the others but for who they are.
        let meta = std::fs::read_to_string(first.log_dir().join("meta.properties"))?;
        for node in others {
            std::fs::create_dir(node.log_dir())?;
            let name = "bootstrap.checkpoint";
            std::fs::copy(first.log_dir().join(name), node.log_dir().join(name))?;
            let (id, directory) = (node.id, format!("directory.id={}", node.id));
            let own = meta.lines().map(|line| match line.split_once('=') {
                Some(("node.id", _)) => format!("node.id={id}\n"),
                // One digit of 22 tells them apart.
                Some(("directory.id", uuid)) => format!("{directory}{}\n", &uuid[1..]),
                _ => format!("{line}\n"),
            });
            std::fs::write(node.log_dir().join("meta.properties"), own.collect::<String>())?;
        }
        Ok(())
    }

    /// Starts one broker. `clock` is the file that moves its wall clock, in milliseconds.
    pub fn start(self, config: &Path, clock: &Path) -> anyhow::Result<Command> {
        match self {
            Peer::Kafka => {
                let mut java = kafka::java()?;
                java.args(["-Dlog4j2.level=WARN", "kafka.Kafka"]).arg(config);
                Ok(java)
            }
            Peer::Logspine => {
                let binary = std::env::var_os("LOGSPINE_BIN").context("LOGSPINE_BIN names no broker")?;
                let mut broker = Command::new(binary);
                broker.args(["broker", "--config"]).arg(config);
                broker
                    .env("LOGSPINE_TEST_CLOCK_OFFSET_FILE", clock)
                    .env("LOGSPINE_TEST_CLOCK_ALLOWED", "yes");
                Ok(broker)
            }
        }
    }
}
