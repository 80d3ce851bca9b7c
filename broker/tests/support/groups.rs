//! Committed offsets, as a client without a group membership sets and reads them.

use logspine_protocol::api_key::ApiKey;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use logspine_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
};
use logspine_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponse,
};

use super::raw::RawClient;

fn code(number: i16) -> ErrorCode {
    ErrorCode::from_code(number).unwrap()
}

/// The offset of partition 0, by a client that is no member; the group's coordinator comes to be first.
pub fn commit(client: &mut RawClient, group: &str, topic: &str, offset: i64) {
    let keys = vec![group.to_owned().into()];
    let find = FindCoordinatorRequest { coordinator_keys: keys, ..FindCoordinatorRequest::default() };
    until_done(|| {
        let found: FindCoordinatorResponse<'_> = client.call(&find, ApiKey::FindCoordinator, 4);
        found.coordinators[0].error_code
    });
    let partition = OffsetCommitRequestPartition {
        partition_index: 0,
        committed_offset: offset,
        ..OffsetCommitRequestPartition::default()
    };
    let topic = OffsetCommitRequestTopic {
        name: topic.into(),
        partitions: vec![partition],
        ..OffsetCommitRequestTopic::default()
    };
    let request = OffsetCommitRequest {
        group_id: group.to_owned().into(),
        topics: vec![topic],
        ..OffsetCommitRequest::default()
    };
    until_done(|| {
        let response: OffsetCommitResponse<'_> = client.call(&request, ApiKey::OffsetCommit, 8);
        response.topics[0].partitions[0].error_code
    });
}

/// As clients do: asks again while the coordinator comes to be.
fn until_done(mut ask: impl FnMut() -> i16) {
    loop {
        match code(ask()) {
            ErrorCode::None => return,
            error if error.is_retriable() => std::thread::yield_now(),
            error => panic!("{error:?}"),
        }
    }
}

/// The offset of partition 0 of `orders`, or why it is not known.
pub fn committed(client: &mut RawClient, group: &str) -> Result<i64, ErrorCode> {
    let topic = OffsetFetchRequestTopics {
        name: "orders".into(),
        partition_indexes: vec![0],
        ..OffsetFetchRequestTopics::default()
    };
    let group = OffsetFetchRequestGroup {
        group_id: group.to_owned().into(),
        topics: Some(vec![topic]),
        ..OffsetFetchRequestGroup::default()
    };
    let request = OffsetFetchRequest { groups: vec![group], ..OffsetFetchRequest::default() };
    let response: OffsetFetchResponse<'_> = client.call(&request, ApiKey::OffsetFetch, 8);
    match code(response.groups[0].error_code) {
        ErrorCode::None => Ok(response.groups[0].topics[0].partitions[0].committed_offset),
        error => Err(error),
    }
}

/// The same, as soon as the coordinator has read it.
pub fn committed_once_loaded(client: &mut RawClient, group: &str) -> i64 {
    loop {
        match committed(client, group) {
            Err(ErrorCode::CoordinatorLoadInProgress) => std::thread::yield_now(),
            known => return known.unwrap(),
        }
    }
}
