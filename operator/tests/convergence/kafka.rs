//! Brokers in memory: as much of a cluster as the operator can tell from a real one.
//!
//! Metadata is on the volumes: it is gone when the last of them is. A broker joins when it finds the others by its own
//! configuration, a replica catches up one beat after its broker has joined, and leaders go where replicas are in sync.
//! Whenever a broker goes, the promises are checked that only the operator can break (`broken_promises`).

use std::collections::{BTreeMap, BTreeSet};

use logspine_operator::brokers::{ActualPartition, ConfigValue};

/// The cluster, and everything that it keeps.
#[derive(Clone, Default)]
pub struct Kafka {
    /// Whose data is on a volume, by the claim's uid.
    volumes: BTreeMap<String, String>,
    pub topics: BTreeMap<String, Topic>,
    /// Brokers that have ever joined.
    pub registered: BTreeSet<i32>,
    running: BTreeMap<i32, Broker>,
    pub controller: Option<i32>,
    ids: u64,
    /// Topics ever created.
    pub created: usize,
    /// Brokers ever started.
    pub started: usize,
    pub broken_promises: Vec<String>,
}

#[derive(Clone, Default, Debug, PartialEq)]
pub struct Topic {
    pub id: String,
    pub partitions: Vec<ActualPartition>,
    pub config: BTreeMap<String, ConfigValue>,
    /// Where replicas are being moved, by partition.
    pub moving: BTreeMap<i32, Vec<i32>>,
}

/// A broker's process.
#[derive(Clone)]
pub struct Broker {
    /// The pod that it runs in, by name and uid.
    pub pod: (String, String),
    /// The claim's uid.
    pub volume: String,
    pub file: BTreeMap<String, String>,
    pub config_hash: String,
    /// Beats since it has joined.
    joined: Option<u32>,
}

impl Broker {
    pub fn new(pod: (String, String), volume: String, file: &str, config_hash: String) -> Broker {
        let entries = file.lines().filter_map(|line| line.split_once('='));
        let file = entries.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        Broker { pod, volume, file, config_hash, joined: None }
    }

    pub fn id(&self) -> i32 {
        self.file["node.id"].parse().unwrap()
    }

    /// Hosts of the voters; `None` when the broker knows of nobody else, and nobody can join it.
    fn voters(&self) -> Option<Vec<&str>> {
        let servers = self.file.get("controller.quorum.bootstrap.servers")?;
        Some(servers.split(',').map(|server| server.split(['.', ':']).next().unwrap()).collect())
    }
}

impl Kafka {
    pub fn start(&mut self, broker: Broker) {
        self.started += 1;
        let cluster_id = broker.file["cluster.id"].clone();
        if !self.volumes.values().any(|id| *id == cluster_id) {
            self.topics.clear();
            self.registered.clear();
        }
        let on_disk = self.volumes.entry(broker.volume.clone()).or_insert_with(|| cluster_id.clone());
        assert_eq!(*on_disk, cluster_id, "a broker was given another cluster's volume");
        self.running.insert(broker.id(), broker);
    }

    /// Volumes and pods that are not there any more take what was on them along.
    pub fn keep(&mut self, claims: &BTreeSet<String>, pods: &BTreeSet<String>) {
        self.volumes.retain(|uid, _| claims.contains(uid));
        let gone: Vec<i32> =
            self.running.values().filter(|broker| !pods.contains(&broker.pod.1)).map(Broker::id).collect();
        gone.into_iter().for_each(|id| self.stop(id));
    }

    fn stop(&mut self, id: i32) {
        self.check_promises(id);
        self.running.remove(&id);
        if self.controller == Some(id) {
            let next = self.members().next();
            self.controller = next;
        }
        let live: Vec<i32> = self.members().collect();
        for partition in self.topics.values_mut().flat_map(|topic| &mut topic.partitions) {
            if partition.in_sync.len() > 1 {
                partition.in_sync.retain(|other| *other != id);
            }
            if partition.leader == Some(id) {
                partition.leader = partition.in_sync.iter().copied().find(|other| live.contains(other));
            }
        }
    }

    /// A broker that has others goes only when they are all there and its partitions can do without it.
    fn check_promises(&mut self, id: i32) {
        if self.registered.len() < 2 || !self.registered.contains(&id) {
            return;
        }
        let away = self.registered.iter().find(|other| **other != id && !self.is_ready(**other));
        let mut broken: Vec<String> =
            away.map(|other| format!("broker {id} went while {other} was away")).into_iter().collect();
        for (name, topic) in &self.topics {
            for (index, partition) in topic.partitions.iter().enumerate() {
                let left = partition.in_sync.iter().filter(|other| **other != id).count();
                let needed = self.min_in_sync(topic).min(partition.replicas.len());
                if partition.in_sync.contains(&id) && left < needed {
                    broken.push(format!("{name}-{index} fell under its minimum when broker {id} went"));
                }
            }
        }
        self.broken_promises.extend(broken);
    }

    /// One beat of every broker.
    pub fn beat(&mut self) {
        let joins: Vec<i32> = self.running.keys().copied().filter(|id| self.finds_the_others(*id)).collect();
        for broker in self.running.values_mut() {
            broker.joined = broker.joined.map(|beats| beats + 1);
        }
        for id in joins {
            self.running.get_mut(&id).unwrap().joined.get_or_insert(0);
            self.registered.insert(id);
            self.controller.get_or_insert(id);
        }
        let caught_up: Vec<i32> =
            self.running.values().filter(|broker| broker.joined > Some(0)).map(Broker::id).collect();
        let live: Vec<i32> = self.members().collect();
        self.topics.values_mut().for_each(|topic| topic.beat(&caught_up, &live));
    }

    fn finds_the_others(&self, id: i32) -> bool {
        let Some(voters) = self.running[&id].voters() else { return true };
        if self.registered.contains(&id) {
            return true;
        }
        if self.registered.is_empty() {
            let runs = |voter: &str| self.running.values().any(|broker| broker.pod.0 == voter);
            return voters.iter().all(|voter| runs(voter));
        }
        self.running.values().any(|broker| broker.joined.is_some() && broker.voters().is_some())
    }

    /// Brokers that serve.
    pub fn members(&self) -> impl Iterator<Item = i32> {
        self.running.values().filter(|broker| broker.joined.is_some()).map(Broker::id)
    }

    pub fn running(&self, pod: &str) -> Option<&Broker> {
        self.running.values().find(|broker| broker.pod.0 == pod)
    }

    /// The cluster's id, as somebody who serves has it.
    pub fn cluster_id(&self) -> String {
        let member = self.members().next().expect("somebody serves");
        self.running[&member].file["cluster.id"].clone()
    }

    /// Registered, and every replica in sync.
    pub fn is_ready(&self, id: i32) -> bool {
        let mut partitions = self.topics.values().flat_map(|topic| &topic.partitions);
        self.members().any(|member| member == id)
            && partitions
                .all(|partition| !partition.replicas.contains(&id) || partition.in_sync.contains(&id))
    }

    /// What the configuration of the brokers says, for topics that say nothing.
    fn default(&self, key: &str) -> usize {
        let file = self.controller.and_then(|id| self.running.get(&id)).map(|broker| &broker.file);
        file.and_then(|file| file.get(key)).map_or(1, |value| value.parse().unwrap())
    }

    pub fn min_in_sync(&self, topic: &Topic) -> usize {
        let own = topic.config.get("min.insync.replicas").map(|entry| entry.value.parse().unwrap());
        own.unwrap_or_else(|| self.default("min.insync.replicas"))
    }

    pub fn create(
        &mut self,
        name: &str,
        partitions: i32,
        factor: Option<i32>,
        config: BTreeMap<String, ConfigValue>,
    ) {
        self.ids += 1;
        self.created += 1;
        let topic = Topic { id: format!("topic-{}", self.ids), config, ..Topic::default() };
        self.topics.insert(name.into(), topic);
        let factor =
            factor.map_or_else(|| self.default("default.replication.factor"), |factor| factor as usize);
        self.add_partitions(name, partitions, factor);
    }

    /// New partitions, their replicas on the brokers in turn.
    pub fn add_partitions(&mut self, name: &str, total: i32, factor: usize) {
        let members: Vec<i32> = self.members().collect();
        let topic = self.topics.get_mut(name).unwrap();
        for index in topic.partitions.len()..usize::try_from(total).unwrap() {
            let turn = members.iter().cycle().skip(index % members.len()).copied();
            let replicas: Vec<i32> = turn.take(factor.min(members.len())).collect();
            topic.partitions.push(ActualPartition {
                leader: replicas.first().copied(),
                in_sync: replicas.clone(),
                replicas,
            });
        }
    }

    pub fn lead_again(&mut self, name: &str, index: i32) {
        let partition = &mut self.topics.get_mut(name).unwrap().partitions[index as usize];
        let preferred = partition.replicas[0];
        assert!(partition.in_sync.contains(&preferred), "{name}-{index}: the preferred leader is behind");
        partition.leader = Some(preferred);
    }
}

impl Topic {
    /// Replicas of these brokers catch up, and moves that have arrived end.
    fn beat(&mut self, caught_up: &[i32], live: &[i32]) {
        for (index, partition) in (0..).zip(&mut self.partitions) {
            for id in partition.replicas.iter().filter(|id| caught_up.contains(id)) {
                if !partition.in_sync.contains(id) {
                    partition.in_sync.push(*id);
                }
            }
            if let Some(target) = self.moving.get(&index).cloned()
                && target.iter().all(|id| partition.in_sync.contains(id))
            {
                partition.in_sync.retain(|id| target.contains(id));
                partition.leader = partition.leader.filter(|id| target.contains(id)).or(Some(target[0]));
                partition.replicas = target;
                self.moving.remove(&index);
            }
            let mut in_sync = partition.in_sync.iter().copied();
            partition.leader = partition.leader.or_else(|| in_sync.find(|id| live.contains(id)));
        }
    }

    /// Old and new replicas keep the partition until the new ones are in sync.
    pub fn reassign(&mut self, index: i32, target: Vec<i32>) {
        let partition = &mut self.partitions[index as usize];
        let stay = partition.replicas.iter().filter(|id| !target.contains(id));
        partition.replicas = target.iter().chain(stay).copied().collect();
        self.moving.insert(index, target);
    }
}
