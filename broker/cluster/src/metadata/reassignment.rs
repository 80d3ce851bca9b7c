//! Moving replicas: the new ones are added beside the old, and the old ones go once every replica that shall remain
//! is in sync. `adding_replicas` and `removing_replicas` say what is on the way, and a move is taken back by asking
//! for none. Kafka: `PartitionReassignmentReplicas`, `PartitionReassignmentRevert`, KIP-455, KIP-860.
//!
//! Another target may be asked for while a move is under way; what was there before it began stays known, so that
//! taking it back leads there.

use std::collections::BTreeSet;
use std::sync::Arc;

use logspine_protocol::types::BrokerId;

use super::create_topics::check_assignment;
use super::image::{MetadataImage, Partition, Topic};
use super::leadership::{Election, Electorate};
use super::machine::Decision;
use super::outcome::{Outcome, RequestError, RequestErrorCode};
use super::record::{MetadataRecord, PartitionChange};
use super::request::{PartitionName, Reassignment, Settings};
use super::topic_rules::Rulebook;

/// Ends a move whose target is in sync as a whole.
pub(super) fn complete(partition: &mut Partition) {
    if !partition.is_reassigning() {
        return;
    }
    let staying = |brokers: &[BrokerId]| -> Vec<BrokerId> {
        brokers.iter().copied().filter(|id| !partition.removing_replicas.contains(id)).collect()
    };
    let (replicas, isr) = (staying(&partition.replicas), staying(&partition.isr));
    if !replicas.is_empty() && replicas.iter().all(|id| isr.contains(id)) {
        partition.isr = isr;
        partition.replace_replicas(replicas);
        partition.adding_replicas.clear();
        partition.removing_replicas.clear();
    }
}

/// AlterPartitionReassignments.
pub(super) fn alter(
    image: &MetadataImage,
    settings: &Settings,
    partitions: &[Reassignment],
    allow_replication_factor_change: bool,
) -> Decision {
    let rulebook = Rulebook::new(image, settings);
    let mut asked = BTreeSet::new();
    let mut records = Vec::new();
    let results = partitions.iter().map(|wanted| {
        if !asked.insert(&wanted.partition) {
            return refuse(RequestErrorCode::InvalidRequest, "A partition appears more than once.");
        }
        let topic = find(image, &wanted.partition)?;
        let before = &topic.partitions[&wanted.partition.index];
        let electorate = Electorate { image, rules: rulebook.of(topic) };
        let after = match &wanted.replicas {
            None => take_back(electorate, &wanted.partition, before)?,
            Some(target) => {
                check_assignment(image, target, None)?;
                if !allow_replication_factor_change {
                    check_replication_factor(before, target)?;
                }
                electorate.settle(Election::Online, before, redirect(before, target))
            }
        };
        let place = (topic.topic_id, wanted.partition.index);
        records.extend(PartitionChange::between(place, before, &after).map(MetadataRecord::PartitionChange));
        Ok(())
    });
    let results = results.collect();
    Decision { records, outcome: Outcome::ReassignmentsAltered(results) }
}

fn refuse<T>(code: RequestErrorCode, message: impl Into<String>) -> Result<T, RequestError> {
    Err(RequestError::new(code, message))
}

fn find<'a>(image: &'a MetadataImage, name: &PartitionName) -> Result<&'a Arc<Topic>, RequestError> {
    let PartitionName { topic, index } = name;
    let unknown = |message| refuse(RequestErrorCode::UnknownTopicOrPartition, message);
    match image.topic_by_name(topic) {
        None => unknown(format!("Unable to find a topic named {topic}.")),
        Some(found) if !found.partitions.contains_key(index) => {
            unknown(format!("Unable to find partition {topic}:{index}."))
        }
        Some(found) => Ok(found),
    }
}

fn check_replication_factor(before: &Partition, target: &[BrokerId]) -> Result<(), RequestError> {
    let current = before.replicas.len() - before.removing_replicas.len();
    if current == target.len() {
        return Ok(());
    }
    let message = format!("The replication factor is changed from {current} to {}", target.len());
    refuse(RequestErrorCode::InvalidReplicationFactor, message)
}

/// On the way to another target. Who was on the way to an older one is let go, unless it has every committed record by
/// now: it may be the last that does.
fn redirect(before: &Partition, target: &[BrokerId]) -> Partition {
    let was_there = |id: &BrokerId| !before.adding_replicas.contains(id);
    let leaving = before.replicas.iter().copied().filter(|id| !target.contains(id));
    let removing: Vec<BrokerId> = leaving.filter(|id| was_there(id) || before.is_complete_on(*id)).collect();
    let is_new = |id: &BrokerId| !before.replicas.contains(id) || !was_there(id);
    let mut after = before.clone();
    after.replace_replicas(target.iter().chain(&removing).copied().collect());
    after.adding_replicas = target.iter().copied().filter(is_new).collect();
    after.removing_replicas = removing;
    after
}

/// Back to where the replicas were before the move began.
fn take_back(
    electorate: Electorate<'_>,
    name: &PartitionName,
    before: &Partition,
) -> Result<Partition, RequestError> {
    if !before.is_reassigning() {
        return refuse(
            RequestErrorCode::NoReassignmentInProgress,
            "No partition reassignment is in progress.",
        );
    }
    let was_there = |id: &BrokerId| !before.adding_replicas.contains(id);
    let mut after = before.clone();
    after.replace_replicas(before.replicas.iter().copied().filter(was_there).collect());
    after.isr.retain(was_there);
    after.adding_replicas.clear();
    after.removing_replicas.clear();
    let after = electorate.settle(Election::Online, before, after);
    let is_forgotten = before.has_complete_replica() && !after.has_complete_replica();
    if is_forgotten || before.has_leader() && !after.has_leader() {
        let PartitionName { topic, index } = name;
        let message = format!(
            "Unable to revert partition assignment for {topic}:{index} because it would require an unclean leader \
             election."
        );
        return refuse(RequestErrorCode::InvalidReplicaAssignment, message);
    }
    Ok(after)
}
