//! Snapshots that a leader sends to members whose next entry it no longer has.
//!
//! A member gets nothing else while its snapshot is under way. The network may lose it, and only the member's answer tells that
//! it arrived: without one it is sent anew when its time is over, or as soon as the connection is known to have broken.

use raft::{ProgressState, SnapshotStatus};

use super::{NodeId, Quorum, SnapshotMark, convert};

/// How many election timeouts a snapshot may take.
const TIMEOUTS: usize = 10;

impl Quorum {
    /// The newest entry that was handed out as committed: a snapshot of the driver's state ends there.
    pub fn applied(&self) -> SnapshotMark {
        let log = &self.node.raft.raft_log;
        SnapshotMark {
            index: log.applied,
            term: log.term(log.applied).expect("what was applied last is kept"),
        }
    }

    /// Forgets the entries up to `index`, which a durable snapshot covers. Who still needs them gets a snapshot.
    pub fn compact(&mut self, index: u64) {
        self.assert_idle("compact");
        let applied = self.node.raft.raft_log.applied;
        assert!(index <= applied, "snapshot up to {index}, but only {applied} is applied");
        self.node.mut_store().compact(index);
    }

    /// The transport could not deliver to this member: probes it instead of streaming to it.
    pub fn report_unreachable(&mut self, node_id: NodeId) {
        self.assert_idle("report_unreachable");
        if self.members.get(node_id).is_some() {
            self.node.report_unreachable(convert::to_raft_id(node_id));
            self.send_again(node_id);
        }
    }

    /// One tick passed for the snapshots under way.
    pub(super) fn await_snapshots(&mut self) {
        let is_under_way = |node_id: &NodeId| {
            let progress = self.node.raft.prs().get(convert::to_raft_id(*node_id));
            progress.is_some_and(|progress| progress.state == ProgressState::Snapshot)
        };
        let receivers = self.members.iter().map(|member| member.node_id).filter(is_under_way);
        let waited = |node_id| self.snapshot_ticks.get(&node_id).map_or(1, |ticks| ticks + 1);
        self.snapshot_ticks = receivers.map(|node_id| (node_id, waited(node_id))).collect();
        let most = TIMEOUTS * self.config.election_ticks;
        let late = self.snapshot_ticks.iter().filter(|(_, ticks)| **ticks > most);
        for node_id in Vec::from_iter(late.map(|(node_id, _)| *node_id)) {
            self.send_again(node_id);
        }
    }

    fn send_again(&mut self, node_id: NodeId) {
        if self.snapshot_ticks.remove(&node_id).is_some() {
            self.node.report_snapshot(convert::to_raft_id(node_id), SnapshotStatus::Failure);
        }
    }
}
