//! The partition on one node, and what the shell does around it: fetches and their answers, flushes in three steps, proposals
//! of in-sync sets.

use std::sync::Arc;

use logspine_cluster::metadata::{self, IsrChange, MetadataImage, Request};
use logspine_cluster::partition::{FollowerFetch, IsrProposal};
use logspine_protocol::types::{BrokerId, Offset};
use logspine_replica::{
    Answer, Effects, FollowerAnswer, Isolation, OpenPartition, Partition, ReadBudget, Role, Want,
};
use logspine_storage::{LogConfig, LogDir};

use super::coordinator::Coordinator;
use super::network::{Event, Network};
use super::node::Machine;
use super::process::Fatal;
use super::{INDEX, MIN_INSYNC_REPLICAS, TOPIC, TOPIC_ID};
use crate::replication::Flushing;

const LAG_TIME_MAX_MS: i64 = 800;

pub struct Replica {
    me: BrokerId,
    broker_epoch: i64,
    pub partition: Partition,
    flushing: Option<Flushing>,
    proposal: Option<IsrProposal>,
    pub coordinator: Coordinator,
    /// Up to where the judge has read it.
    pub judged: Offset,
}

impl Replica {
    pub fn open(dir: &LogDir, machine: &Machine, now_ms: i64) -> Result<Replica, Fatal> {
        let me = BrokerId(machine.member.node_id);
        let (mut partition, _) = Partition::open(OpenPartition {
            disk: Arc::clone(dir.disk()),
            dir: dir.partition_path(TOPIC, INDEX.0),
            topic: TOPIC.to_owned(),
            topic_id: TOPIC_ID,
            partition: INDEX,
            config: LogConfig { segment_bytes: 3_000, planted: machine.bugs.1, ..LogConfig::default() },
            broker: me,
            recovery_point: Offset(0),
            log_start: Offset(0),
            high_watermark: Offset(0),
            clean: false,
            now_ms,
        })?;
        partition.plant(machine.bugs.0);
        let coordinator = Coordinator::new(machine.bugs.0);
        Ok(Replica {
            me,
            broker_epoch: -1,
            partition,
            flushing: None,
            proposal: None,
            coordinator,
            judged: Offset(0),
        })
    }

    pub fn take_role(
        &mut self,
        told: &metadata::Partition,
        broker_epoch: i64,
        machine: &Machine,
        network: &mut Network,
    ) -> Result<(), Fatal> {
        self.broker_epoch = broker_epoch;
        let effects = match Role::of(told, self.me, MIN_INSYNC_REPLICAS, LAG_TIME_MAX_MS) {
            Role::Leader(word) => self.partition.become_leader(machine.now_ms(network), word),
            Role::Follower { leader, leader_epoch } => {
                self.partition.become_follower(leader, leader_epoch);
                Effects::default()
            }
        };
        self.carry_out(effects, machine, network)
    }

    pub fn take(
        &mut self,
        event: Event,
        image: &MetadataImage,
        machine: &Machine,
        network: &mut Network,
    ) -> Result<(), Fatal> {
        let now_ms = machine.now_ms(network);
        let asks = matches!(event, Event::Tick | Event::Disk);
        let effects = match event {
            Event::Tick => {
                self.partition.tick(now_ms, |id| image.broker(id).is_some_and(|broker| !broker.fenced))
            }
            Event::Disk => self.flush(machine, network)?,
            Event::Fetch { from, broker_epoch, want } => {
                self.serve((BrokerId(from as i32), broker_epoch), want, image, machine, network)?
            }
            Event::Diverging { want, end } => self.partition.answer(&want, Answer::Diverging(end))?,
            Event::Records { want, batches, high_watermark } => self
                .partition
                .answer(&want, Answer::Records { batches: &batches, high_watermark, log_start: Offset(0) })?,
            Event::Commit(offset) => self.coordinator.commit(now_ms, offset, &mut self.partition)?,
            event => unreachable!("{event:?} is for the metadata log"),
        };
        if let (true, Some(leader), Some(want)) = (asks, self.partition.leader(), self.partition.want()) {
            let fetch = Event::Fetch { from: machine.at, broker_epoch: self.broker_epoch, want };
            network.send(machine.at, leader.0 as usize, fetch);
        }
        self.carry_out(effects, machine, network)
    }

    /// The in-sync set that it has asked for, while the metadata has not answered.
    pub fn proposal(&self) -> Option<&IsrProposal> {
        self.proposal.as_ref().filter(|proposal| self.partition.awaits(proposal))
    }

    /// What it wants of the controller; repeated until another proposal follows, as a late copy would be.
    pub fn request(&self) -> Option<Request> {
        let IsrProposal { isr, leader_epoch, partition_epoch } = self.proposal.clone()?;
        let partitions =
            vec![IsrChange { topic_id: TOPIC_ID, index: INDEX, leader_epoch, partition_epoch, isr }];
        Some(Request::AlterPartition { broker_id: self.me, broker_epoch: self.broker_epoch, partitions })
    }

    fn carry_out(&mut self, effects: Effects, machine: &Machine, network: &mut Network) -> Result<(), Fatal> {
        self.proposal = effects.propose_isr.or(self.proposal.take());
        if self.flushing.is_none()
            && let Some(flush) = self.partition.begin_flush()
        {
            self.flushing = Some(Flushing::Begun(flush));
            network.wake(machine.at, machine.disk_ms, Event::Disk);
        }
        self.coordinator.follow(machine.now_ms(network), &self.partition.view())
    }

    fn flush(&mut self, machine: &Machine, network: &mut Network) -> Result<Effects, Fatal> {
        match self.flushing.take() {
            Some(Flushing::Ran(flushed)) => return Ok(self.partition.end_flush(flushed)?),
            Some(Flushing::Begun(flush)) => {
                self.flushing = Some(Flushing::Ran(flush.run()));
                network.wake(machine.at, machine.disk_ms, Event::Disk);
            }
            None => {}
        }
        Ok(Effects::default())
    }

    fn serve(
        &mut self,
        (broker, broker_epoch): (BrokerId, i64),
        want: Want,
        image: &MetadataImage,
        machine: &Machine,
        network: &mut Network,
    ) -> Result<Effects, Fatal> {
        let Some(known) = image.broker(broker).filter(|known| known.epoch <= broker_epoch) else {
            return Ok(Effects::default());
        };
        let Want { leader_epoch, fetch_offset, log_start, last_fetched_epoch, .. } = want;
        let may_join = !known.fenced && known.epoch == broker_epoch;
        let fetch = FollowerFetch { broker, broker_epoch, leader_epoch, fetch_offset, log_start, may_join };
        let (answer, effects) =
            match self.partition.follower_fetch(machine.now_ms(network), last_fetched_epoch, fetch) {
                Ok(FollowerAnswer::Diverging(end)) => (Event::Diverging { want, end }, Effects::default()),
                Ok(FollowerAnswer::Counted(effects)) => {
                    let view = self.partition.view();
                    let budget = ReadBudget {
                        bytes_max: 1 + network.rng.below(2_000) as u32,
                        at_least_one_batch: true,
                    };
                    let batches = view.read(fetch_offset, Isolation::LogEnd, budget)?.to_vec()?;
                    (Event::Records { want, batches, high_watermark: view.high_watermark() }, effects)
                }
                // No record is ever deleted here: a follower that is out of range stays so, and is missed in the end.
                Ok(FollowerAnswer::OutOfRange) | Err(_) => return Ok(Effects::default()),
            };
        network.send(machine.at, broker.0 as usize, answer);
        Ok(effects)
    }
}
