//! In-sync sets as their leaders propose them (AlterPartition). A proposal counts only if it was made in full
//! knowledge: by the present leader, in its present epoch, about the present state, with members that are alive and
//! in the life in which they fetched. Kafka: `ReplicationControlManager.alterPartition`, KIP-497, KIP-841, KIP-903.

use std::collections::BTreeSet;

use logspine_protocol::types::BrokerId;

use super::brokers::check_epoch;
use super::create_topics::repeated;
use super::image::{MetadataImage, Partition};
use super::leadership::{Election, Electorate};
use super::machine::Decision;
use super::outcome::{Outcome, RequestError, RequestErrorCode};
use super::record::{MetadataRecord, PartitionChange};
use super::request::{IsrChange, Settings};
use super::topic_rules::Rulebook;

pub(super) fn alter(
    image: &MetadataImage,
    settings: &Settings,
    (leader, leader_broker_epoch): (BrokerId, i64),
    partitions: &[IsrChange],
) -> Result<Decision, RequestError> {
    check_epoch(image, leader, leader_broker_epoch)?;
    let rulebook = Rulebook::new(image, settings);
    let mut asked = BTreeSet::new();
    let mut records = Vec::new();
    let results = partitions.iter().map(|proposed| {
        if !asked.insert((proposed.topic_id, proposed.index)) {
            return refuse(RequestErrorCode::InvalidRequest, "A partition appears more than once.");
        }
        let Some(topic) = image.topic_by_id(proposed.topic_id) else {
            return refuse(RequestErrorCode::UnknownTopicId, "This server does not host this topic ID.");
        };
        let before = topic.partitions.get(&proposed.index).ok_or_else(RequestError::unknown_topic)?;
        if let Err(refusal) = check(image, leader, before, proposed) {
            // Its leader counts both sets until the metadata speaks again; with the new epoch a late copy of the request
            // cannot be taken either.
            if refusal.code == RequestErrorCode::IneligibleReplica {
                records.push(MetadataRecord::PartitionChange(PartitionChange {
                    topic_id: proposed.topic_id,
                    index: proposed.index,
                    isr: Some(before.isr.clone()),
                    ..PartitionChange::default()
                }));
            }
            return Err(refusal);
        }
        let electorate = Electorate { image, rules: rulebook.of(topic) };
        let mut after = before.clone();
        after.propose_isr(proposed.isr.iter().map(|(id, _)| *id).collect());
        let after = electorate.settle(Election::Online, before, after);
        let place = (proposed.topic_id, proposed.index);
        records.extend(PartitionChange::between(place, before, &after).map(MetadataRecord::PartitionChange));
        // The set is taken in any case. With it a move of replicas may have ended, or a leader that is about to stop
        // has found a successor.
        if after.leader == leader {
            return Ok(());
        }
        let message = "The in-sync set was altered, and with it the leader changed.";
        refuse(RequestErrorCode::NewLeaderElected, message)
    });
    let results = results.collect();
    Ok(Decision { records, outcome: Outcome::PartitionsAltered(results) })
}

fn refuse<T>(code: RequestErrorCode, message: impl Into<String>) -> Result<T, RequestError> {
    Err(RequestError::new(code, message))
}

fn check(
    image: &MetadataImage,
    leader: BrokerId,
    current: &Partition,
    proposed: &IsrChange,
) -> Result<(), RequestError> {
    // The leader knows more than this controller: somebody else is the active one.
    if proposed.leader_epoch > current.leader_epoch || proposed.partition_epoch > current.partition_epoch {
        return Err(RequestError::not_controller());
    }
    if proposed.leader_epoch < current.leader_epoch {
        let message = format!("The leader epoch is {}, not {}.", current.leader_epoch, proposed.leader_epoch);
        return refuse(RequestErrorCode::FencedLeaderEpoch, message);
    }
    if leader != current.leader {
        let message = format!("The leader is broker {}, not {leader}.", current.leader);
        return refuse(RequestErrorCode::InvalidRequest, message);
    }
    if proposed.partition_epoch < current.partition_epoch {
        let message =
            format!("The partition epoch is {}, not {}.", current.partition_epoch, proposed.partition_epoch);
        return refuse(RequestErrorCode::InvalidUpdateVersion, message);
    }
    check_members(image, leader, current, &proposed.isr)
}

fn check_members(
    image: &MetadataImage,
    leader: BrokerId,
    current: &Partition,
    isr: &[(BrokerId, i64)],
) -> Result<(), RequestError> {
    let is_replica = |(id, _): &(BrokerId, i64)| current.replicas.contains(id);
    let is_sound = isr.iter().all(is_replica) && repeated(isr.iter().map(|(id, _)| *id)).is_empty();
    if !is_sound || !isr.iter().any(|(id, _)| *id == leader) {
        let message = "The in-sync set must hold the leader, and nobody but replicas, once each.";
        return refuse(RequestErrorCode::InvalidRequest, message);
    }
    for (id, epoch) in isr {
        if let Some(why) = ineligible(image, leader, *id, *epoch) {
            let message = format!("Broker {id} cannot be in sync: {why}.");
            return refuse(RequestErrorCode::IneligibleReplica, message);
        }
    }
    Ok(())
}

fn ineligible(image: &MetadataImage, leader: BrokerId, id: BrokerId, epoch: i64) -> Option<String> {
    match image.broker(id) {
        None => Some("not registered".to_owned()),
        Some(broker) if broker.fenced => Some("fenced".to_owned()),
        // A leader that is about to stop leads on where nobody else can, until somebody has caught up.
        Some(broker) if broker.in_controlled_shutdown && id != leader => Some("shutting down".to_owned()),
        Some(broker) if epoch != -1 && epoch != broker.epoch => {
            Some(format!("broker epoch mismatch: requested={epoch} VS expected={}", broker.epoch))
        }
        Some(_) => None,
    }
}
