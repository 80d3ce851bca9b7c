//! Opens the metadata log, also if it is damaged or gone. A broker that is alone writes it anew from what the partition
//! directories and the part before the damage tell; one among others sets it aside, and its next start gets theirs.
//!
//! The old log is never deleted. The new one of a lone broker is written beside it and takes its place by one rename; a
//! crash before that begins again, and one between the two renames is finished by the next start. What it says is decided
//! in `cluster::metadata::salvage`. docs/decisions/0032.

use std::path::{Path, PathBuf};

use logspine_cluster::metadata::CLUSTER_METADATA_TOPIC_NAME;
use logspine_cluster::metadata::salvage::{FoundPartition, Survivor, salvage};
use logspine_cluster::metadata::{MetadataImage, MetadataRecord};
use logspine_cluster::quorum::QuorumConfig;
use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use logspine_replica::metadata_log::{MetadataLog, MetadataLogError};
use logspine_replica::raft_log::{OpenRaftLog, RaftLog, SNAPSHOT_INTERVAL_BYTES};
use logspine_storage::{LogDir, StorageError, aside, disk, epochs};
use tracing::warn;

use super::driver::OpenLog;
use super::{METADATA_PARTITION, StartError, is_new};
use crate::clock;
use crate::config::BrokerConfig;
use crate::identity::{Identity, renounce_votes};
use crate::kafka::metadata::KafkaMetadata;
use crate::partition::Registry;

/// A log that is being written; whatever a crash leaves of it is removed.
const REBUILDING: &str = "metadata.rebuilding";
/// A log that is whole, and only needs its name.
const REBUILT: &str = "metadata.rebuilt";

/// There while other brokers have the metadata, whatever the configuration says of them.
const SHARED: &str = "metadata.shared";

/// Remembers whether there are others. Where that fails the next change of members tries again.
pub fn note_others(log_dir: &LogDir, are_there: bool) {
    let (disk, path) = (&**log_dir.disk(), log_dir.path().join(SHARED));
    let noted = match (are_there, path.exists()) {
        (true, false) => disk::replace_file(disk, &path, b"Other brokers have this cluster's metadata.\n"),
        (false, true) => disk.remove_file(&path),
        _ => Ok(()),
    };
    if let Err(error) = noted {
        warn!("{} cannot be brought up to date: {error}", path.display());
    }
}

/// A broker without others.
pub struct Alone<'a> {
    pub config: &'a BrokerConfig,
    pub identity: &'a Identity,
    pub partitions: &'a Registry,
    pub open_log: &'a OpenLog,
}

impl Alone<'_> {
    /// The log with everything in it committed: a quorum of one knows its whole past without asking anybody.
    pub fn open(&self) -> Result<MetadataLog, StartError> {
        self.finish_rename()?;
        let durable_end =
            self.partitions.recovery_point_at_start(CLUSTER_METADATA_TOPIC_NAME, METADATA_PARTITION);
        let reason = match self.try_open(durable_end) {
            Ok(log) if !is_new(log.image()) => return Ok(log),
            Ok(log) => {
                if self.found(log.image())?.is_empty() {
                    return Ok(log);
                }
                log.close()?;
                "it is empty, and partitions are here".to_owned()
            }
            Err(error) if error.is_damage() => error.to_string(),
            Err(error) => return Err(error.into()),
        };
        self.rebuild(reason)?;
        Ok(self.try_open(Offset(0))?)
    }

    fn try_open(&self, durable_end: Offset) -> Result<MetadataLog, MetadataLogError> {
        let mut log = (self.open_log)(durable_end)?;
        log.advance(&mut |_| {})?;
        Ok(log)
    }

    fn rebuild(&self, reason: String) -> Result<(), StartError> {
        if self.log_dir().path().join(SHARED).exists() {
            return Err(StartError::MetadataElsewhere { reason });
        }
        let known = self.known();
        let found = self.found(&known)?;
        warn!(
            partitions = found.len(),
            reason, "the metadata log is written anew from the partitions that are here"
        );
        let group = &self.config.group;
        let survivor = Survivor {
            broker: self.broker(),
            directory_id: self.identity.directory_id,
            now_ms: clock::wall_ms(),
            internal_partitions: group.offsets_topic_num_partitions,
            internal_configs: group.offsets_topic_configs().to_vec(),
        };
        self.write(&salvage(&known, &found, &survivor))?;
        forget_recovery_point(self.partitions)?;
        if self.log_path().exists() {
            let disk = self.log_dir().disk();
            aside::move_aside(&**disk, &self.log_path(), 0, reason)?;
            // Its name is free on disk as well before another log takes it.
            disk.sync_dir(self.log_dir().path()).map_err(io("sync", self.log_dir().path()))?;
        }
        self.finish_rename()?;
        warn!(
            "topics keep all their records until their retention is set again; other settings may be those of before"
        );
        Ok(())
    }

    /// The new log is whole and durable when it has its second name.
    fn write(&self, records: &[MetadataRecord]) -> Result<(), StartError> {
        let (log_dir, building) = (self.log_dir(), self.log_dir().path().join(REBUILDING));
        for left in [&building, &log_dir.path().join(REBUILT)] {
            if left.exists() {
                std::fs::remove_dir_all(left).map_err(io("remove", left))?;
            }
        }
        disk::create_dir_all(&**log_dir.disk(), &building).map_err(io("create", &building))?;
        let open = OpenRaftLog {
            disk: log_dir.disk().clone(),
            data_dir: building.clone(),
            recovery_point: Offset(0),
            quorum: QuorumConfig::single(self.identity.node_id),
            snapshot_interval_bytes: SNAPSHOT_INTERVAL_BYTES,
            now_ms: clock::steady_ms(),
        };
        RaftLog::begin_with(open, &Vec::from_iter(records.iter().map(MetadataRecord::encode)))
            .map_err(MetadataLogError::from)?;
        log_dir.disk().sync_dir(&building).map_err(io("sync", &building))?;
        self.rename(&building, &log_dir.path().join(REBUILT))
    }

    /// Gives a log that was written anew its place. If the old one is still there, the new one goes: should that be lost some
    /// day, what was true today would be taken for its content.
    fn finish_rename(&self) -> Result<(), StartError> {
        let (rebuilt, name) = (self.log_dir().path().join(REBUILT), self.log_path());
        if !rebuilt.exists() {
            return Ok(());
        }
        if !name.exists() {
            self.rename(&rebuilt.join(name.file_name().unwrap_or_default()), &name)?;
        }
        std::fs::remove_dir_all(&rebuilt).map_err(io("remove", &rebuilt))
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), StartError> {
        let disk = self.log_dir().disk();
        disk.rename(from, to).and_then(|()| disk.sync_dir(self.log_dir().path())).map_err(io("rename", from))
    }

    /// What the log tells up to where it is damaged.
    fn known(&self) -> MetadataImage {
        if self.log_path().exists() {
            KafkaMetadata::before_damage(&self.log_path())
        } else {
            MetadataImage::default()
        }
    }

    /// The partitions that say whose they are. One that does not belongs to the topic of its name, if that is known.
    fn found(&self, known: &MetadataImage) -> Result<Vec<FoundPartition>, StartError> {
        let dirs = self.log_dir().contents()?.partitions.into_iter();
        let found = dirs.filter(|dir| dir.topic != CLUSTER_METADATA_TOPIC_NAME).filter_map(|dir| {
            let latest = epochs::latest_in(&**self.log_dir().disk(), &dir.path);
            let topic_of_name = || known.topic_by_name(&dir.topic).map(|topic| topic.topic_id);
            Some(FoundPartition {
                topic_id: dir.topic_id.or_else(topic_of_name)?,
                topic: dir.topic,
                index: PartitionIndex(dir.partition),
                leader_epoch: latest.unwrap_or(LeaderEpoch(0)),
            })
        });
        Ok(found.collect())
    }

    fn broker(&self) -> BrokerId {
        BrokerId(self.identity.node_id)
    }

    fn log_dir(&self) -> &LogDir {
        self.partitions.log_dir()
    }

    fn log_path(&self) -> PathBuf {
        self.log_dir().partition_path(CLUSTER_METADATA_TOPIC_NAME, METADATA_PARTITION)
    }
}

/// The log of a broker among others. A newcomer has none yet; an older one of the name is gone.
pub fn open_among_others(
    identity: &Identity,
    partitions: &Registry,
    open_log: &OpenLog,
    is_newcomer: bool,
) -> Result<MetadataLog, StartError> {
    let durable_end = if is_newcomer {
        forget_recovery_point(partitions)?;
        Offset(0)
    } else {
        partitions.recovery_point_at_start(CLUSTER_METADATA_TOPIC_NAME, METADATA_PARTITION)
    };
    let damage = match open_log(durable_end) {
        Err(error) if error.is_damage() => error.to_string(),
        opened => return Ok(opened?),
    };
    let log_dir = partitions.log_dir();
    // First: after a crash in between it must not vote by what is gone.
    renounce_votes(log_dir, identity)?;
    let path = log_dir.partition_path(CLUSTER_METADATA_TOPIC_NAME, METADATA_PARTITION);
    let kept = aside::move_aside(&**log_dir.disk(), &path, 0, &*damage)?.kept;
    Err(StartError::MetadataSetAside { damage, kept: kept.display().to_string() })
}

/// What was durable of the old log says nothing of the new one.
fn forget_recovery_point(partitions: &Registry) -> Result<(), StartError> {
    partitions.note_recovery_point(CLUSTER_METADATA_TOPIC_NAME, METADATA_PARTITION, Offset(0));
    let mut points = partitions.log_dir().recovery_points()?;
    points.remove(&(CLUSTER_METADATA_TOPIC_NAME.to_owned(), METADATA_PARTITION));
    Ok(partitions.log_dir().write_recovery_points(|| points)?)
}

fn io(action: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> StartError {
    let path = path.to_path_buf();
    move |source| StorageError::Io { action, path, source }.into()
}
