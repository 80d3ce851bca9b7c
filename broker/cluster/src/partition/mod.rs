//! The decision about one partition: follower positions, in-sync set, high watermark, and where two logs part.
//!
//! Pure: positions in, effects out. `replica::Partition` feeds it and carries out what it answers.
//! Invariants: the high watermark never falls within one leader epoch and never passes the durable end of any
//! member of the in-sync set, proposed members included; a follower counts only from a fetch that bore the
//! current leader epoch and did not come from an earlier life of its broker; nobody joins the in-sync set below the
//! watermark or below the start of this epoch; with fewer than `min_insync_replicas` members the watermark stands
//! still (KIP-966).
//! "Durable end" is what the decision counts: with a large `flush.messages` the driver reports the log end.
//! What a leader knows is in `reign`, the arithmetic in `watermark`, truncation in `divergence`. The conversations in
//! `testdata/partition_*.txt` tell how it all goes. Kafka: `kafka.cluster.Partition`, KIP-101, 279, 320, 966.

mod divergence;
mod reign;
mod watermark;

#[cfg(test)]
mod scenario;

use std::cmp::Ordering;

use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset};
use thiserror::Error;

pub use divergence::{EpochEnd, end_on_leader, parting, truncation_point};
pub use reign::InSyncFollower;
use reign::{Follower, Reign};

/// What leads to a new reign: the metadata's word, joined with what the local log knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leadership {
    pub leader_epoch: LeaderEpoch,
    /// Grows with every change of the partition in the metadata; guards proposals against stale ones.
    pub partition_epoch: i32,
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
    /// `min.insync.replicas` of the topic.
    pub min_insync_replicas: usize,
    /// `replica.lag.time.max.ms`.
    pub lag_time_max_ms: i64,
    /// The leader's log end at this moment, where its epoch starts.
    pub log_end: Offset,
    pub durable_end: Offset,
    /// As checkpointed, or as learnt while following.
    pub high_watermark: Offset,
}

/// A follower asks for records; by that it says how far its disk is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerFetch {
    pub broker: BrokerId,
    /// Which life of the broker asks: the epoch of its registration.
    pub broker_epoch: i64,
    /// -1 when the follower did not say.
    pub leader_epoch: LeaderEpoch,
    /// Everything below is durable on the follower.
    pub fetch_offset: Offset,
    pub log_start: Offset,
    /// The broker is registered, not fenced, and not about to stop: it may join the in-sync set.
    pub may_join: bool,
}

/// An in-sync set that the controller is asked to commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrProposal {
    /// Each member with the epoch under which it last fetched, -1 for the leader and for those that have not: a
    /// broker that was registered anew since is not the one that caught up.
    pub isr: Vec<(BrokerId, i64)>,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: i32,
}

/// What the partition must carry out, in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// The watermark moved: publish it, wake who waits below it.
    AdvanceHighWatermark(Offset),
    /// Ask the controller for this in-sync set. What becomes of it comes with the metadata, under a new partition epoch.
    ProposeIsr(IsrProposal),
}

/// Why a follower's fetch does not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Reject {
    #[error("leader epoch {given} is older than the current {current}")]
    FencedLeaderEpoch { given: LeaderEpoch, current: LeaderEpoch },
    #[error("leader epoch {given} is newer than the current {current}")]
    UnknownLeaderEpoch { given: LeaderEpoch, current: LeaderEpoch },
    #[error("broker {broker} is not a replica of this partition")]
    NotAReplica { broker: BrokerId },
    #[error("broker {broker} has fetched under epoch {current} since, not {given}")]
    StaleBrokerEpoch { broker: BrokerId, given: i64, current: i64 },
    #[error("this broker does not lead the partition (epoch {current})")]
    NotLeader { current: LeaderEpoch },
}

/// One replica's view of its partition: leading (a `Reign`) or following.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionState {
    local: BrokerId,
    leader_epoch: LeaderEpoch,
    high_watermark: Offset,
    reign: Option<Reign>,
}

impl PartitionState {
    /// A replica that neither leads nor follows yet, with the watermark of its checkpoint.
    pub fn new(local: BrokerId, high_watermark: Offset) -> Self {
        Self { local, leader_epoch: LeaderEpoch(-1), high_watermark, reign: None }
    }

    /// The metadata made this replica the leader. An epoch that is not newer changes nothing but the sets.
    pub fn become_leader(&mut self, now_ms: i64, word: Leadership) -> Vec<Effect> {
        if let Some(reign) = &mut self.reign
            && word.leader_epoch == self.leader_epoch
        {
            reign.take_word(self.local, now_ms, &word);
            return self.advance();
        }
        assert!(word.leader_epoch >= self.leader_epoch, "leader epoch went back to {}", word.leader_epoch);
        self.leader_epoch = word.leader_epoch;
        self.high_watermark = self.high_watermark.max(word.high_watermark).min(word.durable_end);
        self.reign = Some(Reign::new(self.local, now_ms, &word));
        self.advance()
    }

    /// The metadata made another replica the leader, or none, in this epoch.
    pub fn become_follower(&mut self, leader_epoch: LeaderEpoch) {
        assert!(leader_epoch >= self.leader_epoch, "leader epoch went back to {leader_epoch}");
        self.leader_epoch = leader_epoch;
        self.reign = None;
    }

    /// A follower learns the watermark from its leader, and never more than its own disk holds.
    pub fn learn_high_watermark(
        &mut self,
        leader_high_watermark: Offset,
        durable_end: Offset,
    ) -> Vec<Effect> {
        if self.reign.is_some() {
            return Vec::new();
        }
        self.raise(leader_high_watermark.min(durable_end))
    }

    /// The log was cut, or begun anew, and spans this now: what lies below it was committed and is gone.
    pub fn truncated(&mut self, log_start: Offset, log_end: Offset) {
        assert!(self.reign.is_none(), "a leader never truncates");
        self.high_watermark = self.high_watermark.clamp(log_start, log_end);
    }

    /// The leader appended up to `log_end`.
    pub fn appended(&mut self, log_end: Offset) {
        if let Some(reign) = &mut self.reign {
            reign.appended(log_end);
        }
    }

    /// Everything below `durable_end` is safe here, by the partition's `flush.messages`.
    pub fn durable(&mut self, durable_end: Offset) -> Vec<Effect> {
        let Some(reign) = &mut self.reign else { return Vec::new() };
        reign.durable(durable_end);
        self.advance()
    }

    /// A follower fetched. Its position counts only when it knows the epoch that it follows.
    pub fn follower_fetch(&mut self, now_ms: i64, fetch: FollowerFetch) -> Result<Vec<Effect>, Reject> {
        self.check_leader_epoch(fetch.leader_epoch)?;
        if let Some(reign) = &mut self.reign {
            reign.note_fetch(now_ms, &fetch)?;
        }
        let mut effects = self.advance();
        effects.extend(self.propose(|_| false));
        Ok(effects)
    }

    /// Whether a follower that believes in this leader epoch may fetch here.
    pub fn check_leader_epoch(&self, given: LeaderEpoch) -> Result<(), Reject> {
        let current = self.leader_epoch;
        match given.cmp(&current) {
            _ if self.reign.is_none() => Err(Reject::NotLeader { current }),
            Ordering::Less => Err(Reject::FencedLeaderEpoch { given, current }),
            Ordering::Greater => Err(Reject::UnknownLeaderEpoch { given, current }),
            Ordering::Equal => Ok(()),
        }
    }

    /// Time passed, a proposal was answered, or brokers were fenced or unfenced: who has lagged for too long is proposed to
    /// leave the in-sync set, and who waited for its turn, or to be let in, to join it.
    pub fn tick(&mut self, now_ms: i64, may_join: impl Fn(BrokerId) -> bool) -> Vec<Effect> {
        let Some(reign) = &mut self.reign else { return Vec::new() };
        reign.look(now_ms, may_join);
        let lag_time_max_ms = reign.lag_time_max_ms;
        let mut effects = self.advance();
        effects.extend(self.propose(|follower| follower.lags(now_ms, lag_time_max_ms)));
        effects
    }

    /// A mistake that tests plant: both sets may rule as long as the proposal's fate is open.
    #[cfg(feature = "planted")]
    pub fn forget_proposal(&mut self) {
        if let Some(reign) = &mut self.reign {
            reign.proposed = None;
        }
    }

    /// Whether a proposal is on its way and its fate open: no newer word of the metadata has come.
    pub fn awaits(&self, proposal: &IsrProposal) -> bool {
        proposal.leader_epoch == self.leader_epoch
            && self.reign.as_ref().is_some_and(|reign| reign.awaits(proposal.partition_epoch))
    }

    /// `min.insync.replicas` of the topic changed.
    pub fn update_min_insync_replicas(&mut self, min_insync_replicas: usize) -> Vec<Effect> {
        if let Some(reign) = &mut self.reign {
            reign.min_insync_replicas = min_insync_replicas;
        }
        self.advance()
    }

    pub fn is_leader(&self) -> bool {
        self.reign.is_some()
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The committed in-sync set; empty on a follower, which does not know it.
    pub fn isr(&self) -> Vec<BrokerId> {
        self.reign.as_ref().map(Reign::isr).unwrap_or_default()
    }

    /// Members that hold `offset` and everything behind it up to the watermark, so that consumers may read there.
    pub fn in_sync_followers(&self, offset: Offset) -> Vec<InSyncFollower> {
        self.reign.as_ref().map(|reign| reign.in_sync_followers(offset)).unwrap_or_default()
    }

    /// Whether the leader knows all that was committed before its reign: its own watermark may be behind the true one
    /// until the in-sync set has fetched.
    pub fn knows_committed(&self) -> bool {
        self.reign.as_ref().is_some_and(|reign| self.high_watermark >= reign.epoch_start)
    }

    /// Whether acks=all must be refused with NOT_ENOUGH_REPLICAS. As in Kafka since 3.7 no more replicas are asked for than
    /// there are: a lone one with `min.insync.replicas=2` goes on when the cluster around it has grown.
    pub fn is_under_min_isr(&self) -> bool {
        self.reign.as_ref().is_some_and(Reign::is_under_min_isr)
    }

    fn advance(&mut self) -> Vec<Effect> {
        match self.reign.as_ref().and_then(Reign::high_watermark) {
            Some(reached) => self.raise(reached),
            None => Vec::new(),
        }
    }

    fn raise(&mut self, reached: Offset) -> Vec<Effect> {
        if reached <= self.high_watermark {
            return Vec::new();
        }
        self.high_watermark = reached;
        vec![Effect::AdvanceHighWatermark(reached)]
    }

    fn propose(&mut self, lags: impl Fn(&Follower) -> bool) -> Option<Effect> {
        let reign = self.reign.as_mut()?;
        let isr = reign.wanted_isr(self.high_watermark, lags)?;
        Some(Effect::ProposeIsr(reign.propose(self.leader_epoch, isr)))
    }
}
