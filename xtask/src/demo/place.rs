//! Where a story happens: on this machine or in Kubernetes. The story itself does not know.
//!
//! Implemented by `local` and `kubernetes`, used by `story`.

use std::process::Child;

/// Running brokers and the ways to reach them.
pub trait Place: Sync {
    /// Runs a shell line where kcat is, and returns what it wrote; `$BROKERS` holds the bootstrap address.
    fn shell(&self, line: &str) -> anyhow::Result<String>;

    /// The bootstrap address for Apache's tools, which run on this machine; nothing if they cannot reach it.
    fn address_for_tools(&self) -> Option<String>;

    /// What `kill_broker` kills, for a heading.
    fn victim(&self) -> &'static str;

    /// Kills a broker without a word.
    fn kill_broker(&self) -> anyhow::Result<Killed>;

    /// Waits until every partition is served again, and says by whom; the bound is the place's own.
    fn await_service(&self, killed: &Killed) -> anyhow::Result<&'static str>;

    /// The metrics of every broker.
    fn metrics(&self) -> anyhow::Result<Vec<Metrics>>;

    /// The partitions of the topic, for the words of the story.
    fn topic(&self) -> &str {
        "orders"
    }
}

/// A broker that was killed.
pub struct Killed {
    /// As a person would type it.
    pub how: String,
    pub broker: i32,
}

/// Where this machine reaches a broker's metrics.
pub struct Metrics {
    /// `host:port`
    pub address: String,
    /// What must live on meanwhile.
    pub _forward: Option<Background>,
}

/// A program that runs in the background and ends with this value, by its id.
pub struct Background(pub Child);

impl Drop for Background {
    fn drop(&mut self) {
        crate::process::end_tree(self.0.id());
        // The process is gone; this only takes its exit status from the kernel.
        let _ = self.0.wait();
    }
}
