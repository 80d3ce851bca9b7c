//! The coordinator of one group, which moves with the leader of its partition: loaded once all that the reign began with is
//! committed, given up with the reign.

use logspine_cluster::group::request::{CommitOffsets, OffsetToCommit};
use logspine_cluster::group::{GroupConfig, GroupRequest, GroupResponse, GroupShard, Input, Reply};
use logspine_protocol::error::ErrorCode;
use logspine_protocol::types::{LeaderEpoch, Offset, TopicId};
use logspine_replica::group_log::{self, GroupLog};
use logspine_replica::planted::Planted;
use logspine_replica::state_log::{Refused, StateLog};
use logspine_replica::{AppendError, Effects, LeaderAppend, Partition, PartitionView};

use super::process::Fatal;

pub struct Coordinator {
    shard: Option<Shard>,
    planted: Planted,
    /// Offsets whose commit was answered with success, until the judge takes them.
    pub answered: Vec<i64>,
}

struct Shard {
    log: StateLog<GroupShard>,
    leader_epoch: LeaderEpoch,
    /// Up to where it has to load.
    loading: Option<Offset>,
}

impl Coordinator {
    pub fn new(planted: Planted) -> Coordinator {
        Coordinator { shard: None, planted, answered: Vec::new() }
    }

    /// What the group would be told that it has committed, if anybody answers here; 0 for nothing.
    pub fn offset(&self) -> Option<i64> {
        let shard = self.shard.as_ref().filter(|shard| shard.loading.is_none())?;
        Some(shard.log.machine().offsets().next().map_or(0, |(_, committed)| committed.offset))
    }

    pub fn commit(&mut self, now_ms: i64, offset: i64, partition: &mut Partition) -> Result<Effects, Fatal> {
        let mut outcome = Ok(Effects::default());
        let Some(shard) = &mut self.shard else { return outcome };
        let replies = shard.log.step(now_ms, request(offset), |records| {
            let batch = group_log::batch(now_ms, records).expect("small records");
            match partition.append(&batch, LeaderAppend { require_min_isr: true, now_ms }) {
                Ok(appended) => {
                    outcome = Ok(appended.effects);
                    Ok(appended.end_offset)
                }
                Err(AppendError::NotEnoughReplicas { .. }) => Err(Refused::ThisAppend),
                Err(error) => {
                    outcome = Err(error.into());
                    Err(Refused::Everything)
                }
            }
        });
        self.answered.extend(successes(replies));
        outcome
    }

    /// Leadership or the watermark may have moved.
    pub fn follow(&mut self, now_ms: i64, view: &PartitionView) -> Result<(), Fatal> {
        if let Some(mut deposed) = self.shard.take_if(|shard| !view.has_led_since(shard.leader_epoch)) {
            self.answered.extend(successes(deposed.log.lost()));
        }
        if !view.is_leader() {
            return Ok(());
        }
        let shard = self.shard.get_or_insert_with(|| {
            let mut log = StateLog::new(GroupShard::new(GroupConfig::default()));
            log.plant(self.planted);
            Shard { log, leader_epoch: view.leader_epoch(), loading: Some(view.log_end_offset()) }
        });
        if let Some(end) = shard.loading.take_if(|end| *end <= view.high_watermark()) {
            GroupLog::new(view)
                .replay(end, |records| records.iter().for_each(|record| shard.log.load(record)))?;
            shard.log.step(now_ms, Input::Loaded, |_| Err(Refused::ThisAppend));
        }
        self.answered.extend(successes(shard.log.committed(view.high_watermark())));
        Ok(())
    }
}

/// Its token is its offset.
fn request(offset: i64) -> Input {
    let (topic, metadata) = ("orders".to_owned(), String::new());
    let request = GroupRequest::CommitOffsets(CommitOffsets {
        group_id: "g".to_owned(),
        generation_id: -1,
        member_id: String::new(),
        group_instance_id: None,
        retention_time_ms: None,
        knows_group_id_not_found: true,
        offsets: vec![OffsetToCommit {
            topic,
            topic_id: TopicId::ZERO,
            partition: 0,
            offset,
            leader_epoch: -1,
            metadata,
        }],
    });
    Input::Request { token: offset as u64, request }
}

fn successes(replies: Vec<Reply>) -> impl Iterator<Item = i64> {
    let is_success = |reply: &Reply| reply.response == GroupResponse::Committed(vec![ErrorCode::None]);
    replies.into_iter().filter(is_success).map(|reply| reply.token as i64)
}
