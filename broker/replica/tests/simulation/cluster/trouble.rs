//! What strikes a cluster, and what people ask of it meanwhile. Troubles overlap: none waits for the last one to be over.

use logspine_cluster::metadata::{ElectionType, PartitionName, Reassignment, Request};
use logspine_protocol::types::BrokerId;

use super::network::Event;
use super::{INDEX, NODES, TOPIC, World};
use crate::weather;

impl World {
    /// One trouble; its name.
    pub(super) fn strike(&mut self) -> String {
        let at = self.rng.below(NODES as u64) as usize;
        let trouble = match self.rng.below(10) {
            0..3 => self.strike_network(at),
            3..6 => self.strike_process(at),
            6..8 => self.strike_disk(at),
            _ => self.administer(at),
        };
        format!("node {at}: {trouble}")
    }

    fn strike_network(&mut self, at: usize) -> String {
        let others = [(at + 1) % NODES, (at + 2) % NODES];
        let both_ways = |other: usize| [(at, other), (other, at)];
        self.network.roughness = self.rng.below(20);
        self.network.cut = match self.rng.below(10) {
            0 => [(at, others[0])].into(),
            1 => both_ways(others[0]).into(),
            2 => others.map(|other| (at, other)).into(),
            3 => others.map(|other| (other, at)).into(),
            4 => others.into_iter().flat_map(both_ways).collect(),
            _ => [].into(),
        };
        format!("cut {:?}, roughness {}", self.network.cut, self.network.roughness)
    }

    fn strike_process(&mut self, at: usize) -> String {
        let (node, until_ms) = (&mut self.nodes[at], self.network.now_ms + self.rng.below(2_000) as i64);
        match self.rng.below(9) {
            0..3 => {
                node.pauses_ms = until_ms;
                format!("pauses until {until_ms}")
            }
            3..6 => {
                node.kill();
                node.down_ms = until_ms;
                (0..NODES).for_each(|to| self.network.send(at, to, Event::Gone(at)));
                format!("is dead until {until_ms}")
            }
            6..8 => {
                node.cut_power(self.rng.next_u64());
                "loses its power".to_owned()
            }
            _ => {
                self.nodes.iter_mut().for_each(|node| node.cut_power(self.rng.next_u64()));
                "all lose their power".to_owned()
            }
        }
    }

    fn strike_disk(&mut self, at: usize) -> String {
        match self.rng.below(3) {
            0 if self.judge.allows_lost_disk(&self.nodes) => {
                self.nodes[at].lose_disk();
                "loses its disk".to_owned()
            }
            1 => {
                self.nodes[at].machine.disk_ms = 1 << self.rng.below(10);
                format!("a sync takes {} ms", self.nodes[at].machine.disk_ms)
            }
            _ => weather::brew(&mut self.rng, &self.nodes[at].machine.disk),
        }
    }

    fn administer(&mut self, at: usize) -> String {
        match self.rng.below(8) {
            0 => {
                self.nodes[at].process.iter_mut().for_each(|process| process.wants_shutdown = true);
                "wants to stop".to_owned()
            }
            1 => {
                let processes = self.nodes.iter_mut().filter_map(|node| node.process.as_mut());
                processes.for_each(|process| process.log.transfer_leadership(at as i32));
                "is to be the controller".to_owned()
            }
            2 => self.reassign(at, NODES - 1),
            _ => self.reassign(at, NODES),
        }
    }

    fn reassign(&mut self, leader: usize, count: usize) -> String {
        let replicas = Some((leader..leader + count).map(|at| BrokerId((at % NODES) as i32)).collect());
        let partitions = vec![Reassignment {
            partition: PartitionName { topic: TOPIC.to_owned(), index: INDEX },
            replicas,
        }];
        self.tell_all(&Event::Ask(Request::AlterPartitionReassignments {
            partitions,
            allow_replication_factor_change: true,
        }));
        self.tell_all(&Event::Ask(Request::ElectLeaders {
            election: ElectionType::Preferred,
            partitions: None,
        }));
        format!("is to lead {count} replicas")
    }
}
