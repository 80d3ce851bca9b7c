//! What the leader of the metadata quorum remembers of the others for people who ask: when each was last heard, and when it
//! last held everything. Decisions rest on none of it. Owned by the driver.

use std::collections::BTreeMap;

use logspine_cluster::quorum::{Member, NodeId};
use logspine_replica::metadata_log::MetadataLog;

use super::quorum::{Description, Standing};
use crate::clock;

const NEVER: i64 = -1;

#[derive(Default)]
pub struct Witness {
    heard_ms: BTreeMap<NodeId, i64>,
    caught_up_ms: BTreeMap<NodeId, i64>,
}

impl Witness {
    pub fn hear(&mut self, now_ms: i64, node_id: NodeId) {
        self.heard_ms.insert(node_id, now_ms);
    }

    pub fn describe(&mut self, log: &MetadataLog) -> Description {
        let (quorum, now_ms) = (log.raft().quorum(), clock::wall_ms());
        let matched = BTreeMap::from_iter(quorum.matched_indexes());
        let own_id = log.leader();
        let mut standing = |member: &Member| {
            let node_id = member.node_id;
            let log_end = matched.get(&node_id).copied().unwrap_or(0);
            if own_id == Some(node_id) {
                self.hear(now_ms, node_id);
            }
            if log_end == quorum.last_index() {
                self.caught_up_ms.insert(node_id, now_ms);
            }
            let of = |times: &BTreeMap<NodeId, i64>| times.get(&node_id).copied().unwrap_or(NEVER);
            let (heard_ms, caught_up_ms) = (of(&self.heard_ms), of(&self.caught_up_ms));
            Standing { member: member.clone(), log_end, heard_ms, caught_up_ms }
        };
        Description {
            leader: own_id.unwrap_or(-1),
            term: quorum.term(),
            committed: quorum.committed_index(),
            voters: log.members().voters.iter().map(&mut standing).collect(),
            learners: log.members().learners.iter().map(&mut standing).collect(),
        }
    }
}
