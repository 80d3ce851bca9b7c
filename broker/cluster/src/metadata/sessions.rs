//! Who was heard, and when: the only thing that the active controller knows and no record says.
//!
//! A new active controller starts afresh, and everybody has a whole timeout to reach it; only the controller before it
//! was heard until it fell silent. Kafka: `BrokerHeartbeatManager`.

use std::collections::BTreeMap;

use logspine_protocol::types::BrokerId;

use super::configs::broker_number;
use super::image::MetadataImage;
use super::request::Settings;

/// One broker's sign of life.
#[derive(Debug, Clone, Copy)]
struct Session {
    last_ms: i64,
    /// Not only presumed, because the metadata says that it is there.
    is_heard: bool,
}

/// Sessions of brokers that live, as far as anybody can tell.
#[derive(Debug)]
pub(super) struct Sessions {
    timeout_ms: i64,
    of: BTreeMap<BrokerId, Session>,
}

impl Sessions {
    pub fn new(settings: &Settings) -> Self {
        let nothing = MetadataImage::default();
        let layers = nothing.broker_layers(BrokerId(-1), &settings.file);
        let timeout_ms = broker_number("broker.session.timeout.ms", &layers);
        Self { timeout_ms: timeout_ms.expect("the table has a default"), of: BTreeMap::new() }
    }

    /// A new active controller presumes that all of these live. `before`: the last one, and when it was heard; it may
    /// have been away for long and be back, and has a third of a timeout at least.
    pub fn begin(
        &mut self,
        now_ms: i64,
        brokers: impl Iterator<Item = BrokerId>,
        before: Option<(BrokerId, i64)>,
    ) {
        let last_ms = |id: BrokerId| match before {
            Some((before, heard_ms)) if before == id => heard_ms.max(now_ms - self.timeout_ms * 2 / 3),
            _ => now_ms,
        };
        self.of = brokers.map(|id| (id, Session { last_ms: last_ms(id), is_heard: false })).collect();
    }

    pub fn touch(&mut self, now_ms: i64, broker: BrokerId) {
        self.of.insert(broker, Session { last_ms: now_ms, is_heard: true });
    }

    pub fn end(&mut self, broker: BrokerId) {
        self.of.remove(&broker);
    }

    pub fn is_alive(&self, now_ms: i64, broker: BrokerId) -> bool {
        self.of.get(&broker).is_some_and(|session| now_ms - session.last_ms < self.timeout_ms)
    }

    pub fn is_heard(&self, broker: BrokerId) -> bool {
        self.of.get(&broker).is_some_and(|session| session.is_heard)
    }

    /// Ends the sessions of the silent, and says whose they were.
    pub fn take_silent(&mut self, now_ms: i64) -> Vec<BrokerId> {
        let silent: Vec<_> =
            self.of.keys().copied().filter(|broker| !self.is_alive(now_ms, *broker)).collect();
        silent.iter().for_each(|broker| self.end(*broker));
        silent
    }
}
