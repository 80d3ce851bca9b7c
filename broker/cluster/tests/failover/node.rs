//! A broker as the controller's decisions need it: logs of numbers, and what a leader knows of its followers.

use std::collections::{BTreeMap, BTreeSet};

use logspine_cluster::metadata::{MetadataImage, Partition};
use logspine_protocol::types::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};

use crate::Bug;

/// A partition of the cluster.
pub type Place = (TopicId, PartitionIndex);
/// A record: the epoch of the leader that appended it, and its number.
pub type Record = (LeaderEpoch, u64);

/// What a leader knows in one epoch.
#[derive(Debug, Default)]
pub struct Reign {
    pub epoch: LeaderEpoch,
    /// Up to where each follower has fetched, and in which life.
    pub fetched: BTreeMap<BrokerId, (usize, i64)>,
    /// Asked for, and not yet seen in the image: the partition epoch at which, and the set.
    pub proposed: Option<(i32, BTreeSet<BrokerId>)>,
    /// The log's end when the epoch began.
    pub start: usize,
    /// Records below are committed, as far as this leader knows.
    pub high_watermark: usize,
}

/// One broker.
#[derive(Debug, Default)]
pub struct Node {
    pub is_up: bool,
    pub is_stopping: bool,
    /// Which disk it has; another one is empty.
    pub disk: u8,
    /// The epoch of the present process, and whether the last one stopped in order.
    pub epoch: i64,
    pub closed_epoch: Option<i64>,
    /// The metadata as far as it has arrived.
    pub view: MetadataImage,
    pub logs: BTreeMap<Place, Vec<Record>>,
    pub reigns: BTreeMap<Place, Reign>,
}

impl Node {
    /// The partition as this broker sees it.
    pub fn partition(&self, place: Place) -> Option<&Partition> {
        self.view.topic_by_id(place.0).and_then(|topic| topic.partitions.get(&place.1))
    }

    /// Whether it believes that it leads, in its present life.
    pub fn leads(&self, id: BrokerId, place: Place) -> bool {
        let is_known =
            self.view.broker(id).is_some_and(|broker| broker.epoch == self.epoch && !broker.fenced);
        self.is_up && is_known && self.partition(place).is_some_and(|partition| partition.leader == id)
    }

    /// Takes a newer image. Returns the reigns that begin with it.
    pub fn learn(&mut self, id: BrokerId, image: &MetadataImage) -> Vec<Place> {
        self.view = image.clone();
        let mut begun = Vec::new();
        for topic in image.topics() {
            for (index, partition) in &topic.partitions {
                let place = (topic.topic_id, *index);
                if !self.leads(id, place) {
                    self.reigns.remove(&place);
                    continue;
                }
                let known = self.reigns.get_mut(&place).filter(|reign| reign.epoch == partition.leader_epoch);
                match known {
                    Some(reign) => {
                        let is_answered = |(epoch, _): &mut (i32, _)| partition.partition_epoch > *epoch;
                        reign.proposed.take_if(is_answered);
                    }
                    None => {
                        let start = self.logs.entry(place).or_default().len();
                        let reign = Reign { epoch: partition.leader_epoch, start, ..Reign::default() };
                        self.reigns.insert(place, reign);
                        begun.push(place);
                    }
                }
            }
        }
        begun
    }

    /// Moves the watermark over what every replica holds that is in sync, or will be if the controller agrees.
    pub fn commit(&mut self, id: BrokerId, place: Place, min_isr: usize, bug: Option<Bug>) {
        let Some(partition) = self.partition(place) else { return };
        let mut members: BTreeSet<BrokerId> = partition.isr.iter().copied().collect();
        let is_enough = members.len() >= min_isr.min(partition.replicas.len());
        if !is_enough && bug != Some(Bug::CommitBelowMinIsr) {
            return;
        }
        let Some(reign) = self.reigns.get_mut(&place) else { return };
        match &reign.proposed {
            Some((_, set)) if bug == Some(Bug::ProposalCountsAtOnce) => members.clone_from(set),
            Some((_, set)) => members.extend(set),
            None => {}
        }
        let log = &self.logs[&place];
        let held = |member: &BrokerId| match *member == id {
            true => log.len(),
            false => reign.fetched.get(member).map_or(0, |(end, _)| *end),
        };
        let end = members.iter().map(held).min().unwrap_or(0);
        reign.high_watermark = reign.high_watermark.max(end);
    }
}
