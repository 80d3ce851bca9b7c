//! What a pass does to running brokers: restart one, let leaders go home, replicate the brokers' own topics.
//!
//! Decisions are `rollout`'s and `internal_topics`'; this asks what they rest on and carries them out. One thing at a time:
//! no replica is moved while a broker is away, and no broker goes while replicas are on their way.

use kube::ResourceExt;

use super::super::{Context, PassError};
use super::gather::{self, Found};
use super::rollout::{self, Broker, Decision, View};
use super::validate::ValidCluster;
use super::{apply, internal_topics, status};
use crate::brokers::AdminError;
use crate::crd::{Cluster, Restart};
use crate::kube::events::Notice;

/// What came of it.
#[derive(Default)]
pub struct Operated {
    /// The restart to record.
    pub restart: Option<Restart>,
    /// Why a restart may not begin.
    pub blocked: Option<String>,
    /// Partitions of the brokers' own topics that are getting more replicas.
    pub replicating: usize,
    /// What to tell.
    pub notice: Option<Notice>,
}

/// Do what is due. `just_applied` says that this pass has changed objects whose effect is not seen yet.
pub async fn operate(
    context: &Context,
    cluster: &Cluster,
    valid: &ValidCluster,
    found: &Found,
    brokers: &[Broker],
    just_applied: bool,
) -> Result<Operated, PassError> {
    let current = cluster.status.as_ref().and_then(|status| status.restart.clone());
    // The StatefulSets' controller must have seen the new template, or it would bring back the old pod.
    if cluster.spec.paused || just_applied || !templates_seen(valid, found) {
        return Ok(Operated { restart: current, ..Operated::default() });
    }
    if current.is_none()
        && let Some(operated) = replicate(context, cluster, valid, found).await
    {
        return Ok(operated);
    }
    let uid = cluster.uid().unwrap_or_default();
    let mut view = View {
        brokers,
        is_single: valid.is_single(),
        cluster: found.answer(),
        topics: None,
        accept_unavailable: valid.accept_unavailable,
        has_served: status::has_served(cluster),
    };
    let topics = match rollout::asks_for_topics(current.as_ref(), &view) {
        true => gather::placements(context, valid, &uid, None).await.ok(),
        false => None,
    };
    view.topics = topics.as_deref();
    restart(context, valid, &uid, rollout::decide(current.as_ref(), &view)).await
}

fn templates_seen(valid: &ValidCluster, found: &Found) -> bool {
    valid.pools.iter().all(|pool| {
        found.stateful_sets.get(&valid.stateful_set(pool)).is_some_and(|set| {
            set.status.as_ref().and_then(|status| status.observed_generation) >= set.metadata.generation
        })
    })
}

/// Give the brokers' own topics the replicas that a cluster of this size has; `None` when they have them.
async fn replicate(
    context: &Context,
    cluster: &Cluster,
    valid: &ValidCluster,
    found: &Found,
) -> Option<Operated> {
    let replicas = internal_topics::replicate(valid, found.answer()?, &found.internal_topics);
    if replicas.is_empty() {
        return None;
    }
    let connection = context.brokers.get(&cluster.uid().unwrap_or_default(), &valid.bootstrap());
    let replicating = replicas.len();
    match apply::reassign(&connection, &replicas).await {
        Ok(()) => {
            let note = format!("{replicating} partitions of the brokers' own topics get more replicas");
            let notice = Some(Notice::normal("ReplicasAdded", note));
            Some(Operated { replicating, notice, ..Operated::default() })
        }
        // The next pass finds the same and tries again; the condition says that it is still to come.
        Err(error) => {
            tracing::warn!(%error, cluster = valid.name, "the brokers' own topics cannot be replicated yet");
            Some(Operated { replicating, ..Operated::default() })
        }
    }
}

/// Act on the decision about restarts.
async fn restart(
    context: &Context,
    valid: &ValidCluster,
    uid: &str,
    decision: Decision,
) -> Result<Operated, PassError> {
    let tell = |reason, restart: &Restart| {
        let note = format!("broker {} ({}): {}", restart.broker, restart.pod, restart.reason);
        Some(Notice::normal(reason, note).about_pod(&valid.namespace, &restart.pod, &restart.pod_uid))
    };
    Ok(match decision {
        Decision::Nothing | Decision::Cancel => Operated::default(),
        Decision::Blocked(words) => Operated { blocked: Some(words), ..Operated::default() },
        Decision::Wait(restart) | Decision::Begin(restart) => {
            Operated { restart: Some(restart), ..Operated::default() }
        }
        Decision::Delete(restart) => {
            apply::restart(context, &valid.namespace, &restart).await?;
            let notice = tell("BrokerRestarting", &restart);
            Operated { restart: Some(restart), notice, ..Operated::default() }
        }
        Decision::LeadAgain(restart, partitions) => {
            let connection = context.brokers.get(uid, &valid.bootstrap());
            let blocked_by = match apply::elect_preferred(&connection, &partitions).await {
                Err(AdminError::Refused { message, .. }) => Some(format!("leaders stay away: {message}")),
                Ok(()) | Err(AdminError::Unreachable { .. }) => None,
            };
            Operated { restart: Some(Restart { blocked_by, ..restart }), ..Operated::default() }
        }
        Decision::Finish(restart) => {
            Operated { notice: tell("BrokerRestarted", &restart), ..Operated::default() }
        }
    })
}
