//! The blocks of producer ids that brokers hand out. Kafka: `ProducerIdControlManager`.

use logspine_protocol::types::{BrokerId, ProducerId};

use super::brokers::check_epoch;
use super::image::MetadataImage;
use super::machine::Decision;
use super::outcome::{Outcome, ProducerIdBlock, RequestError};
use super::record::MetadataRecord;

/// Kafka's `ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE`.
const PRODUCER_ID_BLOCK_SIZE: i32 = 1000;

pub(super) fn allocate(
    image: &MetadataImage,
    broker_id: BrokerId,
    broker_epoch: i64,
) -> Result<Decision, RequestError> {
    check_epoch(image, broker_id, broker_epoch)?;
    let first = image.next_producer_id();
    let next_producer_id = first
        .checked_add(i64::from(PRODUCER_ID_BLOCK_SIZE))
        .expect("2^63 producer ids outlast every cluster");
    let block = ProducerIdBlock { first: ProducerId(first), count: PRODUCER_ID_BLOCK_SIZE };
    Ok(Decision {
        records: vec![MetadataRecord::ProducerIds { broker_id, broker_epoch, next_producer_id }],
        outcome: Outcome::ProducerIdsAllocated(block),
    })
}
