//! The plain values of the quorum seam: nothing of the consensus library's own types leaves this module.
//!
//! Node ids are Kafka's node ids (0 and up). The library forbids 0, so `convert.rs` shifts them by one.
//! Indexes start at 1; index 0 and term 0 mean "before the log". A term is what Kafka calls the leader epoch
//! of `__cluster_metadata`. Used by `replica::raft_log` (disk) and the broker's peer links (network).

use logspine_protocol::types::TopicId;
use thiserror::Error;

use super::members::{Member, Members};
use super::message::Message;

/// Kafka's `node.id`, zero or above.
pub type NodeId = i32;

/// What an entry of the metadata log holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Payload {
    /// The no-op by which a new leader starts its term.
    TermStart,
    /// One batch of records, as the proposer built it; never empty.
    Records(Vec<u8>),
    /// Who takes part from here on.
    Members(Members),
}

/// One entry of the metadata log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub index: u64,
    pub term: u64,
    pub payload: Payload,
}

impl Entry {
    /// The members that it sets.
    pub fn members(&self) -> Option<&Members> {
        match &self.payload {
            Payload::Members(members) => Some(members),
            Payload::TermStart | Payload::Records(_) => None,
        }
    }
}

/// What a voter must never forget: the term it lives in and whom it voted for in that term.
/// `commit` is a hint: the older it is, the older may be the members by which this node starts again (`start`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HardState {
    pub term: u64,
    pub vote: Option<NodeId>,
    pub commit: u64,
}

/// Where a snapshot ends: everything up to and including `index` is in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SnapshotMark {
    pub index: u64,
    pub term: u64,
}

/// A snapshot on its way from a leader to a member that is too far behind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    pub mark: SnapshotMark,
    /// Who took part then.
    pub members: Members,
    /// The state, in the driver's format. The quorum leaves them empty, and the driver puts in its state as of `mark`, which
    /// is what it was given to apply until then.
    pub bytes: Vec<u8>,
}

/// What stood on disk when the node started. `Default` is an empty directory.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Restored {
    pub hard_state: HardState,
    /// The end of the last snapshot image; its index is 0 when there is none.
    pub snapshot: SnapshotMark,
    /// Who took part as of the snapshot. Empty for a node that is still to hear of its cluster.
    pub members: Members,
    /// Every entry after the snapshot, without gaps, in order. There may be some before it, for members that need them.
    pub entries: Vec<Entry>,
}

/// Who this node is, and in which rhythm it works. One tick is whatever the driver makes of it (100 ms, say).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumConfig {
    pub me: Member,
    /// No node of another cluster is listened to.
    pub cluster_id: String,
    /// The voters of a new cluster, this node included, for the one node that founds it (`formation`). This node alone
    /// for a quorum of one. Empty for a node that joins: its leader tells it. Used only when the log names no voters.
    pub initial_voters: Vec<Member>,
    /// Election timeouts are drawn from `election_ticks .. 2 * election_ticks`.
    pub election_ticks: usize,
    pub heartbeat_ticks: usize,
    /// Feeds the election timeouts: the same seed gives the same trace.
    pub seed: u64,
}

impl QuorumConfig {
    /// The quorum of a cluster whose only voter is this node, which nobody can reach.
    pub fn single(node_id: NodeId) -> Self {
        let me = Member { node_id, directory_id: TopicId::ZERO, host: String::new(), port: 0 };
        Self {
            initial_voters: vec![me.clone()],
            me,
            cluster_id: String::new(),
            election_ticks: 10,
            heartbeat_ticks: 1,
            seed: 0,
        }
    }
}

/// What must happen before `Quorum::persisted` may be called, in this order: `image`, `truncate_from`,
/// `entries`, `hard_state`, all synced if `must_sync`. `messages` may be sent before the sync. A crash between
/// `entries` and `hard_state` loses no vote: a vote is never in one value with entries of a term that was entered
/// earlier.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Ready {
    /// A leader's snapshot replaces the whole log and the state.
    pub image: Option<Image>,
    /// Entries at and after this index on disk are to be removed before `entries` are appended.
    pub truncate_from: Option<u64>,
    pub entries: Vec<Entry>,
    pub hard_state: Option<HardState>,
    /// False when only the commit hint moved: then no sync is needed.
    pub must_sync: bool,
    /// Messages that promise nothing about what is in this value.
    pub messages: Vec<Message>,
    /// Entries that were durable on a majority before this value: apply them in order.
    pub committed: Vec<Entry>,
}

/// What became true by the sync that `Quorum::persisted` reported.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Persisted {
    /// Newly committed entries: apply them in order.
    pub committed: Vec<Entry>,
    /// Votes and acknowledgements that were held back until the disk had them.
    pub messages: Vec<Message>,
}

/// The part this node plays in its current term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Follower,
    Candidate,
    Leader,
}

/// Why a node cannot take part at all. Each is a damaged or foreign directory, or a wrong configuration.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum StartError {
    #[error("node ids are zero or above, not {node_id}")]
    NegativeNodeId { node_id: NodeId },
    #[error(
        "the metadata log knows node {node_id} by directory {known}, and this is directory {found}; restore its \
         meta.properties, or let the node join again with an empty directory"
    )]
    AnotherDirectory { node_id: NodeId, known: TopicId, found: TopicId },
    #[error("the log has entry {found} where {expected} was expected")]
    Gap { expected: u64, found: u64 },
    #[error("entry {index} has term {term}, below the term {before} of the entry before it")]
    TermWentBack { index: u64, term: u64, before: u64 },
    #[error("commit index {commit} lies beyond the log, which ends at {last}")]
    CommitBeyondLog { commit: u64, last: u64 },
    #[error("configuration refused: {0}")]
    Config(String),
}

/// Why a payload was not taken into the log. Nothing of it remains.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ProposeError {
    #[error("not the leader; the leader is {leader:?}")]
    NotLeader { leader: Option<NodeId> },
    #[error("leadership is on its way to node {to}")]
    Leaving { to: NodeId },
    #[error("too many bytes wait for their commit (bound: {bound_bytes})")]
    Full { bound_bytes: u64 },
}

/// Why the members are not changed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ChangeError {
    #[error("not the leader; the leader is {leader:?}")]
    NotLeader { leader: Option<NodeId> },
    #[error("node ids are zero or above, not {node_id}")]
    NegativeNodeId { node_id: NodeId },
    #[error("node {node_id} leads the quorum; hand its leadership over before it leaves")]
    Leads { node_id: NodeId },
    #[error("node {node_id} is the only voter; without it nobody can decide anything")]
    LastVoter { node_id: NodeId },
    #[error("{bound} changes of the members wait already")]
    TooMany { bound: usize },
}

/// Why a message was not taken. The sender is wrong or late; the state is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum StepError {
    #[error("the message is from cluster {theirs}, this is cluster {ours}")]
    ForeignCluster { theirs: String, ours: String },
    #[error(
        "the message is for node {to} with directory {directory}, this is node {node_id} with another one"
    )]
    Misdirected { to: NodeId, directory: TopicId, node_id: NodeId },
    #[error("node {from} is not a member of the quorum")]
    UnknownPeer { from: NodeId },
    #[error("node {from} speaks from directory {found}, its member has {known}: it does not count")]
    AnotherDirectory { from: NodeId, known: TopicId, found: TopicId },
    #[error("no node of a quorum says this: {what}")]
    Impossible { what: &'static str },
    #[error(
        "node {from} knows that this node held entry {index}, and it does not: its disk lost what it had promised"
    )]
    Forgotten { from: NodeId, index: u64 },
    #[error("message refused: {0}")]
    Refused(String),
}
