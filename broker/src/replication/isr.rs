//! In-sync sets on their way to the controller: one request at a time, and what came meanwhile goes with the next.
//!
//! What becomes of a proposal comes back with the metadata, as a new partition epoch: taken or refused. So an answer
//! that is lost, or an error on the way, only means that the same proposal is sent again, as long as its partition still
//! waits for it. Bounded: a partition has one proposal at most. Kafka: `AlterPartitionManager`.

use std::sync::Arc;
use std::time::Duration;

use logspine_cluster::metadata::{IsrChange, Outcome, Request};
use logspine_cluster::partition::IsrProposal;
use logspine_protocol::types::PartitionIndex;
use tokio::sync::mpsc;
use tracing::{debug, warn};

use crate::controller::MetadataHandle;
use crate::partition::PartitionHandle;

/// Partitions of one request.
const PER_REQUEST_MAX: usize = 5_000;
/// After an error on the way.
const AGAIN_AFTER: Duration = Duration::from_millis(100);

type Proposal = (Arc<PartitionHandle>, IsrProposal);

/// Ends its task when dropped.
pub struct Proposals(mpsc::UnboundedSender<Proposal>);

impl Proposals {
    pub fn start(metadata: MetadataHandle) -> Proposals {
        let (sender, queue) = mpsc::unbounded_channel();
        tokio::spawn(run(metadata, queue));
        Proposals(sender)
    }

    pub fn add(&self, partition: Arc<PartitionHandle>, proposal: IsrProposal) {
        // The task ends with the controller, and then nothing is proposed any more.
        let _ = self.0.send((partition, proposal));
    }
}

async fn run(metadata: MetadataHandle, mut queue: mpsc::UnboundedReceiver<Proposal>) {
    let mut open: Vec<Proposal> = Vec::new();
    loop {
        let room = PER_REQUEST_MAX - open.len();
        if open.is_empty() && queue.recv_many(&mut open, room).await == 0 {
            return;
        }
        while open.len() < PER_REQUEST_MAX
            && let Ok(more) = queue.try_recv()
        {
            open.push(more);
        }
        open.retain(|(partition, proposal)| partition.awaits(proposal));
        if open.is_empty() {
            continue;
        }
        match metadata.propose(request(&metadata, &open)).await {
            Ok(Outcome::PartitionsAltered(results)) => tell(&open, &results),
            Ok(outcome) => warn!("the controller answered something else: {outcome:?}"),
            Err(error) => {
                warn!(partitions = open.len(), "the in-sync sets are not changed yet: {error}");
                tokio::time::sleep(AGAIN_AFTER).await;
                continue;
            }
        }
        open.clear();
    }
}

fn request(metadata: &MetadataHandle, open: &[Proposal]) -> Request {
    let change = |(partition, proposal): &Proposal| IsrChange {
        topic_id: partition.topic_id,
        index: PartitionIndex(partition.index),
        leader_epoch: proposal.leader_epoch,
        partition_epoch: proposal.partition_epoch,
        isr: proposal.isr.clone(),
    };
    Request::AlterPartition {
        broker_id: metadata.broker(),
        broker_epoch: metadata.broker_epoch(),
        partitions: open.iter().map(change).collect(),
    }
}

fn tell(open: &[Proposal], results: &[Result<(), logspine_cluster::metadata::RequestError>]) {
    for ((partition, proposal), result) in open.iter().zip(results) {
        let (topic, index, isr) = (&partition.topic, partition.index, &proposal.isr);
        match result {
            Ok(()) => debug!(%topic, partition = index, ?isr, "the in-sync set is changed"),
            Err(refusal) => debug!(%topic, partition = index, ?isr, "the in-sync set stays: {refusal}"),
        }
    }
}
