//! `quorum-state`: the term this voter lives in and whom it voted for, replaced atomically and synced.
//!
//! A vote that is forgotten lets one term have two leaders. So without it a voter among several is none any more, and
//! begins again as somebody new. The only voter sets the file aside, because every term in which it promised anything
//! stands in its log (an entry of the term is synced before the vote) and its next term is above them all. Kafka's own
//! format (`QuorumStateData`), data version 1: `leaderEpoch` is the term, -1 is nobody. Who leads is not kept: it is
//! heard again.

use std::io::IoSlice;
use std::path::PathBuf;
use std::sync::Arc;

use logspine_cluster::quorum::{Entry, HardState, Members};
use logspine_protocol::types::TopicId;
use logspine_storage::aside;
use logspine_storage::disk::{self, Access, Disk};
use serde::{Deserialize, Serialize};

use super::RaftLogError;
use crate::planted::{Bug, Planted};

const FILE_NAME: &str = "quorum-state";
const DATA_VERSION: i32 = 1;
const NOBODY: i32 = -1;
/// Terms are Kafka's leader epochs; the next one must fit, too.
const TERM_MAX: u64 = i32::MAX as u64 - 1;

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct QuorumState {
    #[serde(default = "nobody")]
    leader_id: i32,
    leader_epoch: u64,
    voted_id: i32,
    #[serde(default)]
    voted_directory_id: TopicId,
    /// Ours alone: a set of members up to here was in effect.
    #[serde(default)]
    committed_index: u64,
    #[serde(rename = "data_version")]
    data_version: i32,
}

fn nobody() -> i32 {
    NOBODY
}

/// Who may go on without knowing its vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Voters {
    /// Nobody else can be voted for.
    OnlyThis,
    Several,
}

impl Voters {
    /// As far as a log knows, of which these were the first members.
    pub(super) fn of(first: &Members, entries: &[Entry]) -> Voters {
        let sets = entries.iter().filter_map(Entry::members).chain([first]);
        if sets.map(|members| members.voters.len()).max() == Some(1) {
            Voters::OnlyThis
        } else {
            Voters::Several
        }
    }
}

pub(super) struct VoteFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    written: HardState,
    planted: Planted,
}

impl VoteFile {
    pub(super) fn new(disk: Arc<dyn Disk>, dir: PathBuf, planted: Planted) -> VoteFile {
        VoteFile { disk, path: dir.join(FILE_NAME), written: HardState::default(), planted }
    }

    /// An absent file is a voter that has never voted; so is one set aside, whose term its log knows.
    pub(super) fn read(&mut self, voters: Voters) -> Result<HardState, RaftLogError> {
        let refuse = |reason: String| RaftLogError::VoteNotRead { path: self.path.clone(), reason };
        let content =
            disk::read_file(&*self.disk, &self.path).map_err(|source| refuse(source.to_string()))?;
        let Some(content) = content else { return Ok(HardState::default()) };
        let state = match parse(&content) {
            Ok(state) if state.data_version != DATA_VERSION => {
                return Err(refuse(format!("data version {} is not {DATA_VERSION}", state.data_version)));
            }
            Ok(state) => state,
            Err((_, reason)) if voters == Voters::Several => {
                return Err(RaftLogError::VoteLost { path: self.path.clone(), reason });
            }
            Err((position, reason)) => {
                aside::move_aside(&*self.disk, &self.path, position, reason)?;
                return Ok(HardState::default());
            }
        };
        let vote = (state.voted_id != NOBODY).then_some(state.voted_id);
        self.written = HardState { term: state.leader_epoch, vote, commit: state.committed_index };
        Ok(self.written)
    }

    /// Term and vote are durable when it returns.
    pub(super) fn vote(&mut self, voted: HardState, members: &Members) -> Result<(), RaftLogError> {
        self.write(HardState { commit: self.written.commit, ..voted }, members)
    }

    /// The members are those of the entry at `index` from now on, which a start must know: the voters before them may no
    /// longer be there to tell.
    pub(super) fn adopt(&mut self, index: u64, members: &Members) -> Result<(), RaftLogError> {
        self.write(HardState { commit: index, ..self.written }, members)
    }

    fn write(&mut self, state: HardState, members: &Members) -> Result<(), RaftLogError> {
        if self.written == state {
            return Ok(());
        }
        let voted = state.vote.and_then(|node_id| members.get(node_id));
        let content = QuorumState {
            leader_id: NOBODY,
            leader_epoch: state.term,
            voted_id: state.vote.unwrap_or(NOBODY),
            voted_directory_id: voted.map_or(TopicId::ZERO, |member| member.directory_id),
            committed_index: state.commit,
            data_version: DATA_VERSION,
        };
        let content = serde_json::to_vec(&content).expect("plain numbers serialize");
        let replaced = match self.planted.has(Bug::VoteNotSynced) {
            true => self.write_without_sync(&content),
            false => disk::replace_file(&*self.disk, &self.path, &content),
        };
        replaced.map_err(|source| RaftLogError::VoteNotWritten { path: self.path.clone(), source })?;
        self.written = state;
        Ok(())
    }

    /// The planted bug.
    fn write_without_sync(&self, content: &[u8]) -> std::io::Result<()> {
        let file = self.disk.open(&self.path, Access::Write)?;
        file.truncate(0)?;
        file.write_at(&[IoSlice::new(content)], 0)
    }
}

/// The state, or the first byte that is wrong and what is wrong with it.
fn parse(content: &[u8]) -> Result<QuorumState, (u64, String)> {
    let state: QuorumState = serde_json::from_slice(content)
        .map_err(|error| (error.column().saturating_sub(1) as u64, error.to_string()))?;
    if state.leader_epoch > TERM_MAX || state.voted_id < NOBODY {
        let QuorumState { leader_epoch, voted_id, .. } = state;
        return Err((0, format!("term {leader_epoch} and vote {voted_id} cannot be")));
    }
    Ok(state)
}
