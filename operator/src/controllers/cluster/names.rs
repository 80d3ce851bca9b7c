//! What the objects of a Cluster are called, and which id and which volume each broker has. Pure.
//!
//! A broker is its pool and its ordinal there: pod, volume claim and `node.id` follow from these two and from nothing else, so
//! an id never meets the disk of another broker. Names that exist cannot be changed here: Kubernetes would make new volumes.

use super::build::REPLICATION_FACTOR;
use super::validate::ValidCluster;
use crate::crd::{Listener, ListenerType, Pool};

/// One broker that the spec asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its `node.id`.
    pub id: i32,
    /// Its place in the pool.
    pub ordinal: i32,
    /// The StatefulSet that makes its pod.
    pub stateful_set: String,
    /// Its pod.
    pub pod: String,
    /// Its volume claim.
    pub claim: String,
}

impl ValidCluster {
    /// Every broker in order of id.
    pub fn members(&self) -> Vec<Member> {
        self.pools.iter().flat_map(|pool| self.members_of(pool)).collect()
    }

    /// The brokers of one pool.
    pub fn members_of(&self, pool: &Pool) -> impl Iterator<Item = Member> {
        let stateful_set = self.stateful_set(pool);
        let first_id = pool.first_id;
        (0..pool.replicas).map(move |ordinal| {
            let pod = format!("{stateful_set}-{ordinal}");
            let claim = format!("data-{pod}");
            Member { id: first_id + ordinal, ordinal, stateful_set: stateful_set.clone(), pod, claim }
        })
    }

    /// The pool of a broker.
    pub fn pool_of(&self, member: &Member) -> &Pool {
        let is_its = |pool: &&Pool| self.stateful_set(pool) == member.stateful_set;
        self.pools.iter().find(is_its).expect("members are made from the pools")
    }

    /// How many brokers there are to be.
    pub fn size(&self) -> i32 {
        self.pools.iter().map(|pool| pool.replicas).sum()
    }

    /// Whether there is nobody to replicate to.
    pub fn is_single(&self) -> bool {
        self.size() == 1
    }

    /// Replicas of a topic that does not say how many.
    pub fn default_replication_factor(&self) -> i32 {
        let written = self.config.get("default.replication.factor").and_then(|factor| factor.parse().ok());
        written.unwrap_or(REPLICATION_FACTOR).min(self.size())
    }

    /// Name of the StatefulSet of a pool.
    pub fn stateful_set(&self, pool: &Pool) -> String {
        format!("{}-{}", self.name, pool.name)
    }

    /// Name of the PodDisruptionBudget: that of the first pool's StatefulSet, from when there was one budget for each.
    pub fn disruption_budget(&self) -> String {
        self.stateful_set(&self.pools[0])
    }

    /// Name of the Service that gives each pod a DNS name.
    pub fn headless_service(&self) -> String {
        format!("{}-headless", self.name)
    }

    /// Name of the Service to bootstrap from.
    pub fn bootstrap_service(&self) -> String {
        format!("{}-bootstrap", self.name)
    }

    /// Name of the Service of one broker and one listener.
    pub fn listener_service(member: &Member, listener: &Listener) -> String {
        format!("{}-{}", member.pod, listener.name)
    }

    /// Name of the ConfigMap.
    pub fn config_map(&self) -> String {
        format!("{}-config", self.name)
    }

    /// Name of the ServiceAccount.
    pub fn service_account(&self) -> String {
        format!("{}-broker", self.name)
    }

    /// Name of the NetworkPolicy.
    pub fn network_policy(&self) -> String {
        format!("{}-brokers", self.name)
    }

    /// The listener for pods of this Kubernetes cluster.
    pub fn internal(&self) -> &Listener {
        self.listeners
            .iter()
            .find(|listener| listener.type_ == ListenerType::Internal)
            .expect("validate has refused a spec without an internal listener")
    }

    /// The listeners for clients outside.
    pub fn outside(&self) -> impl Iterator<Item = &Listener> {
        self.listeners.iter().filter(|listener| listener.type_ == ListenerType::NodePort)
    }

    /// Where clients inside, the operator among them, bootstrap from.
    pub fn bootstrap(&self) -> String {
        format!("{}.{}.svc:{}", self.bootstrap_service(), self.namespace, self.internal().port)
    }

    /// The name by which a broker's pod is found from every other.
    pub fn host(&self, member: &Member) -> String {
        format!("{}.{}.{}.svc", member.pod, self.headless_service(), self.namespace)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::validate::tests::cluster;
    use super::super::validate::validate;

    #[test]
    fn pod_claim_and_id_follow_from_pool_and_ordinal() {
        let pool = |name: &str, replicas: i32, first: i32| json!({ "name": name, "replicas": replicas, "firstId": first, "storage": { "size": "1Gi" } });
        // Written in another order than they are numbered.
        let valid = validate(&cluster(json!({ "pools": [pool("b", 1, 100), pool("a", 2, 0)] }))).unwrap();
        let members = valid.members();
        let ids: Vec<i32> = members.iter().map(|member| member.id).collect();
        assert_eq!((ids.as_slice(), valid.size()), (&[0, 1, 100][..], 3));
        assert_eq!((members[1].pod.as_str(), members[1].claim.as_str()), ("events-a-1", "data-events-a-1"));
        assert_eq!(valid.host(&members[2]), "events-b-0.events-headless.shop.svc");
        assert_eq!(valid.bootstrap(), "events-bootstrap.shop.svc:9092");
    }
}
