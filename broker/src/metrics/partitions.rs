//! Series per partition and per topic, written from the local replicas and the metadata image at scrape.
//!
//! Names are kafka_exporter's and the JMX exporter's. Families are written one after the other, so the list of
//! partitions is walked once per family; nothing is allocated per series. Offsets are those that consumers
//! see: `current` is the high watermark, `oldest` the log start. Who leads and who is in sync is the metadata's word.

use std::collections::BTreeMap;
use std::sync::Arc;

use logspine_cluster::metadata::{MetadataImage, Partition};
use logspine_protocol::types::{BrokerId, PartitionIndex};
use logspine_storage::files_set_aside;

use super::Exposition;
use crate::broker::Broker;
use crate::partition::{DiskState, PartitionHandle};

pub fn write(page: &mut Exposition, broker: &Broker) {
    let mut partitions = broker.partitions.all();
    partitions.sort_by(|a, b| (&a.topic, a.index).cmp(&(&b.topic, b.index)));
    let image = broker.metadata.image();
    let standings: Vec<_> = partitions.iter().map(|partition| Standing::of(&image, partition)).collect();
    offsets(page, &partitions);
    leadership(page, &partitions, &standings);
    following(page, &partitions);
    traffic(page, &partitions);
    cluster(page, broker, &partitions, &standings);
    cold(page, broker, &partitions);
    disk(page, broker, &partitions);
}

fn disk(page: &mut Exposition, broker: &Broker, partitions: &Partitions) {
    let disk = broker.partitions.disk();
    if let Some(space) = disk.space() {
        page.family("logspine_disk_size_bytes");
        page.sample(&[], space.total_bytes);
        page.family("logspine_disk_available_bytes");
        page.sample(&[], space.available_bytes);
    }
    page.family("logspine_disk_state");
    for state in [DiskState::Writable, DiskState::Full, DiskState::ReadOnly] {
        page.sample(&[("state", &state.name())], i32::from(disk.state() == state));
    }
    page.family("logspine_disk_refused_appends_total");
    page.sample(&[], disk.refused_appends());
    page.family("logspine_partitions_slow");
    page.sample(&[], partitions.iter().filter(|partition| partition.is_slow()).count());
    page.family("logspine_partitions_refusing_writes");
    page.sample(&[], partitions.iter().filter(|partition| !partition.takes_writes()).count());
}

type Partitions = [Arc<PartitionHandle>];

/// One family with one sample per partition.
fn per_partition(
    page: &mut Exposition,
    partitions: &Partitions,
    family: &'static str,
    value: impl Fn(&PartitionHandle) -> i64,
) {
    page.family(family);
    for partition in partitions {
        page.sample(&[("topic", &partition.topic), ("partition", &partition.index)], value(partition));
    }
}

fn offsets(page: &mut Exposition, partitions: &Partitions) {
    let current = "kafka_topic_partition_current_offset";
    per_partition(page, partitions, current, |partition| partition.view().high_watermark().0);
    let oldest = "kafka_topic_partition_oldest_offset";
    per_partition(page, partitions, oldest, |partition| partition.view().log_start_offset().0);
    let size = "kafka_log_log_size";
    per_partition(page, partitions, size, |partition| partition.view().size_bytes() as i64);
    let end = "kafka_log_log_logendoffset";
    per_partition(page, partitions, end, |partition| partition.view().log_end_offset().0);
}

/// What the metadata says of a partition, for those that live here; nothing of one that was deleted a moment ago.
struct Standing {
    leader: i64,
    is_preferred: bool,
    replicas: usize,
    in_sync: usize,
    min_in_sync: usize,
}

impl Standing {
    fn of(image: &MetadataImage, handle: &PartitionHandle) -> Standing {
        let topic = image.topic_by_id(handle.topic_id);
        let partition = topic.and_then(|topic| topic.partitions.get(&PartitionIndex(handle.index)));
        let none = Partition { leader: BrokerId(-1), ..Partition::default() };
        let partition = partition.unwrap_or(&none);
        let min_in_sync = usize::try_from(handle.config().min_insync_replicas).unwrap_or(1);
        Standing {
            leader: i64::from(partition.leader.0),
            is_preferred: partition.replicas.first() == Some(&partition.leader),
            replicas: partition.replicas.len(),
            in_sync: partition.isr.len(),
            // Kafka: no more than there are replicas.
            min_in_sync: min_in_sync.min(partition.replicas.len()),
        }
    }

    fn is_under_replicated(&self) -> bool {
        self.in_sync < self.replicas
    }

    fn is_under_min_isr(&self) -> bool {
        self.in_sync < self.min_in_sync
    }
}

/// A family, and what it says of one partition.
type Figure = (&'static str, fn(&Standing) -> i64);

fn leadership(page: &mut Exposition, partitions: &Partitions, standings: &[Standing]) {
    let families: [Figure; 7] = [
        ("kafka_topic_partition_leader", |standing| standing.leader),
        ("kafka_topic_partition_leader_is_preferred", |standing| standing.is_preferred.into()),
        ("kafka_topic_partition_replicas", |standing| standing.replicas as i64),
        ("kafka_topic_partition_in_sync_replica", |standing| standing.in_sync as i64),
        ("kafka_topic_partition_under_replicated_partition", |standing| {
            standing.is_under_replicated().into()
        }),
        ("kafka_cluster_partition_atminisr", |standing| (standing.in_sync == standing.min_in_sync).into()),
        ("kafka_cluster_partition_underminisr", |standing| standing.is_under_min_isr().into()),
    ];
    for (family, value) in families {
        page.family(family);
        for (partition, standing) in partitions.iter().zip(standings) {
            page.sample(&[("topic", &partition.topic), ("partition", &partition.index)], value(standing));
        }
    }
}

/// Bytes and records per topic.
fn traffic(page: &mut Exposition, partitions: &Partitions) {
    let mut topics: BTreeMap<&str, [u64; 3]> = BTreeMap::new();
    for partition in partitions {
        let sums = topics.entry(&partition.topic).or_default();
        for (sum, counter) in sums.iter_mut().zip(partition.traffic.read()) {
            *sum += counter;
        }
    }
    let families = [
        "kafka_server_brokertopicmetrics_bytesin_total",
        "kafka_server_brokertopicmetrics_messagesin_total",
        "kafka_server_brokertopicmetrics_bytesout_total",
    ];
    for (position, family) in families.into_iter().enumerate() {
        page.family(family);
        for (topic, sums) in &topics {
            page.sample(&[("topic", topic)], sums[position]);
        }
    }
}

/// What was read from the disk, and what did not read back.
fn cold(page: &mut Exposition, broker: &Broker, partitions: &Partitions) {
    page.family("logspine_cold_reads_waiting");
    page.sample(&[], broker.cold_reads.waiting());
    page.family("logspine_replay_cache_bytes");
    page.sample(&[], broker.cold_reads.replayed_bytes());
    page.family("logspine_files_set_aside_total");
    page.sample(&[], files_set_aside().0);
    page.family("logspine_damaged_batch_offset");
    for partition in partitions {
        for damage in partition.view().log().damaged_batches() {
            let file = damage.path.file_name().unwrap_or_default().to_string_lossy();
            page.sample(
                &[
                    ("topic", &partition.topic),
                    ("partition", &partition.index),
                    ("file", &file),
                    ("position", &damage.position),
                ],
                damage.offset.0,
            );
        }
    }
}

/// How far replicas that follow are behind.
fn following(page: &mut Exposition, partitions: &Partitions) {
    let mut lag_max = 0;
    page.family("kafka_server_fetcherlagmetrics_consumerlag");
    for partition in partitions.iter().filter(|partition| !partition.view().is_leader()) {
        let lag = partition.lag();
        lag_max = lag_max.max(lag);
        page.sample(&[("topic", &partition.topic), ("partition", &partition.index)], lag);
    }
    page.family("kafka_server_replicafetchermanager_maxlag");
    page.sample(&[], lag_max);
}

/// Figures of the whole broker and cluster.
fn cluster(page: &mut Exposition, broker: &Broker, partitions: &Partitions, standings: &[Standing]) {
    let mut topics: BTreeMap<&str, usize> = BTreeMap::new();
    for partition in partitions {
        *topics.entry(&partition.topic).or_default() += 1;
    }
    page.family("kafka_topic_partitions");
    for (topic, count) in &topics {
        page.sample(&[("topic", topic)], count);
    }
    let image = broker.metadata.image();
    page.family("kafka_brokers");
    page.sample(&[], image.brokers().filter(|broker| !broker.fenced).count());
    page.family("kafka_broker_info");
    for known in image.brokers() {
        if let Some(endpoint) = known.endpoints.first() {
            let address = format!("{}:{}", endpoint.host, endpoint.port);
            page.sample(&[("id", &known.id), ("address", &address)], 1);
        }
    }
    let led = partitions.iter().zip(standings).filter(|(partition, _)| partition.view().is_leader());
    let count = |holds: fn(&Standing) -> bool| led.clone().filter(|(_, standing)| holds(standing)).count();
    let closed = broker.partitions.offline().len();
    let offline = closed + partitions.iter().filter(|partition| !partition.is_healthy()).count();
    let gauges: [(&'static str, usize); 8] = [
        ("kafka_server_replicamanager_partitioncount", partitions.len()),
        ("kafka_server_replicamanager_leadercount", led.clone().count()),
        ("kafka_server_replicamanager_underreplicatedpartitions", count(Standing::is_under_replicated)),
        ("kafka_server_replicamanager_underminisrpartitioncount", count(Standing::is_under_min_isr)),
        ("kafka_server_replicamanager_offlinereplicacount", offline),
        ("kafka_controller_kafkacontroller_activecontrollercount", 1),
        ("kafka_controller_kafkacontroller_offlinepartitionscount", leaderless(&image) + offline),
        ("kafka_log_logmanager_offlinelogdirectorycount", 0),
    ];
    for (family, value) in gauges {
        page.family(family);
        page.sample(&[], value);
    }
}

fn leaderless(image: &MetadataImage) -> usize {
    let partitions = image.topics().flat_map(|topic| topic.partitions.values());
    partitions.filter(|partition| partition.leader == BrokerId(-1)).count()
}
