//! How nodes without metadata become one cluster. Pure: what the peers said twice, to what a node does.
//!
//! A node with an empty metadata log asks every configured peer, itself included, who it is, round after round. As
//! soon as one belongs to a cluster, the others join that one. Only if all are blank does a new cluster begin, and
//! only one of them may begin it: the founder, with the lowest node id. It writes all of them down as voters before
//! anybody votes. Invariant: no crash, lost disk or late answer makes two clusters of one set of peers that both
//! commit anything, as long as a majority keeps its disks. For that the founder must have heard everybody say the
//! same in two rounds, the second asked for after the first was complete: then there was a moment at which all of
//! them were blank. Kafka leaves this to `kafka-storage format`.

use std::collections::BTreeMap;

use logspine_protocol::types::TopicId;
use serde::{Deserialize, Serialize};

use super::members::Member;
use super::types::NodeId;

/// Whether a node belongs to a cluster. It does from the moment at which its log names members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Presence {
    /// Its metadata log is empty. The id is that of the cluster which it would found.
    #[serde(rename_all = "camelCase")]
    Blank { cluster_id: String },
    /// The voters are those that it knows of.
    #[serde(rename_all = "camelCase")]
    Member { cluster_id: String, voters: Vec<Member> },
}

/// One node, in its own words.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Introduction {
    pub node: Member,
    pub presence: Presence,
}

/// What a blank node does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Asks again.
    Wait,
    /// Founds a cluster: opens its log with these `initial_voters`.
    Found { cluster_id: String, voters: Vec<Member> },
    /// Opens its log without initial voters, and asks these nodes, of whom one leads, to be admitted. One that the
    /// founder wrote down is a voter already, and asking does no harm.
    Join { cluster_id: String, members: Vec<Member> },
    /// Nothing can come of this but by a change of the configuration; says which.
    Refuse(String),
}

/// Decides for the blank node `me`. One answer for each configured peer in each round, `None` where there was none.
pub fn decide(me: &Member, before: &[Option<Introduction>], now: &[Option<Introduction>]) -> Decision {
    // Two addresses may lead to one node.
    let nodes: BTreeMap<(NodeId, TopicId), &Introduction> = now
        .iter()
        .flatten()
        .map(|answer| ((answer.node.node_id, answer.node.directory_id), answer))
        .collect();
    let answers = Vec::from_iter(nodes.into_values());
    if let Some(sentence) = same_id(&answers) {
        return Decision::Refuse(sentence);
    }
    if let Some(decision) = existing_cluster(&answers) {
        return decision;
    }
    match answers.first() {
        Some(founder) if founder.node == *me && before == now && now.iter().all(Option::is_some) => {
            Decision::Found {
                cluster_id: founder.presence.cluster_id().to_owned(),
                voters: answers.iter().map(|answer| answer.node.clone()).collect(),
            }
        }
        _ => Decision::Wait,
    }
}

fn same_id(answers: &[&Introduction]) -> Option<String> {
    let double = answers.windows(2).find(|pair| pair[0].node.node_id == pair[1].node.node_id)?;
    let (one, other) = (&double[0].node, &double[1].node);
    Some(format!(
        "{}:{} and {}:{} both have node.id={}; every node needs an id of its own",
        one.host, one.port, other.host, other.port, one.node_id
    ))
}

fn existing_cluster(answers: &[&Introduction]) -> Option<Decision> {
    let mut found: Option<(&str, &Member)> = None;
    let mut members: Vec<Member> = Vec::new();
    for answer in answers {
        let Presence::Member { cluster_id, voters } = &answer.presence else { continue };
        if let Some((other_id, other)) = found.filter(|(other_id, _)| other_id != cluster_id) {
            return Some(Decision::Refuse(format!(
                "node {} belongs to cluster {other_id}, and node {} to cluster {cluster_id}; name the nodes of one \
                 cluster only",
                other.node_id, answer.node.node_id
            )));
        }
        found = Some((cluster_id, &answer.node));
        for member in [&answer.node].into_iter().chain(voters) {
            if !members.iter().any(|known| known.node_id == member.node_id) {
                members.push(member.clone());
            }
        }
    }
    found.map(|(cluster_id, _)| Decision::Join { cluster_id: cluster_id.to_owned(), members })
}

impl Presence {
    pub fn cluster_id(&self) -> &str {
        let (Presence::Blank { cluster_id } | Presence::Member { cluster_id, .. }) = self;
        cluster_id
    }
}

#[cfg(test)]
mod tests;
