//! The NetworkPolicy: only brokers reach the port by which brokers agree on metadata.
//!
//! Clients reach the listeners of the spec, and everybody the admin port: the operator, Prometheus and the kubelet ask there.
//! It holds where the cluster's network enforces policies. A single broker has no controller port, and no policy.

use k8s_openapi::api::networking::v1::{
    NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort, NetworkPolicySpec,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::{ValidCluster, all_brokers, owned};
use crate::brokers::status::ADMIN_PORT;

pub(super) fn build(cluster: &ValidCluster) -> NetworkPolicy {
    let port = |port: i32| NetworkPolicyPort {
        port: Some(IntOrString::Int(port)),
        protocol: Some("TCP".into()),
        ..NetworkPolicyPort::default()
    };
    let open = cluster.listeners.iter().map(|listener| listener.port).chain([ADMIN_PORT]);
    let brokers =
        NetworkPolicyPeer { pod_selector: Some(all_brokers(cluster)), ..NetworkPolicyPeer::default() };
    NetworkPolicy {
        metadata: owned(cluster, cluster.network_policy()),
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(all_brokers(cluster)),
            policy_types: Some(vec!["Ingress".into()]),
            ingress: Some(vec![
                NetworkPolicyIngressRule { from: Some(vec![brokers]), ports: None },
                NetworkPolicyIngressRule { from: None, ports: Some(open.map(port).collect()) },
            ]),
            egress: None,
        }),
    }
}
