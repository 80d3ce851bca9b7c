//! The broker's container: its arguments, environment, ports and probes.
//!
//! The startup probe asks whether the process lives, not whether it is ready: a recovery of hours must not be killed.
//! Readiness is the broker's own word: registered, not fenced, and every replica in sync.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    Capabilities, Container, ContainerPort, EnvVar, EnvVarSource, HTTPGetAction, ObjectFieldSelector, Probe,
    ResourceRequirements, SecurityContext, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::config_map::DATA_MOUNT;
use super::{CONTROLLER_PORT, FILE_NAME, Known, ValidCluster, advertised_listeners};
use crate::brokers::status::ADMIN_PORT;
use crate::crd::Pool;

/// Name of the broker's container.
pub const CONTAINER: &str = "broker";
const CONFIG_MOUNT: &str = "/etc/logspine";
/// The environment variable with the zone of the broker's node; empty where Kubernetes does not tell pods (before 1.35).
const ZONE: &str = "ZONE";

pub(super) fn container(cluster: &ValidCluster, pool: &Pool, known: &Known) -> Container {
    let mount = |name: &str, path: &str, read_only: Option<bool>| VolumeMount {
        name: name.into(),
        mount_path: path.into(),
        read_only,
        ..VolumeMount::default()
    };
    Container {
        name: CONTAINER.into(),
        image: Some(cluster.image.clone()),
        args: Some(arguments(cluster, known)),
        env: Some(environment(cluster)),
        ports: Some(ports(cluster)),
        resources: resources(pool),
        volume_mounts: Some(vec![mount("data", DATA_MOUNT, None), mount("config", CONFIG_MOUNT, Some(true))]),
        security_context: Some(SecurityContext {
            allow_privilege_escalation: Some(false),
            read_only_root_filesystem: Some(true),
            capabilities: Some(Capabilities { drop: Some(vec!["ALL".into()]), ..Capabilities::default() }),
            ..SecurityContext::default()
        }),
        // The admin endpoint answers before recovery begins; ten minutes cover a node that is starved.
        startup_probe: Some(probe("/livez", 1, 600)),
        // Three minutes of silence: a process that long without an answer is stuck, not busy.
        liveness_probe: Some(probe("/livez", 10, 18)),
        readiness_probe: Some(probe("/readyz", 2, 2)),
        ..Container::default()
    }
}

fn ports(cluster: &ValidCluster) -> Vec<ContainerPort> {
    let port = |name: &str, port: i32| ContainerPort {
        name: Some(name.into()),
        container_port: port,
        protocol: Some("TCP".into()),
        ..ContainerPort::default()
    };
    let mut ports: Vec<ContainerPort> =
        cluster.listeners.iter().map(|listener| port(&listener.name, listener.port)).collect();
    ports.push(port("admin", ADMIN_PORT));
    ports.extend((!cluster.is_single()).then(|| port("controller", CONTROLLER_PORT)));
    ports
}

/// Of several brokers each reads the file that is named after its pod.
fn arguments(cluster: &ValidCluster, known: &Known) -> Vec<String> {
    let file = if cluster.is_single() { FILE_NAME } else { "$(POD_NAME).properties" };
    let mut arguments = ["broker", "--config", &format!("{CONFIG_MOUNT}/{file}"), "--log-format", "json"]
        .map(str::to_owned)
        .to_vec();
    if cluster.is_single() {
        let advertised = advertised_listeners(cluster, &cluster.members()[0], &known.node_ports);
        let advertised = advertised.expect("a set is built when every port is known");
        arguments.extend(["--override".into(), format!("advertised.listeners={advertised}")]);
    }
    arguments
}

fn environment(cluster: &ValidCluster) -> Vec<EnvVar> {
    let mut variables = vec![
        field("POD_NAME", "metadata.name"),
        field("POD_NAMESPACE", "metadata.namespace"),
        field("HOST_IP", "status.hostIP"),
    ];
    let zone = || field(ZONE, "metadata.labels['topology.kubernetes.io/zone']");
    variables.extend((!cluster.is_single()).then(zone));
    variables
}

fn probe(path: &str, period_seconds: i32, failure_threshold: i32) -> Probe {
    Probe {
        http_get: Some(HTTPGetAction {
            path: Some(path.into()),
            port: IntOrString::Int(ADMIN_PORT),
            ..HTTPGetAction::default()
        }),
        period_seconds: Some(period_seconds),
        timeout_seconds: Some(5),
        failure_threshold: Some(failure_threshold),
        ..Probe::default()
    }
}

fn field(name: &str, path: &str) -> EnvVar {
    EnvVar {
        name: name.into(),
        value_from: Some(EnvVarSource {
            field_ref: Some(ObjectFieldSelector {
                field_path: path.into(),
                ..ObjectFieldSelector::default()
            }),
            ..EnvVarSource::default()
        }),
        ..EnvVar::default()
    }
}

fn resources(pool: &Pool) -> Option<ResourceRequirements> {
    let amounts = |map: &BTreeMap<String, IntOrString>| {
        let quantity = |amount: &IntOrString| match amount {
            IntOrString::Int(number) => Quantity(number.to_string()),
            IntOrString::String(text) => Quantity(text.clone()),
        };
        (!map.is_empty()).then(|| map.iter().map(|(name, amount)| (name.clone(), quantity(amount))).collect())
    };
    let wanted = &pool.resources;
    (!wanted.is_empty()).then(|| ResourceRequirements {
        requests: amounts(&wanted.requests),
        limits: amounts(&wanted.limits),
        ..ResourceRequirements::default()
    })
}
