//! The brokers' own topics get their copies when a cluster grows. Pure.
//!
//! A single broker makes them with one replica. When there are brokers enough, the operator gives them as many as a new
//! cluster would: bookmarks of consumer groups must not be less safe than records. It never takes replicas away, and waits
//! until every broker is there, so that they are spread once and evenly.

use super::build::REPLICATION_FACTOR;
use super::validate::ValidCluster;
use crate::brokers::{ActualCluster, Placement, Replicas};
use crate::placement;

/// The brokers' own topics.
pub const INTERNAL_TOPICS: [&str; 2] = ["__consumer_offsets", "__transaction_state"];
/// The keys that say how many copies they have, in the same order.
const FACTOR_KEYS: [&str; 2] =
    ["offsets.topic.replication.factor", "transaction.state.log.replication.factor"];

/// The replicas to move; empty when nothing is to be done.
pub fn replicate(cluster: &ValidCluster, answer: &ActualCluster, topics: &[Placement]) -> Replicas {
    let is_there = |id: i32| answer.brokers.iter().any(|broker| broker.id == id && !broker.fenced);
    if cluster.is_single() || !cluster.members().iter().all(|member| is_there(member.id)) {
        return Replicas::new();
    }
    let moved = topics.iter().flat_map(|topic| {
        let factor = factor(cluster, &topic.topic);
        // A partition that has more is left as somebody made it, and one with replicas on their way has them already.
        let moved = placement::replicate(&topic.partitions, |have| have.max(factor), &answer.brokers);
        moved
            .unwrap_or_default()
            .into_iter()
            .map(|(index, replicas)| ((topic.topic.clone(), index), replicas))
    });
    moved.collect()
}

fn factor(cluster: &ValidCluster, topic: &str) -> usize {
    let at = INTERNAL_TOPICS.iter().position(|name| *name == topic).unwrap_or(0);
    let asked = cluster.config.get(FACTOR_KEYS[at]).and_then(|text| text.parse().ok());
    let default = usize::try_from(REPLICATION_FACTOR).unwrap_or(1);
    asked.unwrap_or(default).min(usize::try_from(cluster.size()).unwrap_or(1))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::validate::tests::cluster;
    use super::super::validate::validate;
    use super::*;
    use crate::brokers::{ActualBroker, ActualPartition};

    fn of(brokers: i32, config: serde_json::Value) -> ValidCluster {
        let pool = json!({ "name": "main", "replicas": brokers, "storage": { "size": "1Gi" } });
        validate(&cluster(json!({ "pools": [pool], "config": config }))).unwrap()
    }

    fn there(ids: std::ops::Range<i32>) -> ActualCluster {
        let broker = |id| ActualBroker { id, ..ActualBroker::default() };
        ActualCluster { brokers: ids.map(broker).collect(), ..ActualCluster::default() }
    }

    fn offsets(replicas: &[i32]) -> Vec<Placement> {
        let partition = ActualPartition { replicas: replicas.to_vec(), ..ActualPartition::default() };
        vec![Placement { topic: INTERNAL_TOPICS[0].into(), min_in_sync: 1, partitions: vec![partition; 2] }]
    }

    #[test]
    fn bookmarks_get_three_copies_once_everybody_is_there() {
        let cluster = of(3, json!({}));
        assert_eq!(replicate(&cluster, &there(0..2), &offsets(&[0])), Replicas::new());
        let moved = replicate(&cluster, &there(0..3), &offsets(&[0]));
        assert_eq!(moved.len(), 2);
        assert!(moved.values().all(|replicas| replicas.len() == 3));
        assert_eq!(replicate(&cluster, &there(0..3), &offsets(&[0, 1, 2])), Replicas::new());
    }

    #[test]
    fn what_the_user_asked_for_holds_and_nothing_is_taken_away() {
        let two = of(3, json!({ "offsets.topic.replication.factor": "2" }));
        assert!(replicate(&two, &there(0..3), &offsets(&[0])).values().all(|replicas| replicas.len() == 2));
        assert_eq!(replicate(&two, &there(0..3), &offsets(&[0, 1, 2])), Replicas::new());
        assert_eq!(replicate(&of(1, json!({})), &there(0..1), &offsets(&[0])), Replicas::new());
    }
}
