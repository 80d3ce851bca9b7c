//! The ConfigMap with the brokers' configuration in Kafka's own format.
//!
//! A single broker has one file, `server.properties`, and gets its addresses as `--override` arguments. Several have one
//! file each, named after the pod: it says who the broker is and where it is reached; what only the kubelet knows comes from
//! the environment, by Kafka's own `config.providers`. Keys are written in order, so that equal input gives equal
//! bytes: the broker reports a hash of them, and the operator compares.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use k8s_openapi::api::core::v1::ConfigMap;

use super::super::names::Member;
use super::{CONTROLLER_PORT, ValidCluster, owned};
use crate::brokers::status::ADMIN_PORT;
use crate::crd::Listener;

/// Name of a single broker's file in the ConfigMap and in the container.
pub const FILE_NAME: &str = "server.properties";
/// Where the volume is mounted.
pub(super) const DATA_MOUNT: &str = "/data";
/// The brokers' directory inside the volume: a fresh file system may hold `lost+found` at its root.
const LOG_DIR: &str = "/data/log";
/// The listener by which brokers agree on metadata.
const CONTROLLER: &str = "CONTROLLER";

pub(super) fn build(cluster: &ValidCluster, files: BTreeMap<String, String>) -> ConfigMap {
    ConfigMap { metadata: owned(cluster, cluster.config_map()), data: Some(files), ..ConfigMap::default() }
}

/// Name of the file of this broker.
pub(super) fn file_name(cluster: &ValidCluster, member: &Member) -> String {
    match cluster.is_single() {
        true => FILE_NAME.into(),
        false => format!("{}.properties", member.pod),
    }
}

/// The whole file of one broker.
pub(super) fn render(
    cluster: &ValidCluster,
    member: &Member,
    cluster_id: &str,
    quorum: Option<&Quorum>,
) -> String {
    let each =
        |text: &dyn Fn(&Listener) -> String| cluster.listeners.iter().map(text).collect::<Vec<_>>().join(",");
    let name = |listener: &Listener| listener.name.to_uppercase();
    let (own_listener, own_protocol) = match quorum {
        Some(_) => (format!(",{CONTROLLER}://0.0.0.0:{CONTROLLER_PORT}"), format!(",{CONTROLLER}:PLAINTEXT")),
        None => Default::default(),
    };
    let owned = [
        ("process.roles", "broker,controller".to_owned()),
        ("node.id", member.id.to_string()),
        ("cluster.id", cluster_id.to_owned()),
        ("log.dirs", LOG_DIR.to_owned()),
        (
            "listeners",
            each(&|listener| format!("{}://0.0.0.0:{}", name(listener), listener.port)) + &own_listener,
        ),
        (
            "listener.security.protocol.map",
            each(&|listener| format!("{}:PLAINTEXT", name(listener))) + &own_protocol,
        ),
        ("inter.broker.listener.name", name(cluster.internal())),
        ("admin.listeners", format!("http://0.0.0.0:{ADMIN_PORT}")),
    ];
    let mut file = String::from("# Written by the Logspine operator; changes are overwritten.\n");
    let mut quorum = quorum.map(Quorum::entries).unwrap_or_default();
    quorum.retain(|(key, _)| !cluster.config.contains_key(*key));
    for (key, value) in owned.into_iter().chain(quorum) {
        let _ = writeln!(file, "{key}={value}");
    }
    for (key, value) in &cluster.config {
        let _ = writeln!(file, "{key}={value}");
    }
    file
}

/// What a broker must know beside its own settings to be one of several.
pub(super) struct Quorum {
    /// Kafka's `advertised.listeners` without the controller's.
    pub advertised: String,
    /// The name by which this broker's pod is found.
    pub host: String,
    /// Names of the first voters' pods.
    pub voters: Vec<String>,
}

impl Quorum {
    fn entries(&self) -> Vec<(&'static str, String)> {
        let controller = |host: &String| format!("{host}:{CONTROLLER_PORT}");
        let voters = self.voters.iter().map(controller).collect::<Vec<_>>().join(",");
        let mut entries = vec![
            (
                "advertised.listeners",
                format!("{},{CONTROLLER}://{}", self.advertised, controller(&self.host)),
            ),
            ("controller.listener.names", CONTROLLER.to_owned()),
            ("controller.quorum.bootstrap.servers", voters),
            ("broker.rack", "${env:ZONE}".to_owned()),
            ("config.providers", "env".to_owned()),
            (
                "config.providers.env.class",
                "org.apache.kafka.common.config.provider.EnvVarConfigProvider".to_owned(),
            ),
        ];
        entries.extend(DURABLE.map(|(key, value)| (key, value.to_string())));
        entries
    }
}

/// Copies of each partition from three brokers on: one may go, and what was acknowledged is still kept twice.
pub const REPLICATION_FACTOR: i32 = 3;
const MIN_IN_SYNC: i32 = 2;

/// Defaults of a cluster that replicates.
const DURABLE: [(&str, i32); 5] = [
    ("default.replication.factor", REPLICATION_FACTOR),
    ("min.insync.replicas", MIN_IN_SYNC),
    ("offsets.topic.replication.factor", REPLICATION_FACTOR),
    ("transaction.state.log.replication.factor", REPLICATION_FACTOR),
    ("transaction.state.log.min.isr", MIN_IN_SYNC),
];
