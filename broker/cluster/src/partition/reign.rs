//! What a leader knows during one epoch: the other replicas' positions, the in-sync set, and the one proposal that is
//! on its way to the controller.
//!
//! Positions are those that followers reported in this epoch, and each member of the in-sync set holds the watermark
//! back, until it has fetched. While a proposal is in flight nothing else is proposed, and both sets count
//! (`watermark.rs`). Called by `PartitionState` only.

use std::collections::{BTreeMap, BTreeSet};

use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset};

use super::{FollowerFetch, IsrProposal, Leadership, Reject};

/// What the leader knows of one other replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Follower {
    /// Of the broker's life that fetched last; -1 until one has.
    pub broker_epoch: i64,
    /// `None` until it has fetched in this leader epoch.
    pub durable_end: Option<Offset>,
    pub log_start: Offset,
    /// Its broker is registered, not fenced, and not about to stop.
    pub may_join: bool,
    /// When it last held everything that the leader held.
    pub caught_up_ms: i64,
    /// Whether it did when time was last looked at.
    pub held_all: bool,
    /// At its last fetch it held all that was there at the one before.
    pub keeps_pace: bool,
    /// The leader's log end when the follower last fetched, and when that was.
    pub end_at_fetch: Offset,
    pub fetched_ms: i64,
}

/// A replica from which consumers may read (KIP-392).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InSyncFollower {
    pub broker: BrokerId,
    pub log_end: Offset,
    pub caught_up_ms: i64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Reign {
    partition_epoch: i32,
    /// Log end when the epoch began: records below it are of older leaders.
    pub epoch_start: Offset,
    pub log_end: Offset,
    pub durable_end: Offset,
    pub followers: BTreeMap<BrokerId, Follower>,
    pub isr: BTreeSet<BrokerId>,
    /// The controller has not answered.
    pub proposed: Option<BTreeSet<BrokerId>>,
    pub min_insync_replicas: usize,
    pub lag_time_max_ms: i64,
}

impl Reign {
    pub fn new(local: BrokerId, now_ms: i64, word: &Leadership) -> Reign {
        let mut reign = Reign {
            partition_epoch: word.partition_epoch,
            epoch_start: word.log_end,
            log_end: word.log_end,
            durable_end: word.durable_end,
            followers: BTreeMap::new(),
            isr: word.isr.iter().copied().collect(),
            proposed: None,
            min_insync_replicas: word.min_insync_replicas,
            lag_time_max_ms: word.lag_time_max_ms,
        };
        reign.take_replicas(local, now_ms, &word.replicas);
        reign
    }

    /// The metadata speaks of the same epoch again: replicas come and go, and the in-sync set is what was committed.
    /// A word that is no newer says nothing about a proposal that is on its way.
    pub fn take_word(&mut self, local: BrokerId, now_ms: i64, word: &Leadership) {
        (self.min_insync_replicas, self.lag_time_max_ms) = (word.min_insync_replicas, word.lag_time_max_ms);
        if word.partition_epoch > self.partition_epoch {
            self.partition_epoch = word.partition_epoch;
            self.isr = word.isr.iter().copied().collect();
            self.proposed = None;
            self.take_replicas(local, now_ms, &word.replicas);
        }
    }

    fn take_replicas(&mut self, local: BrokerId, now_ms: i64, replicas: &[BrokerId]) {
        self.followers.retain(|id, _| replicas.contains(id));
        let newcomer = Follower {
            broker_epoch: -1,
            durable_end: None,
            log_start: Offset(0),
            may_join: false,
            caught_up_ms: now_ms,
            held_all: false,
            keeps_pace: false,
            end_at_fetch: self.log_end,
            fetched_ms: now_ms,
        };
        for id in replicas.iter().filter(|id| **id != local) {
            self.followers.entry(*id).or_insert(newcomer);
        }
    }

    pub fn appended(&mut self, log_end: Offset) {
        assert!(log_end >= self.log_end, "the log end went back to {log_end}");
        self.log_end = log_end;
    }

    pub fn durable(&mut self, durable_end: Offset) {
        self.durable_end = self.durable_end.max(durable_end);
    }

    /// Takes a follower's position, unless an earlier life of its broker sent it.
    pub fn note_fetch(&mut self, now_ms: i64, fetch: &FollowerFetch) -> Result<(), Reject> {
        let log_end = self.log_end;
        let Some(follower) = self.followers.get_mut(&fetch.broker) else {
            return Err(Reject::NotAReplica { broker: fetch.broker });
        };
        let (given, current) = (fetch.broker_epoch, follower.broker_epoch);
        if given < current {
            return Err(Reject::StaleBrokerEpoch { broker: fetch.broker, given, current });
        }
        (follower.broker_epoch, follower.may_join) = (given, fetch.may_join);
        follower.log_start = fetch.log_start;
        follower.note_fetch(now_ms, fetch.fetch_offset, log_end);
        Ok(())
    }

    /// The in-sync set that the positions call for, if it is another and nothing is on its way. Whoever holds all that
    /// was committed, and all that earlier leaders left, may join. A member that holds less has lost its disk, or a part
    /// of it: it must not be elected, nor hold the others back while it copies. So does one that `lags`.
    pub fn wanted_isr(
        &self,
        high_watermark: Offset,
        lags: impl Fn(&Follower) -> bool,
    ) -> Option<BTreeSet<BrokerId>> {
        let belongs = |id: &BrokerId, follower: &Follower| match follower.durable_end {
            _ if self.isr.contains(id) && lags(follower) => false,
            None => self.isr.contains(id),
            Some(end) if self.isr.contains(id) => end >= high_watermark,
            Some(end) => follower.may_join && end >= high_watermark.max(self.epoch_start),
        };
        let is_news = |(id, follower)| belongs(id, follower) != self.isr.contains(id);
        if self.proposed.is_some() || !self.followers.iter().any(is_news) {
            return None;
        }
        let leader = self.isr.iter().filter(|id| !self.followers.contains_key(id));
        let followers = self.followers.iter().filter(|(id, follower)| belongs(id, follower));
        Some(leader.chain(followers.map(|(id, _)| id)).copied().collect())
    }

    /// Time is looked at, and who may join the in-sync set.
    pub fn look(&mut self, now_ms: i64, may_join: impl Fn(BrokerId) -> bool) {
        for (id, follower) in &mut self.followers {
            follower.may_join = may_join(*id);
            follower.look(now_ms, self.log_end, self.lag_time_max_ms);
        }
    }

    pub fn propose(&mut self, leader_epoch: LeaderEpoch, isr: BTreeSet<BrokerId>) -> IsrProposal {
        let epoch_of = |id: &BrokerId| self.followers.get(id).map_or(-1, |follower| follower.broker_epoch);
        let members = isr.iter().map(|id| (*id, epoch_of(id))).collect();
        self.proposed = Some(isr);
        IsrProposal { isr: members, leader_epoch, partition_epoch: self.partition_epoch }
    }

    pub fn awaits(&self, partition_epoch: i32) -> bool {
        self.proposed.is_some() && self.partition_epoch == partition_epoch
    }

    pub fn isr(&self) -> Vec<BrokerId> {
        self.isr.iter().copied().collect()
    }

    pub fn is_under_min_isr(&self) -> bool {
        self.isr.len() < self.min_insync_replicas_effective()
    }

    pub fn in_sync_followers(&self, offset: Offset) -> Vec<InSyncFollower> {
        let members = self.followers.iter().filter(|(id, _)| self.isr.contains(id));
        let readable = members.filter_map(|(id, follower)| {
            let log_end = follower.durable_end.filter(|end| (follower.log_start..=*end).contains(&offset))?;
            Some(InSyncFollower { broker: *id, log_end, caught_up_ms: follower.caught_up_ms })
        });
        readable.collect()
    }
}
