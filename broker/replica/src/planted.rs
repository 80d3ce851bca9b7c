//! Bugs that tests plant to prove that the checkers catch them, as run-time values: one build serves them all.
//!
//! Without the cargo feature `planted` the value cannot hold anything and every question is answered `false` at
//! compile time: release builds contain none of this. Those of the log itself are in `logspine_storage::planted`.
//! Mistakes of the pure decisions are made here, in what they are told and in what they answer.

#[cfg(feature = "planted")]
use logspine_cluster::metadata::ElectionType;
use logspine_cluster::metadata::{MetadataImage, Request};
use logspine_cluster::partition::{FollowerFetch, IsrProposal, Leadership, PartitionState};
use logspine_cluster::quorum::planted::Bug as QuorumBug;
#[cfg(feature = "planted")]
use logspine_cluster::quorum::planted::Planted as QuorumPlanted;
use logspine_protocol::types::LeaderEpoch;

/// A mistake that a checker must notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// The state log answers when the records are appended, not when they are committed.
    ResponseBeforeCommit,
    /// After leadership was lost the staged records stay visible and the waiting replies are sent as they are.
    PendingKeptAfterLoss,
    /// The high watermark follows the log end although nothing was flushed.
    WatermarkFromLogEnd,
    /// The single voter counts its entries as committed before they are on stable storage.
    CommitBeforeSync,
    /// The vote is answered before its file is on stable storage.
    VoteNotSynced,
    /// A start leaves out the last entry or batch of a log that it replays.
    ReplaySkipsTail,
    /// A new follower cuts its log to its own watermark, which lags behind (before KIP-101).
    TruncationByWatermark,
    /// A follower cuts where the leader says, and does not look where that epoch ends in its own log (KIP-279).
    TruncationWithoutEpochs,
    /// A follower asks for more before what it has is on stable storage.
    FetchBeforeSync,
    /// A fetch in an older leader epoch counts (KIP-320).
    OlderEpochCounted,
    /// A follower's position counts although its log parts from the leader's.
    DivergingFollowerCounted,
    /// A follower joins the in-sync set before it holds what earlier leaders left (KIP-320).
    IsrExpandedBelowEpochStart,
    /// The watermark moves with fewer members than `min.insync.replicas` (KIP-966).
    MinIsrIgnored,
    /// A proposal does not say in which life of its broker a member caught up (KIP-903).
    LivesNotTold,
    /// While a proposal is in flight only the old in-sync set counts (KIP-497).
    ProposalNotCounted,
    /// A snapshot says that it ends where the log does, and holds what is committed.
    SnapshotAheadOfState,
    /// The log goes before the snapshot that covers it is on stable storage.
    LogGoneBeforeSnapshot,
    /// The controller takes an in-sync set that was proposed before the partition last changed (KIP-497).
    StaleProposalTaken,
    /// The controller takes an in-sync set from a broker that does not lead any more (KIP-320).
    DeposedLeaderHeard,
    /// Any replica leads rather than none (Jepsen, 2013).
    UncleanElection,
    /// A broker that registers with another disk is believed to have what it had (KIP-966).
    NewDiskTakenForOld,
    /// A broker's second life is never unfenced.
    FencedForGood,
    /// One of the quorum's own.
    Quorum(QuorumBug),
}

/// The bug that something was opened with, if any.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Planted {
    #[cfg(feature = "planted")]
    bug: Option<Bug>,
}

impl Planted {
    /// Plants one.
    #[cfg(feature = "planted")]
    pub fn bug(bug: Bug) -> Planted {
        Planted { bug: Some(bug) }
    }

    /// The part of it that concerns the quorum.
    #[cfg(feature = "planted")]
    pub(crate) fn of_quorum(self) -> QuorumPlanted {
        match self.bug {
            Some(Bug::Quorum(bug)) => QuorumPlanted::bug(bug),
            _ => QuorumPlanted::default(),
        }
    }

    #[cfg(feature = "planted")]
    pub(crate) fn has(self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    #[cfg(not(feature = "planted"))]
    pub(crate) fn has(self, _bug: Bug) -> bool {
        false
    }
}

/// How a mistake distorts what the decision is told and what it answers.
#[cfg(feature = "planted")]
impl Planted {
    pub(crate) fn leadership(self, told: Leadership) -> Leadership {
        match self.bug {
            Some(Bug::IsrExpandedBelowEpochStart) => {
                Leadership { log_end: logspine_protocol::types::Offset(0), ..told }
            }
            Some(Bug::MinIsrIgnored) => Leadership { min_insync_replicas: 1, ..told },
            _ => told,
        }
    }

    pub(crate) fn follower_fetch(self, told: FollowerFetch, current: LeaderEpoch) -> FollowerFetch {
        match self.bug {
            Some(Bug::OlderEpochCounted) => FollowerFetch { leader_epoch: current, ..told },
            _ => told,
        }
    }

    pub(crate) fn request(self, mut told: Request, image: &MetadataImage) -> Request {
        match (self.bug, &mut told) {
            (Some(Bug::UncleanElection), Request::ElectLeaders { election, .. }) => {
                *election = ElectionType::Unclean
            }
            (Some(Bug::NewDiskTakenForOld), Request::RegisterBroker(broker)) => broker.log_dirs.clear(),
            (Some(Bug::FencedForGood), Request::BrokerHeartbeat { broker_epoch, wants_fence, .. }) => {
                *wants_fence = *broker_epoch > image.brokers().count() as i64;
            }
            (
                Some(bug @ (Bug::StaleProposalTaken | Bug::DeposedLeaderHeard)),
                Request::AlterPartition { broker_id, broker_epoch, partitions },
            ) => {
                for change in partitions {
                    let topic = image.topic_by_id(change.topic_id);
                    let Some(now) = topic.and_then(|topic| topic.partitions.get(&change.index)) else {
                        continue;
                    };
                    if bug == Bug::StaleProposalTaken {
                        change.partition_epoch = now.partition_epoch;
                    } else if let Some(leader) =
                        image.broker(now.leader).filter(|leader| leader.id != *broker_id)
                    {
                        (change.leader_epoch, change.partition_epoch) =
                            (now.leader_epoch, now.partition_epoch);
                        (*broker_id, *broker_epoch) = (leader.id, leader.epoch);
                    }
                }
            }
            _ => {}
        }
        told
    }

    pub(crate) fn proposal(self, mut proposal: IsrProposal, state: &mut PartitionState) -> IsrProposal {
        match self.bug {
            Some(Bug::LivesNotTold) => proposal.isr.iter_mut().for_each(|(_, epoch)| *epoch = -1),
            Some(Bug::ProposalNotCounted) => state.forget_proposal(),
            _ => {}
        }
        proposal
    }
}

#[cfg(not(feature = "planted"))]
impl Planted {
    pub(crate) fn leadership(self, told: Leadership) -> Leadership {
        told
    }

    pub(crate) fn follower_fetch(self, told: FollowerFetch, _current: LeaderEpoch) -> FollowerFetch {
        told
    }

    pub(crate) fn request(self, told: Request, _image: &MetadataImage) -> Request {
        told
    }

    pub(crate) fn proposal(self, proposal: IsrProposal, _state: &mut PartitionState) -> IsrProposal {
        proposal
    }
}
