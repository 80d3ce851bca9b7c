//! One machine: its disk, its clock, and a process that is started again whenever it ends.

use logspine_cluster::quorum::Member;
use logspine_protocol::types::TopicId;
use logspine_storage::sim_disk::{Rng, SimDisk};

use super::network::{Event, Network};
use super::process::Process;
use super::{Bugs, Checked, TICK_MS};
use crate::weather;

pub struct Node {
    pub machine: Machine,
    pub process: Option<Process>,
    /// Until then no process is started, and none is scheduled.
    pub down_ms: i64,
    pub pauses_ms: i64,
    pub cuts: u64,
}

/// What a process has under it.
pub struct Machine {
    pub at: usize,
    pub member: Member,
    pub disk: SimDisk,
    /// How long each half of a flush takes.
    pub disk_ms: i64,
    pub bugs: Bugs,
    /// What its clock showed at the beginning, and how fast that runs.
    clock_ms: i64,
    clock_percent: i64,
}

/// A node on its first disk.
pub fn first_member(at: usize) -> Member {
    Member {
        node_id: at as i32,
        directory_id: TopicId([at as u8 + 1; 16]),
        host: format!("broker-{at}"),
        port: 9093,
    }
}

impl Machine {
    pub fn now_ms(&self, network: &Network) -> i64 {
        self.clock_ms + network.now_ms * self.clock_percent / 100
    }
}

impl Node {
    /// Clocks differ by up to two hours, and one may run twice as fast as another.
    pub fn new(at: usize, bugs: Bugs, rng: &mut Rng) -> Node {
        let (clock_ms, clock_percent) =
            (1_700_000_000_000 + rng.below(7_200_000) as i64, 70 + rng.below(71) as i64);
        let machine = Machine {
            at,
            member: first_member(at),
            disk: SimDisk::new(),
            disk_ms: 2,
            bugs,
            clock_ms,
            clock_percent,
        };
        Node { machine, process: None, down_ms: 0, pauses_ms: 0, cuts: 0 }
    }

    pub fn is_controller(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.log.is_leader())
    }

    pub fn take(&mut self, event: Event, network: &mut Network) -> Checked {
        if network.now_ms < self.pauses_ms {
            network.wake(self.machine.at, self.pauses_ms - network.now_ms, event);
            return Ok(());
        }
        if matches!(event, Event::Tick) {
            network.wake(self.machine.at, TICK_MS * 100 / self.machine.clock_percent, Event::Tick);
            if self.process.is_none() && network.now_ms >= self.down_ms {
                self.start(network)?;
            }
        }
        // A log that fails is opened again by a restart.
        if self.process.as_mut().is_some_and(|process| process.take(event, &self.machine, network).is_err()) {
            self.kill();
        }
        if self.machine.disk.is_off() {
            self.cut_power(network.rng.next_u64());
        }
        Ok(())
    }

    fn start(&mut self, network: &mut Network) -> Checked {
        weather::clear(&self.machine.disk);
        match Process::start(&self.machine, network) {
            Ok(process) => self.process = Some(process),
            Err(_) if self.machine.disk.is_off() => {}
            Err(error) => {
                return Err(format!("EventuallyRuns: node {} does not start: {error}", self.machine.at));
            }
        }
        Ok(())
    }

    /// The page cache stays.
    pub fn kill(&mut self) {
        self.process = None;
    }

    pub fn cut_power(&mut self, seed: u64) {
        self.kill();
        self.machine.disk.power_cut(seed);
        self.cuts += 1;
    }

    pub fn lose_disk(&mut self) {
        self.kill();
        self.machine.disk = SimDisk::new();
        self.machine.member.directory_id.0[0] += 1;
    }

    /// The disk is well and fast again, and nobody wants the process to stop.
    pub fn recover(&mut self) {
        weather::clear(&self.machine.disk);
        self.machine.disk_ms = 2;
        self.process.take_if(|process| process.wants_shutdown);
    }
}
