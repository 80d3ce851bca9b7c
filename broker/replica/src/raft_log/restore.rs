//! What the files of a metadata log add up to at a start: the newest snapshot, and the entries around it.
//!
//! The ordinal of a batch is its Raft index: counted from the first one, or from where the snapshot ends, in both directions.
//! A log that does not fit its snapshot was about to be replaced by it when the process ended: a leader had sent the snapshot,
//! and it is whole. So the replacement is finished here.

use std::collections::VecDeque;
use std::path::Path;

use logspine_cluster::quorum::{Entry, Members, QuorumConfig, founding_entry};
use logspine_protocol::types::Offset;
use logspine_storage::Log;

use super::snapshot::Snapshot;
use super::{OpenRaftLog, RaftLogError, batches, checkpoints, sync};

/// A log that is ready to go on.
pub(super) struct Restored {
    pub log: Log,
    pub snapshot: Option<Snapshot>,
    pub entries: Vec<Entry>,
    /// The offset at which each entry starts.
    pub starts: VecDeque<Offset>,
    /// Who took part when the snapshot ended, or when the log began.
    pub members: Members,
}

/// Reads everything back. The founder of a cluster has its voters on disk when this returns.
pub(super) fn restore(open: &OpenRaftLog, dir: &Path) -> Result<Restored, RaftLogError> {
    let mut log = batches::open_log(open)?;
    let snapshot = checkpoints::newest(&*open.disk, dir)?;
    let mut content = batches::read(&log)?;
    let is_blank = content.entries.is_empty() && log.log_end() == Offset(0);
    let covered = snapshot.as_ref().map_or(Offset(0), |snapshot| snapshot.end_offset);
    if log.log_start() > covered {
        return Err(RaftLogError::Hole { covered, log_start: log.log_start() });
    }
    match &snapshot {
        Some(snapshot) if !number(&mut content, log.log_end(), snapshot) => {
            log.truncate_fully_and_start_at(snapshot.end_offset)?;
            sync(&mut log)?;
            content = batches::Content::default();
        }
        None if is_blank && open.quorum.initial_voters.len() > 1 => {
            found(&mut log, &open.quorum, open.now_ms)?;
            content = batches::read(&log)?;
        }
        _ => {}
    }
    let members = match &snapshot {
        Some(snapshot) => snapshot.members.clone(),
        None => first_members(&content, &open.quorum),
    };
    let batches::Content { entries, starts, .. } = content;
    Ok(Restored { log, snapshot, entries, starts, members })
}

/// Gives the entries their indexes as the snapshot has them; false if the log is not the one that it was made of.
fn number(content: &mut batches::Content, log_end: Offset, snapshot: &Snapshot) -> bool {
    let covered = content.starts.partition_point(|start| *start < snapshot.end_offset);
    let next = content.starts.get(covered).copied().unwrap_or(log_end);
    let is_same = covered == 0 || content.entries[covered - 1].term == snapshot.mark.term;
    if next != snapshot.end_offset || !is_same {
        return false;
    }
    let Some(first) = (snapshot.mark.index + 1).checked_sub(covered as u64) else { return false };
    content.entries.iter_mut().zip(first..).for_each(|(entry, index)| entry.index = index);
    true
}

/// Writes the voters of a new cluster, before anybody votes.
fn found(log: &mut Log, quorum: &QuorumConfig, now_ms: i64) -> Result<(), RaftLogError> {
    let entry = founding_entry(quorum.initial_voters.clone());
    log.append_as_follower(&batches::encode(&entry, log.log_end(), None, now_ms))?;
    sync(log)
}

/// Who took part before the first entry. A log that was not begun by a founder of several was begun by a single voter:
/// if that was this node, it is one still, until the log names others. Whoever has only copied such a log waits for its
/// leader.
fn first_members(content: &batches::Content, quorum: &QuorumConfig) -> Members {
    let is_own = match content.entries.first() {
        None => quorum.initial_voters.iter().any(|voter| voter.is_same(&quorum.me)),
        Some(_) => content.first_leader == Some(quorum.me.node_id),
    };
    if is_own { Members::of_voters(vec![quorum.me.clone()]) } else { Members::default() }
}
