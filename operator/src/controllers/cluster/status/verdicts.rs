//! What holds about a Cluster, and why, in words. Pure.
//!
//! Reasons come from a closed vocabulary: Ready, Creating, RollingRestart, RolloutBlocked, BrokerUnreachable,
//! ReplicationChangeInProgress, DiskNearlyFull, InvalidSpec, ScaleDownRefused, VolumeConflict, Paused.

use super::super::rollout::Broker;
use super::Seen;
use crate::brokers::{AdminError, BrokerReport};
use crate::crd::{BrokerState, Cluster, ClusterStatus, Restart};
use crate::kube::conditions::{self, Verdict};

/// Above this share of used disk the volume is nearly full; it stays so until it falls below the second.
const DISK_FULL_PERCENT: u64 = 85;
const DISK_FINE_PERCENT: u64 = 80;

/// Every condition.
pub fn verdicts(seen: &Seen<'_>, before: &ClusterStatus) -> [(&'static str, Verdict); 6] {
    let available = available(seen, before);
    let degraded = degraded(seen);
    let progressing = progressing(seen, before);
    let ready = match (&degraded, &progressing, &available) {
        (Verdict { holds: Some(true), reason, message }, _, _) => Verdict::no(reason, message),
        (_, Verdict { holds: Some(true), reason, message }, _) => Verdict::no(reason, message),
        (_, _, Verdict { holds: Some(true), .. }) if seen.is_complete() => {
            Verdict::yes("Ready", "all brokers serve clients")
        }
        (_, _, Verdict { holds: Some(true), .. }) => {
            Verdict::no("BrokerUnreachable", "a broker is not ready")
        }
        (_, _, other) => Verdict::no(other.reason, &other.message),
    };
    [
        ("Ready", ready),
        ("Available", available),
        ("Progressing", progressing),
        ("Degraded", degraded),
        ("StorageOk", storage(seen, before)),
        ("Paused", paused(seen.cluster)),
    ]
}

impl Seen<'_> {
    fn is_complete(&self) -> bool {
        let ready = self.brokers.iter().filter(|broker| broker.ready).count();
        i32::try_from(ready) == Ok(self.valid.size())
    }

    /// Whether the brokers know this one: it has joined at some time.
    fn has_joined(&self, id: i32) -> bool {
        self.found.answer().is_some_and(|answer| answer.brokers.iter().any(|broker| broker.id == id))
    }
}

/// Whether clients are served, by the brokers' own word.
fn available(seen: &Seen<'_>, before: &ClusterStatus) -> Verdict {
    match &seen.found.cluster {
        Some(Ok(answer)) if answer.cluster_id != seen.cluster_id => Verdict::no(
            "VolumeConflict",
            format!(
                "brokers say they are cluster {}, this Cluster is {}",
                answer.cluster_id, seen.cluster_id
            ),
        ),
        Some(Ok(_)) => Verdict::yes("Available", "brokers answer clients"),
        // A reason that repeats the words of a failed attempt would change with each of them.
        Some(Err(AdminError::Unreachable { .. })) => {
            Verdict::no("BrokerUnreachable", "no broker answers on the bootstrap address")
        }
        Some(Err(AdminError::Refused { message, .. })) => Verdict::no("BrokerUnreachable", message),
        None if was_ever_available(before) => Verdict::no("BrokerUnreachable", describe(seen)),
        None => Verdict::no("Creating", describe(seen)),
    }
}

/// A Cluster that has served clients once is no longer being created.
pub fn was_ever_available(before: &ClusterStatus) -> bool {
    conditions::find(&before.conditions, "Available")
        .is_some_and(|condition| condition.status == "True" || condition.reason == "BrokerUnreachable")
}

fn describe(seen: &Seen<'_>) -> String {
    if seen.found.stateful_sets.is_empty() {
        return "objects are being made".into();
    }
    if seen.brokers.is_empty() {
        return "no pod exists yet".into();
    }
    seen.brokers.iter().map(one_broker).collect::<Vec<_>>().join("; ")
}

fn one_broker(broker: &Broker) -> String {
    match &broker.stuck {
        Some(words) => format!("broker {} cannot start: {words}", broker.id),
        None => format!("broker {} is {}", broker.id, doing(broker.state)),
    }
}

fn doing(state: BrokerState) -> &'static str {
    match state {
        BrokerState::Missing => "missing",
        BrokerState::Pending => "waiting to be started",
        BrokerState::Failing => "failing",
        BrokerState::Starting => "starting",
        BrokerState::Recovering => "recovering its logs",
        BrokerState::CatchingUp => "catching up",
        BrokerState::Running => "running",
        BrokerState::Stopping => "stopping",
        BrokerState::Unreachable => "not answering",
    }
}

fn degraded(seen: &Seen<'_>) -> Verdict {
    let restart = seen.operated.restart.as_ref();
    if let Some(words) =
        restart.and_then(|restart| restart.blocked_by.as_ref()).or(seen.operated.blocked.as_ref())
    {
        return Verdict::yes("RolloutBlocked", words);
    }
    if let Some(broker) = seen.brokers.iter().find(|broker| broker.stuck.is_some()) {
        return Verdict::yes("BrokerUnreachable", one_broker(broker));
    }
    // Of several brokers one may be away without clients noticing; the next one may not.
    let is_away = |broker: &&Broker| !broker.ready && seen.has_joined(broker.id);
    match seen.brokers.iter().find(is_away) {
        Some(broker) if restart.is_none() && !seen.valid.is_single() => {
            Verdict::yes("BrokerUnreachable", one_broker(broker))
        }
        _ => Verdict::no("AsExpected", "nothing stands in the way"),
    }
}

fn progressing(seen: &Seen<'_>, before: &ClusterStatus) -> Verdict {
    if let Some(restart) = &seen.operated.restart {
        return Verdict::yes("RollingRestart", words(restart));
    }
    if seen.found.cluster.is_none() && !was_ever_available(before) {
        return Verdict::yes("Creating", describe(seen));
    }
    // Said in the very pass that applies an edit: Ready must not hold for a generation that no broker runs yet.
    if let Some(next) = seen.brokers.iter().find(|broker| broker.restart_needed.is_some()) {
        return Verdict::yes("RollingRestart", format!("broker {} is still to restart", next.id));
    }
    let is_new = |broker: &&Broker| !seen.has_joined(broker.id);
    if !seen.valid.is_single()
        && seen.found.answer().is_some()
        && let Some(broker) = seen.brokers.iter().find(is_new)
    {
        return Verdict::yes("Creating", format!("{} and has yet to join the others", one_broker(broker)));
    }
    if seen.operated.replicating > 0 {
        return Verdict::yes("ReplicationChangeInProgress", "the brokers' own topics get more replicas");
    }
    Verdict::no("AsExpected", "nothing is under way")
}

fn words(restart: &Restart) -> String {
    format!("broker {} restarts: {}", restart.broker, restart.reason)
}

/// With a gap between full and fine, so that the condition does not flap.
fn storage(seen: &Seen<'_>, before: &ClusterStatus) -> Verdict {
    let was_full = conditions::find(&before.conditions, "StorageOk")
        .is_some_and(|condition| condition.status == "False");
    let limit = if was_full { DISK_FINE_PERCENT } else { DISK_FULL_PERCENT };
    let reports = || {
        seen.found
            .pods
            .iter()
            .filter_map(|pod| pod.report.as_ref())
            .filter(|report| report.disk_total_bytes > 0)
    };
    let percent = |report: &BrokerReport| {
        u128::from(report.disk_used_bytes) * 100 / u128::from(report.disk_total_bytes.max(1))
    };
    match reports().find(|report| percent(report) >= u128::from(limit)) {
        Some(report) => Verdict::no(
            "DiskNearlyFull",
            format!("the volume of broker {} is over {limit} % full", report.broker_id),
        ),
        None if reports().next().is_some() => Verdict::yes("AsExpected", "volumes have space"),
        None => match conditions::find(&before.conditions, "StorageOk")
            .map(|condition| condition.status.as_str())
        {
            Some("True") => Verdict::yes("AsExpected", "volumes have space"),
            Some("False") => {
                Verdict::no("DiskNearlyFull", "the volume was nearly full when the broker last answered")
            }
            _ => Verdict::unknown("BrokerUnreachable", "no broker has reported yet"),
        },
    }
}

/// Whether nothing is written.
pub fn paused(cluster: &Cluster) -> Verdict {
    if cluster.spec.paused {
        Verdict::yes("Paused", "spec.paused is true: nothing is written until it is false")
    } else {
        Verdict::no("Active", "changes are carried out")
    }
}
