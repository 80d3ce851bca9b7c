//! Copies partitions from the brokers that lead them, and looks after the in-sync sets of those that are led here.
//!
//! One task hears from the partitions that have other replicas (`partition::Replicated`): it gives each that follows to
//! the `fetcher` of its leader, of which there is one per broker (`num.replica.fetchers`), hands proposed in-sync sets
//! to `isr`, and looks at the led partitions from time to time, or at once when a broker was fenced or unfenced. What
//! a follower does with an answer is decided in `replica::Partition`; how fast replicas that are being moved are copied, in
//! `throttle`. Started and stopped by the server.
//! Kafka: `ReplicaManager`, `ReplicaFetcherManager`, `AlterPartitionManager`.

mod fetcher;
mod followed;
mod isr;
mod question;
mod throttle;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use logspine_cluster::metadata::MetadataImage;
use logspine_protocol::types::{BrokerId, TopicId};
use tokio::task::JoinHandle;

use crate::broker::Broker;
use crate::clock;
use crate::partition::{PartitionHandle, Told};
use fetcher::Fetcher;
use isr::Proposals;
pub use throttle::Throttles;

/// The in-sync sets are looked at so often within `replica.lag.time.max.ms`.
const LOOKS_PER_LAG: u32 = 10;

type Key = (TopicId, i32);
/// A leader, and which of its fetchers.
type Source = (BrokerId, usize);

fn key(partition: &PartitionHandle) -> Key {
    (partition.topic_id, partition.index)
}

/// The running task; it ends with `stop`.
pub struct Replication(JoinHandle<()>);

impl Replication {
    /// Call inside of the runtime.
    pub fn start(broker: &Arc<Broker>) -> Replication {
        take_rates(broker);
        let followers = Followers {
            proposals: Proposals::start(broker.metadata.clone()),
            broker: Arc::clone(broker),
            fetchers: HashMap::new(),
            sources: HashMap::new(),
            led: HashMap::new(),
            may_join: BTreeMap::new(),
        };
        Replication(tokio::spawn(followers.run()))
    }

    /// Nothing is copied any more.
    pub fn stop(self) {
        self.0.abort();
    }
}

struct Followers {
    broker: Arc<Broker>,
    proposals: Proposals,
    fetchers: HashMap<Source, Fetcher>,
    /// Who copies a partition that follows.
    sources: HashMap<Key, Source>,
    /// Partitions that are led here and have other replicas.
    led: HashMap<Key, Arc<PartitionHandle>>,
    /// Brokers that may join in-sync sets, in their present lives.
    may_join: BTreeMap<BrokerId, i64>,
}

impl Followers {
    async fn run(mut self) {
        let replicated = Arc::clone(self.broker.partitions.replicated());
        let mut publications = self.broker.metadata.publications();
        let lag_time_max_ms = self.broker.config.replication.lag_time_max_ms;
        let between_looks = Duration::from_millis(lag_time_max_ms) / LOOKS_PER_LAG;
        let mut next_look = Instant::now() + between_looks;
        loop {
            tokio::select! {
                told = replicated.next() => self.take(told),
                changed = publications.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    take_rates(&self.broker);
                    self.look_at_brokers();
                }
                () = tokio::time::sleep_until(next_look.into()), if !self.led.is_empty() => {
                    // After a standstill of this process what the others said meanwhile is heard first.
                    if next_look.elapsed() < between_looks {
                        self.look_at_led();
                    }
                    next_look = Instant::now() + between_looks;
                }
            }
        }
    }

    fn take(&mut self, told: Told) {
        for partition in told.roles {
            self.assign(partition);
        }
        for (partition, proposal) in told.proposals {
            self.proposals.add(partition, proposal);
        }
    }

    /// A partition has another role, or is gone.
    fn assign(&mut self, partition: Arc<PartitionHandle>) {
        let key = key(&partition);
        let source = partition.leader().map(|leader| (leader, self.fetcher_of(key)));
        if let Some(before) = self.sources.get(&key).copied().filter(|before| Some(*before) != source) {
            self.sources.remove(&key);
            if let Some(fetcher) = self.fetchers.get(&before) {
                fetcher.remove(key);
            }
        }
        match partition.is_followed() {
            true => {
                // The answer to a proposal, perhaps, and somebody else has his turn.
                self.look_at(&partition, clock::steady_ms());
                self.led.insert(key, Arc::clone(&partition));
            }
            false => drop(self.led.remove(&key)),
        }
        if let Some(source) = source {
            self.sources.insert(key, source);
            let broker = &self.broker;
            self.fetchers.entry(source).or_insert_with(|| Fetcher::start(broker, source.0)).add(partition);
        }
    }

    fn fetcher_of(&self, (topic_id, index): Key) -> usize {
        let spread =
            topic_id.0.iter().fold(index.unsigned_abs() as usize, |sum, byte| sum + usize::from(*byte));
        spread % self.broker.config.replication.num_fetchers
    }

    fn look_at_brokers(&mut self) {
        let may_join = may_join(&self.broker.metadata.image());
        if may_join != self.may_join {
            self.may_join = may_join;
            self.look_at_led();
        }
    }

    fn look_at_led(&self) {
        let now_ms = clock::steady_ms();
        self.led.values().for_each(|partition| self.look_at(partition, now_ms));
    }

    fn look_at(&self, partition: &Arc<PartitionHandle>, now_ms: i64) {
        partition.tick(now_ms, |broker| self.may_join.contains_key(&broker));
    }
}

fn take_rates(broker: &Broker) {
    broker.throttles.take_rates(&broker.metadata.image(), &broker.config.properties);
}

fn may_join(image: &MetadataImage) -> BTreeMap<BrokerId, i64> {
    image.brokers().filter(|broker| !broker.fenced).map(|broker| (broker.id, broker.epoch)).collect()
}
