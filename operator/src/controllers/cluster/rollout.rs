//! Which pod may restart now, or why none. Pure.
//!
//! One restart at a time. It is recorded in status before the pod is deleted, and a later pass acts on the
//! record; the pod goes with a UID precondition, so a stale view can never hit the replacement. A broker goes only when
//! the others say that they are all there and that no partition needs it (`safety`); the active controller goes last. The
//! next one waits until the last is back, in sync, and leads again what it prefers to lead. A broker
//! that is recovering is left alone, and one that does not answer is not restarted on a guess: a probe
//! that fails means no. The exception is a pod that cannot start anyway (a wrong image, a crash loop):
//! there is nothing to lose, and the new template may be the cure.

mod pod;
mod safety;

use crate::brokers::{ActualCluster, Placement};
use crate::crd::{BrokerState, Restart};

pub use pod::broker;

/// One broker as the decision sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// Its id.
    pub id: i32,
    /// Its pod.
    pub pod: String,
    /// The pod's uid.
    pub uid: String,
    /// True when the pod is being deleted.
    pub terminating: bool,
    /// True when Kubernetes and the broker itself say that it serves.
    pub ready: bool,
    /// What it is doing.
    pub state: BrokerState,
    /// Why the container cannot start, when it cannot.
    pub stuck: Option<String>,
    /// Why it must restart, when it must.
    pub restart_needed: Option<String>,
}

/// Everything that a decision rests on.
#[derive(Clone, Debug)]
pub struct View<'a> {
    /// The brokers that have a pod.
    pub brokers: &'a [Broker],
    /// The Cluster is one broker: nobody can take over, and nobody is asked.
    pub is_single: bool,
    /// The cluster as its brokers describe it; `None` when none answers.
    pub cluster: Option<&'a ActualCluster>,
    /// Every topic; `None` when nobody could say.
    pub topics: Option<&'a [Placement]>,
    /// Restart although topics with too few replicas are unavailable meanwhile.
    pub accept_unavailable: bool,
    /// Whether clients have ever been served.
    pub has_served: bool,
}

/// What to do about restarts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Nothing is under way and nothing is needed.
    Nothing,
    /// Record this restart; the next pass acts.
    Begin(Restart),
    /// Delete the pod of the recorded restart.
    Delete(Restart),
    /// The recorded restart goes on by itself, or cannot go on.
    Wait(Restart),
    /// The broker is back: let preferred replicas lead these partitions again.
    LeadAgain(Restart, Vec<(String, i32)>),
    /// The recorded restart is complete.
    Finish(Restart),
    /// The recorded restart is not needed any more.
    Cancel,
    /// A restart is needed and may not begin.
    Blocked(String),
}

/// Whether `decide` will want to know where replicas are in sync.
pub fn asks_for_topics(current: Option<&Restart>, view: &View<'_>) -> bool {
    let is_needed = current.is_some() || view.brokers.iter().any(|broker| broker.restart_needed.is_some());
    !view.is_single && view.cluster.is_some() && is_needed
}

/// Decide. `current` is the restart recorded in status.
pub fn decide(current: Option<&Restart>, view: &View<'_>) -> Decision {
    // Others may be waiting for a pod that cannot start: a new cluster needs all of its first voters.
    let mut hopeless = view.brokers.iter().filter(|broker| view.has_nothing_to_lose(broker));
    if let Some((broker, reason)) =
        hopeless.find_map(|broker| Some((broker, broker.restart_needed.as_ref()?)))
        && current.is_none_or(|restart| restart.pod_uid != broker.uid)
    {
        return Decision::Begin(record(broker, reason));
    }
    match current {
        Some(restart) => go_on(restart, view),
        None => begin(view),
    }
}

fn record(broker: &Broker, reason: &str) -> Restart {
    Restart {
        broker: broker.id,
        pod: broker.pod.clone(),
        pod_uid: broker.uid.clone(),
        reason: reason.to_owned(),
        blocked_by: None,
    }
}

fn begin(view: &View<'_>) -> Decision {
    let needed = view.brokers.iter().filter_map(|broker| Some((broker, broker.restart_needed.as_deref()?)));
    let mut needed: Vec<(&Broker, &str)> = needed.collect();
    if needed.len() > 1 {
        needed.retain(|(broker, _)| !view.is_controller(broker));
    }
    let Some((first, _)) = needed.first() else { return Decision::Nothing };
    let free = needed.iter().find(|(broker, _)| view.refusal(broker).is_none());
    match (free, view.refusal(first)) {
        (Some((broker, reason)), _) => Decision::Begin(record(broker, reason)),
        (None, refusal) => Decision::Blocked(format!("broker {}: {}", first.id, refusal.unwrap_or_default())),
    }
}

fn go_on(restart: &Restart, view: &View<'_>) -> Decision {
    let wait =
        |words: &str| Decision::Wait(Restart { blocked_by: Some(words.to_owned()), ..restart.clone() });
    let quiet = || Decision::Wait(Restart { blocked_by: None, ..restart.clone() });
    let Some(broker) = view.brokers.iter().find(|broker| broker.pod == restart.pod) else {
        return quiet();
    };
    if broker.terminating {
        return quiet();
    }
    if broker.uid == restart.pod_uid {
        if broker.restart_needed.is_none() {
            return Decision::Cancel;
        }
        return match view.refusal(broker) {
            Some(words) => wait(&words),
            None => Decision::Delete(Restart { blocked_by: None, ..restart.clone() }),
        };
    }
    if broker.restart_needed.is_some() {
        // The spec changed again while the replacement was coming up.
        return begin(view);
    }
    match &broker.stuck {
        _ if broker.ready => settle(restart, broker, view).unwrap_or_else(quiet),
        Some(words) => wait(&format!("the new pod cannot start: {words}")),
        None => quiet(),
    }
}

/// What is left to do once the broker serves again; `None` while it has not caught up, or nobody can say.
fn settle(restart: &Restart, broker: &Broker, view: &View<'_>) -> Option<Decision> {
    if view.is_single {
        return Some(Decision::Finish(restart.clone()));
    }
    let topics = view.topics.filter(|topics| safety::has_caught_up(broker.id, topics))?;
    let elsewhere = safety::led_by_others(topics);
    Some(match elsewhere.is_empty() {
        true => Decision::Finish(restart.clone()),
        false => Decision::LeadAgain(Restart { blocked_by: None, ..restart.clone() }, elsewhere),
    })
}

impl View<'_> {
    fn is_controller(&self, broker: &Broker) -> bool {
        self.cluster.is_some_and(|cluster| cluster.controller_id == Some(broker.id))
    }

    /// A pod that cannot start, or one that waits for the others of a cluster that has never been.
    fn has_nothing_to_lose(&self, broker: &Broker) -> bool {
        let never_was = !self.has_served && self.cluster.is_none() && broker.state == BrokerState::Starting;
        !broker.terminating && (broker.stuck.is_some() || never_was)
    }

    /// Why this broker must not be restarted now.
    fn refusal(&self, broker: &Broker) -> Option<String> {
        if broker.terminating {
            return Some("its pod is being deleted already".into());
        }
        if self.has_nothing_to_lose(broker) {
            return None;
        }
        match broker.state {
            BrokerState::Running | BrokerState::CatchingUp | BrokerState::Failing => self.is_missed(broker),
            BrokerState::Recovering => {
                Some("it is recovering its logs and is left alone until it has".into())
            }
            BrokerState::Starting | BrokerState::Pending => Some("it is starting".into()),
            BrokerState::Stopping => Some("it is stopping".into()),
            BrokerState::Missing => Some("its pod does not exist yet".into()),
            BrokerState::Unreachable => Some("it does not answer, and silence is no permission".into()),
        }
    }

    /// Why the others cannot do without this broker now.
    fn is_missed(&self, broker: &Broker) -> Option<String> {
        if self.is_single {
            return None;
        }
        let Some(cluster) = self.cluster else {
            return Some("no broker answers, and silence is no permission".into());
        };
        let others = || cluster.brokers.iter().filter(|other| other.id != broker.id);
        // Nobody misses a single broker whose cluster grows: the others cannot join before it has restarted.
        others().next()?;
        for other in others() {
            match self.brokers.iter().find(|known| known.id == other.id) {
                Some(known) if known.ready && !other.fenced => {}
                _ => {
                    return Some(format!(
                        "broker {} is not back yet, and one at a time may be away",
                        other.id
                    ));
                }
            }
        }
        match self.topics {
            Some(topics) => safety::objection(broker.id, topics, self.accept_unavailable),
            None => Some("the brokers do not say which replicas are in sync".into()),
        }
    }
}

#[cfg(test)]
#[path = "rollout/tests.rs"]
mod tests;
