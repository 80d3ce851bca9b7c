//! What the leader of the metadata quorum does when it is asked about its members (KIP-853).
//!
//! Every request may be repeated, with this leader or the next, and is answered `Done` only once the committed members say
//! so. A leader never takes its own vote: it hands its leadership over, and its heir is asked. Called by the driver.

use logspine_cluster::quorum::{ChangeError, Member, NodeId};
use logspine_protocol::types::BrokerId;
use logspine_replica::metadata_log::MetadataLog;

use super::quorum::{QuorumAnswer, QuorumRequest};
use super::witness::Witness;

pub fn answer(log: &mut MetadataLog, witness: &mut Witness, request: QuorumRequest) -> QuorumAnswer {
    if !log.is_leader() {
        return QuorumAnswer::NotLeader;
    }
    match request {
        QuorumRequest::Describe => QuorumAnswer::Description(witness.describe(log)),
        QuorumRequest::Admit { member, as_voter } => admit(log, member, as_voter),
        QuorumRequest::Return(member) => take_back(log, member),
        QuorumRequest::Demote(node_id) => demote(log, node_id),
        QuorumRequest::Forget(node_id) if is_learner(log, node_id) => begun(log.remove(node_id)),
        QuorumRequest::Resign(node_id) if hands_over(log, node_id) => QuorumAnswer::Begun,
        QuorumRequest::Forget(_) | QuorumRequest::Resign(_) => QuorumAnswer::Done,
    }
}

fn admit(log: &mut MetadataLog, member: Member, as_voter: bool) -> QuorumAnswer {
    let members = log.members();
    let is_so =
        members.get(member.node_id) == Some(&member) && (!as_voter || members.is_voter(member.node_id));
    if is_so { QuorumAnswer::Done } else { begun(log.admit(member, as_voter)) }
}

fn take_back(log: &mut MetadataLog, member: Member) -> QuorumAnswer {
    match log.take_back(member) {
        Ok(()) => QuorumAnswer::Begun,
        Err(known) => QuorumAnswer::Refused(format!(
            "this data directory is stale: node {} has run on directory {} since; start it on that one, or on an empty \
             one that the other brokers fill",
            known.node_id, known.directory_id
        )),
    }
}

fn demote(log: &mut MetadataLog, node_id: NodeId) -> QuorumAnswer {
    if !log.members().is_voter(node_id) {
        QuorumAnswer::Done
    } else if hands_over(log, node_id) {
        QuorumAnswer::Begun
    } else if log.image().broker(BrokerId(node_id)).is_some() {
        begun(log.demote(node_id))
    } else {
        begun(log.remove(node_id))
    }
}

/// If that node leads and another one can, the voter that holds most of the log is asked to.
fn hands_over(log: &mut MetadataLog, node_id: NodeId) -> bool {
    let others = log.raft().quorum().matched_indexes().into_iter().filter(|(other, _)| *other != node_id);
    let heir = others.filter(|(other, _)| log.members().is_voter(*other)).max_by_key(|(_, matched)| *matched);
    let Some((heir, _)) = heir.filter(|_| log.leader() == Some(node_id)) else { return false };
    log.transfer_leadership(heir);
    true
}

fn is_learner(log: &MetadataLog, node_id: NodeId) -> bool {
    log.members().learners.iter().any(|learner| learner.node_id == node_id)
}

fn begun(wished: Result<(), ChangeError>) -> QuorumAnswer {
    wished.map_or_else(|refusal| QuorumAnswer::Refused(refusal.to_string()), |()| QuorumAnswer::Begun)
}
