//! The PodDisruptionBudget: what a node drain may take at once.
//!
//! One broker of the whole Cluster at a time, whatever its pool. A broker counts as there when it is ready, which is when its
//! replicas are in sync: the next eviction waits for that. A pod that cannot become ready may always be evicted, so that a
//! broken broker never blocks the drain of its node. With a single broker an eviction is a short outage and no loss; a
//! budget of zero would block every drain for good instead.

use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::{ValidCluster, all_brokers, owned};

pub(super) fn build(cluster: &ValidCluster) -> PodDisruptionBudget {
    PodDisruptionBudget {
        metadata: owned(cluster, cluster.disruption_budget()),
        spec: Some(PodDisruptionBudgetSpec {
            max_unavailable: Some(IntOrString::Int(1)),
            selector: Some(all_brokers(cluster)),
            unhealthy_pod_eviction_policy: Some("AlwaysAllow".into()),
            ..PodDisruptionBudgetSpec::default()
        }),
        ..PodDisruptionBudget::default()
    }
}
