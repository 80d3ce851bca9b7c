//! What must be true of every image that the controller makes.

use std::collections::BTreeSet;

use logspine_cluster::metadata::{MetadataImage, Partition};
use logspine_protocol::types::BrokerId;

/// `heard`: who gave a sign of life since the present controller began.
pub fn image(
    before: &MetadataImage,
    after: &MetadataImage,
    heard: &BTreeSet<BrokerId>,
    min_isr: usize,
) -> Result<(), String> {
    if after.last_broker_epoch() < before.last_broker_epoch() {
        return Err("the broker epoch fell".to_owned());
    }
    for topic in after.topics() {
        let known = before.topic_by_id(topic.topic_id);
        for (index, partition) in &topic.partitions {
            let broken = |why: &str| format!("{}-{index} {why}: {partition:?}", topic.name);
            sets(partition, min_isr).map_err(&broken)?;
            leader(after, partition, heard).map_err(&broken)?;
            if let Some(old) = known.and_then(|topic| topic.partitions.get(index)) {
                epochs(old, partition).map_err(&broken)?;
            }
        }
    }
    Ok(())
}

/// Only a broker that comes back with another disk may take the last complete replica away.
pub fn last_complete_is_kept(before: &MetadataImage, after: &MetadataImage) -> Result<(), String> {
    for topic in after.topics() {
        let Some(known) = before.topic_by_id(topic.topic_id) else { continue };
        for (index, partition) in &topic.partitions {
            let old = known.partitions.get(index).filter(|old| old.has_complete_replica());
            if let Some(old) = old.filter(|_| !partition.has_complete_replica()) {
                return Err(format!(
                    "{}-{index} forgets who is complete: {old:?} -> {partition:?}",
                    topic.name
                ));
            }
        }
    }
    Ok(())
}

fn sets(partition: &Partition, min_isr: usize) -> Result<(), &'static str> {
    let Partition { replicas, isr, eligible_leader_replicas: eligible, .. } = partition;
    let complete: BTreeSet<_> = isr.iter().chain(eligible).collect();
    if complete.len() != isr.len() + eligible.len() {
        return Err("names a replica twice among the complete");
    }
    if !complete.iter().all(|id| replicas.contains(id)) {
        return Err("believes a broker that is no replica");
    }
    if partition.directories.len() != replicas.len() {
        return Err("has not one directory for each replica");
    }
    if isr.len() >= min_isr.min(replicas.len()) && !eligible.is_empty() {
        return Err("keeps replicas eligible that may lack what the others commit");
    }
    if partition.has_leader() == isr.is_empty() || partition.has_leader() && !isr.contains(&partition.leader)
    {
        return Err("is not led from its in-sync set");
    }
    Ok(())
}

fn leader(
    image: &MetadataImage,
    partition: &Partition,
    heard: &BTreeSet<BrokerId>,
) -> Result<(), &'static str> {
    let complete = partition.isr.iter().chain(&partition.eligible_leader_replicas);
    let is_fenced = |id: &BrokerId| image.broker(*id).is_none_or(|broker| broker.fenced);
    let mut there = complete.filter(|id| image.is_active(**id));
    if there.clone().next().is_some() && !partition.has_leader() {
        return Err("has no leader, and a complete replica is there");
    }
    if there.any(|id| heard.contains(id)) && partition.isr.iter().any(is_fenced) {
        return Err("waits for a fenced broker, and a complete replica is there");
    }
    Ok(())
}

fn epochs(before: &Partition, after: &Partition) -> Result<(), &'static str> {
    let same = Partition { partition_epoch: before.partition_epoch, ..after.clone() } == *before;
    if after.partition_epoch < before.partition_epoch + i32::from(!same) {
        return Err("changed without a new partition epoch");
    }
    if after.leader_epoch.0 < before.leader_epoch.0 + i32::from(before.leader != after.leader) {
        return Err("changed its leader without a new leader epoch");
    }
    Ok(())
}
