//! How partitions are copied between brokers, and who may read from a follower.
//!
//! Names and defaults are Kafka's: ReplicationConfigs.

use std::time::Duration;

use super::ConfigError;
use super::properties::Properties;
use super::values::{number, text};

/// The class names by which Kafka knows the two ways to choose a replica.
const LEADER_SELECTOR: &str = "org.apache.kafka.common.replica.LeaderSelector";
const RACK_AWARE_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicationConfig {
    pub lag_time_max_ms: u64,
    /// Connections to each other broker.
    pub num_fetchers: usize,
    /// Of one partition in an answer.
    pub fetch_max_bytes: i32,
    pub fetch_response_max_bytes: i32,
    pub fetch_min_bytes: i32,
    pub fetch_wait_max_ms: i32,
    pub fetch_backoff_ms: u64,
    pub socket_timeout_ms: u64,
    /// `replica.selector.class`: consumers read from a replica in their own rack.
    pub is_rack_aware: bool,
}

impl ReplicationConfig {
    pub const DEFAULT: ReplicationConfig = ReplicationConfig {
        lag_time_max_ms: 30_000,
        num_fetchers: 1,
        fetch_max_bytes: 1 << 20,
        fetch_response_max_bytes: 10 << 20,
        fetch_min_bytes: 1,
        fetch_wait_max_ms: 500,
        fetch_backoff_ms: 1_000,
        socket_timeout_ms: 30_000,
        is_rack_aware: false,
    };

    pub fn from_properties(properties: &Properties) -> Result<ReplicationConfig, ConfigError> {
        let default = ReplicationConfig::DEFAULT;
        let of = |key: &str, default: i32, min: i32| number(properties, key, default, min..=i32::MAX);
        let ms = |key: &str, default: u64| number(properties, key, default, 1..=i32::MAX as u64);
        Ok(ReplicationConfig {
            lag_time_max_ms: ms("replica.lag.time.max.ms", default.lag_time_max_ms)?,
            num_fetchers: number(properties, "num.replica.fetchers", default.num_fetchers, 1..=64)?,
            fetch_max_bytes: of("replica.fetch.max.bytes", default.fetch_max_bytes, 0)?,
            fetch_response_max_bytes: of(
                "replica.fetch.response.max.bytes",
                default.fetch_response_max_bytes,
                0,
            )?,
            fetch_min_bytes: of("replica.fetch.min.bytes", default.fetch_min_bytes, 0)?,
            fetch_wait_max_ms: of("replica.fetch.wait.max.ms", default.fetch_wait_max_ms, 0)?,
            fetch_backoff_ms: ms("replica.fetch.backoff.ms", default.fetch_backoff_ms)?,
            socket_timeout_ms: ms("replica.socket.timeout.ms", default.socket_timeout_ms)?,
            is_rack_aware: is_rack_aware(properties)?,
        })
    }

    /// The longest pause after errors.
    pub fn fetch_backoff(&self) -> Duration {
        Duration::from_millis(self.fetch_backoff_ms)
    }

    /// How long a leader's answer may take beyond what it was told to wait.
    pub fn socket_timeout(&self) -> Duration {
        Duration::from_millis(
            self.socket_timeout_ms.saturating_add(self.fetch_wait_max_ms.unsigned_abs().into()),
        )
    }
}

/// There are no classes to load: the names stand for what they do.
fn is_rack_aware(properties: &Properties) -> Result<bool, ConfigError> {
    const KEY: &str = "replica.selector.class";
    match text(properties, KEY) {
        None | Some(LEADER_SELECTOR) => Ok(false),
        Some(RACK_AWARE_SELECTOR) => Ok(true),
        Some(other) => {
            Err(ConfigError::invalid(KEY, other, format!("{LEADER_SELECTOR} or {RACK_AWARE_SELECTOR}")))
        }
    }
}
