//! Who takes part in the metadata quorum: voters, learners, and those on the way from one to the other.
//!
//! A member is a node *and* its directory: a node that lost its disk comes back as somebody else, who promised nothing
//! (KIP-853, KAFKA-14077). Invariants: a node id stands once among voters and learners; every list is ordered by node id,
//! so equal sets are equal values and equal bytes. On disk the voters are Kafka's `VotersRecord`, the rest rides along.

use std::collections::BTreeSet;
use std::fmt;

use logspine_protocol::records::control::VotersRecord;
use logspine_protocol::records::control::voters_record::{Endpoint, KRaftVersionFeature, Voter};
use logspine_protocol::types::TopicId;
use logspine_protocol::wire::{DecodeError, EncodeError, Message, Reader, Writer};
use serde::{Deserialize, Serialize};

use super::types::NodeId;

/// The name that Kafka's record wants for the one endpoint of a voter.
const ENDPOINT_NAME: &str = "CONTROLLER";
/// The levels of Kafka's `kraft.version` whose records these are.
const KRAFT_VERSIONS: KRaftVersionFeature =
    KRaftVersionFeature { min_supported_version: 0, max_supported_version: 1 };

/// One node with the directory that holds its copy of the log, and where its controller listener is reached.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    pub node_id: NodeId,
    pub directory_id: TopicId,
    pub host: String,
    pub port: u16,
}

impl Member {
    /// The same copy of the log, wherever it is reached.
    pub fn is_same(&self, other: &Member) -> bool {
        (self.node_id, self.directory_id) == (other.node_id, other.directory_id)
    }
}

/// Everybody who takes part.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Members {
    pub voters: Vec<Member>,
    /// They hold the log and have no vote.
    pub learners: Vec<Member>,
    /// The learners that become voters as soon as they have caught up.
    pub joining: BTreeSet<NodeId>,
    /// While several voters come at once: the voters of before, of whom a majority must agree, too.
    pub outgoing: Vec<Member>,
}

impl Members {
    pub fn of_voters(mut voters: Vec<Member>) -> Members {
        voters.sort_by_key(|member| member.node_id);
        Members { voters, ..Members::default() }
    }

    /// Every node once.
    pub fn iter(&self) -> impl Iterator<Item = &Member> {
        self.voters.iter().chain(&self.learners)
    }

    pub fn get(&self, node_id: NodeId) -> Option<&Member> {
        self.iter().find(|member| member.node_id == node_id)
    }

    pub fn is_voter(&self, node_id: NodeId) -> bool {
        self.voters.iter().any(|member| member.node_id == node_id)
    }

    /// Takes a node in as a learner, or corrects where it is reached.
    pub(super) fn put(&mut self, member: Member) {
        match self.voters.iter_mut().chain(&mut self.learners).find(|known| known.node_id == member.node_id) {
            Some(known) => *known = member,
            None => insert(&mut self.learners, member),
        }
    }

    pub(super) fn remove(&mut self, node_id: NodeId) {
        self.voters.retain(|member| member.node_id != node_id);
        self.learners.retain(|member| member.node_id != node_id);
        self.joining.remove(&node_id);
    }

    /// Makes a voter of a learner.
    pub(super) fn promote(&mut self, node_id: NodeId) {
        let Some(at) = self.learners.iter().position(|member| member.node_id == node_id) else { return };
        let member = self.learners.remove(at);
        insert(&mut self.voters, member);
        self.joining.remove(&node_id);
    }

    /// Kafka's `VotersRecord`.
    pub fn encode_voters(&self) -> Vec<u8> {
        encode_record(&self.voters).expect("members are few and their names are short")
    }

    /// Everything that Kafka's record has no place for.
    pub fn encode_others(&self) -> Vec<u8> {
        let encode = || -> Result<Vec<u8>, EncodeError> {
            let mut out = Writer::new();
            out.bytes(true, &encode_record(&self.learners)?)?;
            out.bytes(true, &encode_record(&self.outgoing)?)?;
            out.values(true, &Vec::from_iter(self.joining.iter().copied()), Writer::i32)?;
            Ok(out.into_bytes())
        };
        encode().expect("members are few and their names are short")
    }

    /// Reads back what `encode_voters` and `encode_others` wrote.
    pub fn decode(voters: &[u8], others: &[u8]) -> Result<Members, DecodeError> {
        let mut others = Reader::new(others);
        Ok(Members {
            voters: decode_record(voters)?,
            learners: decode_record(&others.bytes(true)?)?,
            outgoing: decode_record(&others.bytes(true)?)?,
            joining: others.array(true, size_of::<NodeId>(), Reader::i32)?.into_iter().collect(),
        })
    }
}

/// `voters 0 1, learners 2 3*`: whoever has a star becomes a voter.
impl fmt::Display for Members {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut list = |name: &str, members: &[Member]| {
            write!(out, "{name}")?;
            members.iter().try_for_each(|member| {
                let star = if self.joining.contains(&member.node_id) { "*" } else { "" };
                write!(out, " {}{star}", member.node_id)
            })
        };
        list("voters", &self.voters)?;
        if !self.learners.is_empty() {
            list(", learners", &self.learners)?;
        }
        if !self.outgoing.is_empty() {
            list(", outgoing", &self.outgoing)?;
        }
        Ok(())
    }
}

fn insert(members: &mut Vec<Member>, member: Member) {
    let at = members.partition_point(|known| known.node_id < member.node_id);
    members.insert(at, member);
}

fn encode_record(members: &[Member]) -> Result<Vec<u8>, EncodeError> {
    let voter = |member: &'_ Member| Voter {
        voter_id: member.node_id,
        voter_directory_id: member.directory_id,
        endpoints: vec![Endpoint {
            name: ENDPOINT_NAME.into(),
            host: member.host.clone().into(),
            port: member.port,
        }],
        kraft_version_feature: KRAFT_VERSIONS,
    };
    let record = VotersRecord { version: 0, voters: members.iter().map(voter).collect() };
    let mut out = Writer::new();
    record.encode(&mut out, 0)?;
    Ok(out.into_bytes())
}

fn decode_record(bytes: &[u8]) -> Result<Vec<Member>, DecodeError> {
    let record = VotersRecord::decode(&mut Reader::new(bytes), 0)?;
    let member = |voter: &Voter<'_>| {
        let endpoint = voter.endpoints.first();
        Member {
            node_id: voter.voter_id,
            directory_id: voter.voter_directory_id,
            host: endpoint.map(|endpoint| endpoint.host.to_string()).unwrap_or_default(),
            port: endpoint.map_or(0, |endpoint| endpoint.port),
        }
    };
    Ok(record.voters.iter().map(member).collect())
}

#[cfg(test)]
mod tests {
    use super::super::tests::member;
    use super::*;

    #[test]
    fn members_are_the_same_after_a_way_through_bytes() {
        let mut members = Members::of_voters(vec![member(2, 1), member(0, 1)]);
        members.put(member(3, 4));
        members.put(member(1, 1));
        members.joining.insert(3);
        members.outgoing = vec![member(0, 1)];
        assert_eq!(members.to_string(), "voters 0 2, learners 1 3*, outgoing 0");
        let read = Members::decode(&members.encode_voters(), &members.encode_others());
        assert_eq!(read, Ok(members));
    }
}
