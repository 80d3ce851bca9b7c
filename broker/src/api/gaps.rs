//! A gap in a producer's sequences that this broker made itself is not held against the producer.
//!
//! A batch is refused for a passing reason; the reason passes; the next one, which was on its way already, does not follow
//! the log's last. Kafka calls it out of order. librdkafka then begins a new epoch on all its partitions and sends again what
//! is in doubt, which the log now takes a second time. Here it gets the answer of the batch before it (decision 0033).
//! One for each connection; called by Produce.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::produce::TopicProduceResponse;
use parking_lot::Mutex;

/// So many batches of a partition may be in flight behind one. A gap that outlasts them is real.
const BEHIND_MAX: u8 = 4;
/// Partitions that one connection remembers.
const PARTITIONS_MAX: usize = 1024;

/// By a hash of the partition's name: the code of its last refusal, and for how many more gaps that stands.
#[derive(Debug, Default)]
pub struct Gaps(Mutex<BTreeMap<u64, (ErrorCode, u8)>>);

impl Gaps {
    /// Notes the refusals of an answer, and rewrites the gaps that earlier ones explain.
    pub fn explain(&self, responses: &mut [TopicProduceResponse<'_>]) {
        for topic in responses {
            for partition in
                topic.partition_responses.iter_mut().filter(|partition| partition.error_code != 0)
            {
                let key = BuildHasherDefault::<DefaultHasher>::new().hash_one((
                    &topic.name,
                    topic.topic_id.0,
                    partition.index,
                ));
                if let Some(code) = ErrorCode::from_code(partition.error_code) {
                    partition.error_code = self.answer(key, code).code();
                }
            }
        }
    }

    fn answer(&self, key: u64, code: ErrorCode) -> ErrorCode {
        let mut refused = self.0.lock();
        if code.is_retriable() {
            if refused.len() == PARTITIONS_MAX {
                refused.pop_first();
            }
            refused.insert(key, (code, BEHIND_MAX));
        } else if let (ErrorCode::OutOfOrderSequenceNumber, Some((before, left @ 1..))) =
            (code, refused.get_mut(&key))
        {
            *left -= 1;
            return *before;
        }
        code
    }
}
