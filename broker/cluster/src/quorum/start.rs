//! How a member starts from what stood on its disk, or refuses to.
//!
//! The commit index on disk is a hint. What is known without it: a set of members is proposed only when the one before
//! is committed and in effect. So every set in the log but the last is committed, and a node that starts again takes
//! part by the same rules as one that never stopped: it never votes by a set that two later ones have replaced.

use std::collections::{BTreeMap, BTreeSet};

use raft::RawNode;

use super::memory_log::MemoryLog;
use super::planted::Planted;
use super::{
    Entry, HardState, Member, Members, Payload, Quorum, QuorumConfig, Restored, SnapshotMark, StartError,
    UNCOMMITTED_BYTES_MAX, convert,
};

/// One message between members carries about this many bytes of entries at most (always one entry).
const MESSAGE_BYTES_MAX: u64 = 1 << 20;
/// How many messages to one follower may be under way at once.
const INFLIGHT_MESSAGES_MAX: usize = 64;
/// Index and term of the entry by which a cluster of several voters begins.
const FOUNDING: u64 = 1;

/// The first entry of a new cluster. It is committed when its founder has written it: there is nobody to ask before.
pub fn founding_entry(voters: Vec<Member>) -> Entry {
    Entry { index: FOUNDING, term: FOUNDING, payload: Payload::Members(Members::of_voters(voters)) }
}

impl Quorum {
    /// Starts from what stood on disk. A single voter is leader at once; its term, its vote and the no-op entry
    /// of its term are in the first `ready`, or in the second if members had changed.
    pub fn start(config: QuorumConfig, restored: Restored) -> Result<Self, StartError> {
        check(&config, &restored)?;
        let raft_config = raft_config(&config, restored.snapshot.index);
        let hard_state = convert::to_raft_hard_state(hard_state(&restored));
        let entries = restored.entries.into_iter().map(convert::to_raft_entry).collect();
        let members = restored.members;
        let conf_state = convert::conf_state(&members, &config.me);
        let log = MemoryLog::new(hard_state, conf_state, restored.snapshot, entries);
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let node = RawNode::new(&raft_config, log, &logger)
            .map_err(|refusal| StartError::Config(refusal.to_string()))?;
        let mut quorum = Self {
            node,
            config,
            members,
            wishes: BTreeMap::new(),
            answered: BTreeSet::new(),
            haste: None,
            incoming: None,
            snapshot_ticks: BTreeMap::new(),
            pending: None,
            planted: Planted::default(),
        };
        quorum.fix_election_timeout();
        quorum.expect_leader();
        quorum.lead_if_alone();
        Ok(quorum)
    }
}

fn raft_config(config: &QuorumConfig, applied: u64) -> raft::Config {
    raft::Config {
        id: convert::to_raft_id(config.me.node_id),
        election_tick: config.election_ticks,
        heartbeat_tick: config.heartbeat_ticks,
        applied,
        max_size_per_msg: MESSAGE_BYTES_MAX,
        max_inflight_msgs: INFLIGHT_MESSAGES_MAX,
        check_quorum: true,
        pre_vote: true,
        max_uncommitted_size: UNCOMMITTED_BYTES_MAX,
        ..raft::Config::default()
    }
}

/// The hard state as it must have been. The commit hint may be older than the snapshot, and a snapshot holds only
/// what was committed. The term may be older than the log's: the crash came after the entries of a new term were
/// written and before the term itself was; whoever voted in that term had written it before.
fn hard_state(restored: &Restored) -> HardState {
    let HardState { term, vote, commit } = restored.hard_state;
    let log_term = restored.entries.last().map_or(restored.snapshot.term, |entry| entry.term);
    HardState {
        term: term.max(log_term),
        vote: vote.filter(|_| term >= log_term),
        commit: commit.max(restored.snapshot.index).max(committed_members(&restored.entries)),
    }
}

/// The newest set that is committed for certain: the founders' (nobody voted about it), or the last but one.
fn committed_members(entries: &[Entry]) -> u64 {
    let sets = entries.iter().filter(|entry| entry.members().is_some());
    let mut newest_first = sets.map(|entry| entry.index).rev();
    match newest_first.next() {
        Some(FOUNDING) => FOUNDING,
        _ => newest_first.next().unwrap_or(0),
    }
}

/// What the library would answer with a panic is refused here with words.
fn check(config: &QuorumConfig, restored: &Restored) -> Result<(), StartError> {
    let node_id = config.me.node_id;
    if node_id < 0 {
        return Err(StartError::NegativeNodeId { node_id });
    }
    check_directory(config, restored)?;
    let SnapshotMark { index: covered, term } = restored.snapshot;
    let (mut last, mut last_term) = match restored.entries.first() {
        Some(first) if first.index <= covered => (first.index.saturating_sub(1), 0),
        _ => (covered, term),
    };
    for entry in &restored.entries {
        if entry.index != last + 1 {
            return Err(StartError::Gap { expected: last + 1, found: entry.index });
        }
        if entry.term < last_term {
            return Err(StartError::TermWentBack { index: entry.index, term: entry.term, before: last_term });
        }
        (last, last_term) = (entry.index, entry.term);
    }
    if last < covered {
        return Err(StartError::Gap { expected: last + 1, found: covered + 1 });
    }
    let commit = restored.hard_state.commit;
    if commit > last {
        return Err(StartError::CommitBeyondLog { commit, last });
    }
    Ok(())
}

/// Among several, a node whose directory is not the member's takes no part until the leader admits it. If it was the only
/// voter, nobody ever will.
fn check_directory(config: &QuorumConfig, restored: &Restored) -> Result<(), StartError> {
    let newest = restored.entries.iter().rev().find_map(Entry::members);
    match &newest.unwrap_or(&restored.members).voters[..] {
        [only] if only.node_id == config.me.node_id && !only.is_same(&config.me) => {
            let (known, found) = (only.directory_id, config.me.directory_id);
            Err(StartError::AnotherDirectory { node_id: only.node_id, known, found })
        }
        _ => Ok(()),
    }
}
