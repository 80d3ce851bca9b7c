//! A registered broker as the metadata knows it.

use std::collections::BTreeMap;

use logspine_protocol::types::{BrokerId, TopicId};
use serde::{Deserialize, Serialize};

use crate::metadata::features::Levels;

/// Where one listener of a broker is reached. `security_protocol` is Kafka's number (0 = PLAINTEXT).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub listener: String,
    pub host: String,
    pub port: u16,
    pub security_protocol: i16,
}

/// A registered broker.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Broker {
    pub id: BrokerId,
    /// Grows with every registration in the cluster; guards against a broker's earlier life.
    pub epoch: i64,
    /// Drawn anew by every broker process.
    pub incarnation_id: TopicId,
    pub endpoints: Vec<Endpoint>,
    pub rack: Option<String>,
    /// Away, or not ready yet: in no in-sync set with others, and the leader of nothing that another could lead.
    pub fenced: bool,
    /// About to stop: it hands over what it leads and is given nothing new.
    pub in_controlled_shutdown: bool,
    pub log_dirs: Vec<TopicId>,
    /// Which levels of each feature its version can work with; empty in registrations of the first version.
    pub features: BTreeMap<String, Levels>,
}

impl Broker {
    /// The endpoint of a listener, by its name.
    pub fn endpoint(&self, listener: &str) -> Option<&Endpoint> {
        self.endpoints.iter().find(|endpoint| endpoint.listener == listener)
    }

    /// Whether it may become a leader and join in-sync sets.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }
}
