//! The template of a pool's pods.
//!
//! Pods run as a stranger without rights: non-root, read-only root, no capabilities, no token. The brokers of a pool share
//! the template: what differs between them is in their files, and the annotations hold one hash for each.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    ConfigMapVolumeSource, LocalObjectReference, PodSecurityContext, PodSpec, PodTemplateSpec,
    SeccompProfile, TopologySpreadConstraint, Volume,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::api::ObjectMeta;

use super::container::container;
use super::{Known, ValidCluster, Wanted, all_brokers, by_ordinal, labels, pod_inputs};
use crate::crd::Pool;

/// The user and group of the image.
const USER: i64 = 65532;

pub(super) fn template(
    cluster: &ValidCluster,
    pool: &Pool,
    known: &Known,
    wanted: &BTreeMap<i32, Wanted>,
) -> PodTemplateSpec {
    let each = |value: fn(&Wanted) -> &str| by_ordinal(cluster, pool, wanted, value);
    let mut pod_labels = pool.labels.clone();
    pod_labels.extend(labels::pool(&cluster.name, &pool.name));
    let mut annotations = pool.annotations.clone();
    annotations.insert(labels::CONFIG_INPUTS.into(), each(|wanted| &wanted.config_inputs));
    annotations.insert(labels::POD_INPUTS.into(), pod_inputs(pool));
    annotations.insert(labels::CONFIG_FILE.into(), each(|wanted| &wanted.config_file));
    PodTemplateSpec {
        metadata: Some(ObjectMeta {
            labels: Some(pod_labels),
            annotations: Some(annotations),
            ..ObjectMeta::default()
        }),
        spec: Some(pod_spec(cluster, pool, known)),
    }
}

fn pod_spec(cluster: &ValidCluster, pool: &Pool, known: &Known) -> PodSpec {
    let secret = |name: &String| LocalObjectReference { name: name.clone() };
    PodSpec {
        service_account_name: Some(cluster.service_account()),
        automount_service_account_token: Some(false),
        enable_service_links: Some(false),
        termination_grace_period_seconds: Some(pool.termination_grace_period_seconds),
        security_context: Some(PodSecurityContext {
            run_as_non_root: Some(true),
            run_as_user: Some(USER),
            run_as_group: Some(USER),
            fs_group: Some(USER),
            fs_group_change_policy: Some("OnRootMismatch".into()),
            seccomp_profile: Some(SeccompProfile {
                type_: "RuntimeDefault".into(),
                ..SeccompProfile::default()
            }),
            ..PodSecurityContext::default()
        }),
        containers: vec![container(cluster, pool, known)],
        volumes: Some(vec![Volume {
            name: "config".into(),
            config_map: Some(ConfigMapVolumeSource {
                name: cluster.config_map(),
                ..ConfigMapVolumeSource::default()
            }),
            ..Volume::default()
        }]),
        node_selector: non_empty_map(&pool.node_selector),
        tolerations: non_empty(&pool.tolerations),
        affinity: pool.affinity.clone(),
        topology_spread_constraints: non_empty(&spread(cluster, pool)),
        priority_class_name: pool.priority_class_name.clone(),
        image_pull_secrets: non_empty(&pool.image_pull_secrets.iter().map(secret).collect::<Vec<_>>()),
        ..PodSpec::default()
    }
}

/// Brokers spread over zones and nodes as far as possible, unless the spec says something else.
///
/// Without a selector a constraint would count nothing; the pool's own pods are meant.
fn spread(cluster: &ValidCluster, pool: &Pool) -> Vec<TopologySpreadConstraint> {
    if pool.topology_spread_constraints.is_empty() && !cluster.is_single() {
        let evenly = |topology_key: &str| TopologySpreadConstraint {
            max_skew: 1,
            topology_key: topology_key.into(),
            when_unsatisfiable: "ScheduleAnyway".into(),
            label_selector: Some(all_brokers(cluster)),
            ..TopologySpreadConstraint::default()
        };
        return ["topology.kubernetes.io/zone", "kubernetes.io/hostname"].map(evenly).into();
    }
    let own = LabelSelector {
        match_labels: Some(labels::selector(&cluster.name, &pool.name)),
        ..LabelSelector::default()
    };
    let mut constraints = pool.topology_spread_constraints.clone();
    for constraint in &mut constraints {
        constraint.label_selector.get_or_insert_with(|| own.clone());
    }
    constraints
}

fn non_empty<T: Clone>(list: &[T]) -> Option<Vec<T>> {
    (!list.is_empty()).then(|| list.to_vec())
}

fn non_empty_map(map: &BTreeMap<String, String>) -> Option<BTreeMap<String, String>> {
    (!map.is_empty()).then(|| map.clone())
}
