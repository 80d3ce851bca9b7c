//! Who stands for election, and when: at its timeout, at once if nobody else votes, or in haste.
//!
//! A voter is in haste after its start, and when the leader's process is known to be gone. The voters then go one after
//! the other, by node id, so that they do not split the votes; one whose log is behind is refused by the next, who then
//! goes itself. Asking is free: a pre-vote changes nothing, and whoever still hears from a leader does not answer it.
//! So it is safe to be wrong about the leader.

use raft::StateRole;

use super::{NodeId, Quorum, convert};

/// How many ticks one candidate has before the next one tries.
const TICKS_EACH: usize = 3;

/// A voter that does not wait for its timeout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Haste {
    /// A leader that cannot stand for election again.
    gone: Option<NodeId>,
    /// Negative as long as a living leader has the time to be heard.
    ticks: isize,
}

impl Quorum {
    /// The process of the leader is known to be gone: asks for votes without waiting for the timeout, and votes for
    /// others.
    pub fn leader_is_gone(&mut self) {
        self.assert_idle("leader_is_gone");
        if self.is_leader() {
            return;
        }
        let gone = self.leader();
        // Whoever has a leader refuses to vote until the election timeout.
        self.node.raft.leader_id = raft::INVALID_ID;
        self.haste = Some(Haste { gone, ticks: 0 });
        self.hurry();
    }

    /// Hands leadership to another voter once it holds the whole log. Nothing is proposed meanwhile; if it is not done
    /// within an election timeout, this node goes on.
    pub fn transfer_leadership(&mut self, to: NodeId) {
        self.assert_idle("transfer_leadership");
        if self.is_leader() && self.members.is_voter(to) {
            self.node.transfer_leader(convert::to_raft_id(to));
        }
    }

    /// After a start: who leads, if anybody does, is heard first.
    pub(super) fn expect_leader(&mut self) {
        self.haste = Some(Haste { gone: None, ticks: -2 * self.config.heartbeat_ticks.cast_signed() });
    }

    /// Asks for votes if this voter is in haste and its turn has come.
    pub(super) fn hurry(&mut self) {
        let Some(Haste { gone, ticks }) = self.haste.take() else { return };
        let voters = || self.members.voters.iter().map(|voter| voter.node_id).filter(|id| Some(*id) != gone);
        let turn = voters().filter(|id| *id < self.config.me.node_id).count() * TICKS_EACH;
        let last = voters().count() * TICKS_EACH + self.config.election_ticks;
        if self.leader().is_some() || ticks > last.cast_signed() {
            return;
        }
        self.haste = Some(Haste { gone, ticks: ticks + 1 });
        let raft = &self.node.raft;
        // Votes that were asked for get the time to come.
        let is_asking = raft.state == StateRole::Candidate && raft.election_elapsed < TICKS_EACH;
        if ticks >= turn.cast_signed() && !is_asking {
            self.campaign();
        }
    }

    /// Asks for leadership now.
    fn campaign(&mut self) {
        // Somebody without a vote would count its own as all there are.
        if self.node.raft.promotable() {
            self.node.campaign().expect("a local message is never refused");
            self.fix_election_timeout();
        }
    }

    /// A leader may commit the set by which an earlier one has taken its vote. It has to go, and the voter that holds most of
    /// the log follows it at once.
    pub(super) fn resign_if_removed(&mut self) {
        if !self.is_leader() || self.members.is_voter(self.config.me.node_id) {
            return;
        }
        let voters = self.members.voters.iter().map(|voter| voter.node_id);
        if let Some(heir) = voters.max_by_key(|node_id| self.matched(*node_id)) {
            self.node.raft.send_timeout_now(convert::to_raft_id(heir));
        }
        let term = self.term();
        self.node.raft.become_follower(term, raft::INVALID_ID);
        self.fix_election_timeout();
    }

    /// The only voter leads without a tick: nobody else could.
    pub(super) fn lead_if_alone(&mut self) {
        let is_alone = self.members.voters.len() == 1 && self.members.outgoing.is_empty();
        if is_alone && !self.is_leader() {
            self.campaign();
        }
    }

    /// The library draws a timeout from its own random source whenever a term starts; this replaces it by a
    /// value that depends on seed, node and term only, before any tick can look at it.
    pub(super) fn fix_election_timeout(&mut self) {
        let ticks = self.config.election_ticks as u64;
        let drawn =
            mix(self.config.seed ^ mix(self.node.raft.id) ^ mix(self.node.raft.term << 1 | 1)) % ticks;
        let timeout = self.config.election_ticks + usize::try_from(drawn).expect("below `election_ticks`");
        self.node.raft.set_randomized_election_timeout(timeout);
    }
}

/// Finalizer of splitmix64: spreads every input bit over the whole word.
pub(super) fn mix(mut word: u64) -> u64 {
    word = word.wrapping_add(0x9e37_79b9_7f4a_7c15);
    word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}
