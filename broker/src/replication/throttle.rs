//! The quotas of this broker for replicas that are being moved (KIP-73): what it sends as their leader, and what it fetches
//! as their follower.
//!
//! The topic's settings say which replicas, the broker's how fast; the decision is `cluster::byte_rate`. A replica
//! in sync is copied at full speed, or it would hold back whoever waits for it; its bytes count all the same, so that
//! the quota bounds what both kinds take together. Asked by `api/fetch` (leader) and `fetcher.rs` (follower).

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use logspine_cluster::byte_rate::{ByteRate, UNLIMITED};
use logspine_cluster::metadata::MetadataImage;
use logspine_cluster::metadata::configs::{ConfigMap, broker_number};
use logspine_protocol::types::{BrokerId, PartitionIndex};
use parking_lot::Mutex;

use crate::clock;
use crate::partition::PartitionHandle;

/// A changed rate, and a replica that has come in sync, are noticed within this time.
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// An answer is worth its request.
const PAUSE_MIN: Duration = Duration::from_millis(10);

pub struct Throttles {
    broker: BrokerId,
    leader: Throttle,
    follower: Throttle,
}

struct Throttle {
    /// Without a rate nothing is counted, and no lock is taken.
    is_limited: AtomicBool,
    quota: Mutex<ByteRate>,
}

impl Throttle {
    fn new() -> Throttle {
        Throttle { is_limited: AtomicBool::new(false), quota: Mutex::new(ByteRate::new(UNLIMITED)) }
    }

    fn is_limited(&self) -> bool {
        self.is_limited.load(Ordering::Relaxed)
    }

    fn set_rate(&self, bytes_per_s: u64) {
        self.quota.lock().set_rate(clock::steady_ms(), bytes_per_s);
        self.is_limited.store(bytes_per_s < UNLIMITED, Ordering::Relaxed);
    }

    fn copied(&self, bytes: u64) {
        self.quota.lock().copied(clock::steady_ms(), bytes);
    }

    fn wait_ms(&self) -> u64 {
        self.quota.lock().wait_ms(clock::steady_ms())
    }
}

impl Throttles {
    pub fn new(broker: BrokerId) -> Throttles {
        Throttles { broker, leader: Throttle::new(), follower: Throttle::new() }
    }

    /// The rates as the metadata has them now.
    pub fn take_rates(&self, image: &MetadataImage, file: &ConfigMap) {
        let layers = image.broker_layers(self.broker, file);
        let rate = |name| broker_number(name, &layers).and_then(|rate| u64::try_from(rate).ok());
        self.leader.set_rate(rate("leader.replication.throttled.rate").unwrap_or(UNLIMITED));
        self.follower.set_rate(rate("follower.replication.throttled.rate").unwrap_or(UNLIMITED));
    }

    /// Whether anything is counted of what leaves here.
    pub fn is_leader_limited(&self) -> bool {
        self.leader.is_limited()
    }

    /// Whether a follower gets nothing of a partition that is led here for now.
    pub fn holds_back(&self, partition: &PartitionHandle, follower: BrokerId) -> bool {
        self.counts_sent(partition) && self.leader.wait_ms() > 0 && !partition.is_in_sync(follower)
    }

    /// A follower got so much of a partition that is led here.
    pub fn sent(&self, partition: &PartitionHandle, bytes: u64) {
        if self.counts_sent(partition) {
            self.leader.copied(bytes);
        }
    }

    fn counts_sent(&self, partition: &PartitionHandle) -> bool {
        partition.config().leader_throttled.contains(partition.index, self.broker)
    }

    /// How long a partition that is followed here must wait before it asks for more.
    pub fn pause(&self, partition: &PartitionHandle, image: &MetadataImage) -> Option<Duration> {
        if !self.counts_fetched(partition) {
            return None;
        }
        let wait = Duration::from_millis(self.follower.wait_ms());
        let is_free = wait.is_zero() || partition.is_caught_up() || self.is_in_sync(partition, image);
        (!is_free).then(|| wait.clamp(PAUSE_MIN, PAUSE_MAX))
    }

    /// So much came of a partition that is followed here.
    pub fn fetched(&self, partition: &PartitionHandle, bytes: u64) {
        if self.counts_fetched(partition) {
            self.follower.copied(bytes);
        }
    }

    fn counts_fetched(&self, partition: &PartitionHandle) -> bool {
        let is_listed = || partition.config().follower_throttled.contains(partition.index, self.broker);
        self.follower.is_limited() && is_listed()
    }

    fn is_in_sync(&self, partition: &PartitionHandle, image: &MetadataImage) -> bool {
        let topic = image.topic_by_id(partition.topic_id);
        let known = topic.and_then(|topic| topic.partitions.get(&PartitionIndex(partition.index)));
        known.is_some_and(|known| known.isr.contains(&self.broker))
    }
}
