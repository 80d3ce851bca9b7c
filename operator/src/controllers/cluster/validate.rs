//! The raw spec becomes a `ValidCluster`, or is refused in words. Pure.
//!
//! After this step nobody reads the raw spec. The CEL rules refuse most of it at the door; what matters
//! for safety is checked again, because the object may be older than the rule, and what CEL cannot see is
//! checked only here.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Resource, ResourceExt};

use super::build::CONTROLLER_PORT;
use crate::brokers::status::ADMIN_PORT;
use crate::crd::{Cluster, ClusterDeletionPolicy, Listener, ListenerType, Pool};

/// A spec that can be acted on.
#[derive(Clone, Debug)]
pub struct ValidCluster {
    /// Name of the Cluster.
    pub name: String,
    /// Its namespace.
    pub namespace: String,
    /// What makes the objects go when the Cluster goes.
    pub owner: OwnerReference,
    /// The brokers' image.
    pub image: String,
    /// Pools in order of their ids; at least one.
    pub pools: Vec<Pool>,
    /// Listeners in the order in which they were written.
    pub listeners: Vec<Listener>,
    /// Configuration that the user wrote.
    pub config: BTreeMap<String, String>,
    /// Restart brokers although topics with too few replicas are unavailable meanwhile.
    pub accept_unavailable: bool,
    /// What becomes of the volumes.
    pub deletion_policy: ClusterDeletionPolicy,
}

/// Longest names of a Cluster and a pool: the Service of one of its first ten brokers (cluster-pool-0-listener) has 63
/// characters then.
const NAME_MAX: usize = 32;
const POOL_NAME_MAX: usize = 12;
const SERVICE_NAME_MAX: usize = 63;
/// Keys that the operator writes itself.
const OWNED_KEYS: [&str; 12] = [
    "node.id",
    "broker.id",
    "process.roles",
    "cluster.id",
    "listeners",
    "advertised.listeners",
    "listener.security.protocol.map",
    "inter.broker.listener.name",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "admin.listeners",
];
/// Families of keys that the operator owns or that would weaken security when ignored.
const REFUSED_PREFIXES: [&str; 7] =
    ["controller.", "config.providers", "zookeeper.", "ssl.", "sasl.", "security.", "listener.name."];

/// Refuse or accept a Cluster.
pub fn validate(cluster: &Cluster) -> Result<ValidCluster, String> {
    let spec = &cluster.spec;
    let pools = pools(&spec.pools)?;
    listeners(&spec.listeners)?;
    for (key, value) in &spec.config {
        config_entry(key, value)?;
    }
    let name = cluster.name_any();
    if name.len() > NAME_MAX || name.contains('.') {
        return Err(format!("the name {name} is too long (at most {NAME_MAX}) or contains a dot"));
    }
    let valid = ValidCluster {
        name,
        namespace: cluster.namespace().unwrap_or_default(),
        owner: cluster.controller_owner_ref(&()).ok_or("the object has no uid")?,
        image: spec.image.clone(),
        pools,
        listeners: spec.listeners.clone(),
        config: spec.config.clone(),
        accept_unavailable: spec.rollout.as_ref().is_some_and(|rollout| rollout.accept_unavailable),
        deletion_policy: spec.deletion_policy,
    };
    service_names(&valid)?;
    Ok(valid)
}

/// The pools in order of their ids. Two brokers are no cluster: neither half of a quorum can go on alone.
fn pools(pools: &[Pool]) -> Result<Vec<Pool>, String> {
    let mut pools = pools.to_vec();
    pools.sort_by_key(|pool| pool.first_id);
    let brokers: i32 = pools.iter().map(|pool| pool.replicas).sum();
    if brokers < 1 || brokers == 2 {
        return Err(format!("spec.pools asks for {brokers} brokers; one or at least three are needed"));
    }
    if let Some(pool) = pools.iter().find(|pool| pool.name.len() > POOL_NAME_MAX || pool.replicas < 1) {
        return Err(format!("pool {} has no broker, or a name of more than {POOL_NAME_MAX}", pool.name));
    }
    for pair in pools.windows(2) {
        if pair[0].first_id + pair[0].replicas > pair[1].first_id || pair[0].name == pair[1].name {
            return Err(format!("pools {} and {} share a name or broker ids", pair[0].name, pair[1].name));
        }
    }
    Ok(pools)
}

/// Kubernetes takes Services with names of at most 63 characters.
fn service_names(cluster: &ValidCluster) -> Result<(), String> {
    let last = cluster.pools.iter().filter_map(|pool| cluster.members_of(pool).last());
    let names = last.flat_map(|member| {
        cluster.outside().map(move |listener| ValidCluster::listener_service(&member, listener))
    });
    match names.into_iter().find(|name| name.len() > SERVICE_NAME_MAX) {
        Some(name) => {
            Err(format!("the Service {name} would have a name of more than {SERVICE_NAME_MAX} characters"))
        }
        None => Ok(()),
    }
}

/// Why the brokers that exist cannot become what the spec says: some would be left behind with what only they hold.
///
/// The API server refuses a lower number by a rule. This is for specs that came in another way, or over volumes that a larger
/// Cluster of the same name has left: one lowered number would empty a pool in seconds.
pub fn leaves_behind<'a>(
    cluster: &ValidCluster,
    sets: impl IntoIterator<Item = &'a StatefulSet>,
    claims: &[PersistentVolumeClaim],
) -> Option<String> {
    const WHY: &str = "a broker must be drained before it goes, and that is not supported yet";
    let is_ours =
        |set: &&StatefulSet| set.owner_references().iter().any(|owner| owner.uid == cluster.owner.uid);
    for set in sets.into_iter().filter(is_ours) {
        let (name, brokers) = (set.name_any(), set.spec.as_ref()?.replicas.unwrap_or(1));
        let pool = cluster.pools.iter().find(|pool| cluster.stateful_set(pool) == name);
        let wanted = pool.map_or(0, |pool| pool.replicas);
        if wanted < brokers {
            return Some(format!("{name} has {brokers} brokers and {wanted} are wanted: {WHY}"));
        }
    }
    for pool in &cluster.pools {
        let prefix = format!("data-{}-", cluster.stateful_set(pool));
        let ordinal =
            |claim: &PersistentVolumeClaim| claim.name_any().strip_prefix(&prefix)?.parse::<i32>().ok();
        if let Some(beyond) =
            claims.iter().filter_map(ordinal).filter(|ordinal| *ordinal >= pool.replicas).max()
        {
            return Some(format!(
                "volume claim {prefix}{beyond} holds a broker of this Cluster, and pool {} asks for {} only: {WHY}",
                pool.name, pool.replicas
            ));
        }
    }
    None
}

fn listeners(listeners: &[Listener]) -> Result<(), String> {
    let internal = listeners.iter().filter(|listener| listener.type_ == ListenerType::Internal).count();
    if internal != 1 {
        return Err(format!("{internal} listeners are of type internal; exactly one must be"));
    }
    for (index, listener) in listeners.iter().enumerate() {
        if [ADMIN_PORT, CONTROLLER_PORT].contains(&listener.port) {
            return Err(format!(
                "listener {} uses port {}, which is the brokers' own",
                listener.name, listener.port
            ));
        }
        let twin = listeners
            .iter()
            .take(index)
            .find(|other| other.port == listener.port || other.name == listener.name);
        if let Some(twin) = twin {
            return Err(format!("listeners {} and {} share a name or a port", twin.name, listener.name));
        }
    }
    Ok(())
}

fn config_entry(key: &str, value: &str) -> Result<(), String> {
    let well_formed = key.starts_with(|c: char| c.is_ascii_lowercase())
        && key
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"._-".contains(&byte));
    if !well_formed {
        return Err(format!("spec.config: {key:?} is no config key"));
    }
    if value.contains(['\n', '\r', '\\']) {
        return Err(format!("spec.config.{key}: the value contains a line break or a backslash"));
    }
    let refused = OWNED_KEYS.contains(&key)
        || key == "authorizer.class.name"
        || REFUSED_PREFIXES.iter().any(|prefix| key.starts_with(prefix));
    if refused {
        return Err(format!("spec.config.{key} belongs to the operator or is not supported"));
    }
    Ok(())
}

#[cfg(test)]
pub mod tests {
    use serde_json::json;

    use super::*;

    /// A Cluster as the API server would return it.
    pub fn cluster(spec: serde_json::Value) -> Cluster {
        let mut whole = json!({ "image": "logspine:0.1.0", "pools": [{ "name": "main", "storage": { "size": "10Gi" } }] });
        for (key, value) in spec.as_object().unwrap() {
            whole[key] = value.clone();
        }
        serde_json::from_value(json!({
            "apiVersion": "logspine.dev/v1alpha1",
            "kind": "Cluster",
            "metadata": { "name": "events", "namespace": "shop", "uid": "u-1", "generation": 1 },
            "spec": whole
        }))
        .unwrap()
    }

    #[test]
    fn what_belongs_to_the_cluster_goes_with_it() {
        let valid = validate(&cluster(json!({}))).unwrap();
        assert_eq!((valid.owner.kind.as_str(), valid.owner.controller), ("Cluster", Some(true)));
    }

    #[test]
    fn brokers_are_never_left_behind() {
        let with = |replicas: i32| {
            let pool = json!({ "name": "main", "replicas": replicas, "storage": { "size": "1Gi" } });
            validate(&cluster(json!({ "pools": [pool] }))).unwrap()
        };
        let set = |name: &str, owner: &str| -> StatefulSet {
            let owner = json!({ "apiVersion": "v", "kind": "Cluster", "name": "events", "uid": owner });
            serde_json::from_value(json!({ "metadata": { "name": name, "ownerReferences": [owner] },
                "spec": { "replicas": 3, "selector": {}, "serviceName": "", "template": {} } }))
            .unwrap()
        };
        let claim = |name: &str| -> PersistentVolumeClaim {
            serde_json::from_value(json!({ "metadata": { "name": name } })).unwrap()
        };
        let main = [set("events-main", "u-1")];
        assert_eq!(leaves_behind(&with(3), &main, &[claim("data-events-main-2")]), None);
        assert_eq!(leaves_behind(&with(4), &main, &[]), None);
        assert_eq!(leaves_behind(&with(1), &[set("events-main", "deleted")], &[claim("data-other-5")]), None);
        assert!(leaves_behind(&with(1), &main, &[]).unwrap().contains("3 brokers and 1 are wanted"));
        assert!(leaves_behind(&with(3), &[set("events-gone", "u-1")], &[]).unwrap().contains("events-gone"));
        let kept = [claim("data-events-main-0"), claim("data-events-main-2")];
        assert!(leaves_behind(&with(1), &[], &kept).unwrap().contains("data-events-main-2"));
    }

    #[test]
    fn what_would_be_unsafe_is_refused_even_when_the_api_server_let_it_pass() {
        let pool = |name: &str, replicas: i32, first: i32| json!({ "name": name, "replicas": replicas, "firstId": first, "storage": { "size": "1Gi" } });
        let cases = [
            (json!({ "pools": [] }), "0 brokers"),
            (json!({ "pools": [pool("a", 2, 0)] }), "2 brokers"),
            (json!({ "pools": [pool("a", 3, 0), pool("b", 3, 2)] }), "broker ids"),
            (json!({ "pools": [pool("a", 3, 0), pool("a", 3, 9)] }), "share a name"),
            (json!({ "config": { "log.dirs": "/" } }), "belongs to the operator"),
            (json!({ "config": { "a": "1\nlog.dirs=/" } }), "line break"),
            (json!({ "config": { "a b": "1" } }), "no config key"),
            (json!({ "config": { "ssl.x": "1" } }), "not supported"),
            (json!({ "listeners": [] }), "0 listeners"),
            (json!({ "listeners": [{ "name": "a", "type": "internal", "port": 9644 }] }), "brokers' own"),
            (json!({ "listeners": [{ "name": "a", "type": "internal", "port": 9645 }] }), "brokers' own"),
            (
                json!({ "listeners": [
                    { "name": "a", "type": "internal", "port": 9092 },
                    { "name": "b", "type": "nodePort", "port": 9092 }
                ] }),
                "share a name or a port",
            ),
        ];
        for (spec, words) in cases {
            let refusal = validate(&cluster(spec)).unwrap_err();
            assert!(refusal.contains(words), "{refusal}");
        }
    }
}
