//! Why the metadata log cannot be opened or written. At a start each of them stops the broker; later the last image
//! is served and no change is made.

use std::path::PathBuf;

use logspine_cluster::quorum::{ProposeError, StartError};
use logspine_protocol::batch::BatchError;
use logspine_protocol::types::Offset;
use logspine_protocol::wire::DecodeError;
use logspine_storage::{AppendError, Damage, Poisoned, ReadError, StorageError};

#[derive(Debug, thiserror::Error)]
pub enum RaftLogError {
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("cannot read the metadata log at offset {offset}: {source}")]
    ReadBytes { offset: Offset, source: std::io::Error },
    #[error(transparent)]
    Poisoned(#[from] Poisoned),
    /// The disk refused a small file that belongs to the flush; nothing is in doubt.
    #[error("the metadata log is not flushed: {reason}")]
    FlushRefused { reason: String, source: std::io::Error },
    /// Committed metadata does not read back. Nothing is cut here.
    #[error("the metadata log cannot be read to its end: {0}")]
    Damaged(#[from] Damage),
    #[error("the metadata log holds no valid batch at offset {offset}: {reason}")]
    Batch { offset: Offset, reason: BatchError },
    #[error(
        "the metadata log's control record at offset {offset} cannot be read: {reason}; start the version that wrote it"
    )]
    Control { offset: Offset, reason: DecodeError },
    #[error("the metadata log begins at offset {log_start}, and its snapshots end at {covered}")]
    Hole { covered: Offset, log_start: Offset },
    #[error("the leader's snapshot cannot be read: {reason}")]
    Snapshot { reason: String },
    /// Not healed by an older copy of the file: that may have forgotten a vote.
    #[error("{} does not say whom this node voted for: {reason}", path.display())]
    VoteLost { path: PathBuf, reason: String },
    #[error(
        "{} cannot be read: {reason}; mend the disk, or start the version that wrote it",
        path.display()
    )]
    VoteNotRead { path: PathBuf, reason: String },
    /// Whom this node voted for cannot be written.
    #[error("cannot write {}: {source}", path.display())]
    VoteNotWritten { path: PathBuf, source: std::io::Error },
    #[error("the metadata log holds term {term}, which no election can have reached")]
    Term { term: u64 },
    #[error("the metadata quorum cannot start: {0}")]
    Start(#[from] StartError),
    #[error(transparent)]
    Propose(#[from] ProposeError),
}

impl RaftLogError {
    /// Whether what is on disk is not what was written: no disk that recovers and no other version reads it.
    pub fn is_damage(&self) -> bool {
        use RaftLogError as E;
        matches!(self, E::Damaged(_) | E::Batch { .. } | E::Hole { .. } | E::VoteLost { .. } | E::Term { .. })
    }

    /// The flush keeps the error itself, for it is still to be ended.
    pub(super) fn flush_refused(error: &StorageError) -> RaftLogError {
        let kind = match error {
            StorageError::Io { source, .. } => source.kind(),
            _ => std::io::ErrorKind::Other,
        };
        RaftLogError::FlushRefused { reason: error.to_string(), source: kind.into() }
    }
}
