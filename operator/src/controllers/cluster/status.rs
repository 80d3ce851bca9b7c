//! One value that says what was found and done. Pure; `mod.rs` writes it, and only when it differs.
//!
//! Nothing in it changes without a cause in the cluster. What holds, and why, is judged in `verdicts`.

mod verdicts;

use k8s_openapi::api::core::v1::Service;
use k8s_openapi::jiff::Timestamp;

use self::verdicts::{paused, verdicts};
use super::build;
use super::gather::Found;
use super::names::Member;
use super::operations::Operated;
use super::rollout::Broker;
use super::validate::ValidCluster;
use crate::brokers::BrokerReport;
use crate::crd::{
    BrokerState, BrokerStatus, CLUSTER_CONDITIONS, Cluster, ClusterStatus, Listener, ListenerStatus,
    ListenerType,
};
use crate::kube::conditions::{self, Verdict};

/// What a pass knows at its end.
pub struct Seen<'a> {
    /// The object as it was read.
    pub cluster: &'a Cluster,
    /// Its spec.
    pub valid: &'a ValidCluster,
    /// What was gathered.
    pub found: &'a Found,
    /// The brokers as the rollout saw them.
    pub brokers: &'a [Broker],
    /// Kafka's cluster id.
    pub cluster_id: &'a str,
    /// What was done to brokers.
    pub operated: &'a Operated,
    /// The clock.
    pub now: Timestamp,
}

/// The status of a Cluster whose spec is valid.
pub fn status(seen: &Seen<'_>) -> ClusterStatus {
    let before = seen.cluster.status.clone().unwrap_or_default();
    let ready = seen.brokers.iter().filter(|broker| broker.ready).count();
    let reports = || seen.found.pods.iter().filter_map(|pod| pod.report.as_ref());
    ClusterStatus {
        observed_generation: seen.cluster.metadata.generation,
        conditions: conditions::merge(
            &CLUSTER_CONDITIONS,
            &before.conditions,
            seen.now,
            seen.cluster.metadata.generation,
            &verdicts(seen, &before),
        ),
        cluster_id: (!seen.cluster_id.is_empty()).then(|| seen.cluster_id.into()),
        voters: before.voters,
        ready_brokers: Some(format!("{ready}/{}", seen.valid.size())),
        version: reports()
            .map(|report| report.version.clone())
            .find(|version| !version.is_empty())
            .or(before.version),
        health: health(reports()).or(before.health),
        controller_id: seen.found.answer().and_then(|cluster| cluster.controller_id).or(before.controller_id),
        brokers: seen.valid.members().into_iter().map(|member| broker(seen, member)).collect(),
        listeners: listeners(seen),
        restart: seen.operated.restart.clone(),
    }
}

/// The status of a Cluster that cannot be acted on: what was known stays, the reason is new.
pub fn refused(cluster: &Cluster, reason: &'static str, words: &str, now: Timestamp) -> ClusterStatus {
    let mut status = cluster.status.clone().unwrap_or_default();
    let verdicts = [
        ("Ready", Verdict::no(reason, words)),
        ("Degraded", Verdict::yes(reason, words)),
        ("Progressing", Verdict::no(reason, words)),
        ("Paused", paused(cluster)),
    ];
    status.observed_generation = cluster.metadata.generation;
    status.conditions = conditions::merge(
        &CLUSTER_CONDITIONS,
        &status.conditions,
        now,
        cluster.metadata.generation,
        &verdicts,
    );
    status
}

/// The status that records a new cluster id or new voters, before anything else happens.
pub fn with_identity(cluster: &Cluster, cluster_id: &str, voters: Vec<i32>, now: Timestamp) -> ClusterStatus {
    let mut status = cluster.status.clone().unwrap_or_default();
    status.voters = voters;
    if status.cluster_id.is_some() {
        return status;
    }
    let creating = "the cluster id is recorded, objects come next";
    let verdicts =
        [("Ready", Verdict::no("Creating", creating)), ("Progressing", Verdict::yes("Creating", creating))];
    status.cluster_id = Some(cluster_id.into());
    status.conditions = conditions::merge(
        &CLUSTER_CONDITIONS,
        &status.conditions,
        now,
        cluster.metadata.generation,
        &verdicts,
    );
    status
}

/// Whether the Cluster has ever served clients.
pub fn has_served(cluster: &Cluster) -> bool {
    cluster.status.as_ref().is_some_and(verdicts::was_ever_available)
}

fn health<'a>(reports: impl Iterator<Item = &'a BrokerReport>) -> Option<String> {
    let mut reports = reports.peekable();
    reports.peek()?;
    let (offline, under) = reports
        .fold((0, 0), |(offline, under), report| (offline.max(report.offline), under + report.under_min_isr));
    Some(match (offline, under) {
        (0, 0) => "ok".into(),
        (offline, 0) => format!("{offline} offline"),
        (0, under) => format!("{under} under min ISR"),
        (offline, under) => format!("{offline} offline, {under} under min ISR"),
    })
}

fn broker(seen: &Seen<'_>, member: Member) -> BrokerStatus {
    let found = seen.brokers.iter().find(|broker| broker.id == member.id);
    let is_its = |pod: &&super::gather::FoundPod| pod.pod.metadata.name.as_ref() == Some(&member.pod);
    let report = seen.found.pods.iter().find(is_its).and_then(|found| found.report.as_ref());
    let registered = seen.found.answer().and_then(|answer| {
        let mut brokers = answer.brokers.iter();
        brokers.find(|broker| broker.id == member.id)
    });
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    BrokerStatus {
        id: member.id,
        pod: member.pod,
        pvc: member.claim,
        rack: registered.and_then(|broker| broker.rack.clone()),
        state: found.map_or(BrokerState::Missing, |broker| broker.state),
        version: report.and_then(|report| text(&report.version)),
        config_hash: report.and_then(|report| text(&report.config_hash)),
        leaders: report.map(|report| report.leaders),
        replicas: report.map(|report| report.replicas),
        under_replicated: report.map(|report| report.under_replicated),
        offline: report.map(|report| report.offline),
        under_min_isr: report.map(|report| report.under_min_isr),
        restart_needed: found.and_then(|broker| broker.restart_needed.clone()),
    }
}

fn listeners(seen: &Seen<'_>) -> Vec<ListenerStatus> {
    let one = |listener: &Listener| {
        let bootstrap = match listener.type_ {
            ListenerType::Internal => seen.valid.bootstrap(),
            ListenerType::NodePort => node_ports(seen, listener)?,
        };
        Some(ListenerStatus { name: listener.name.clone(), bootstrap })
    };
    let mut listeners: Vec<ListenerStatus> = seen.valid.listeners.iter().filter_map(one).collect();
    listeners.sort_by(|left, right| left.name.cmp(&right.name));
    listeners
}

/// Every broker's port: a client that knows all of them finds the cluster whoever is away.
fn node_ports(seen: &Seen<'_>, listener: &Listener) -> Option<String> {
    let address = |member: Member| {
        let asked = build::asked_node_port(seen.valid, &member, listener);
        let service = seen.found.services.get(&ValidCluster::listener_service(&member, listener));
        Some(format!("<node>:{}", asked.or_else(|| service.and_then(node_port))?))
    };
    let addresses: Option<Vec<String>> = seen.valid.members().into_iter().map(address).collect();
    addresses.map(|addresses| addresses.join(","))
}

/// The port of the nodes that Kubernetes has given to a Service.
pub fn node_port(service: &Service) -> Option<i32> {
    service.spec.as_ref()?.ports.as_ref()?.first()?.node_port
}

#[cfg(test)]
#[path = "status/tests.rs"]
mod tests;
