//! Leaders go back to where they belong from time to time: to the first replica, once it can lead again.
//!
//! `auto.leader.rebalance.enable`, every `leader.imbalance.check.interval.seconds`. Kafka:
//! `ReplicationControlManager.maybeBalancePartitionLeaders`.

use logspine_protocol::types::BrokerId;

use super::configs::{broker_key, broker_number, resolve_broker};
use super::image::{Concern, MetadataImage};
use super::leadership::{Election, change_all};
use super::record::MetadataRecord;
use super::request::Settings;

/// Elections of one turn, so that not all clients look for all their leaders at once. Kafka's number.
const ELECTIONS_MAX: usize = 1_000;

/// When it is time again.
#[derive(Debug)]
pub(super) struct Balancing {
    /// `None` = never.
    interval_ms: Option<i64>,
    /// `None` before leadership began.
    due_ms: Option<i64>,
}

impl Balancing {
    pub fn new(settings: &Settings) -> Self {
        let nothing = MetadataImage::default();
        let layers = nothing.broker_layers(BrokerId(-1), &settings.file);
        let is_enabled = broker_key("auto.leader.rebalance.enable")
            .and_then(|key| resolve_broker(key, &layers).value)
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
        let seconds = broker_number("leader.imbalance.check.interval.seconds", &layers);
        let interval_ms = seconds.filter(|_| is_enabled).map(|seconds| seconds.saturating_mul(1_000));
        Self { interval_ms, due_ms: None }
    }

    pub fn begin(&mut self, now_ms: i64) {
        self.due_ms = self.interval_ms.map(|interval_ms| now_ms.saturating_add(interval_ms));
    }

    /// One turn, if it is due. The next one follows at once when there was more to do than fits into one.
    pub fn turn(&mut self, now_ms: i64, image: &MetadataImage, settings: &Settings) -> Vec<MetadataRecord> {
        if self.due_ms.is_none_or(|due_ms| now_ms < due_ms) {
            return Vec::new();
        }
        let imbalanced = image.topics_of(Concern::Imbalanced);
        let mut records = change_all(image, settings, imbalanced, |electorate, before| {
            let is_due = before.has_leader() && before.leader != before.preferred_leader();
            is_due.then(|| electorate.settle(Election::Preferred, before, before.clone()))
        });
        if records.len() <= ELECTIONS_MAX {
            self.begin(now_ms);
        }
        records.truncate(ELECTIONS_MAX);
        records
    }
}
