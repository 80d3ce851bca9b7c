//! Three replicas of one partition, their disks, a network between them, a producer and a consumer, stepped by one
//! random number generator.
//!
//! The replicas are the shipped `Partition`s, and what they say to each other is carried, lost, doubled and delayed as
//! drawn. The shipped controller decides, at once. Power goes on one broker or on all; a disk is lost as long as another
//! one holds all that was committed. `promises.rs` knows what was acknowledged and shown, and judges.

mod broker;
mod client;
mod controller;
mod network;
mod promises;

use logspine_cluster::partition::FollowerFetch;
use logspine_protocol::types::{BrokerId, Offset};
use logspine_replica::planted::Planted;
use logspine_replica::{Answer, Effects, FollowerAnswer, Isolation, ReadBudget, Want};
use logspine_storage::planted::Planted as StoragePlanted;
use logspine_storage::sim_disk::Rng;

use crate::weather;
use broker::Broker;
pub use broker::Flushing;
use client::Producer;
use controller::{Controller, MIN_INSYNC_REPLICAS, role_of};
use network::{Answered, Body, Network, Packet};
use promises::Promises;

const REPLICAS: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];
/// The other end of a packet that goes to no broker.
const CONTROLLER: BrokerId = BrokerId(0);

type Bugs = (Planted, StoragePlanted);
type Checked = Result<(), String>;

pub struct World {
    rng: Rng,
    now_ms: i64,
    bugs: Bugs,
    controller: Controller,
    brokers: Vec<Broker>,
    /// Their disks are new, and the controller does not know yet.
    wiped: Vec<BrokerId>,
    network: Network,
    producer: Producer,
    /// Until then the producer, and whoever waits for it in a broker, is not scheduled.
    producer_sleeps_ms: i64,
    /// Until then leadership moves to and fro.
    storms_ms: i64,
    promises: Promises,
    pub cuts: u64,
    /// How often another broker began to lead.
    pub reigns: u64,
    pub trace: Vec<String>,
}

impl World {
    pub fn new(seed: u64, replica: Planted, storage: StoragePlanted) -> World {
        let now_ms = 1_700_000_000_000;
        let mut world = World {
            rng: Rng::new(seed),
            now_ms,
            bugs: (replica, storage),
            controller: Controller::new(now_ms, &REPLICAS),
            brokers: REPLICAS.map(Broker::new).into(),
            wiped: Vec::new(),
            network: Network::default(),
            producer: Producer::default(),
            producer_sleeps_ms: 0,
            storms_ms: 0,
            promises: Promises::default(),
            cuts: 0,
            reigns: 0,
            trace: Vec::new(),
        };
        for at in 0..REPLICAS.len() {
            world.start(at).expect("an empty disk opens");
            world.give_sign(at);
        }
        world
    }

    /// Does one random thing and checks what must hold at any time.
    pub fn step(&mut self) -> Checked {
        self.now_ms += 1 + self.rng.below(50) as i64;
        let at = self.rng.below(REPLICAS.len() as u64) as usize;
        if self.now_ms < self.storms_ms && self.rng.percent(10) {
            self.controller.move_leader(self.now_ms);
        }
        match self.rng.below(200) {
            0..36 => self.produce()?,
            36..72 => self.flush_step(at)?,
            72..100 => self.ask(at),
            100..150 => self.deliver()?,
            150..164 => self.learn(at)?,
            164..172 => self.consume(at)?,
            172..176 => self.tick(at),
            176..179 => self.housekeep(at),
            179..187 => self.disturb(at)?,
            187..193 => self.control(at),
            _ => self.restart(at)?,
        }
        self.settle(at)
    }

    /// The power of a disk may have gone within any step, and with it the process.
    fn settle(&mut self, at: usize) -> Checked {
        for at in 0..REPLICAS.len() {
            if self.brokers[at].disk.is_off() {
                self.power_cut(at);
            }
        }
        if self.now_ms >= self.producer_sleeps_ms {
            self.producer.acknowledge(&self.brokers, &mut self.promises)?;
        }
        self.promises.check_positions(&mut self.brokers[at])
    }

    fn produce(&mut self) -> Checked {
        if self.now_ms < self.producer_sleeps_ms {
            return Ok(());
        }
        let sent = self.producer.produce(&mut self.rng, self.now_ms, &mut self.brokers)?;
        for (at, effects) in sent {
            self.after(at, effects);
        }
        Ok(())
    }

    fn flush_step(&mut self, at: usize) -> Checked {
        if self.now_ms < self.brokers[at].stalls_ms {
            return Ok(());
        }
        let Some(life) = &mut self.brokers[at].life else { return Ok(()) };
        match life.flushing.take() {
            None => life.flushing = life.partition.begin_flush().map(Flushing::Begun),
            Some(Flushing::Begun(flush)) => life.flushing = Some(Flushing::Ran(flush.run())),
            Some(Flushing::Ran(flushed)) => match life.partition.end_flush(flushed) {
                Ok(effects) => self.after(at, effects),
                Err(poisoned) => {
                    self.note(at, &format!("poisoned: {poisoned}"));
                    self.kill(at);
                }
            },
        }
        Ok(())
    }

    /// A follower asks its leader.
    fn ask(&mut self, at: usize) {
        let Some(life) = &self.brokers[at].life else { return };
        let (Some(leader), Some(want)) = (life.partition.leader(), life.partition.want()) else { return };
        let body = Body::Fetch { want, broker_epoch: life.epoch };
        self.send(at, leader, body);
    }

    fn send(&mut self, at: usize, to: BrokerId, body: Body) {
        let Some(life) = &self.brokers[at].life else { return };
        let packet = Packet { from: self.brokers[at].id, sender_epoch: life.epoch, to, body };
        self.network.send(&mut self.rng, self.now_ms, packet);
    }

    fn deliver(&mut self) -> Checked {
        let Some(packet) = self.network.deliver(&mut self.rng, self.now_ms) else { return Ok(()) };
        let from = place(packet.from);
        if let Body::Answer { want, answered: Answered::Records { slice, high_watermark, log_start } } =
            packet.body
        {
            // It leaves now, if its sender lives and the file has the bytes: else the connection breaks.
            let lives =
                self.brokers[from].life.as_ref().is_some_and(|life| life.epoch == packet.sender_epoch);
            if let (true, Ok(batches)) = (lives, slice.to_vec()) {
                let answered = Answered::Sent { batches, high_watermark, log_start };
                self.send(from, packet.to, Body::Answer { want, answered });
            }
            return Ok(());
        }
        match packet.body {
            Body::Propose(proposal) => {
                let leader = (packet.from, packet.sender_epoch);
                let taken = self.controller.alter_isr(self.now_ms, leader, &proposal);
                self.note(from, &format!("isr {:?} taken: {taken}", proposal.isr));
                Ok(())
            }
            Body::Fetch { want, broker_epoch } => {
                self.serve(place(packet.to), packet.from, want, broker_epoch)
            }
            Body::Answer { want, answered } => self.take(place(packet.to), &want, &answered),
        }
    }

    /// A leader, or who believes to be one, answers a follower.
    fn serve(&mut self, at: usize, follower: BrokerId, want: Want, broker_epoch: i64) -> Checked {
        let Some(life) = &mut self.brokers[at].life else { return Ok(()) };
        let fetch = FollowerFetch {
            broker: follower,
            broker_epoch,
            leader_epoch: want.leader_epoch,
            fetch_offset: want.fetch_offset,
            log_start: want.log_start,
            may_join: true,
        };
        let answer = life.partition.follower_fetch(self.now_ms, want.last_fetched_epoch, fetch);
        let view = life.partition.view();
        let answered = match answer {
            Err(_) => return Ok(()),
            Ok(FollowerAnswer::Diverging(end)) => Answered::Diverging(end),
            Ok(FollowerAnswer::OutOfRange) => Answered::OutOfRange { log_start: view.log_start_offset() },
            Ok(FollowerAnswer::Counted(effects)) => {
                let (high_watermark, log_start) = (view.high_watermark(), view.log_start_offset());
                self.after(at, effects);
                let budget =
                    ReadBudget { bytes_max: 1 + self.rng.below(900) as u32, at_least_one_batch: true };
                match view.read(want.fetch_offset, Isolation::LogEnd, budget) {
                    Ok(slice) => Answered::Records { slice, high_watermark, log_start },
                    Err(_) => return Ok(()), // The disk fails; the follower asks again.
                }
            }
        };
        self.send(at, follower, Body::Answer { want, answered });
        Ok(())
    }

    /// A follower takes an answer.
    fn take(&mut self, at: usize, want: &Want, answered: &Answered) -> Checked {
        let Some(life) = &mut self.brokers[at].life else { return Ok(()) };
        let answer = match answered {
            Answered::Diverging(end) => Answer::Diverging(*end),
            Answered::OutOfRange { log_start } => Answer::OutOfRange { log_start: *log_start },
            Answered::Sent { batches, high_watermark, log_start } => {
                Answer::Records { batches, high_watermark: *high_watermark, log_start: *log_start }
            }
            Answered::Records { .. } => unreachable!("records are sent before they arrive"),
        };
        match life.partition.answer(want, answer) {
            Ok(effects) => {
                if let Some(log_end) = effects.truncated_to {
                    self.note(at, &format!("cut to {log_end}"));
                }
                self.after(at, effects);
            }
            Err(error) => self.note(at, &format!("not taken: {error}")),
        }
        Ok(())
    }

    fn after(&mut self, at: usize, effects: Effects) {
        if let Some(high_watermark) = effects.high_watermark {
            self.note(at, &format!("watermark {high_watermark}"));
        }
        if let Some(proposal) = effects.propose_isr {
            self.note(at, &format!("proposes {:?}", proposal.isr));
            if let Some(life) = &mut self.brokers[at].life {
                life.proposal = Some(proposal.clone());
            }
            self.send(at, CONTROLLER, Body::Propose(proposal));
        }
    }

    /// A broker applies some of what the controller decided, in one go.
    fn learn(&mut self, at: usize) -> Checked {
        let decided = self.controller.log.len();
        let (id, now_ms) = (self.brokers[at].id, self.now_ms);
        let Some(life) = self.brokers[at].life.as_mut().filter(|life| life.applied < decided) else {
            return Ok(());
        };
        life.applied += 1 + self.rng.below((decided - life.applied) as u64) as usize;
        let record = self.controller.log[life.applied - 1].clone();
        let led = life.partition.view().is_leader();
        let proposal = life.take_role(now_ms, role_of(&record, id));
        let leads = life.partition.view().is_leader();
        self.after(at, Effects { propose_isr: proposal, ..Effects::default() });
        if leads && !led {
            self.reigns += 1;
            self.note(at, &format!("leads in epoch {}", record.leader_epoch));
            if record == *self.controller.now() {
                return self.promises.check_log(&self.brokers[at]);
            }
        }
        Ok(())
    }

    fn consume(&mut self, at: usize) -> Checked {
        self.promises.consume(&mut self.rng, &self.brokers[at])
    }

    /// Lagging members are looked for, and what was asked of the controller is asked again.
    fn tick(&mut self, at: usize) {
        let now_ms = self.now_ms;
        let Some(life) = &mut self.brokers[at].life else { return };
        let effects = life.partition.tick(now_ms, |_| true);
        let again = life.proposal.clone();
        self.after(at, effects);
        if let Some(proposal) = again {
            self.send(at, CONTROLLER, Body::Propose(proposal));
        }
    }

    fn housekeep(&mut self, at: usize) {
        let now_ms = self.now_ms;
        if self.rng.percent(50) {
            weather::clear(&self.brokers[at].disk);
        }
        let Some(life) = &mut self.brokers[at].life else { return };
        if life.partition.view().is_leader() && self.rng.percent(20) {
            let high_watermark = life.partition.view().high_watermark();
            let _ = life.partition.delete_records(high_watermark); // A poisoned log refuses; nothing was promised.
        }
        if self.rng.percent(30) {
            let _ = life.partition.enforce_retention(now_ms, now_ms); // A poisoned log refuses; nothing was promised.
            for unlink in life.partition.take_unlinks(i64::MAX) {
                let _ = unlink.run(); // What a full disk keeps goes later.
            }
        }
        life.checkpoint();
    }

    /// Trouble: a link, a disk, a process.
    fn disturb(&mut self, at: usize) -> Checked {
        let id = self.brokers[at].id;
        match self.rng.below(14) {
            12.. => {
                self.storms_ms = self.now_ms + self.rng.below(3_000) as i64;
                self.note(at, "leadership moves to and fro");
            }
            10 => {
                self.producer_sleeps_ms = self.now_ms + self.rng.below(3_000) as i64;
                self.note(at, "the producer sleeps");
            }
            11 => {
                self.brokers[at].stalls_ms = self.now_ms + self.rng.below(3_000) as i64;
                self.note(at, "the disk stalls");
            }
            0..5 => {
                let peers = [CONTROLLER, REPLICAS[0], REPLICAS[1], REPLICAS[2]];
                let other = peers[self.rng.below(4) as usize];
                self.network.toggle(id, other);
                self.note(at, &format!("the link to {other} changes"));
            }
            5..7 => {
                let trouble = weather::brew(&mut self.rng, &self.brokers[at].disk);
                self.note(at, &trouble);
            }
            7 => self.kill(at),
            8 if self.rng.percent(30) => (0..REPLICAS.len()).for_each(|at| self.power_cut(at)),
            8 => self.power_cut(at),
            _ => self.lose_disk(at),
        }
        Ok(())
    }

    /// What the controller does by itself.
    fn control(&mut self, at: usize) {
        match self.rng.below(6) {
            0 => self.controller.move_leader(self.now_ms),
            1 => self.controller.tick(self.now_ms),
            _ if self.brokers[at].life.is_none() => self.controller.miss(self.now_ms, self.brokers[at].id),
            _ => self.give_sign(at),
        }
    }

    fn give_sign(&mut self, at: usize) {
        let id = self.brokers[at].id;
        if let Some(life) = self.brokers[at].life.as_ref().filter(|_| !self.network.is_cut(id, CONTROLLER)) {
            self.controller.hear(self.now_ms, id, life.epoch);
        }
    }

    fn restart(&mut self, at: usize) -> Checked {
        if self.brokers[at].life.is_some() {
            return Ok(());
        }
        self.start(at)
    }

    /// A new life: registered first, so that nothing which an earlier one was told counts.
    fn start(&mut self, at: usize) -> Checked {
        let id = self.brokers[at].id;
        weather::clear(&self.brokers[at].disk);
        let lost_disk = self.wiped.contains(&id);
        let Some(epoch) = self.controller.register(self.now_ms, id, lost_disk) else { return Ok(()) };
        self.wiped.retain(|wiped| *wiped != id);
        let applied = self.controller.log.len();
        self.note(at, &format!("starts as {epoch}, lost disk: {lost_disk}"));
        let started = self.brokers[at].start(self.now_ms, epoch, applied, self.bugs);
        if self.brokers[at].disk.is_off() {
            self.power_cut(at);
            return Ok(());
        }
        started?;
        let role = role_of(self.controller.now(), id);
        if let Some(life) = &mut self.brokers[at].life {
            life.take_role(self.now_ms, role);
        }
        self.promises.check_log(&self.brokers[at])
    }

    /// The page cache stays.
    fn kill(&mut self, at: usize) {
        if self.brokers[at].life.take().is_some() {
            self.note(at, "dies");
        }
    }

    fn power_cut(&mut self, at: usize) {
        self.brokers[at].life = None;
        self.cuts += 1;
        let seed = self.rng.next_u64();
        self.brokers[at].disk.power_cut(seed);
        self.note(at, "loses its power");
    }

    /// As many at a time as the promise allows, which is one fewer than min.insync.replicas; and only if another one that
    /// may be elected has everything.
    fn lose_disk(&mut self, at: usize) {
        let id = self.brokers[at].id;
        let now = self.controller.now();
        let has_keeper = now.isr.iter().chain(&now.eligible_leader_replicas).any(|other| *other != id);
        if has_keeper && self.wiped.len() + 1 < MIN_INSYNC_REPLICAS {
            self.kill(at);
            self.brokers[at] = Broker::new(id);
            self.wiped.push(id);
            self.note(at, "loses its disk");
        }
    }

    /// All trouble ends: every replica comes into sync, everything that was sent is acknowledged, and all logs are the
    /// same.
    pub fn heal(&mut self) -> Checked {
        self.network.heal();
        self.brokers.iter_mut().for_each(|broker| broker.stalls_ms = 0);
        self.producer_sleeps_ms = 0;
        // A log that was given up is opened again by a restart alone.
        for at in 0..REPLICAS.len() {
            self.kill(at);
            self.controller.miss(self.now_ms, self.brokers[at].id);
        }
        for _ in 0..600 {
            self.now_ms += 20;
            for at in 0..REPLICAS.len() {
                weather::clear(&self.brokers[at].disk);
                self.restart(at)?;
                self.give_sign(at);
                self.learn(at)?;
                self.tick(at);
                (0..3).try_for_each(|_| self.flush_step(at))?;
                self.ask(at);
            }
            (0..6).try_for_each(|_| self.deliver())?;
            self.producer.finish(self.now_ms, &mut self.brokers)?;
            self.settle(0)?;
            if self.is_well() {
                return self.promises.check_equal(&self.brokers);
            }
        }
        let (now, left) = (self.controller.now(), self.producer.unacknowledged());
        let refusal = self.producer.refusal();
        Err(format!("it does not heal: {now:?}, {left} batches wait, the last refusal: {refusal}"))
    }

    fn is_well(&self) -> bool {
        let is_even = |broker: &Broker| {
            let view = broker.view();
            view.is_some_and(|view| view.high_watermark() == view.log_end_offset())
        };
        let now = self.controller.now();
        now.isr.len() == REPLICAS.len()
            && now.has_leader()
            && self.producer.unacknowledged() == 0
            && self.brokers.iter().all(is_even)
    }

    fn note(&mut self, at: usize, what: &str) {
        self.trace.push(format!("{}: {what}", self.brokers[at].id));
    }
}

fn place(broker: BrokerId) -> usize {
    REPLICAS.iter().position(|id| *id == broker).expect("a packet between brokers")
}

/// The offset behind everything that a replica may show.
fn visible_end(broker: &Broker) -> Offset {
    broker.view().map_or(Offset(0), |view| view.high_watermark())
}
