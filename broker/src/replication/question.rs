//! A follower's questions as Kafka's Fetch, and the leader's answers as what a replica understands.
//!
//! Pure: values to the request and from the response. Partitions without news are in neither (KIP-227).

use logspine_cluster::partition::EpochEnd;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, PartitionData, ReplicaState,
};
use logspine_protocol::types::{LeaderEpoch, Offset};
use logspine_replica::{Answer, Want};

use super::Key;
use crate::config::ReplicationConfig;

/// Topic ids, followers with the epoch of their registration.
pub const VERSION_MIN: i16 = 15;

/// The client's side of a fetch session.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Session {
    id: i32,
    epoch: i32,
}

impl Session {
    /// Whether the leader knows what was named before.
    pub fn is_open(self) -> bool {
        self.id != 0
    }

    /// What the next request bears.
    pub fn next(&mut self) -> Session {
        let next = *self;
        if self.is_open() {
            self.epoch = if self.epoch == i32::MAX { 1 } else { self.epoch + 1 };
        }
        next
    }

    /// The leader opened it with its first answer; 0 if it has no room for one.
    pub fn opened(id: i32) -> Session {
        Session { id, epoch: if id == 0 { 0 } else { 1 } }
    }
}

/// Who asks.
#[derive(Debug, Clone, Copy)]
pub struct Asker<'a> {
    pub broker: i32,
    pub broker_epoch: i64,
    pub config: &'a ReplicationConfig,
}

impl Asker<'_> {
    pub fn request(
        &self,
        session: Session,
        mut wants: Vec<(Key, Want)>,
        mut forgotten: Vec<Key>,
    ) -> FetchRequest<'static> {
        wants.sort_by_key(|(key, _)| *key);
        forgotten.sort();
        let mut topics: Vec<FetchTopic<'static>> = Vec::new();
        for ((topic_id, index), want) in wants {
            if topics.last().is_none_or(|topic| topic.topic_id != topic_id) {
                topics.push(FetchTopic { topic_id, ..FetchTopic::default() });
            }
            if let Some(topic) = topics.last_mut() {
                topic.partitions.push(self.partition(index, &want));
            }
        }
        let mut forgotten_topics_data: Vec<ForgottenTopic<'static>> = Vec::new();
        for (topic_id, index) in forgotten {
            match forgotten_topics_data.last_mut().filter(|topic| topic.topic_id == topic_id) {
                Some(topic) => topic.partitions.push(index),
                None => forgotten_topics_data.push(ForgottenTopic {
                    topic_id,
                    partitions: vec![index],
                    ..ForgottenTopic::default()
                }),
            }
        }
        FetchRequest {
            replica_state: ReplicaState { replica_id: self.broker, replica_epoch: self.broker_epoch },
            // The answer to the first request opens the session, and everything after it waits for that.
            max_wait_ms: if session.is_open() { self.config.fetch_wait_max_ms } else { 0 },
            min_bytes: self.config.fetch_min_bytes,
            max_bytes: self.config.fetch_response_max_bytes,
            session_id: session.id,
            session_epoch: session.epoch,
            topics,
            forgotten_topics_data,
            ..FetchRequest::default()
        }
    }

    fn partition(&self, index: i32, want: &Want) -> FetchPartition {
        FetchPartition {
            partition: index,
            current_leader_epoch: want.leader_epoch.0,
            fetch_offset: want.fetch_offset.0,
            last_fetched_epoch: want.last_fetched_epoch.0,
            log_start_offset: want.log_start.0,
            partition_max_bytes: self.config.fetch_max_bytes,
            ..FetchPartition::default()
        }
    }
}

/// What a partition's answer says, or the code of its refusal.
pub fn answer<'a>(data: &'a PartitionData<'_>) -> Result<Answer<'a>, ErrorCode> {
    let log_start = Offset(data.log_start_offset);
    match ErrorCode::from_code(data.error_code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => {}
        ErrorCode::OffsetOutOfRange if log_start >= Offset(0) => return Ok(Answer::OutOfRange { log_start }),
        refusal => return Err(refusal),
    }
    let parting = &data.diverging_epoch;
    if parting.end_offset >= 0 {
        let (epoch, end_offset) = (LeaderEpoch(parting.epoch), Offset(parting.end_offset));
        return Ok(Answer::Diverging(EpochEnd { epoch, end_offset }));
    }
    let batches = data.records.as_ref().and_then(|records| records.as_bytes()).unwrap_or_default();
    Ok(Answer::Records { batches, high_watermark: Offset(data.high_watermark), log_start })
}

#[cfg(test)]
mod tests {
    use logspine_protocol::messages::fetch::EpochEndOffset;
    use logspine_protocol::types::TopicId;
    use logspine_protocol::wire::Records;

    use super::*;

    const CONFIG: ReplicationConfig = ReplicationConfig::DEFAULT;
    const ASKER: Asker<'static> = Asker { broker: 2, broker_epoch: 9, config: &CONFIG };

    fn want(fetch_offset: i64) -> Want {
        Want {
            leader_epoch: LeaderEpoch(4),
            fetch_offset: Offset(fetch_offset),
            last_fetched_epoch: LeaderEpoch(3),
            log_start: Offset(1),
        }
    }

    #[test]
    fn partitions_are_named_topic_by_topic_with_where_they_stand() {
        let (first, second) = (TopicId([1; 16]), TopicId([2; 16]));
        let wants = vec![((second, 0), want(5)), ((first, 1), want(6)), ((second, 3), want(7))];
        let request = ASKER.request(Session::opened(77), wants, vec![(first, 9), (first, 8)]);
        let named: Vec<Vec<_>> = request
            .topics
            .iter()
            .map(|topic| topic.partitions.iter().map(|p| (p.partition, p.fetch_offset)).collect())
            .collect();
        assert_eq!(named, [vec![(1, 6)], vec![(0, 5), (3, 7)]]);
        assert_eq!(request.forgotten_topics_data.len(), 1);
        assert_eq!(request.forgotten_topics_data[0].partitions, [8, 9]);
        assert_eq!((request.session_id, request.session_epoch), (77, 1));
        assert_eq!((request.replica_state.replica_id, request.replica_state.replica_epoch), (2, 9));
        let partition = &request.topics[0].partitions[0];
        assert_eq!((partition.current_leader_epoch, partition.last_fetched_epoch), (4, 3));
    }

    #[test]
    fn a_session_counts_its_requests_and_one_that_was_not_opened_begins_again() {
        let mut session = Session::opened(77);
        assert_eq!([session.next().epoch, session.next().epoch], [1, 2]);
        let mut none = Session::opened(0);
        assert_eq!([none.next(), none.next()], [Session::default(); 2]);
    }

    #[test]
    fn an_answer_is_records_a_divergence_a_lost_offset_or_a_refusal() {
        let data = PartitionData {
            high_watermark: 7,
            log_start_offset: 2,
            records: Some(Records::Bytes(vec![1, 2].into())),
            ..PartitionData::default()
        };
        let records = Answer::Records { batches: &[1, 2], high_watermark: Offset(7), log_start: Offset(2) };
        assert_eq!(answer(&data), Ok(records));
        let diverging_epoch = EpochEndOffset { epoch: 3, end_offset: 0 };
        let end = EpochEnd { epoch: LeaderEpoch(3), end_offset: Offset(0) };
        assert_eq!(answer(&PartitionData { diverging_epoch, ..data.clone() }), Ok(Answer::Diverging(end)));
        let lost = PartitionData { error_code: ErrorCode::OffsetOutOfRange.code(), ..data };
        assert_eq!(answer(&lost), Ok(Answer::OutOfRange { log_start: Offset(2) }));
        let unknown = PartitionData { log_start_offset: -1, ..lost };
        assert_eq!(answer(&unknown), Err(ErrorCode::OffsetOutOfRange));
    }
}
