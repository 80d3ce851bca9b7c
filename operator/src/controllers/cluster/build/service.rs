//! The Services: a DNS name per pod, one address to bootstrap from, and one per broker and outside listener.
//!
//! The headless Service publishes addresses of pods that are not ready, because brokers must find each
//! other before any of them is. The bootstrap Service lists ready ones only. Each broker has a node port of its own, which
//! answers on every node, so that a client may bootstrap from any of them; the advertised address is the broker's own node.

use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::super::names::Member;
use super::{ValidCluster, labels, owned};
use crate::brokers::status::ADMIN_PORT;
use crate::crd::Listener;

/// Label of a Service that belongs to one listener.
pub const LISTENER: &str = "logspine.dev/listener";

pub(super) fn build(cluster: &ValidCluster) -> Vec<Service> {
    let mut services = vec![headless(cluster), bootstrap(cluster)];
    for member in cluster.members() {
        services.extend(cluster.outside().map(|listener| node_port(cluster, &member, listener)));
    }
    services
}

fn headless(cluster: &ValidCluster) -> Service {
    let mut ports: Vec<ServicePort> = cluster.listeners.iter().map(port).collect();
    ports.push(ServicePort {
        name: Some("admin".into()),
        port: ADMIN_PORT,
        target_port: Some(IntOrString::Int(ADMIN_PORT)),
        protocol: Some("TCP".into()),
        ..ServicePort::default()
    });
    Service {
        metadata: owned(cluster, cluster.headless_service()),
        spec: Some(ServiceSpec {
            cluster_ip: Some("None".into()),
            publish_not_ready_addresses: Some(true),
            selector: Some(labels::brokers(&cluster.name)),
            ports: Some(ports),
            ..ServiceSpec::default()
        }),
        ..Service::default()
    }
}

fn bootstrap(cluster: &ValidCluster) -> Service {
    Service {
        metadata: owned(cluster, cluster.bootstrap_service()),
        spec: Some(ServiceSpec {
            type_: Some("ClusterIP".into()),
            selector: Some(labels::brokers(&cluster.name)),
            ports: Some(vec![port(cluster.internal())]),
            ..ServiceSpec::default()
        }),
        ..Service::default()
    }
}

/// The port of the nodes that the spec asks for: the first broker has the one that is written there, the others count on from
/// it as their ids do.
pub fn asked_node_port(cluster: &ValidCluster, member: &Member, listener: &Listener) -> Option<i32> {
    listener.node_port.map(|first| first + member.id - cluster.pools[0].first_id)
}

fn node_port(cluster: &ValidCluster, member: &Member, listener: &Listener) -> Service {
    let mut metadata = owned(cluster, ValidCluster::listener_service(member, listener));
    metadata.labels.get_or_insert_default().insert(LISTENER.into(), listener.name.clone());
    let mut selector = labels::brokers(&cluster.name);
    selector.insert("statefulset.kubernetes.io/pod-name".into(), member.pod.clone());
    let node_port = asked_node_port(cluster, member, listener);
    Service {
        metadata,
        spec: Some(ServiceSpec {
            type_: Some("NodePort".into()),
            publish_not_ready_addresses: Some(true),
            selector: Some(selector),
            ports: Some(vec![ServicePort { node_port, ..port(listener) }]),
            ..ServiceSpec::default()
        }),
        ..Service::default()
    }
}

fn port(listener: &Listener) -> ServicePort {
    ServicePort {
        name: Some(listener.name.clone()),
        port: listener.port,
        target_port: Some(IntOrString::Int(listener.port)),
        protocol: Some("TCP".into()),
        ..ServicePort::default()
    }
}
