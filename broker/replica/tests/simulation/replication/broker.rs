//! One broker with its replica: the disk, the process on it, and how far it has applied the metadata.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use logspine_cluster::partition::IsrProposal;
use logspine_protocol::batch::iter_batches;
use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};
use logspine_replica::{
    Flush, Flushed, Isolation, OpenPartition, Partition, PartitionView, ReadBudget, Role,
};
use logspine_storage::sim_disk::SimDisk;
use logspine_storage::{LogConfig, LogDir, StorageError};

use super::Bugs;

const TOPIC: &str = "t";

/// A flush between its steps.
pub enum Flushing {
    Begun(Flush),
    Ran(Flushed),
}

/// A process. It ends with `kill` or with its disk's power.
pub struct Life {
    pub partition: Partition,
    pub flushing: Option<Flushing>,
    /// Locked while the process lives.
    dir: LogDir,
    /// Its registration.
    pub epoch: i64,
    /// How many of the controller's decisions it has applied.
    pub applied: usize,
    /// What it asked the controller for, until the metadata has an answer.
    pub proposal: Option<IsrProposal>,
    /// The watermark when it was last looked at, and under which leader.
    pub seen: (LeaderEpoch, Offset),
}

pub struct Broker {
    pub id: BrokerId,
    pub disk: SimDisk,
    /// Until then no sync ends.
    pub stalls_ms: i64,
    pub life: Option<Life>,
}

impl Broker {
    pub fn new(id: BrokerId) -> Broker {
        Broker { id, disk: SimDisk::new(), stalls_ms: 0, life: None }
    }

    /// Opens the log again; the process knows what the metadata said up to `applied`.
    pub fn start(&mut self, now_ms: i64, epoch: i64, applied: usize, bugs: Bugs) -> Result<(), String> {
        let words = |error: StorageError| format!("{}: the start fails: {error}", self.id);
        let dir = LogDir::open(Arc::new(self.disk.clone()), Path::new("/data")).map_err(words)?;
        let of = |offsets: Result<_, _>| offsets.map_err(words).map(|all| LogDir::offset_of(&all, TOPIC, 0));
        let config = LogConfig {
            segment_bytes: 600,
            index_interval_bytes: 100,
            retention_bytes: 4000,
            planted: bugs.1,
            ..LogConfig::default()
        };
        let (mut partition, recovered) = Partition::open(OpenPartition {
            disk: Arc::new(self.disk.clone()),
            dir: dir.partition_path(TOPIC, 0),
            topic: TOPIC.to_owned(),
            topic_id: TopicId([3; 16]),
            partition: PartitionIndex(0),
            config,
            broker: self.id,
            recovery_point: of(dir.recovery_points())?,
            log_start: of(dir.log_starts())?,
            high_watermark: of(dir.high_watermarks())?,
            clean: false,
            now_ms,
        })
        .map_err(words)?;
        if let Some(damage) = recovered.damage {
            return Err(format!("{}: a crash is called damage: {damage}", self.id));
        }
        partition.plant(bugs.0);
        let seen = (LeaderEpoch(-1), Offset(0));
        let (flushing, proposal) = (None, None);
        self.life = Some(Life { partition, flushing, dir, epoch, applied, proposal, seen });
        Ok(())
    }

    pub fn view(&self) -> Option<Arc<PartitionView>> {
        self.life.as_ref().map(|life| life.partition.view())
    }

    /// Every record of the log, by offset.
    pub fn contents(&self) -> Result<BTreeMap<i64, i32>, String> {
        let Some(view) = self.view() else { return Ok(BTreeMap::new()) };
        let (mut next, end) = (view.log_start_offset(), view.log_end_offset());
        let mut found = BTreeMap::new();
        while next < end {
            let read = self.read(next, Isolation::LogEnd, 400)?;
            let Some((last, _)) = read.last() else { return Err(format!("{}: nothing at {next}", self.id)) };
            next = Offset(last + 1);
            found.extend(read);
        }
        Ok(found)
    }

    /// Records from an offset on, with the numbers that they bear.
    pub fn read(
        &self,
        from: Offset,
        isolation: Isolation,
        bytes_max: u32,
    ) -> Result<Vec<(i64, i32)>, String> {
        let Some(view) = self.view() else { return Ok(Vec::new()) };
        let words = |error: &dyn std::fmt::Display| format!("{}: read at {from}: {error}", self.id);
        let budget = ReadBudget { bytes_max, at_least_one_batch: true };
        let slice = view.read(from, isolation, budget).map_err(|error| words(&error))?;
        let bytes = slice.to_vec().map_err(|error| words(&error))?;
        let mut seen = Vec::new();
        for batch in iter_batches(&bytes) {
            let records = batch.and_then(|batch| batch.records()).map_err(|error| words(&error))?;
            for record in records.iter() {
                let record = record.map_err(|error| words(&error))?;
                let value = record.value.and_then(|value| value.try_into().ok()).unwrap_or_default();
                seen.push((record.offset.0, i32::from_be_bytes(value)));
            }
        }
        seen.retain(|(offset, _)| *offset >= from.0);
        Ok(seen)
    }
}

impl Life {
    /// The housekeeping of the shell: recovery point, watermark and log start.
    pub fn checkpoint(&self) {
        let view = self.partition.view();
        let one = |offset: Offset| [((TOPIC.to_owned(), 0), offset)].into();
        // A disk that fails a sync fails here as well: the old files stay, which is safe.
        let _ = self.dir.write_recovery_points(|| one(self.partition.recovery_point()));
        let _ = self.dir.write_high_watermarks(&one(view.high_watermark()));
        let _ = self.dir.write_log_starts(&one(view.log_start_offset()));
    }

    /// Takes the role that the metadata gives; a new one ends what was asked for.
    pub fn take_role(&mut self, now_ms: i64, role: Role) -> Option<IsrProposal> {
        self.proposal = None;
        match role {
            Role::Leader(word) => self.partition.become_leader(now_ms, word).propose_isr,
            Role::Follower { leader, leader_epoch } => {
                self.partition.become_follower(leader, leader_epoch);
                None
            }
        }
    }
}
