//! A pod and its broker's report become a `Broker`, which is all that the decision sees. Pure.
//!
//! What is compared are hashes of what the user wrote, so an upgrade of the operator alone restarts nobody. The pods of a
//! pool share a template; where brokers differ (their ports), its annotations hold one hash for each ordinal.

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::ResourceExt;

use super::super::build::{CONTAINER, Wanted, of_ordinal};
use super::super::names::Member;
use super::Broker;
use crate::brokers::BrokerReport;
use crate::crd::BrokerState;
use crate::kube::labels;

/// Describe one pod for the decision.
pub fn broker(member: &Member, pod: &Pod, report: Option<&BrokerReport>, wanted: &Wanted) -> Broker {
    let stuck = stuck(pod);
    Broker {
        id: member.id,
        pod: member.pod.clone(),
        uid: pod.uid().unwrap_or_default(),
        terminating: pod.metadata.deletion_timestamp.is_some(),
        ready: is_ready(pod) && report.is_some_and(|report| report.ready),
        state: state(pod, report, stuck.is_some()),
        restart_needed: restart_needed(member, pod, report, wanted),
        stuck,
    }
}

fn state(pod: &Pod, report: Option<&BrokerReport>, stuck: bool) -> BrokerState {
    if pod.metadata.deletion_timestamp.is_some() {
        return BrokerState::Stopping;
    }
    match report.map(|report| (report.state.as_str(), report)) {
        Some(("running", BrokerReport { ready: false, .. })) => BrokerState::CatchingUp,
        Some(("running", _)) => BrokerState::Running,
        // Before it has found the others of its cluster it does not know which logs are its own.
        Some(("recovering", report)) if report.recovery.partitions_total > 0 => BrokerState::Recovering,
        Some(("stopping", _)) => BrokerState::Stopping,
        Some(_) => BrokerState::Starting,
        None if stuck => BrokerState::Failing,
        None if phase(pod) != "Running" => BrokerState::Pending,
        None if container(pod).is_some_and(|status| status.started != Some(true)) => BrokerState::Starting,
        None => BrokerState::Unreachable,
    }
}

/// Why the pod is behind what is wanted.
fn restart_needed(
    member: &Member,
    pod: &Pod,
    report: Option<&BrokerReport>,
    wanted: &Wanted,
) -> Option<String> {
    let image = pod
        .spec
        .iter()
        .flat_map(|spec| &spec.containers)
        .find(|container| container.name == CONTAINER)
        .and_then(|container| container.image.clone())
        .unwrap_or_default();
    if image != wanted.image {
        return Some(format!("image changes from {image} to {}", wanted.image));
    }
    let carries = |annotation: &str| pod.annotations().get(annotation).map_or("", String::as_str);
    let own = |annotation: &str| of_ordinal(carries(annotation), member.ordinal);
    if own(labels::CONFIG_INPUTS) != wanted.config_inputs {
        return Some("configuration or listeners changed".into());
    }
    if carries(labels::POD_INPUTS) != wanted.pod_inputs {
        return Some("pod settings changed".into());
    }
    let running = report.map_or("", |report| report.config_hash.as_str());
    let expected = [own(labels::CONFIG_FILE), wanted.config_file.as_str()];
    if !running.is_empty() && !expected.contains(&running) {
        return Some("the broker runs with an older configuration file than its pod carries".into());
    }
    None
}

/// Waiting reasons that do not pass by themselves.
const STUCK: [&str; 8] = [
    "CrashLoopBackOff",
    "ImagePullBackOff",
    "ErrImagePull",
    "InvalidImageName",
    "ErrImageNeverPull",
    "CreateContainerConfigError",
    "CreateContainerError",
    "RunContainerError",
];

/// Why the container cannot start, when it cannot.
fn stuck(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let unscheduled = status
        .conditions
        .iter()
        .flatten()
        .find(|condition| condition.type_ == "PodScheduled" && condition.status == "False");
    if let Some(condition) = unscheduled {
        return Some(format!("no node takes it: {}", condition.message.clone().unwrap_or_default()));
    }
    let state = container(pod)?.state.as_ref()?;
    if let Some(waiting) = &state.waiting {
        let reason = waiting.reason.as_deref().unwrap_or_default();
        return STUCK.contains(&reason).then(|| match container(pod).and_then(last_words) {
            Some(words) => format!("{reason}: {words}"),
            None => reason.to_owned(),
        });
    }
    let ended = state.terminated.as_ref()?;
    Some(format!("the broker ended with exit code {}", ended.exit_code))
}

/// Why the container ended the last time. Backoff times are left out: they change by themselves.
fn last_words(status: &ContainerStatus) -> Option<String> {
    let ended = status.last_state.as_ref()?.terminated.as_ref()?;
    Some(format!("the broker ended with exit code {}", ended.exit_code))
}

fn container(pod: &Pod) -> Option<&ContainerStatus> {
    pod.status.as_ref()?.container_statuses.as_ref()?.iter().find(|status| status.name == CONTAINER)
}

fn phase(pod: &Pod) -> &str {
    pod.status.as_ref().and_then(|status| status.phase.as_deref()).unwrap_or_default()
}

fn is_ready(pod: &Pod) -> bool {
    pod.status
        .iter()
        .flat_map(|status| status.conditions.iter().flatten())
        .any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

#[cfg(test)]
#[path = "pod/tests.rs"]
mod tests;
