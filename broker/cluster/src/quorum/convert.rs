//! Between our plain values and the consensus library's protobuf structs. The only file, beside `memory_log.rs`
//! and `mod.rs`, that may name a type of the library.
//!
//! Node ids shift by one, because the library reserves 0 for "nobody". An entry that changes the members carries the
//! whole new set in its context; what the library must do to get there is derived from the difference (`changes`).

use std::collections::BTreeMap;

use logspine_protocol::types::TopicId;
use logspine_protocol::wire::{Reader, Writer};
use raft::CAMPAIGN_TRANSFER;
use raft::eraftpb::{
    self, ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState, EntryType,
};

use super::members::{Member, Members};
use super::message::{Message, MessageKind};
use super::types::{Entry, HardState, Image, NodeId, Payload, QuorumConfig, SnapshotMark};

/// Set in the id of a member that had this node's id and another directory.
const FORMER_SELF: u64 = 1 << 40;

pub(super) fn to_raft_id(node_id: NodeId) -> u64 {
    u64::try_from(i64::from(node_id) + 1)
        .expect("node ids are checked to be zero or above where they come in")
}

/// `None` for 0, the library's "nobody", and for ids that no node of ours can have.
pub(super) fn from_raft_id(id: u64) -> Option<NodeId> {
    id.checked_sub(1).and_then(|node_id| NodeId::try_from(node_id).ok())
}

pub(super) fn to_raft_entry(entry: Entry) -> eraftpb::Entry {
    let mut out = eraftpb::Entry { index: entry.index, term: entry.term, ..Default::default() };
    match entry.payload {
        Payload::TermStart => {}
        Payload::Records(batch) => out.data = batch.into(),
        Payload::Members(members) => {
            out.set_entry_type(EntryType::EntryConfChangeV2);
            out.context = to_context(&members).into();
        }
    }
    out
}

pub(super) fn from_raft_entry(entry: &eraftpb::Entry) -> Entry {
    let payload = match entry.get_entry_type() {
        EntryType::EntryNormal if entry.data.is_empty() => Payload::TermStart,
        EntryType::EntryNormal => Payload::Records(entry.data.to_vec()),
        _ => Payload::Members(from_context(&entry.context)),
    };
    Entry { index: entry.index, term: entry.term, payload }
}

pub(super) fn from_raft_entries(entries: &[eraftpb::Entry]) -> Vec<Entry> {
    entries.iter().map(from_raft_entry).collect()
}

pub(super) fn to_context(members: &Members) -> Vec<u8> {
    let mut out = Writer::new();
    out.bytes(true, &members.encode_voters()).expect("members are few");
    out.raw(&members.encode_others());
    out.into_bytes()
}

fn from_context(context: &[u8]) -> Members {
    let mut input = Reader::new(context);
    let members = input.bytes(true).and_then(|voters| Members::decode(&voters, input.rest()));
    members.expect("`to_context` wrote it in this process")
}

pub(super) fn to_raft_hard_state(state: HardState) -> eraftpb::HardState {
    let vote = state.vote.map_or(0, to_raft_id);
    eraftpb::HardState { term: state.term, vote, commit: state.commit, ..Default::default() }
}

pub(super) fn from_raft_hard_state(state: &eraftpb::HardState) -> HardState {
    HardState { term: state.term, vote: from_raft_id(state.vote), commit: state.commit }
}

/// The library's id of a member, as `me` sees it. Whoever had this node's id with another directory was somebody else.
fn member_id(member: &Member, me: &Member) -> u64 {
    let id = to_raft_id(member.node_id);
    if member.node_id == me.node_id && !member.is_same(me) { FORMER_SELF | id } else { id }
}

pub(super) fn conf_state(members: &Members, me: &Member) -> ConfState {
    let ids = |members: &[Member]| members.iter().map(|member| member_id(member, me)).collect();
    ConfState {
        voters: ids(&members.voters),
        learners: ids(&members.learners),
        voters_outgoing: ids(&members.outgoing),
        ..Default::default()
    }
}

/// The library keeps its sets in no order.
pub(super) fn is_equal(one: &ConfState, other: &ConfState) -> bool {
    let sets = |state: &ConfState| {
        [&state.voters, &state.learners, &state.voters_outgoing, &state.learners_next].map(|ids| {
            let mut ids = ids.clone();
            ids.sort_unstable();
            ids
        })
    };
    sets(one) == sets(other)
}

/// What the library is to do, one change after the other, to get from one set to the next. Empty if nobody's part
/// changes.
pub(super) fn changes(from: &Members, to: &Members, me: &Member) -> Vec<ConfChangeV2> {
    if !from.outgoing.is_empty() && to.outgoing.is_empty() {
        // An empty change leaves the joint set.
        return vec![ConfChangeV2::default()];
    }
    let steps = single_changes(from, to, me);
    if to.outgoing.is_empty() {
        return steps.into_iter().map(|step| change_of(vec![step])).collect();
    }
    let mut joint = change_of(steps);
    joint.set_transition(ConfChangeTransition::Explicit);
    vec![joint]
}

/// What the library wants to see when a set is proposed: it only asks whether a joint one is left.
pub(super) fn proposal(from: &Members, to: &Members) -> ConfChangeV2 {
    let leaves = !from.outgoing.is_empty() && to.outgoing.is_empty();
    change_of(if leaves { Vec::new() } else { vec![ConfChangeSingle::default()] })
}

fn change_of(steps: Vec<ConfChangeSingle>) -> ConfChangeV2 {
    ConfChangeV2 { changes: steps.into(), ..Default::default() }
}

fn single_changes(from: &Members, to: &Members, me: &Member) -> Vec<ConfChangeSingle> {
    let parts = |members: &Members| -> BTreeMap<u64, ConfChangeType> {
        let voters = members.voters.iter().map(|member| (member_id(member, me), ConfChangeType::AddNode));
        let learners =
            members.learners.iter().map(|member| (member_id(member, me), ConfChangeType::AddLearnerNode));
        voters.chain(learners).collect()
    };
    let (before, after) = (parts(from), parts(to));
    let come = after.iter().filter(|(id, part)| before.get(id) != Some(part)).map(|(id, part)| (*id, *part));
    let gone = before.keys().filter(|id| !after.contains_key(id)).map(|id| (*id, ConfChangeType::RemoveNode));
    come.chain(gone)
        .map(|(node_id, change_type)| ConfChangeSingle { node_id, change_type, ..Default::default() })
        .collect()
}

/// Where the library's snapshot ends; `None` if it is none.
pub(super) fn mark_of(snapshot: &eraftpb::Snapshot) -> Option<SnapshotMark> {
    let metadata = snapshot.get_metadata();
    (metadata.index > 0).then_some(SnapshotMark { index: metadata.index, term: metadata.term })
}

/// What the library must know of a snapshot.
pub(super) fn to_raft_snapshot(mark: SnapshotMark, conf_state: ConfState) -> eraftpb::Snapshot {
    let mut snapshot = eraftpb::Snapshot::default();
    let metadata = snapshot.mut_metadata();
    metadata.index = mark.index;
    metadata.term = mark.term;
    metadata.set_conf_state(conf_state);
    snapshot
}

fn to_raft_kind(kind: MessageKind) -> eraftpb::MessageType {
    use eraftpb::MessageType::*;
    match kind {
        MessageKind::Append => MsgAppend,
        MessageKind::AppendResponse => MsgAppendResponse,
        MessageKind::RequestVote => MsgRequestVote,
        MessageKind::RequestVoteResponse => MsgRequestVoteResponse,
        MessageKind::Snapshot => MsgSnapshot,
        MessageKind::Heartbeat => MsgHeartbeat,
        MessageKind::HeartbeatResponse => MsgHeartbeatResponse,
        MessageKind::TimeoutNow => MsgTimeoutNow,
        MessageKind::RequestPreVote => MsgRequestPreVote,
        MessageKind::RequestPreVoteResponse => MsgRequestPreVoteResponse,
    }
}

/// `None` for kinds that never leave a node, or that nothing here asks for (forwarding, read index).
fn from_raft_kind(kind: eraftpb::MessageType) -> Option<MessageKind> {
    use eraftpb::MessageType::*;
    Some(match kind {
        MsgAppend => MessageKind::Append,
        MsgAppendResponse => MessageKind::AppendResponse,
        MsgRequestVote => MessageKind::RequestVote,
        MsgRequestVoteResponse => MessageKind::RequestVoteResponse,
        MsgSnapshot => MessageKind::Snapshot,
        MsgHeartbeat => MessageKind::Heartbeat,
        MsgHeartbeatResponse => MessageKind::HeartbeatResponse,
        MsgTimeoutNow => MessageKind::TimeoutNow,
        MsgRequestPreVote => MessageKind::RequestPreVote,
        MsgRequestPreVoteResponse => MessageKind::RequestPreVoteResponse,
        _ => return None,
    })
}

/// The message for the library, and the image apart: the library need not carry it.
pub(super) fn to_raft_message(message: Message, me: &Member) -> (eraftpb::Message, Option<Image>) {
    let mut out = eraftpb::Message::default();
    out.set_msg_type(to_raft_kind(message.kind));
    out.from = to_raft_id(message.from);
    out.to = to_raft_id(message.to);
    out.term = message.term;
    out.log_term = message.log_term;
    out.index = message.index;
    out.entries = message.entries.into_iter().map(to_raft_entry).collect();
    out.commit = message.commit;
    out.commit_term = message.commit_term;
    if let Some(image) = &message.image {
        out.set_snapshot(to_raft_snapshot(image.mark, conf_state(&image.members, me)));
    }
    out.reject = message.reject;
    out.reject_hint = message.reject_hint;
    if message.is_transfer {
        out.context = CAMPAIGN_TRANSFER.into();
    }
    (out, message.image)
}

/// The message as this member sends it.
pub(super) fn from_raft_message(
    message: &eraftpb::Message,
    config: &QuorumConfig,
    members: &Members,
) -> Option<Message> {
    let kind = from_raft_kind(message.get_msg_type())?;
    let to = from_raft_id(message.to)?;
    let asked = members.get(to).filter(|_| !kind.is_answer());
    Some(Message {
        kind,
        cluster_id: config.cluster_id.clone(),
        from: config.me.node_id,
        from_directory: config.me.directory_id,
        to,
        to_directory: asked.map_or(TopicId::ZERO, |member| member.directory_id),
        term: message.term,
        log_term: message.log_term,
        index: message.index,
        entries: from_raft_entries(&message.entries),
        commit: message.commit,
        commit_term: message.commit_term,
        image: mark_of(message.get_snapshot()).map(|mark| Image {
            mark,
            members: members.clone(),
            bytes: Vec::new(),
        }),
        reject: message.reject,
        reject_hint: message.reject_hint,
        is_transfer: *message.context == *CAMPAIGN_TRANSFER,
    })
}
