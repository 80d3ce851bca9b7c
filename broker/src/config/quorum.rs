//! `controller.quorum.*`: with whom this node forms the metadata quorum, and where it is reached for that.
//!
//! `controller.quorum.voters` names every voter with its id, `controller.quorum.bootstrap.servers` only addresses; either
//! may be the same in the files of all nodes. A file that names nobody else describes a quorum of one. Pure. Kafka:
//! QuorumConfig.

use std::fmt;
use std::time::Duration;

use super::ConfigError;
use super::listeners::Listener;
use super::properties::Properties;
use super::values::{list, number};

/// Where the controller listener of a node is reached.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Address {
    pub host: String,
    pub port: u16,
}

impl fmt::Display for Address {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(out, "[{}]:{}", self.host, self.port),
            false => write!(out, "{}:{}", self.host, self.port),
        }
    }
}

/// The quorum as the configuration knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumSettings {
    /// Every node that is to be a voter, with its id where the file gives one. Empty: this node alone.
    pub peers: Vec<(Option<i32>, Address)>,
    /// Where the quorum speaks here; `None` if no other node can take part.
    pub listener: Option<Listener>,
    /// `controller.quorum.fetch.timeout.ms`: silence of the leader after which a voter stands for election.
    pub leader_silence_max: Duration,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
}

impl QuorumSettings {
    /// For tests: a controller listener on any free port of this host.
    #[cfg(test)]
    pub fn anywhere() -> QuorumSettings {
        let (name, host) = (super::ListenerName("CONTROLLER".into()), "127.0.0.1".to_owned());
        let listener =
            Listener { name, host: host.clone(), port: 0, advertised_host: host, advertised_port: 0 };
        QuorumSettings {
            peers: Vec::new(),
            listener: Some(listener),
            leader_silence_max: Duration::from_secs(2),
            heartbeat_interval: Duration::from_secs(2),
        }
    }

    /// The address that other nodes are told; nobody can be told one without a listener.
    pub fn own_address(&self) -> Option<Address> {
        let listener = self.listener.as_ref()?;
        let port = if listener.advertised_port == 0 { listener.port } else { listener.advertised_port };
        Some(Address { host: listener.advertised_host.clone(), port })
    }

    /// Whether this node is to vote: the configuration names it. One that it does not name only learns.
    pub fn names_this_node(&self) -> bool {
        let own = self.own_address();
        self.peers.is_empty() || self.peers.iter().any(|(_, address)| Some(address) == own.as_ref())
    }
}

/// Reads the peers and finds this node among them.
pub fn settings(
    properties: &Properties,
    node_id: i32,
    mut listener: Option<Listener>,
) -> Result<QuorumSettings, ConfigError> {
    let mut peers = voters(properties)?;
    if let Some((_, own)) = peers.iter().find(|(id, _)| *id == Some(node_id)) {
        // The voters' list says how the others reach us, whatever the listener is bound to.
        if let Some(listener) = &mut listener {
            (listener.advertised_host, listener.advertised_port) = (own.host.clone(), own.port);
        }
    } else if let Some((id, address)) = peers.first() {
        let given = format!("{}@{address}", id.unwrap_or_default());
        let expected = format!("{node_id}@host:port among the voters, since node.id={node_id}");
        return Err(ConfigError::invalid("controller.quorum.voters", &given, expected));
    }
    if peers.is_empty() {
        let servers = list(properties, "controller.quorum.bootstrap.servers");
        let parse = |server: &String| Ok((None, address("controller.quorum.bootstrap.servers", server)?));
        peers = servers.iter().map(parse).collect::<Result<_, ConfigError>>()?;
    }
    if peers.len() > 1 && listener.is_none() {
        let why = format!(
            "{} nodes are to form the metadata quorum, and this one has no listener for it; name one of the listeners \
             in controller.listener.names",
            peers.len()
        );
        return Err(ConfigError::not_supported("controller.quorum", why));
    }
    let silence_ms = number(properties, "controller.quorum.fetch.timeout.ms", 2000, 100..=600_000)?;
    let interval_ms = number(properties, "broker.heartbeat.interval.ms", 2000, 10..=600_000)?;
    let mut settings = QuorumSettings {
        peers,
        listener,
        leader_silence_max: Duration::from_millis(silence_ms),
        heartbeat_interval: Duration::from_millis(interval_ms),
    };
    // Kafka's own file for one node names that node as its only peer.
    let own = settings.own_address();
    if settings.peers.len() == 1 && own.is_none_or(|own| own == settings.peers[0].1) {
        settings.peers.clear();
    }
    Ok(settings)
}

fn voters(properties: &Properties) -> Result<Vec<(Option<i32>, Address)>, ConfigError> {
    const KEY: &str = "controller.quorum.voters";
    let mut voters: Vec<(Option<i32>, Address)> = Vec::new();
    for voter in list(properties, KEY) {
        let invalid = || ConfigError::invalid(KEY, &voter, "id@host:port");
        let (id, rest) = voter.split_once('@').ok_or_else(invalid)?;
        let id: i32 = id.trim().parse().ok().filter(|id| *id >= 0).ok_or_else(invalid)?;
        if voters.iter().any(|(other, _)| *other == Some(id)) {
            return Err(ConfigError::invalid(KEY, &voter, "each node id once"));
        }
        voters.push((Some(id), address(KEY, rest)?));
    }
    Ok(voters)
}

fn address(key: &'static str, text: &str) -> Result<Address, ConfigError> {
    let invalid = || ConfigError::invalid(key, text, "host:port");
    let (host, port) = text.trim().rsplit_once(':').ok_or_else(invalid)?;
    let host = host.strip_prefix('[').and_then(|inner| inner.strip_suffix(']')).unwrap_or(host);
    let port = port.parse().map_err(|_| invalid())?;
    if host.is_empty() || port == 0 { Err(invalid()) } else { Ok(Address { host: host.to_owned(), port }) }
}

#[cfg(test)]
mod tests {
    use super::super::{BrokerConfig, properties};
    use super::*;

    fn load(text: &str) -> Result<QuorumSettings, ConfigError> {
        let common = "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n";
        let text = format!("{common}{text}");
        BrokerConfig::from_properties(properties::parse(&text), true, "box").map(|config| config.quorum)
    }

    #[test]
    fn voters_with_ids_say_how_this_node_is_reached() {
        let quorum =
            load("node.id=2\ncontroller.quorum.voters=1@a:9093,2@b.example:19093,3@[::1]:9093").unwrap();
        assert_eq!(quorum.peers.len(), 3);
        assert_eq!(quorum.own_address().unwrap().to_string(), "b.example:19093");
        assert_eq!(quorum.peers[2].1.to_string(), "[::1]:9093");
    }

    #[test]
    fn a_file_that_names_this_node_alone_describes_a_quorum_of_one() {
        for text in [
            "",
            "node.id=1\ncontroller.quorum.voters=1@localhost:9093",
            "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n\
             controller.quorum.bootstrap.servers=localhost:9093",
        ] {
            assert_eq!(load(text).unwrap().peers, [], "{text}");
        }
        assert_eq!(load("controller.quorum.bootstrap.servers=a:1,b:1,c:1").unwrap().peers.len(), 3);
        assert_eq!(load("controller.quorum.bootstrap.servers=elsewhere:9093").unwrap().peers.len(), 1);
    }

    #[test]
    fn mistakes_are_named() {
        for (text, words) in [
            ("node.id=3\ncontroller.quorum.voters=1@a:1,2@b:1", "3@host:port"),
            ("node.id=1\ncontroller.quorum.voters=1@a:1,1@b:1", "each node id once"),
            ("controller.quorum.voters=a:1", "id@host:port"),
            ("controller.quorum.bootstrap.servers=a", "host:port"),
        ] {
            let sentence = load(text).unwrap_err().to_string();
            assert!(sentence.contains(words), "{sentence}");
        }
    }
}
