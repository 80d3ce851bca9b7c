//! What must be true after every event, and in the end. A broken promise begins with the name that it has in the TLA+ models of
//! Kafka's replication and of KRaft (Vanlightly, Gustafson), where it has one.

use std::collections::BTreeMap;

use logspine_cluster::metadata::{MetadataImage, Partition};
use logspine_protocol::batch::iter_batches;
use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset};
use logspine_replica::metadata_log::MetadataLog;
use logspine_replica::{Isolation, ReadBudget};

use super::node::Node;
use super::process::partition_in;
use super::replica::Replica;
use super::{Checked, MIN_INSYNC_REPLICAS, NODES};

macro_rules! holds {
    ($is_so:expr, $($words:tt)+) => {
        $is_so.then_some(()).ok_or_else(|| format!($($words)+))?
    };
}

/// All that was ever committed, on any node.
#[derive(Default)]
pub struct Judge {
    /// By index of the metadata log; and the index at which each node was looked at last.
    images: BTreeMap<u64, MetadataImage>,
    indexes: [u64; NODES],
    /// By term.
    controllers: BTreeMap<u64, usize>,
    /// By their last offsets.
    batches: BTreeMap<Offset, (LeaderEpoch, Vec<u8>)>,
    /// The greatest offset whose commit was answered, and in which reign.
    answered: Option<(i64, LeaderEpoch)>,
    pub answers: u64,
    /// A disk was lost, and what it held is not copied yet.
    lacks_a_disk: bool,
}

fn replica_of(node: &Node) -> Option<&Replica> {
    node.process.as_ref()?.replica.as_ref()
}

fn complete(partition: &Partition) -> impl Iterator<Item = BrokerId> {
    partition.isr.iter().chain(&partition.eligible_leader_replicas).copied()
}

impl Judge {
    /// As the newest committed metadata has it.
    pub fn partition(&self) -> Option<&Partition> {
        partition_in(self.images.values().next_back()?)
    }

    pub fn term(&self) -> u64 {
        self.controllers.keys().next_back().copied().unwrap_or(0)
    }

    /// Something has happened to this node.
    pub fn look(&mut self, at: usize, nodes: &mut [Node], trace: &mut Vec<String>) -> Checked {
        let Some(process) = &mut nodes[at].process else { return Ok(()) };
        self.metadata(at, &process.log, trace)?;
        if let Some(replica) = &mut process.replica {
            self.records(at, replica)?;
            self.offsets(at, replica)?;
        }
        let Some(partition) = self.partition() else { return Ok(()) };
        self.sets(partition)?;
        for id in complete(partition) {
            replica_of(&nodes[id.0 as usize])
                .map_or(Ok(()), |replica| self.candidate(id, replica, partition))?;
        }
        Ok(())
    }

    fn metadata(&mut self, at: usize, log: &MetadataLog, trace: &mut Vec<String>) -> Checked {
        let (index, term) = (log.committed_index(), log.raft().quorum().term());
        if log.is_leader() {
            let newest = self.images.keys().next_back().filter(|_| term > self.term());
            holds!(
                newest <= Some(&index),
                "LeaderHasAllAckedValues: {at} begins at {index}, before {newest:?}"
            );
            let first = *self.controllers.entry(term).or_insert(at);
            holds!(first == at, "NeverTwoLeadersInSameEpoch: {first} and {at} in term {term}");
        }
        if std::mem::replace(&mut self.indexes[at], index) == index {
            return Ok(());
        }
        let before = self.partition().map(|partition| partition.partition_epoch);
        let known = self.images.entry(index).or_insert_with(|| log.image().clone());
        holds!(known == log.image(), "MetadataLogMatching: {at} holds another image at {index}");
        if let Some(now) = self.partition().filter(|now| Some(now.partition_epoch) != before) {
            let ids = |ids: &[BrokerId]| ids.iter().map(BrokerId::to_string).collect::<String>();
            let (isr, eligible, replicas) =
                (ids(&now.isr), ids(&now.eligible_leader_replicas), ids(&now.replicas));
            trace.push(format!(
                "{at} decides: {} leads in {}, [{isr}] [{eligible}] of {replicas}",
                now.leader, now.leader_epoch
            ));
        }
        Ok(())
    }

    /// Everything below a watermark may be consumed, so this is ConsistentRead, too.
    fn records(&mut self, at: usize, replica: &mut Replica) -> Checked {
        let view = replica.partition.view();
        holds!(replica.judged <= view.log_end_offset(), "ConsistentRead: {at} has cut what it had shown");
        while replica.judged < view.high_watermark() {
            let budget = ReadBudget { bytes_max: 1 << 20, at_least_one_batch: true };
            let slice = view.read(replica.judged, Isolation::HighWatermark, budget);
            let bytes = slice.ok().and_then(|slice| slice.to_vec().ok()).unwrap_or_default();
            holds!(!bytes.is_empty(), "ConsistentRead: {at} serves nothing at {}", replica.judged);
            for batch in iter_batches(&bytes) {
                let batch = batch.map_err(|error| format!("ConsistentRead: {at}: {error}"))?;
                let first = || (batch.partition_leader_epoch(), batch.bytes().to_vec());
                let (_, known) = self.batches.entry(batch.last_offset()).or_insert_with(first);
                holds!(
                    known == batch.bytes(),
                    "LogMatching: {at} shows another batch at {}",
                    batch.base_offset()
                );
                replica.judged = batch.next_offset();
            }
        }
        Ok(())
    }

    /// An offset that was answered is what its coordinator says from then on, and every later one; or a greater one is.
    fn offsets(&mut self, at: usize, replica: &mut Replica) -> Checked {
        let leader_epoch = replica.partition.view().leader_epoch();
        for offset in replica.coordinator.answered.drain(..) {
            self.answered = self.answered.max(Some((offset, leader_epoch)));
            self.answers += 1;
        }
        if let Some((said, (answered, since))) = replica.coordinator.offset().zip(self.answered) {
            holds!(
                leader_epoch < since || said >= answered,
                "AckedValueNotLost: {at} says {said}, not {answered}"
            );
        }
        Ok(())
    }

    /// That no fenced broker is waited for is judged by `cluster/tests/failover`, which knows whom the controller has heard.
    fn sets(&self, partition: &Partition) -> Checked {
        let is_led_from_isr = !partition.has_leader() || partition.isr.contains(&partition.leader);
        let commits_without_eligible =
            partition.isr.len() >= MIN_INSYNC_REPLICAS && !partition.eligible_leader_replicas.is_empty();
        holds!(is_led_from_isr && !commits_without_eligible, "ValidControllerIsrAndElr: {partition:?}");
        let kept = complete(partition).count() + usize::from(self.lacks_a_disk);
        holds!(kept >= MIN_INSYNC_REPLICAS, "MinIsrRecoveryQuorum: {partition:?}");
        Ok(())
    }

    /// Whoever leads, or may be elected, has all that is committed; and the leader waits for each of them.
    fn candidate(&self, id: BrokerId, replica: &Replica, partition: &Partition) -> Checked {
        let view = replica.partition.view();
        if let Some((last, (epoch, _))) = self.batches.last_key_value() {
            let name =
                if id == partition.leader { "LeaderCompleteness" } else { "LeaderCandidateCompleteness" };
            let has_it = view.log_end_offset() > *last && view.log().epoch_of(*last) == Some(*epoch);
            holds!(has_it, "{name}: {id} lacks offset {last} of epoch {epoch}");
        }
        if view.is_leader()
            && view.leader_epoch() == partition.leader_epoch
            && !replica.partition.is_under_min_isr()
        {
            let mut counted = replica.partition.isr();
            counted.extend(replica.proposal().iter().flat_map(|proposal| &proposal.isr).map(|(id, _)| *id));
            let counts_all = complete(partition).all(|id| counted.contains(&id));
            holds!(counts_all, "ReplicationQuorumSuperset: {id} counts {counted:?} of {partition:?}");
        }
        Ok(())
    }

    /// One disk at a time, as is promised with two replicas in sync and three voters.
    pub fn allows_lost_disk(&mut self, nodes: &[Node]) -> bool {
        let is_copied =
            self.partition().is_some_and(|partition| complete(partition).count() >= MIN_INSYNC_REPLICAS);
        let allows = !self.lacks_a_disk || (is_copied && self.all_take_part(nodes).is_ok());
        self.lacks_a_disk = true;
        allows
    }

    pub fn all_take_part(&self, nodes: &[Node]) -> Checked {
        for (at, node) in nodes.iter().enumerate() {
            let process = node.process.as_ref().ok_or_else(|| format!("EventuallyRuns: {at} does not"))?;
            let (log, id) = (&process.log, BrokerId(at as i32));
            let all_vote = nodes.iter().all(|node| log.members().voters.contains(&node.machine.member));
            let knows_all = self.images.values().next_back() == Some(log.image());
            holds!(
                all_vote && knows_all,
                "MetadataConverges: {at} is at {} with {}",
                log.committed_index(),
                log.members()
            );
            let is_known =
                log.image().broker(id).is_some_and(|broker| broker.incarnation_id == process.incarnation_id);
            holds!(is_known && log.image().is_active(id), "EventuallyUnfenced: {at} is not");
        }
        Ok(())
    }

    pub fn all_is_copied(&self, nodes: &[Node]) -> Checked {
        let partition = self.partition().ok_or("the topic is not made")?;
        let is_whole = !partition.is_reassigning() && partition.isr.len() == partition.replicas.len();
        holds!(is_whole, "ReassignmentCompletes, or a replica never joins: {partition:?}");
        let end = self.batches.keys().next_back().map_or(Offset(0), |last| *last + 1);
        for id in &partition.replicas {
            let shown = replica_of(&nodes[id.0 as usize]).map(|replica| replica.judged);
            holds!(shown == Some(end), "NoCommittedRecordLostGlobally: {id} shows {shown:?} of {end}");
        }
        Ok(())
    }

    pub fn has_answered(&self, offset: i64) -> Checked {
        let has = self.answered.is_some_and(|(answered, _)| answered >= offset);
        holds!(has, "EventuallyAnswered: no commit is: {:?}", self.partition());
        Ok(())
    }
}
