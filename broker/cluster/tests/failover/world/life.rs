//! What brokers do, and what is done to them.

use std::collections::BTreeSet;

use logspine_cluster::metadata::*;
use logspine_protocol::types::{BrokerId, TopicId};

use super::{World, name};
use crate::Bug;
use crate::node::Place;

impl World {
    fn node(&mut self, id: BrokerId) -> &mut crate::node::Node {
        self.nodes.get_mut(&id).expect("every id has a node")
    }

    /// The metadata arrives.
    pub(super) fn learn(&mut self, id: BrokerId) {
        let image = self.machine.image().clone();
        if self.node(id).is_up {
            self.node(id).learn(id, &image);
        }
    }

    /// Whoever believes that it leads takes a record.
    pub(super) fn produce(&mut self, place: Place) {
        self.next_record += 1;
        let number = self.next_record;
        let leaders: Vec<BrokerId> =
            self.nodes.iter().filter(|(id, node)| node.leads(**id, place)).map(|(id, _)| *id).collect();
        for id in leaders {
            let node = self.node(id);
            let Some(epoch) = node.reigns.get(&place).map(|reign| reign.epoch) else { continue };
            node.logs.entry(place).or_default().push((epoch, number));
        }
    }

    /// A follower cuts off what its leader does not have, and takes what follows. Both must mean the same epoch.
    pub(super) fn fetch(&mut self, id: BrokerId, place: Place) -> Result<(), String> {
        let follower = &self.nodes[&id];
        let Some(partition) = follower.partition(place).filter(|_| follower.is_up) else { return Ok(()) };
        let (leader, epoch) = (partition.leader, partition.leader_epoch);
        let is_replica = partition.replicas.contains(&id) && leader != id;
        let Some(lead) = self.nodes.get(&leader).filter(|node| node.leads(leader, place)) else {
            return Ok(());
        };
        let Some(reign) = lead.reigns.get(&place) else { return Ok(()) };
        let is_agreed = reign.epoch == epoch;
        if !is_replica || !is_agreed || !lead.partition(place).is_some_and(|p| p.replicas.contains(&id)) {
            return Ok(());
        }
        let source = lead.logs[&place].clone();
        let (life, few) = (follower.epoch, 1 + self.dice.below(6) as usize);
        let log = self.node(id).logs.entry(place).or_default();
        let common = log.iter().zip(&source).take_while(|(own, theirs)| own == theirs).count();
        log.truncate(common);
        log.extend(source[common..].iter().take(few));
        let end = log.len();
        let bug = self.bug;
        let lead = self.node(leader);
        lead.reigns.get_mut(&place).expect("looked up above").fetched.insert(id, (end, life));
        lead.commit(leader, place, super::MIN_ISR, bug);
        self.acknowledge(leader, place)?;
        self.expand(leader, id, place)
    }

    /// What is committed is acknowledged, and stays.
    fn acknowledge(&mut self, leader: BrokerId, place: Place) -> Result<(), String> {
        let node = &self.nodes[&leader];
        let committed = &node.logs[&place][..node.reigns[&place].high_watermark];
        let acknowledged = self.acknowledged.entry(place).or_default();
        if committed.len() > acknowledged.len() {
            if !committed.starts_with(acknowledged) {
                return Err(format!("broker {leader} commits over what was acknowledged in {place:?}"));
            }
            *acknowledged = committed.to_vec();
        }
        Ok(())
    }

    /// Who has caught up is proposed: it has what was committed, and what older leaders may have committed.
    fn expand(&mut self, leader: BrokerId, id: BrokerId, place: Place) -> Result<(), String> {
        let node = &self.nodes[&leader];
        let Some(partition) = node.partition(place) else { return Ok(()) };
        let reign = &node.reigns[&place];
        let (end, _) = reign.fetched[&id];
        let has_all =
            end >= reign.high_watermark && end >= reign.start || self.bug == Some(Bug::ExpansionTooEarly);
        if partition.isr.contains(&id) || reign.proposed.is_some() || !has_all {
            return Ok(());
        }
        let isr = partition.isr.iter().copied().chain([id]).collect();
        self.propose(leader, place, isr)
    }

    /// A follower of this leader lags for too long.
    pub(super) fn shrink(&mut self, leader: BrokerId, place: Place) -> Result<(), String> {
        let node = &self.nodes[&leader];
        let Some(partition) = node.partition(place).filter(|_| node.leads(leader, place)) else {
            return Ok(());
        };
        let others: Vec<BrokerId> = partition.isr.iter().copied().filter(|id| *id != leader).collect();
        let is_free = node.reigns.get(&place).is_some_and(|reign| reign.proposed.is_none());
        if others.is_empty() || !is_free {
            return Ok(());
        }
        let mut isr: BTreeSet<BrokerId> = partition.isr.iter().copied().collect();
        isr.remove(&others[self.dice.below(others.len() as u64) as usize]);
        self.propose(leader, place, isr)
    }

    fn propose(&mut self, leader: BrokerId, place: Place, isr: BTreeSet<BrokerId>) -> Result<(), String> {
        let node = self.node(leader);
        let Some(partition) = node.partition(place) else { return Ok(()) };
        let reign = &node.reigns[&place];
        let life = |id: &BrokerId| match reign.fetched.get(id) {
            _ if *id == leader => node.epoch,
            Some((_, life)) => *life,
            None => node.view.broker(*id).map_or(-1, |broker| broker.epoch),
        };
        let change = IsrChange {
            topic_id: place.0,
            index: place.1,
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            isr: isr.iter().map(|id| (*id, life(id))).collect(),
        };
        let (broker_epoch, partition_epoch) = (node.epoch, partition.partition_epoch);
        node.reigns.get_mut(&place).expect("it leads").proposed = Some((partition_epoch, isr));
        let request = Request::AlterPartition { broker_id: leader, broker_epoch, partitions: vec![change] };
        let is_taken = match self.ask(request)? {
            Ok(Outcome::PartitionsAltered(results)) => {
                let is_new_leader = |error: &RequestError| error.code == RequestErrorCode::NewLeaderElected;
                results[0].as_ref().map_or_else(is_new_leader, |()| true)
            }
            _ => false,
        };
        if !is_taken {
            self.node(leader).reigns.get_mut(&place).expect("it leads").proposed = None;
        }
        Ok(())
    }

    /// The process dies; one time in four its disk is lost as well.
    pub(super) fn die(&mut self, id: BrokerId) {
        let is_lost = self.dice.below(4) == 0;
        if !self.node(id).is_up {
            return;
        }
        self.counter += 1;
        let new_disk = self.counter;
        let is_told = self.bug != Some(Bug::LostDiskNotTold);
        let node = self.node(id);
        (node.is_up, node.closed_epoch) = (false, None);
        node.reigns.clear();
        if is_lost {
            node.logs.clear();
            node.disk = if is_told { new_disk } else { node.disk };
            self.lived.lost_disks += 1;
        }
        self.note(&format!("broker {id} dies{}", if is_lost { " and loses its disk" } else { "" }));
    }

    pub(super) fn start(&mut self, id: BrokerId) -> Result<(), String> {
        if self.node(id).is_up {
            return Ok(());
        }
        self.next_record += 1;
        let incarnation_id = TopicId(u128::from(self.next_record).to_be_bytes());
        let node = self.node(id);
        let register = RegisterBroker {
            broker_id: id,
            incarnation_id,
            log_dirs: vec![TopicId([node.disk; 16])],
            previous_broker_epoch: node.closed_epoch.take().unwrap_or(-1),
            features: supported_features(),
            ..RegisterBroker::default()
        };
        // A process that is refused tries again later.
        if let Ok(Outcome::BrokerRegistered { epoch }) = self.ask(Request::RegisterBroker(register))? {
            self.heard.insert(id);
            let node = self.node(id);
            (node.is_up, node.is_stopping, node.epoch) = (true, false, epoch);
            self.learn(id);
        }
        Ok(())
    }

    /// From now on it wants to stop.
    pub(super) fn stop(&mut self, id: BrokerId) -> Result<(), String> {
        self.node(id).is_stopping = true;
        self.beat(id)
    }

    /// A heartbeat arrives; a broker that may stop does so in order.
    pub(super) fn beat(&mut self, id: BrokerId) -> Result<(), String> {
        let node = self.node(id);
        let (is_up, broker_epoch, wants_shutdown) = (node.is_up, node.epoch, node.is_stopping);
        if !is_up {
            return Ok(());
        }
        let heartbeat =
            Request::BrokerHeartbeat { broker_id: id, broker_epoch, wants_fence: false, wants_shutdown };
        let Ok(Outcome::Heartbeat { may_shut_down, .. }) = self.ask(heartbeat)? else { return Ok(()) };
        self.heard.insert(id);
        if may_shut_down {
            let node = self.node(id);
            (node.is_up, node.closed_epoch) = (false, Some(broker_epoch));
            node.reigns.clear();
            self.note(&format!("broker {id} stops"));
        }
        Ok(())
    }

    /// Somebody finds out that a process is gone.
    pub(super) fn tell_gone(&mut self, id: BrokerId) -> Result<(), String> {
        let (is_up, broker_epoch) = (self.node(id).is_up, self.node(id).epoch);
        if is_up {
            return Ok(());
        }
        self.tell(Request::BrokerGone { broker_id: id, broker_epoch })
    }

    /// Somebody moves a partition, or takes that back.
    pub(super) fn reassign(&mut self, place: Place) -> Result<(), String> {
        let mut target = BTreeSet::new();
        while target.len() < 3 {
            target.insert(self.dice.broker());
        }
        let replicas = (self.dice.below(4) > 0).then(|| target.into_iter().collect());
        let partitions = vec![Reassignment { partition: name(place), replicas }];
        let allow_replication_factor_change = true;
        self.tell(Request::AlterPartitionReassignments { partitions, allow_replication_factor_change })
    }
}
