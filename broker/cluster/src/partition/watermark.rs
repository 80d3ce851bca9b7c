//! The arithmetic of the high watermark and of lagging, apart from who asks when.
//!
//! The watermark is the lowest durable end among the *maximal* in-sync set: the committed members and the
//! proposed ones. Before the controller has answered nobody knows which of the two sets will rule, and a
//! record is only committed if either way every member holds it (KIP-497). It also waits for a follower that keeps pace
//! and may join: under a steady stream the watermark would else be ahead of it at every fetch, and it never joined.
//! Called by `reign.rs` and `PartitionState` only.

use logspine_protocol::types::Offset;

use super::reign::{Follower, Reign};

/// A follower that wants to join is waited for during this part of `replica.lag.time.max.ms`.
const PACE_PART: i64 = 10;
/// A member that lacks records and does not ask for them is not waited for any longer.
const SILENCE_MAX_MS: i64 = 6_000;

impl Reign {
    /// The watermark that the positions allow, or `None` while it must stand still.
    pub(super) fn high_watermark(&self) -> Option<Offset> {
        if self.isr.len() < self.min_insync_replicas_effective() {
            return None;
        }
        let followers = self.followers.iter().filter(|(id, follower)| {
            let is_proposed = self.proposed.as_ref().is_some_and(|proposed| proposed.contains(id));
            self.isr.contains(id) || is_proposed || (follower.may_join && follower.keeps_pace)
        });
        followers
            // A member that has not fetched in this epoch holds nothing that this leader knows of.
            .map(|(_, follower)| follower.durable_end)
            .try_fold(self.durable_end, |lowest, end| Some(lowest.min(end?)))
    }

    /// A topic with one replica cannot have two in sync: the floor is capped by the number of replicas.
    pub(super) fn min_insync_replicas_effective(&self) -> usize {
        self.min_insync_replicas.min(self.followers.len() + 1)
    }
}

impl Follower {
    /// Caught up *now* if it holds all; caught up *as of its last fetch* if it holds all of what was there
    /// then. So a follower that keeps pace with a steady stream never looks late.
    pub(super) fn note_fetch(&mut self, now_ms: i64, fetch_offset: Offset, leader_log_end: Offset) {
        if fetch_offset >= leader_log_end {
            self.caught_up_ms = self.caught_up_ms.max(now_ms);
        } else if fetch_offset >= self.end_at_fetch {
            self.caught_up_ms = self.caught_up_ms.max(self.fetched_ms);
        }
        self.keeps_pace = fetch_offset >= self.end_at_fetch;
        self.durable_end = Some(fetch_offset);
        self.end_at_fetch = leader_log_end;
        self.fetched_ms = now_ms;
    }

    /// Time is looked at, from time to time. A follower that holds all need not say so again while nothing is
    /// appended: what it lacks now it lacks since it was looked at last, at the earliest.
    pub(super) fn look(&mut self, now_ms: i64, leader_log_end: Offset, lag_time_max_ms: i64) {
        let holds_all = self.durable_end == Some(leader_log_end);
        if holds_all || self.held_all {
            self.caught_up_ms = now_ms;
        }
        self.held_all = holds_all;
        // Whoever has fallen silent must not hold the watermark back as long as a member may.
        self.keeps_pace &= now_ms - self.fetched_ms <= lag_time_max_ms / PACE_PART;
    }

    /// Called after `look`: whoever holds all is caught up now. One that copies may be slow; one that does not even ask is
    /// cut off from this leader, though the controller may hear it, and nothing is acknowledged until it has left.
    pub(super) fn lags(&self, now_ms: i64, lag_time_max_ms: i64) -> bool {
        let silent_ms = now_ms - self.fetched_ms.max(self.caught_up_ms);
        silent_ms > SILENCE_MAX_MS || now_ms - self.caught_up_ms > lag_time_max_ms
    }
}
