//! Promise: nobody is told that a commit is stored because another leader's records were committed in its place.

use std::sync::Arc;

use logspine_cluster::group::{GroupConfig, GroupResponse, Input};
use logspine_protocol::batch::BatchBuilder;
use logspine_protocol::compression::Codec;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::types::{LeaderEpoch, Offset, TopicId};
use logspine_replica::{Answer, Want};

use super::Shard;
use crate::coordinator::tests::commit;
use crate::partition::PartitionHandle;
use crate::partition::two_replicas::{ME, OTHER, registry, spec};

/// What a follower asks once its disk has everything.
fn want(partition: &PartitionHandle) -> Want {
    loop {
        match partition.want() {
            Some(want) => return want,
            None => std::thread::yield_now(),
        }
    }
}

/// On one thread, so that nothing of the shard runs between the steps below.
#[tokio::test(flavor = "current_thread")]
async fn a_commit_that_another_leader_cut_away_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let registry = registry(dir.path());
    let partition = registry.open(0, spec(ME, LeaderEpoch(0))).unwrap();
    let shard = Shard::new(0, Arc::clone(&partition), GroupConfig::default(), &Arc::default());
    shard.step(Input::Loaded);
    let asked = tokio::spawn({
        let shard = Arc::clone(&shard);
        async move { shard.request(commit("orders", TopicId::ZERO, 7)).await }
    });
    while partition.view().log_end_offset() == Offset(0) {
        tokio::task::yield_now().await;
    }
    assert_eq!(partition.view().high_watermark(), Offset(0), "the other replica does not have it");

    registry.tell(0, spec(OTHER, LeaderEpoch(1)));
    partition.answer(&want(&partition), Answer::OutOfRange { log_start: Offset(0) }).unwrap();
    let mut batch = BatchBuilder::new(Codec::None).leader_epoch(LeaderEpoch(1));
    batch.append(0, Some(b"another"), None, &[]);
    let batches = &batch.build();
    let records = Answer::Records { batches, high_watermark: Offset(1), log_start: Offset(0) };
    partition.answer(&want(&partition), records).unwrap();
    while partition.view().high_watermark() == Offset(0) {
        std::thread::yield_now();
    }
    shard.step(Input::Timer);

    assert_eq!(asked.await.unwrap(), GroupResponse::Error(ErrorCode::NotCoordinator));
}

#[tokio::test(flavor = "current_thread")]
async fn a_shard_of_an_earlier_reign_writes_nothing_in_a_later_one() {
    let dir = tempfile::tempdir().unwrap();
    let registry = registry(dir.path());
    let partition = registry.open(0, spec(ME, LeaderEpoch(0))).unwrap();
    let shard = Shard::new(0, Arc::clone(&partition), GroupConfig::default(), &Arc::default());
    shard.step(Input::Loaded);
    registry.tell(0, spec(OTHER, LeaderEpoch(1)));
    registry.tell(0, spec(ME, LeaderEpoch(2)));

    let answer = shard.request(commit("orders", TopicId::ZERO, 7)).await;

    assert_eq!(answer, GroupResponse::Error(ErrorCode::NotCoordinator));
    assert_eq!(partition.view().log_end_offset(), Offset(0));
}
