//! How members change: what the leader is asked for, when it proposes the next set, and how a committed one takes effect.
//!
//! Invariants: one set at a time; none before an entry of the leader's own term is committed, because an older
//! leader's set might still be (Ongaro's correction of 2015); wishes live as long as the leader who took them, the
//! intention to make a learner a voter stands in the log; nobody goes before those who stay have answered since it was
//! wished: one that has just lost its disk may be the reason for the wish, and without it the rest could never decide.

use super::change::{self, Standing, Wish};
use super::{ChangeError, Entry, Member, Members, NodeId, Quorum, WISHES_MAX, convert};

impl Quorum {
    /// Takes a node in, as a voter once it has caught up or without a vote. A member that came back with another
    /// directory is replaced; one that is reached elsewhere is corrected. Asking again for the same is free.
    pub fn admit(&mut self, member: Member, as_voter: bool) -> Result<(), ChangeError> {
        let node_id = member.node_id;
        if node_id < 0 {
            return Err(ChangeError::NegativeNodeId { node_id });
        }
        if node_id == self.config.me.node_id && !member.is_same(&self.config.me) {
            return Err(ChangeError::Leads { node_id });
        }
        self.wish(node_id, Wish::Admitted { member, as_voter })
    }

    /// Takes the vote from a member; it keeps the log.
    pub fn demote(&mut self, node_id: NodeId) -> Result<(), ChangeError> {
        self.check_leaves(node_id)?;
        self.wish(node_id, Wish::Demoted)
    }

    /// Lets a member go.
    pub fn remove(&mut self, node_id: NodeId) -> Result<(), ChangeError> {
        self.check_leaves(node_id)?;
        self.wish(node_id, Wish::Gone)
    }

    fn check_leaves(&self, node_id: NodeId) -> Result<(), ChangeError> {
        match node_id == self.config.me.node_id {
            true if self.members.voters.len() == 1 => Err(ChangeError::LastVoter { node_id }),
            true => Err(ChangeError::Leads { node_id }),
            false => Ok(()),
        }
    }

    fn wish(&mut self, node_id: NodeId, wish: Wish) -> Result<(), ChangeError> {
        self.assert_idle("a change of the members");
        if !self.is_leader() {
            return Err(ChangeError::NotLeader { leader: self.leader() });
        }
        if self.wishes.len() >= WISHES_MAX && !self.wishes.contains_key(&node_id) {
            return Err(ChangeError::TooMany { bound: WISHES_MAX });
        }
        let known = self.wishes.insert(node_id, wish.clone());
        if known != Some(wish) {
            self.answered.clear();
        }
        Ok(())
    }

    /// Proposes the next set, if there is one and its time has come.
    pub(super) fn change_members(&mut self) {
        if !self.is_leader() {
            self.wishes.clear();
            self.answered.clear();
            return;
        }
        let raft = &self.node.raft;
        let is_under_way = raft.has_pending_conf() || raft.lead_transferee.is_some();
        if is_under_way || !self.has_begun_reign() {
            return;
        }
        let standing = |node_id| {
            let progress = raft.prs().get(convert::to_raft_id(node_id));
            Standing {
                is_there: node_id == self.config.me.node_id
                    || progress.is_some_and(|p| p.recent_active) && self.answered.contains(&node_id),
                has_caught_up: progress.is_some_and(|p| p.matched >= raft.raft_log.committed),
            }
        };
        let Some(next) = change::next(&self.members, &mut self.wishes, standing) else { return };
        // Refused only while too much waits for its commit; the next round asks again.
        let _ = self
            .node
            .propose_conf_change(convert::to_context(&next), convert::proposal(&self.members, &next));
    }

    /// A committed set takes effect.
    pub(super) fn adopt(&mut self, members: Members) {
        let me = &self.config.me;
        for change in convert::changes(&self.members, &members, me) {
            self.node.apply_conf_change(&change).expect("each set follows the one before by the rules");
        }
        let effective = self.node.raft.prs().conf().to_conf_state();
        assert!(
            convert::is_equal(&effective, &convert::conf_state(&members, me)),
            "{members} took effect as {effective:?}"
        );
        self.members = members;
    }
}

/// The sets among these entries, oldest first.
pub(super) fn members_in(entries: &[Entry]) -> Vec<Members> {
    entries.iter().filter_map(|entry| entry.members().cloned()).collect()
}
