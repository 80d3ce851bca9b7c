//! From a valid Cluster to the objects that make it: pure functions, one file per kind.
//!
//! A builder holds no client and reads no clock; the same input gives the same bytes, which is what makes
//! "write only what differs" possible. `testdata/` holds the manifests of a few clusters.

mod config_map;
mod container;
mod disruption_budget;
mod network_policy;
mod pod;
mod service;
mod service_account;
mod stateful_set;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::api::ObjectMeta;

use self::config_map::Quorum;
use super::names::Member;
use super::validate::ValidCluster;
use crate::crd::{Listener, ListenerType, Pool};
use crate::kube::{apply, labels};

pub use config_map::{FILE_NAME, REPLICATION_FACTOR};
pub use container::CONTAINER;
pub use service::asked_node_port;

/// Port by which brokers agree on metadata, where there are several.
pub const CONTROLLER_PORT: i32 = 9645;

/// Everything that a Cluster consists of, in the order in which it is applied.
#[derive(Clone, Debug)]
pub struct Manifests {
    /// Identity of the pods; without any right.
    pub service_account: ServiceAccount,
    /// The brokers' configuration files.
    pub config_map: ConfigMap,
    /// Headless, bootstrap and one per broker and outside listener.
    pub services: Vec<Service>,
    /// Who reaches which port; absent with a single broker.
    pub network_policy: Option<NetworkPolicy>,
    /// What a node drain may take at once.
    pub disruption_budget: PodDisruptionBudget,
    /// The brokers, one set for each pool; none until every advertised port is known.
    pub stateful_sets: Vec<StatefulSet>,
    /// What each broker's pod must carry to be up to date, by the broker's id.
    pub wanted: BTreeMap<i32, Wanted>,
}

/// What a pod must carry to be up to date. Hashes of what the *user* wrote: an upgrade of the operator
/// that renders something differently restarts nobody.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Wanted {
    /// The image.
    pub image: String,
    /// Hash of configuration and listeners.
    pub config_inputs: String,
    /// Hash of the pod settings.
    pub pod_inputs: String,
    /// Hash of the rendered file, as the broker reports it.
    pub config_file: String,
}

/// What is known beside the spec.
#[derive(Clone, Debug, Default)]
pub struct Known {
    /// Kafka's cluster id.
    pub cluster_id: String,
    /// Ids of the brokers that vote in the metadata quorum.
    pub voters: Vec<i32>,
    /// Ports that Kubernetes has given to the Services of outside listeners, by Service.
    pub node_ports: BTreeMap<String, i32>,
    /// Volume claim templates of the StatefulSets that exist, by set: they cannot be changed.
    pub claim_templates: BTreeMap<String, Vec<PersistentVolumeClaim>>,
}

/// Build every object.
pub fn build(cluster: &ValidCluster, known: &Known) -> Manifests {
    let members = cluster.members();
    let (mut files, mut wanted) = (BTreeMap::new(), BTreeMap::new());
    let mut is_reachable = true;
    for member in &members {
        let advertised = advertised_listeners(cluster, member, &known.node_ports);
        is_reachable &= advertised.is_some();
        let quorum = quorum(cluster, member, &members, known, advertised.clone().unwrap_or_default());
        let file = config_map::render(cluster, member, &known.cluster_id, quorum.as_ref());
        let votes = known.voters.contains(&member.id);
        let config_inputs = match cluster.is_single() {
            true => apply::hash_json(&(&cluster.config, &cluster.listeners, &advertised)),
            false => apply::hash_json(&(&cluster.config, &cluster.listeners, &advertised, votes)),
        };
        let of_broker = Wanted {
            image: cluster.image.clone(),
            config_inputs,
            pod_inputs: pod_inputs(cluster.pool_of(member)),
            config_file: apply::hash(file.as_bytes()),
        };
        wanted.insert(member.id, of_broker);
        files.insert(config_map::file_name(cluster, member), file);
    }
    let set = |pool: &Pool| stateful_set::build(cluster, pool, known, &wanted);
    let stateful_sets = if is_reachable { cluster.pools.iter().map(set).collect() } else { Vec::new() };
    Manifests {
        service_account: service_account::build(cluster),
        config_map: config_map::build(cluster, files),
        services: service::build(cluster),
        network_policy: (!cluster.is_single()).then(|| network_policy::build(cluster)),
        disruption_budget: disruption_budget::build(cluster),
        stateful_sets,
        wanted,
    }
}

/// Hash of the settings that only a new pod can take up. Replicas and storage are not among them.
fn pod_inputs(pool: &Pool) -> String {
    apply::hash_json(&(
        &pool.resources,
        &pool.node_selector,
        &pool.tolerations,
        &pool.affinity,
        &pool.topology_spread_constraints,
        &pool.priority_class_name,
        &pool.image_pull_secrets,
        &pool.labels,
        &pool.annotations,
        &pool.termination_grace_period_seconds,
    ))
}

/// The brokers of a pool share one template, so its annotations hold a value for each, in order of their ordinals.
fn by_ordinal(
    cluster: &ValidCluster,
    pool: &Pool,
    wanted: &BTreeMap<i32, Wanted>,
    value: fn(&Wanted) -> &str,
) -> String {
    cluster.members_of(pool).map(|member| value(&wanted[&member.id])).collect::<Vec<_>>().join(",")
}

/// The value that `by_ordinal` wrote for this broker; empty when its pod is older than the broker's place.
pub fn of_ordinal(values: &str, ordinal: i32) -> &str {
    usize::try_from(ordinal).ok().and_then(|ordinal| values.split(',').nth(ordinal)).unwrap_or_default()
}

/// What one of several brokers must know of the others; nothing for a single one.
fn quorum(
    cluster: &ValidCluster,
    member: &Member,
    members: &[Member],
    known: &Known,
    advertised: String,
) -> Option<Quorum> {
    let voters = members.iter().filter(|other| known.voters.contains(&other.id));
    (!cluster.is_single()).then(|| Quorum {
        advertised,
        host: cluster.host(member),
        voters: voters.map(|voter| cluster.host(voter)).collect(),
    })
}

/// Kafka's `advertised.listeners` of one broker. `None` while the port of an outside listener is not known.
///
/// A single broker gets it as an argument, in which the kubelet fills in the pod's and the node's address; several find it
/// in their files, with the node's address from the environment.
fn advertised_listeners(
    cluster: &ValidCluster,
    member: &Member,
    node_ports: &BTreeMap<String, i32>,
) -> Option<String> {
    let (host, node) = match cluster.is_single() {
        true => (format!("$(POD_NAME).{}.$(POD_NAMESPACE).svc", cluster.headless_service()), "$(HOST_IP)"),
        false => (cluster.host(member), "${env:HOST_IP}"),
    };
    let one = |listener: &Listener| {
        let name = listener.name.to_uppercase();
        match listener.type_ {
            ListenerType::Internal => Some(format!("{name}://{host}:{}", listener.port)),
            ListenerType::NodePort => {
                let service = ValidCluster::listener_service(member, listener);
                let asked = asked_node_port(cluster, member, listener);
                Some(format!("{name}://{node}:{}", asked.or_else(|| node_ports.get(&service).copied())?))
            }
        }
    };
    Some(cluster.listeners.iter().map(one).collect::<Option<Vec<_>>>()?.join(","))
}

/// What selects every broker of the Cluster.
fn all_brokers(cluster: &ValidCluster) -> LabelSelector {
    LabelSelector { match_labels: Some(labels::brokers(&cluster.name)), ..LabelSelector::default() }
}

/// Metadata of an object that goes when the Cluster goes.
fn owned(cluster: &ValidCluster, name: String) -> ObjectMeta {
    ObjectMeta {
        name: Some(name),
        namespace: Some(cluster.namespace.clone()),
        labels: Some(labels::cluster(&cluster.name)),
        owner_references: Some(vec![cluster.owner.clone()]),
        ..ObjectMeta::default()
    }
}
