//! A whole metadata log at once, from records that are known otherwise: after an import, or when the old log is lost.

use logspine_protocol::batch::BatchBuilder;
use logspine_protocol::compression::Codec;
use logspine_protocol::types::Offset;

use super::{OpenRaftLog, RaftLog, RaftLogError};

/// Records of one batch.
const BATCH_RECORDS: usize = 1000;

impl RaftLog {
    /// Writes the records into a new log of a single voter, closes it, and returns its end. All of it is durable then.
    pub fn begin_with(open: OpenRaftLog, records: &[Vec<u8>]) -> Result<Offset, RaftLogError> {
        let mut log = RaftLog::open(open)?;
        log.advance()?;
        for records in records.chunks(BATCH_RECORDS) {
            let mut batch = BatchBuilder::new(Codec::None);
            for record in records {
                batch.append(0, None, Some(record), &[]);
            }
            log.propose(batch.build())?;
            log.advance()?;
        }
        let end_offset = log.log_end_offset();
        log.close()?;
        Ok(end_offset)
    }
}
