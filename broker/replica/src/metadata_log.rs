//! The cluster's metadata: its machine over its Raft log. `submit`, `advance`, read the image.
//!
//! `submit` decides and proposes; `advance` syncs, commits, replays and releases replies. A driver that drains many
//! requests before one `advance` pays one sync for all of them (group commit). Replies leave only from committed
//! state, and only the leader decides: once it has applied everything that was committed before its term began.
//! Any error of `advance` is final: this log takes nothing more. Driven by the shell's `controller/driver.rs`, which
//! carries messages and ticks; synchronous, the clock comes in.

use logspine_cluster::machine::Machine;
use logspine_cluster::metadata::{
    Input, MetadataImage, MetadataMachine, MetadataRecord, RecordCodecError, Reply, RequestError, Settings,
};
use logspine_cluster::quorum::{
    ChangeError, Entry, Member, Members, Message, NodeId, Payload, Quorum, StepError,
};
use logspine_protocol::batch::{self, BatchBuilder, BatchError};
use logspine_protocol::compression::Codec;
use logspine_protocol::types::Offset;
use logspine_storage::{AppendError, StorageError};
use tracing::warn;

use crate::planted::Planted;
use crate::raft_log::{OpenRaftLog, RaftLog, RaftLogError};
use crate::state_log::{Refused, StateLog};

/// Why metadata cannot be loaded or advanced. After any of them this log takes nothing more.
#[derive(Debug, thiserror::Error)]
pub enum MetadataLogError {
    #[error(transparent)]
    Log(#[from] RaftLogError),
    #[error("the metadata log's entry {index} holds a batch that cannot be read: {reason}")]
    Batch { index: u64, reason: BatchError },
    #[error(
        "the metadata log's entry {index} holds a record that this version does not know: {reason}; start the version that wrote it"
    )]
    Record { index: u64, reason: RecordCodecError },
}

impl MetadataLogError {
    /// Whether committed metadata does not read back, now or ever.
    pub fn is_damage(&self) -> bool {
        match self {
            MetadataLogError::Log(error) => error.is_damage(),
            MetadataLogError::Batch { .. } => true,
            MetadataLogError::Record { .. } => false,
        }
    }

    /// True if the disk refused a write before anything was in doubt: once it takes writes, the log may be opened
    /// again and goes on. After a failed sync, and with records that cannot be read, only a restart may try.
    pub fn is_refused_write(&self) -> bool {
        let MetadataLogError::Log(error) = self else { return false };
        matches!(
            error,
            RaftLogError::Storage(StorageError::Io { .. })
                | RaftLogError::Append(AppendError::Storage(_))
                | RaftLogError::FlushRefused { .. }
                | RaftLogError::VoteNotWritten { .. }
        )
    }
}

/// Metadata as this node holds it.
pub struct MetadataLog {
    raft: RaftLog,
    state: StateLog<MetadataMachine>,
    settings: Settings,
    /// The term in which this node leads, and in which all that waits was proposed.
    reign: Option<u64>,
    planted: Planted,
}

impl MetadataLog {
    /// Opens the log. Until the first `advance` the image is that of the newest snapshot.
    pub fn open(open: OpenRaftLog, settings: Settings) -> Result<MetadataLog, MetadataLogError> {
        let state = StateLog::new(MetadataMachine::new(settings.clone()));
        MetadataLog { raft: RaftLog::open(open)?, state, settings, reign: None, planted: Planted::default() }
            .restored()
    }

    /// The same with a bug for the checkers to find. Absent from release builds.
    #[cfg(feature = "planted")]
    pub fn open_planted(
        open: OpenRaftLog,
        settings: Settings,
        planted: Planted,
    ) -> Result<MetadataLog, MetadataLogError> {
        let mut state = StateLog::new(MetadataMachine::new(settings.clone()));
        state.plant(planted);
        let mut raft = RaftLog::open_planted(open, planted)?;
        raft.plant(planted);
        MetadataLog { raft, state, settings, reign: None, planted }.restored()
    }

    /// With the image of the snapshot, if there is a new one.
    fn restored(mut self) -> Result<MetadataLog, MetadataLogError> {
        self.restore()?;
        Ok(self)
    }

    /// A snapshot replaces the image.
    fn restore(&mut self) -> Result<(), MetadataLogError> {
        let Some(snapshot) = self.raft.take_restored() else { return Ok(()) };
        let mut machine = MetadataMachine::new(self.settings.clone());
        let records = records_in(&snapshot.records, snapshot.mark.index)?;
        records.iter().for_each(|record| machine.replay(record));
        self.state.replace(machine);
        Ok(())
    }

    /// What the cluster agreed on, as far as this node knows.
    pub fn image(&self) -> &MetadataImage {
        self.state.machine().image()
    }

    /// Whether this node decides: it leads, and its image holds all that its predecessors committed.
    pub fn is_leader(&self) -> bool {
        self.quorum().has_begun_reign()
    }

    /// Whom to ask for a decision, as far as this node knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.quorum().leader().filter(|_| !self.quorum().is_leader() || self.is_leader())
    }

    pub fn members(&self) -> &Members {
        self.quorum().members()
    }

    /// The image holds everything up to this index.
    pub fn committed_index(&self) -> u64 {
        self.quorum().committed_index()
    }

    /// Index, term and roles, for status and DescribeQuorum.
    pub fn raft(&self) -> &RaftLog {
        &self.raft
    }

    fn quorum(&self) -> &Quorum {
        self.raft.quorum()
    }

    /// Decides about one request. Replies that need no commit come back at once, the others from `advance`.
    pub fn submit(&mut self, now_ms: i64, input: Input) -> Vec<Reply> {
        if !self.is_leader() {
            return vec![Reply { token: input.token, result: Err(RequestError::not_controller()) }];
        }
        let input = Input { request: self.planted.request(input.request, self.image()), ..input };
        let raft = &mut self.raft;
        self.state.step(now_ms, input, |records| {
            let index = raft.propose(payload(now_ms, records)).map_err(|_| Refused::ThisAppend)?;
            Ok(position(index))
        })
    }

    /// Makes everything that was submitted or heard durable, and applies what is committed. Messages leave by `send`:
    /// what promises nothing before the disk is written, votes and acknowledgements after it.
    pub fn advance(&mut self, send: &mut dyn FnMut(Message)) -> Result<Vec<Reply>, MetadataLogError> {
        let mut replies = Vec::new();
        loop {
            // Another leader's entries may stand where ours were to stand.
            let reign = Some(self.quorum().term()).filter(|_| self.quorum().is_leader());
            if std::mem::replace(&mut self.reign, reign) != reign {
                replies.extend(self.state.lost());
            }
            let image = self.state.machine().image();
            let records = || image.records().iter().map(MetadataRecord::encode).collect();
            let Some(committed) = self.raft.turn(&records, send)? else {
                if let Err(error) = self.raft.snapshot_if_due(&records) {
                    warn!("no snapshot of the metadata is written; the log grows until one is: {error}");
                }
                return Ok(replies);
            };
            self.restore()?;
            for entry in committed {
                replies.extend(self.state.apply(position(entry.index), &records_of(&entry)?));
            }
        }
    }

    /// Takes a message of another node; `advance` carries out what follows from it.
    pub fn step(&mut self, message: Message) -> Result<(), StepError> {
        self.raft.step(message)
    }

    /// One tick of time passed. Only needed while there are several members.
    pub fn tick(&mut self) {
        self.raft.quorum_mut().tick();
    }

    /// Messages to this node are lost.
    pub fn unreachable(&mut self, node_id: NodeId) {
        self.raft.quorum_mut().report_unreachable(node_id);
    }

    /// The process of the leader is known to be gone: elects another without waiting for the timeout.
    pub fn leader_is_gone(&mut self) {
        self.raft.quorum_mut().leader_is_gone();
    }

    /// As leader: see `Quorum::admit`.
    pub fn admit(&mut self, member: Member, as_voter: bool) -> Result<(), ChangeError> {
        self.raft.quorum_mut().admit(member, as_voter)
    }

    /// As leader: a node that has a log hears from nobody. It is taken in again if it was forgotten, or put out by the late
    /// request of a process that never caught up. An empty disk may take the place of a lost one; the lost one, found again,
    /// may not take it back: `Err` is the member that has its place.
    pub fn take_back(&mut self, member: Member) -> Result<(), Member> {
        let is_joining = self.members().joining.contains(&member.node_id);
        match self.members().get(member.node_id) {
            Some(known) if !known.is_same(&member) && !is_joining => return Err(known.clone()),
            // A wish would take the place of what else is wished for this node.
            Some(known) if *known == member => {}
            // It asks again as long as it hears from nobody.
            _ => drop(self.admit(member, is_joining)),
        }
        Ok(())
    }

    /// As leader: takes a member's vote and leaves it the log.
    pub fn demote(&mut self, node_id: NodeId) -> Result<(), ChangeError> {
        self.raft.quorum_mut().demote(node_id)
    }

    /// As leader: lets a member go.
    pub fn remove(&mut self, node_id: NodeId) -> Result<(), ChangeError> {
        self.raft.quorum_mut().remove(node_id)
    }

    /// As leader: has another voter lead, as before a controlled shutdown.
    pub fn transfer_leadership(&mut self, to: NodeId) {
        self.raft.quorum_mut().transfer_leadership(to);
    }

    /// Stops cleanly.
    pub fn close(self) -> Result<(), MetadataLogError> {
        Ok(self.raft.close()?)
    }
}

/// Raft indexes are this log's commit positions.
fn position(index: u64) -> Offset {
    Offset(i64::try_from(index).expect("indexes are counted from 1 by one process after the other"))
}

/// One atomic batch: a metadata record a record, without keys, as KRaft writes them.
fn payload(now_ms: i64, records: &[MetadataRecord]) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    for record in records {
        builder.append(now_ms, None, Some(&record.encode()), &[]);
    }
    builder.build()
}

fn records_of(entry: &Entry) -> Result<Vec<MetadataRecord>, MetadataLogError> {
    match &entry.payload {
        Payload::Records(batch) => records_in(batch, entry.index),
        Payload::TermStart | Payload::Members(_) => Ok(Vec::new()),
    }
}

/// The records of these batches, which stand for everything up to `index`.
fn records_in(batches: &[u8], index: u64) -> Result<Vec<MetadataRecord>, MetadataLogError> {
    let mut records = Vec::new();
    for view in batch::iter_batches(batches) {
        let set = view
            .and_then(|view| view.records())
            .map_err(|reason| MetadataLogError::Batch { index, reason })?;
        for record in set.iter() {
            let record = record.map_err(|reason| MetadataLogError::Batch { index, reason })?;
            let value = record.value.unwrap_or_default();
            let decoded = MetadataRecord::decode(value);
            records.push(decoded.map_err(|reason| MetadataLogError::Record { index, reason })?);
        }
    }
    Ok(records)
}

#[cfg(test)]
mod tests;
