//! Raft entries as record batches of `__cluster_metadata-0`, and back.
//!
//! Records are a batch as the builder leaves it, at offset 0 without a leader epoch; on disk it stands at its real offset
//! with the term as its epoch, and loses both again when it is read, so that all members hold equal payloads. The start
//! of a term stands as a LEADER_CHANGE control batch, a set of members as KRAFT_VOTERS, as in Kafka; what Kafka's
//! record of the voters has no place for (learners, a joint set) is a header of that record.

use std::collections::VecDeque;

use logspine_cluster::quorum::{Entry, Members, NodeId, Payload};
use logspine_protocol::batch::{self, BatchBuilder, BatchView, RecordView};
use logspine_protocol::compression::Codec;
use logspine_protocol::records::control::LeaderChangeMessage;
use logspine_protocol::types::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use logspine_protocol::wire::{DecodeError, Message, Reader, Writer};
use logspine_storage::config::CleanupPolicy;
use logspine_storage::{Log, LogConfig, OpenLog};

use super::{OpenRaftLog, RaftLogError, epoch_of};

pub(super) const TOPIC: &str = "__cluster_metadata";
pub(super) const DIR_NAME: &str = "__cluster_metadata-0";
/// Kafka's constant id of the metadata topic (`Uuid.METADATA_TOPIC_ID`).
const TOPIC_ID: TopicId = TopicId([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
/// `ControlRecordType.LEADER_CHANGE` and `KRAFT_VOTERS`, behind the version of the key.
const LEADER_CHANGE: [u8; 4] = [0, 0, 0, 2];
pub(super) const KRAFT_VOTERS: [u8; 4] = [0, 0, 0, 6];
/// The header with the members that are no voters.
pub(super) const OTHERS: &str = "others";
/// How much of the log is read at once at start.
const READ_BYTES: u32 = 1 << 20;

/// Opens the log. What lies past the recovery point may be torn and is cut; damage before it stops the start.
pub(super) fn open_log(open: &OpenRaftLog) -> Result<Log, RaftLogError> {
    let config = LogConfig {
        cleanup_policy: CleanupPolicy { delete: false, compact: false },
        max_message_bytes: i32::MAX,
        segment_ms: i64::MAX,
        // Only whole segments leave.
        segment_bytes: i32::try_from(open.snapshot_interval_bytes / 2).unwrap_or(i32::MAX),
        file_delete_delay_ms: 0,
        ..LogConfig::default()
    };
    let (mut log, recovered) = Log::open(OpenLog {
        disk: open.disk.clone(),
        dir: open.data_dir.join(DIR_NAME),
        topic: TOPIC.to_owned(),
        topic_id: TOPIC_ID,
        partition: PartitionIndex(0),
        config,
        recovery_point: open.recovery_point,
        log_start: Offset(0),
        clean: false,
        now_ms: open.now_ms,
    })?;
    if let Some(damage) = recovered.damage {
        return Err(damage.into());
    }
    // The vote lies in the log's directory: its name must be durable before anything is promised.
    if let Some(flush) = log.begin_flush() {
        let flushed = flush.run();
        log.end_flush(flushed)?;
    }
    Ok(log)
}

/// What the log holds.
#[derive(Default)]
pub(super) struct Content {
    pub entries: Vec<Entry>,
    /// The offset at which each entry starts.
    pub starts: VecDeque<Offset>,
    /// Who led when the log began. It alone wrote what comes before the first set of members.
    pub first_leader: Option<NodeId>,
}

/// Every entry on disk.
pub(super) fn read(log: &Log) -> Result<Content, RaftLogError> {
    let (reader, mut content) = (log.reader(), Content::default());
    let mut next = reader.log_start();
    let mut buffer = Vec::new();
    while next < reader.log_end() {
        let slice = reader.read(next, reader.log_end(), READ_BYTES, true)?;
        buffer.resize(slice.len as usize, 0);
        slice.read_into(&mut buffer).map_err(|source| RaftLogError::ReadBytes { offset: next, source })?;
        for view in batch::iter_batches(&buffer) {
            let view = view.and_then(|view| view.verify_crc().map(|()| view));
            let view = view.map_err(|reason| RaftLogError::Batch { offset: next, reason })?;
            if view.last_offset() >= next {
                take(&view, &mut content)?;
                next = view.last_offset() + 1;
            }
        }
    }
    Ok(content)
}

fn take(view: &BatchView<'_>, content: &mut Content) -> Result<(), RaftLogError> {
    let term = u64::try_from(view.partition_leader_epoch().0).unwrap_or(0);
    // The checksum does not cover it, and the next term must fit.
    if term >= i32::MAX as u64 {
        return Err(RaftLogError::Term { term });
    }
    let payload = match view.is_control() {
        true => control(view, content)?,
        false => Payload::Records(payload_of(view.bytes())),
    };
    let index = content.entries.len() as u64 + 1;
    content.starts.push_back(view.base_offset());
    content.entries.push(Entry { index, term, payload });
    Ok(())
}

fn control(view: &BatchView<'_>, content: &mut Content) -> Result<Payload, RaftLogError> {
    let offset = view.base_offset();
    let damaged = |reason| RaftLogError::Batch { offset, reason };
    let records = view.records().map_err(damaged)?;
    let Some(record) = records.iter().next() else { return Ok(Payload::TermStart) };
    let record = record.map_err(damaged)?;
    let unreadable = |reason| RaftLogError::Control { offset, reason };
    if record.key == Some(&KRAFT_VOTERS) {
        return Ok(Payload::Members(members(&record).map_err(unreadable)?));
    }
    if content.entries.is_empty() {
        let value = record.value.unwrap_or_default();
        let change = LeaderChangeMessage::decode(&mut Reader::new(value), 0).map_err(unreadable)?;
        content.first_leader = Some(change.leader_id);
    }
    Ok(Payload::TermStart)
}

/// The members that a KRAFT_VOTERS record sets.
pub(super) fn members(record: &RecordView<'_>) -> Result<Members, DecodeError> {
    Members::decode(record.value.unwrap_or_default(), header(record, OTHERS).unwrap_or_default())
}

pub(super) fn header<'r>(record: &RecordView<'r>, name: &str) -> Option<&'r [u8]> {
    let mut headers = record.headers;
    headers.find(|header| header.key == name.as_bytes())?.value
}

/// The batch as the proposer built it.
fn payload_of(batch: &[u8]) -> Vec<u8> {
    let mut payload = batch.to_vec();
    patch(&mut payload, Offset(0), LeaderEpoch(-1));
    payload
}

/// The batch as it stands on disk. The start of a term names its leader, if it is known here.
pub(super) fn encode(entry: &Entry, start: Offset, leader: Option<NodeId>, now_ms: i64) -> Vec<u8> {
    let mut batch = match &entry.payload {
        Payload::TermStart => leader_change(leader, now_ms),
        Payload::Records(batch) => batch.clone(),
        Payload::Members(members) => voters(members, now_ms),
    };
    patch(&mut batch, start, epoch_of(entry.term));
    batch
}

fn patch(batch: &mut [u8], start: Offset, epoch: LeaderEpoch) {
    let header = batch.first_chunk_mut().expect("a payload is a whole batch, so it has a header");
    batch::patch_offset_and_epoch(header, start, epoch);
}

fn leader_change(leader: Option<NodeId>, now_ms: i64) -> Vec<u8> {
    let message = LeaderChangeMessage { leader_id: leader.unwrap_or(-1), ..LeaderChangeMessage::default() };
    let mut value = Writer::new();
    message.encode(&mut value, 0).expect("version 0 carries every field");
    control_batch(now_ms, &LEADER_CHANGE, &value.into_bytes(), &[])
}

fn voters(members: &Members, now_ms: i64) -> Vec<u8> {
    let others = members.encode_others();
    control_batch(now_ms, &KRAFT_VOTERS, &members.encode_voters(), &[(OTHERS, Some(&others))])
}

fn control_batch(now_ms: i64, key: &[u8], value: &[u8], headers: &[(&str, Option<&[u8]>)]) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None).control();
    builder.append(now_ms, Some(key), Some(value), headers);
    builder.build()
}
