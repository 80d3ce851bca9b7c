//! Consensus for the metadata log: a seam over raft-rs that takes values and returns values.
//!
//! `Quorum` owns no socket, file or clock. The driver (`replica::raft_log`) follows one cycle:
//! `step` / `tick` / `propose` any number of times, then `ready()`; write and sync what it says; `persisted()`;
//! apply what is committed; again, until `ready()` is `None`. Between `ready` and `persisted` nothing else may
//! be called. A vote or an acknowledgement leaves only after the disk has what it promises.
//!
//! Invariants: one seed gives one trace (election timeouts are a function of seed, node and term, never of the
//! library's own random source); a single voter leads without any delay; members change one set at a time, each
//! effective where it is committed, and only after an entry of the leader's own term is (`change`, `start`).

mod change;
mod convert;
mod election;
pub mod formation;
mod guard;
mod members;
mod membership;
mod memory_log;
mod message;
pub mod planted;
mod snapshots;
mod start;
#[cfg(test)]
mod tests;
mod types;

use std::collections::{BTreeMap, BTreeSet};

use raft::{RawNode, StateRole};

use change::Wish;
use election::Haste;
pub use members::{Member, Members};
use membership::members_in;
use memory_log::MemoryLog;
pub use message::{Message, MessageKind};
use planted::{Bug, Planted};
pub use start::founding_entry;
pub use types::{
    ChangeError, Entry, HardState, Image, NodeId, Payload, Persisted, ProposeError, QuorumConfig, Ready,
    Restored, Role, SnapshotMark, StartError, StepError,
};

/// Proposals beyond this many uncommitted bytes are refused.
pub const UNCOMMITTED_BYTES_MAX: u64 = 64 << 20;
/// At most this many nodes may wait for a change of the members.
const WISHES_MAX: usize = 1000;

/// One member of the metadata quorum.
pub struct Quorum {
    node: RawNode<MemoryLog>,
    config: QuorumConfig,
    /// As of the newest entry that was handed out as committed.
    members: Members,
    /// What is still to be done about members; only a leader has any.
    wishes: BTreeMap<NodeId, Wish>,
    /// Who has answered this leader since the newest wish.
    answered: BTreeSet<NodeId>,
    haste: Option<Haste>,
    /// A leader's snapshot that the next `ready` hands out.
    incoming: Option<Image>,
    /// How long each member has had for the snapshot that this leader sent it.
    snapshot_ticks: BTreeMap<NodeId, usize>,
    pending: Option<Pending>,
    planted: Planted,
}

/// What waits for `persisted`.
struct Pending {
    ready: raft::Ready,
    members: Vec<Members>,
}

impl Quorum {
    /// Takes a message from another node.
    pub fn step(&mut self, message: Message) -> Result<(), StepError> {
        self.assert_idle("step");
        match guard::check_parties(&message, &self.config, &self.members) {
            Err(StepError::AnotherDirectory { .. } | StepError::Misdirected { .. })
                if self.planted.has(Bug::AnyDirectoryCounts) => {}
            checked => checked?,
        }
        let Some(message) = guard::check_content(message, &self.node.raft)? else { return Ok(()) };
        if message.kind.is_answer() && message.term == self.term() {
            self.answered.insert(message.from);
        }
        let (message, image) = convert::to_raft_message(message, &self.config.me);
        let stepped = self.node.step(message);
        let taken = self.node.snap().and_then(convert::mark_of);
        self.incoming = image.filter(|image| Some(image.mark) == taken).or(self.incoming.take());
        self.fix_election_timeout();
        stepped.map_err(|refusal| StepError::Refused(refusal.to_string()))
    }

    /// One tick of time passed.
    pub fn tick(&mut self) {
        self.assert_idle("tick");
        self.node.tick();
        self.fix_election_timeout();
        self.hurry();
        self.await_snapshots();
    }

    /// Takes a batch of records into the log, as leader. Returns its index; whether it commits is told by `committed`
    /// of later values: the entry with that index *and* the term of now, or it was replaced by another leader.
    pub fn propose(&mut self, batch: Vec<u8>) -> Result<u64, ProposeError> {
        self.assert_idle("propose");
        if !self.is_leader() {
            return Err(ProposeError::NotLeader { leader: self.leader() });
        }
        if let Some(to) = self.node.raft.lead_transferee.and_then(convert::from_raft_id) {
            return Err(ProposeError::Leaving { to });
        }
        match self.node.propose(Vec::new(), batch) {
            Ok(()) => Ok(self.last_index()),
            Err(_) => Err(ProposeError::Full { bound_bytes: UNCOMMITTED_BYTES_MAX }),
        }
    }

    /// What is to be persisted, sent and applied next, or `None` when there is nothing to do.
    pub fn ready(&mut self) -> Option<Ready> {
        self.assert_idle("ready");
        self.change_members();
        if !self.node.has_ready() {
            return None;
        }
        let ready = self.node.ready();
        let image = self.incoming.take();
        if let Some(image) = &image {
            self.node.mut_store().install(image.mark);
            self.members = image.members.clone();
        }
        let out = Ready {
            image,
            truncate_from: self.node.mut_store().append(ready.entries()),
            entries: convert::from_raft_entries(ready.entries()),
            hard_state: ready.hs().map(convert::from_raft_hard_state),
            must_sync: ready.must_sync(),
            messages: self.outbound(ready.messages()),
            committed: convert::from_raft_entries(ready.committed_entries()),
        };
        self.pending = Some(Pending { ready, members: members_in(&out.committed) });
        Some(out)
    }

    /// The last `Ready` is durable. Returns what that sync made true.
    ///
    /// # Panics
    /// When no `Ready` is outstanding.
    pub fn persisted(&mut self) -> Persisted {
        let Pending { mut ready, members } = self.pending.take().expect("`persisted` answers a `ready`");
        let held_back = ready.take_persisted_messages();
        let light = self.node.advance_append(ready);
        let mut messages = self.outbound(&held_back);
        messages.extend(self.outbound(light.messages()));
        let committed = convert::from_raft_entries(light.committed_entries());
        self.node.advance_apply();
        let applied = self.node.raft.raft_log.applied;
        self.node.mut_store().apply_to(applied);
        members.into_iter().chain(members_in(&committed)).for_each(|members| self.adopt(members));
        self.resign_if_removed();
        self.lead_if_alone();
        Persisted { committed, messages }
    }

    pub fn role(&self) -> Role {
        match self.node.raft.state {
            StateRole::Leader => Role::Leader,
            StateRole::Follower => Role::Follower,
            StateRole::Candidate | StateRole::PreCandidate => Role::Candidate,
        }
    }

    pub fn is_leader(&self) -> bool {
        self.role() == Role::Leader
    }

    /// Whether this node leads and has handed out everything that was committed before: only then may it decide.
    pub fn has_begun_reign(&self) -> bool {
        let has_begun = self.node.raft.apply_to_current_term() || self.planted.has(Bug::DecidesTooEarly);
        self.is_leader() && has_begun
    }

    /// Who leads, as far as this node knows.
    pub fn leader(&self) -> Option<NodeId> {
        convert::from_raft_id(self.node.raft.leader_id)
    }

    /// Who takes part, as far as this node knows.
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// The current term: Kafka's leader epoch of the metadata log.
    pub fn term(&self) -> u64 {
        self.node.raft.term
    }

    /// Everything up to this index is durable on a majority.
    pub fn committed_index(&self) -> u64 {
        self.node.raft.raft_log.committed
    }

    pub fn last_index(&self) -> u64 {
        self.node.raft.raft_log.last_index()
    }

    /// How far each member is known to hold this leader's log; empty on a follower.
    pub fn matched_indexes(&self) -> Vec<(NodeId, u64)> {
        let members = self.members.iter().filter(|_| self.is_leader());
        members.map(|member| (member.node_id, self.matched(member.node_id))).collect()
    }

    fn matched(&self, node_id: NodeId) -> u64 {
        self.node.raft.prs().get(convert::to_raft_id(node_id)).map_or(0, |progress| progress.matched)
    }

    fn outbound(&self, messages: &[raft::eraftpb::Message]) -> Vec<Message> {
        let outbound = |message| convert::from_raft_message(message, &self.config, &self.members);
        messages.iter().filter_map(outbound).collect()
    }

    /// Plants a bug for the checkers to find. Absent from release builds.
    #[cfg(feature = "planted")]
    pub fn plant(&mut self, planted: Planted) {
        self.planted = planted;
    }

    fn assert_idle(&self, what: &str) {
        assert!(self.pending.is_none(), "`{what}` between `ready` and `persisted`");
    }
}
