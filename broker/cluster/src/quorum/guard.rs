//! Whom this member listens to, and what it believes.
//!
//! The library trusts its peers: what cannot be true ends in a panic, or is taken for true. Here it is refused with
//! words. Requests are heard from anybody who asks this very directory, because the sender may know newer members
//! than we do. Votes and acknowledgements count only from the directory that is the member: a node that lost its disk
//! may have promised them before, and no longer holds what it promised (KAFKA-14077).

use raft::Raft;

use super::convert;
use super::members::Members;
use super::memory_log::MemoryLog;
use super::message::{Message, MessageKind};
use super::types::{QuorumConfig, StepError};

/// Whether the message is for us, and its sender one who may say this.
pub(super) fn check_parties(
    message: &Message,
    config: &QuorumConfig,
    members: &Members,
) -> Result<(), StepError> {
    let (me, from) = (&config.me, message.from);
    if message.cluster_id != config.cluster_id {
        let (theirs, ours) = (message.cluster_id.clone(), config.cluster_id.clone());
        return Err(StepError::ForeignCluster { theirs, ours });
    }
    let is_answer = message.kind.is_answer();
    if message.to != me.node_id || (!is_answer && message.to_directory != me.directory_id) {
        let (to, directory, node_id) = (message.to, message.to_directory, me.node_id);
        return Err(StepError::Misdirected { to, directory, node_id });
    }
    if from < 0 || from == me.node_id {
        return Err(StepError::UnknownPeer { from });
    }
    if is_answer {
        let known = members.get(from).ok_or(StepError::UnknownPeer { from })?.directory_id;
        if known != message.from_directory {
            return Err(StepError::AnotherDirectory { from, known, found: message.from_directory });
        }
    }
    Ok(())
}

/// Whether the message can be true. `None` drops one that is merely late.
pub(super) fn check_content(message: Message, raft: &Raft<MemoryLog>) -> Result<Option<Message>, StepError> {
    let impossible = |what| Err(StepError::Impossible { what });
    let (last_index, committed) = (raft.raft_log.last_index(), raft.raft_log.committed);
    if message.term == 0 {
        return impossible("something before the first term");
    }
    if message.term < raft.term {
        return Ok(Some(message));
    }
    match message.kind {
        MessageKind::Heartbeat if message.commit > last_index => {
            Err(StepError::Forgotten { from: message.from, index: message.commit })
        }
        MessageKind::Append if !terms_rise(&message) => impossible("entries of falling terms"),
        MessageKind::Append if contradicts(&message, raft, committed) => {
            impossible("another entry where one was committed")
        }
        MessageKind::Snapshot if message.image.is_none() => impossible("a snapshot of nothing"),
        MessageKind::AppendResponse if !message.reject && message.index > last_index => {
            impossible("an entry that was never sent")
        }
        MessageKind::AppendResponse if message.reject => Ok(without_defect_557(message, raft)),
        _ => Ok(Some(message)),
    }
}

fn terms_rise(message: &Message) -> bool {
    let terms = message.entries.iter().map(|entry| entry.term).chain([message.term]);
    terms.fold((true, message.log_term), |(rise, before), term| (rise && before <= term, term)).0
}

fn contradicts(message: &Message, raft: &Raft<MemoryLog>, committed: u64) -> bool {
    let said = [(message.index, message.log_term)].into_iter();
    let said = said.chain(message.entries.iter().map(|entry| (entry.index, entry.term)));
    let first = raft.raft_log.first_index();
    let known = said.filter(|(index, _)| (first..=committed).contains(index));
    known.into_iter().any(|(index, term)| !raft.raft_log.match_term(index, term))
}

/// Drops a rejection that is older than what its sender has since confirmed, and raises a hint that is: the library
/// would probe below `matched` again.
fn without_defect_557(mut message: Message, raft: &Raft<MemoryLog>) -> Option<Message> {
    let matched = raft.prs().get(convert::to_raft_id(message.from)).map_or(0, |progress| progress.matched);
    if message.index <= matched {
        return None;
    }
    if message.reject_hint < matched {
        message.reject_hint = matched;
        message.log_term = 0;
    }
    Some(message)
}
