//! The StatefulSet of a pool.
//!
//! `OnDelete`: only the operator restarts a broker, after asking the brokers. `Parallel`: after a full
//! outage all brokers must start together. Volumes outlive the set, and claims that exist are never changed.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{
    StatefulSet, StatefulSetPersistentVolumeClaimRetentionPolicy, StatefulSetSpec, StatefulSetUpdateStrategy,
};
use k8s_openapi::api::core::v1::{
    PersistentVolumeClaim, PersistentVolumeClaimSpec, VolumeResourceRequirements,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::api::ObjectMeta;
use serde_json::json;

use super::{Known, ValidCluster, Wanted, apply, labels, owned, pod};
use crate::crd::Pool;

pub(super) fn build(
    cluster: &ValidCluster,
    pool: &Pool,
    known: &Known,
    wanted: &BTreeMap<i32, Wanted>,
) -> StatefulSet {
    let claims = claim_templates(cluster, pool, known);
    StatefulSet {
        metadata: owned(cluster, cluster.stateful_set(pool)),
        spec: Some(StatefulSetSpec {
            replicas: Some(pool.replicas),
            service_name: Some(cluster.headless_service()),
            selector: LabelSelector {
                match_labels: Some(labels::selector(&cluster.name, &pool.name)),
                ..LabelSelector::default()
            },
            pod_management_policy: Some("Parallel".into()),
            update_strategy: Some(StatefulSetUpdateStrategy {
                type_: Some("OnDelete".into()),
                ..StatefulSetUpdateStrategy::default()
            }),
            persistent_volume_claim_retention_policy: Some(StatefulSetPersistentVolumeClaimRetentionPolicy {
                when_deleted: Some("Retain".into()),
                when_scaled: Some("Retain".into()),
            }),
            volume_claim_templates: Some(claims),
            template: pod::template(cluster, pool, known, wanted),
            ..StatefulSetSpec::default()
        }),
        ..StatefulSet::default()
    }
}

/// Claim templates cannot be changed. Where those that exist say something else, they are kept.
fn claim_templates(cluster: &ValidCluster, pool: &Pool, known: &Known) -> Vec<PersistentVolumeClaim> {
    let built = vec![claim_template(cluster, pool, &known.cluster_id)];
    match known.claim_templates.get(&cluster.stateful_set(pool)) {
        Some(existing) if !apply::contains(&json!(existing), &json!(built)) => existing.clone(),
        _ => built,
    }
}

/// The claim bears the cluster id, so that a recreated Cluster knows whose data a kept volume holds.
fn claim_template(cluster: &ValidCluster, pool: &Pool, cluster_id: &str) -> PersistentVolumeClaim {
    let size = Quantity(pool.storage.size.clone());
    PersistentVolumeClaim {
        metadata: ObjectMeta {
            name: Some("data".into()),
            labels: Some(labels::pool(&cluster.name, &pool.name)),
            annotations: Some(BTreeMap::from([(labels::CLUSTER_ID.into(), cluster_id.into())])),
            ..ObjectMeta::default()
        },
        spec: Some(PersistentVolumeClaimSpec {
            access_modes: Some(vec!["ReadWriteOnce".into()]),
            storage_class_name: pool.storage.class.clone(),
            resources: Some(VolumeResourceRequirements {
                requests: Some(BTreeMap::from([("storage".into(), size)])),
                ..VolumeResourceRequirements::default()
            }),
            ..PersistentVolumeClaimSpec::default()
        }),
        ..PersistentVolumeClaim::default()
    }
}
