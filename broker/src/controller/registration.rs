//! How this broker presents itself to the cluster: its listeners as clients reach them, its rack, its directory.

use logspine_cluster::metadata::{Endpoint, RegisterBroker, supported_features};
use logspine_protocol::types::BrokerId;

use super::StartError;
use crate::config::{BrokerConfig, Listener};
use crate::identity::{self, Identity};

/// Kafka's number of the PLAINTEXT protocol, the only one served.
const PLAINTEXT: i16 = 0;

/// The same for the whole life of a process, however often it is said.
pub struct Registration(RegisterBroker);

impl Registration {
    /// `previous_broker_epoch`: the epoch that the process before wrote down when it stopped cleanly.
    pub fn new(
        config: &BrokerConfig,
        identity: &Identity,
        previous_broker_epoch: Option<i64>,
    ) -> Result<Registration, StartError> {
        let incarnation_id = identity::random_id().map_err(StartError::Random)?;
        Ok(Registration(RegisterBroker {
            broker_id: BrokerId(identity.node_id),
            incarnation_id,
            endpoints: config.listeners.iter().map(endpoint).collect(),
            rack: config.rack.clone(),
            log_dirs: vec![identity.directory_id],
            previous_broker_epoch: previous_broker_epoch.unwrap_or(-1),
            features: supported_features(),
        }))
    }

    pub fn request(&self) -> RegisterBroker {
        self.0.clone()
    }
}

fn endpoint(listener: &Listener) -> Endpoint {
    Endpoint {
        listener: listener.name.to_string(),
        host: listener.advertised_host.clone(),
        port: if listener.advertised_port == 0 { listener.port } else { listener.advertised_port },
        security_protocol: PLAINTEXT,
    }
}

#[cfg(test)]
mod tests {
    use logspine_protocol::types::TopicId;

    use super::*;
    use crate::config::{BrokerConfig, properties};

    #[test]
    fn clients_are_told_the_advertised_address_of_each_listener() {
        let text = "listeners=IN://0.0.0.0:9092,OUT://:9094\n\
                    advertised.listeners=IN://b0.internal:9092,OUT://203.0.113.9:30094\n\
                    listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT\n\
                    broker.rack=a\n";
        let config = BrokerConfig::from_properties(properties::parse(text), true, "box").unwrap();
        let directory_id = TopicId([2; 16]);
        let identity = Identity::new("c", 0, directory_id);
        let registration = Registration::new(&config, &identity, None).unwrap().request();
        let told: Vec<_> =
            registration.endpoints.iter().map(|e| (e.listener.as_str(), e.host.as_str(), e.port)).collect();
        assert_eq!(told, [("IN", "b0.internal", 9092), ("OUT", "203.0.113.9", 30094)]);
        assert_eq!(registration.rack.as_deref(), Some("a"));
        assert_eq!(registration.log_dirs, [directory_id]);
    }
}
