//! A snapshot of the metadata in Kafka's format: what the log up to one offset adds up to.
//!
//! A control batch with the header and the members, batches of records, a control batch with the footer; Raft's index is
//! a header of Kafka's header record, the members that are no voters one of the voters' record. A snapshot lies on disk
//! (`checkpoints`), and travels in the same bytes to a member that is too far behind. Invariant: bytes without a footer, or
//! with a batch that does not check out, are no snapshot. Kafka: `RecordsSnapshotWriter`.

use logspine_cluster::quorum::{Members, SnapshotMark};
use logspine_protocol::batch::{self, BatchBuilder, BatchError, BatchView, RecordView};
use logspine_protocol::compression::Codec;
use logspine_protocol::records::control::{SnapshotFooterRecord, SnapshotHeaderRecord};
use logspine_protocol::types::{LeaderEpoch, Offset};
use logspine_protocol::wire::{Message, Writer};

use super::batches::{self, KRAFT_VOTERS, OTHERS, header};
use super::epoch_of;

/// `ControlRecordType.SNAPSHOT_HEADER` and `SNAPSHOT_FOOTER`, behind the version of the key.
const SNAPSHOT_HEADER: [u8; 4] = [0, 0, 0, 3];
const SNAPSHOT_FOOTER: [u8; 4] = [0, 0, 0, 4];
/// The header with Raft's index of the last entry that is in it, and the offset behind that entry.
const END: &str = "end";
/// A batch is full when it holds so many bytes; Kafka's readers take 8 MiB.
const BATCH_BYTES: usize = 1 << 20;

/// What a snapshot says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// The last entry that is in it.
    pub mark: SnapshotMark,
    /// The offset behind that entry.
    pub end_offset: Offset,
    /// Who took part then.
    pub members: Members,
    /// Batches of records that rebuild the state from nothing.
    pub records: Vec<u8>,
}

/// Numbers the batches of one snapshot.
struct Batches {
    bytes: Vec<u8>,
    epoch: LeaderEpoch,
    next: Offset,
}

impl Batches {
    fn begin(&self) -> BatchBuilder {
        BatchBuilder::new(Codec::None).base_offset(self.next).leader_epoch(self.epoch)
    }

    fn end(&mut self, batch: BatchBuilder) {
        self.next = self.next + i64::from(batch.record_count());
        self.bytes.extend(batch.build());
    }
}

/// The bytes of a snapshot whose state these records rebuild.
pub fn encode(
    mark: SnapshotMark,
    end_offset: Offset,
    members: &Members,
    records: Vec<Vec<u8>>,
    now_ms: i64,
) -> Vec<u8> {
    let mut out = Batches { bytes: Vec::new(), epoch: epoch_of(mark.term), next: Offset(0) };
    let header = SnapshotHeaderRecord { version: 0, last_contained_log_timestamp: now_ms };
    let end = [mark.index.to_be_bytes(), end_offset.0.to_be_bytes()].concat();
    let mut batch = out.begin().control();
    batch.append(now_ms, Some(&SNAPSHOT_HEADER), Some(&body(&header)), &[(END, Some(&end))]);
    let (voters, others) = (members.encode_voters(), members.encode_others());
    batch.append(now_ms, Some(&KRAFT_VOTERS), Some(&voters), &[(OTHERS, Some(&others))]);
    out.end(batch);
    let mut batch = out.begin();
    for record in records {
        if batch.estimated_len() >= BATCH_BYTES {
            out.end(batch);
            batch = out.begin();
        }
        batch.append(now_ms, None, Some(&record), &[]);
    }
    if !batch.is_empty() {
        out.end(batch);
    }
    let mut batch = out.begin().control();
    batch.append(now_ms, Some(&SNAPSHOT_FOOTER), Some(&body(&SnapshotFooterRecord { version: 0 })), &[]);
    out.end(batch);
    out.bytes
}

fn body<'a>(record: &impl Message<'a>) -> Vec<u8> {
    let mut out = Writer::new();
    record.encode(&mut out, 0).expect("version 0 carries every field");
    out.into_bytes()
}

/// Reads what `encode` wrote; an error names the first thing that is wrong.
pub fn decode(bytes: &[u8]) -> Result<Snapshot, String> {
    let words = |reason: BatchError| reason.to_string();
    let batches: Vec<_> = batch::iter_batches(bytes).collect::<Result<_, _>>().map_err(words)?;
    batches.iter().try_for_each(BatchView::verify_crc).map_err(words)?;
    let [header, records @ .., footer] = &batches[..] else { return Err("it has no end".to_owned()) };
    let end = footer.records().map_err(words)?;
    let is_footer = |record: RecordView<'_>| record.key == Some(&SNAPSHOT_FOOTER);
    if !footer.is_control() || !end.iter().any(|record| record.is_ok_and(is_footer)) {
        return Err("it has no end".to_owned());
    }
    let records = records.iter().flat_map(|batch| batch.bytes()).copied().collect();
    read_header(header, records)
}

fn read_header(batch: &BatchView<'_>, records: Vec<u8>) -> Result<Snapshot, String> {
    let (mut end, mut members) = (None, None);
    let header_records = batch.records().map_err(|reason| reason.to_string())?;
    for record in &header_records {
        let record = record.map_err(|reason| reason.to_string())?;
        if record.key == Some(&SNAPSHOT_HEADER) {
            end = header(&record, END).and_then(|end| end.split_first_chunk::<8>());
        } else if record.key == Some(&KRAFT_VOTERS) {
            members = Some(batches::members(&record).map_err(|reason| reason.to_string())?);
        }
    }
    let end = end.and_then(|(index, offset)| Some((u64::from_be_bytes(*index), offset.first_chunk::<8>()?)));
    let (Some((index, offset)), Some(members)) = (end, members) else {
        return Err("it does not say where it ends, or who took part".to_owned());
    };
    let term = u64::try_from(batch.partition_leader_epoch().0).unwrap_or_default();
    let end_offset = Offset(i64::from_be_bytes(*offset));
    Ok(Snapshot { mark: SnapshotMark { index, term }, end_offset, members, records })
}
