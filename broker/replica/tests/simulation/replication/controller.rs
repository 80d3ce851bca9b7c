//! The shipped controller, alone and without a disk: it decides about one partition, and at once.
//!
//! Every change of the partition is one more state in a log that the brokers apply at their own pace. How the controllers
//! of a quorum agree is the promise of another world.

use std::collections::BTreeMap;

use logspine_cluster::machine::{Effect, Machine};
use logspine_cluster::metadata::*;
use logspine_cluster::partition::IsrProposal;
use logspine_protocol::types::{BrokerId, PartitionIndex, TopicId};
use logspine_replica::Role;

pub const MIN_INSYNC_REPLICAS: usize = 2;
pub const LAG_TIME_MAX_MS: i64 = 2_000;
/// A broker that is there gives a sign of life every second or so, and now and then it does not.
const SESSION_TIMEOUT_MS: i64 = 3_000;
const TOPIC: &str = "t";
const INDEX: PartitionIndex = PartitionIndex(0);

pub struct Controller {
    machine: MetadataMachine,
    /// Everything that was decided about the partition; the last one counts.
    pub log: Vec<Partition>,
    disks: BTreeMap<BrokerId, TopicId>,
    /// The last of the ids of processes and disks.
    drawn: u128,
}

impl Controller {
    /// With a partition on these brokers, which have registered and do not live yet.
    pub fn new(now_ms: i64, replicas: &[BrokerId]) -> Controller {
        let file = [("broker.session.timeout.ms".to_owned(), SESSION_TIMEOUT_MS.to_string())].into();
        let machine = MetadataMachine::new(Settings { file });
        let mut controller = Controller { machine, log: Vec::new(), disks: BTreeMap::new(), drawn: 0 };
        controller.ask(now_ms, Request::LeadershipBegan { before: None }).expect("nothing is there yet");
        for id in replicas {
            let epoch = controller.register(now_ms, *id, false).expect("a first start");
            controller.hear(now_ms, *id, epoch);
        }
        let topic = NewTopic {
            name: TOPIC.to_owned(),
            topic_id: TopicId([3; 16]),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![(INDEX, replicas.to_vec())],
            configs: vec![("min.insync.replicas".to_owned(), Some(MIN_INSYNC_REPLICAS.to_string()))],
        };
        let created =
            controller.ask(now_ms, Request::CreateTopics { topics: vec![topic], validate_only: false });
        assert!(matches!(created, Ok(Outcome::TopicsCreated(results)) if results[0].is_ok()));
        controller
    }

    pub fn now(&self) -> &Partition {
        self.log.last().expect("the log begins with the partition's creation")
    }

    /// A new life of a broker; its epoch. None for one with a new disk as long as its old process may live.
    pub fn register(&mut self, now_ms: i64, broker: BrokerId, lost_disk: bool) -> Option<i64> {
        let (incarnation_id, new_disk) = (self.draw(), self.draw());
        let disk = self.disks.get(&broker).copied().filter(|_| !lost_disk).unwrap_or(new_disk);
        let request = RegisterBroker {
            broker_id: broker,
            incarnation_id,
            log_dirs: vec![disk],
            previous_broker_epoch: -1,
            features: supported_features(),
            ..RegisterBroker::default()
        };
        match self.ask(now_ms, Request::RegisterBroker(request)) {
            Ok(Outcome::BrokerRegistered { epoch }) => {
                self.disks.insert(broker, disk);
                Some(epoch)
            }
            _ => None,
        }
    }

    /// A sign of life: the broker may lead and be in sync.
    pub fn hear(&mut self, now_ms: i64, broker_id: BrokerId, broker_epoch: i64) {
        let heartbeat =
            Request::BrokerHeartbeat { broker_id, broker_epoch, wants_fence: false, wants_shutdown: false };
        self.tell(now_ms, heartbeat);
    }

    /// Others found out that the broker's process is gone.
    pub fn miss(&mut self, now_ms: i64, broker_id: BrokerId) {
        let broker_epoch = self.machine.image().broker(broker_id).map_or(-1, |broker| broker.epoch);
        self.tell(now_ms, Request::BrokerGone { broker_id, broker_epoch });
    }

    /// Who was silent for too long loses what it leads, and its place in the in-sync set.
    pub fn tick(&mut self, now_ms: i64) {
        self.tell(now_ms, Request::Tick);
    }

    /// Somebody wants another member to lead.
    pub fn move_leader(&mut self, now_ms: i64) {
        let now = self.now();
        let Some(next) = now.isr.iter().copied().find(|id| *id != now.leader) else { return };
        let others = now.replicas.iter().copied().filter(|id| *id != next);
        let replicas = Some([next].into_iter().chain(others).collect());
        let partition = PartitionName { topic: TOPIC.to_owned(), index: INDEX };
        let partitions = vec![Reassignment { partition: partition.clone(), replicas }];
        let allow_replication_factor_change = false;
        self.tell(
            now_ms,
            Request::AlterPartitionReassignments { partitions, allow_replication_factor_change },
        );
        let (election, partitions) = (ElectionType::Preferred, Some(vec![partition]));
        self.tell(now_ms, Request::ElectLeaders { election, partitions });
    }

    /// A leader wants this in-sync set. Whether it was taken.
    pub fn alter_isr(&mut self, now_ms: i64, leader: (BrokerId, i64), proposal: &IsrProposal) -> bool {
        let change = IsrChange {
            topic_id: TopicId([3; 16]),
            index: INDEX,
            leader_epoch: proposal.leader_epoch,
            partition_epoch: proposal.partition_epoch,
            isr: proposal.isr.clone(),
        };
        let (broker_id, broker_epoch) = leader;
        let request = Request::AlterPartition { broker_id, broker_epoch, partitions: vec![change] };
        matches!(self.ask(now_ms, request), Ok(Outcome::PartitionsAltered(results)) if results[0].is_ok())
    }

    fn draw(&mut self) -> TopicId {
        self.drawn += 1;
        TopicId(self.drawn.to_be_bytes())
    }

    /// Asks, and does not care whether it is refused.
    fn tell(&mut self, now_ms: i64, request: Request) {
        let _ = self.ask(now_ms, request);
    }

    fn ask(&mut self, now_ms: i64, request: Request) -> Result<Outcome, RequestError> {
        let effect = self.machine.step(now_ms, Input { token: 0, request }).remove(0);
        let mut replies = match effect {
            Effect::Reply(reply) => vec![reply],
            Effect::Append { records, then } => {
                records.iter().for_each(|record| self.machine.stage(record));
                records.iter().for_each(|record| self.machine.replay(record));
                then
            }
        };
        let partition =
            self.machine.image().topic_by_name(TOPIC).and_then(|topic| topic.partitions.get(&INDEX));
        self.log.extend(partition.filter(|partition| self.log.last() != Some(*partition)).cloned());
        replies.remove(0).result
    }
}

/// What the metadata means for one of the replicas.
pub fn role_of(partition: &Partition, broker: BrokerId) -> Role {
    Role::of(partition, broker, MIN_INSYNC_REPLICAS, LAG_TIME_MAX_MS)
}
