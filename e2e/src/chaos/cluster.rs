//! N brokers on one machine, each as if it had one of its own, from the files that start any combined-mode cluster.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rustix::process::Signal;

use super::network::Network;
use super::node::Node;
use super::peer::Peer;
use super::view::{Observer, View};

/// The topic of the load: one partition per broker leads to one of them each.
pub const TOPIC: &str = "chaos";
/// Its records bear the time of the broker that leads.
pub const CLOCK_TOPIC: &str = "clock";

/// Three Java processes at once on a machine that has other things to do.
const FORMS_WITHIN: Duration = Duration::from_secs(300);

/// Fields are dropped in this order: nothing may hold the networks when they go.
pub struct Cluster {
    pub observer: Observer,
    nodes: Vec<Node>,
    pub network: Network,
    pub bootstrap: String,
}

impl Cluster {
    /// Forms a cluster of empty brokers and creates the topics. Files go to `dir`.
    pub fn start(peer: Peer, brokers: usize, overrides: &str, dir: &Path) -> anyhow::Result<Cluster> {
        let network = Network::build(brokers)?;
        let address = |port: u16| move |place: &super::network::Place| format!("{}:{port}", place.address);
        let bootstrap = network.places[1..].iter().map(address(9092)).collect::<Vec<_>>().join(",");
        let controllers: Vec<String> = network.places[1..].iter().map(address(9093)).collect();
        let voters: Vec<String> =
            (1..).zip(&controllers).map(|(id, address)| format!("{id}@{address}")).collect();
        let mut nodes = Vec::new();
        for (id, place) in network.places.iter().enumerate().skip(1) {
            let properties =
                properties(id, &place.address, &voters.join(",")) + peer.properties() + overrides;
            nodes.push(Node::new(id, peer, place, &dir.join(format!("broker-{id}")), &properties)?);
        }
        peer.format(&nodes)?;
        nodes.iter_mut().try_for_each(Node::start)?;
        let observer = Observer::connect(&bootstrap, brokers, FORMS_WITHIN);
        let observer =
            observer.with_context(|| nodes.iter().map(Node::log_tail).collect::<Vec<_>>().join("\n"))?;
        let mut cluster = Cluster { observer, nodes, network, bootstrap };
        cluster.create_topic(TOPIC, brokers, &BTreeMap::new())?;
        let append_time = [("message.timestamp.type".to_owned(), "LogAppendTime".to_owned())];
        cluster.create_topic(CLOCK_TOPIC, 1, &append_time.into())?;
        cluster.await_whole(FORMS_WITHIN)?;
        Ok(cluster)
    }

    /// Waits until all brokers have registered: a topic that needs them all can be created.
    fn create_topic(
        &self,
        name: &str,
        partitions: usize,
        config: &BTreeMap<String, String>,
    ) -> anyhow::Result<()> {
        let (started, replicas) = (Instant::now(), self.nodes.len() as i16);
        loop {
            let created = self.observer.ask(|client| async move {
                Ok(client.admin().create_topic(name, partitions as i32, replicas, config, false).await?)
            });
            match created {
                Ok(_) => return Ok(()),
                Err(error) => ensure!(started.elapsed() < FORMS_WITHIN, "topic {name}: {error:#}"),
            }
            std::thread::sleep(Duration::from_millis(100)); // A client's back-off.
        }
    }

    pub fn brokers(&self) -> usize {
        self.nodes.len()
    }

    /// By id, from 1.
    pub fn node(&mut self, id: usize) -> &mut Node {
        &mut self.nodes[id - 1]
    }

    pub fn nodes(&mut self) -> &mut [Node] {
        &mut self.nodes
    }

    /// Takes back everything that a fault may have done, whatever it was.
    pub fn heal(&mut self) -> anyhow::Result<()> {
        self.network.heal()?;
        for node in &mut self.nodes {
            node.set_clock(0)?;
            node.disk.leave_room(None);
            node.revive()?;
            node.signal(Signal::CONT)?;
        }
        Ok(())
    }

    /// Waits until every broker votes, and every replica of every partition is in sync.
    pub fn await_whole(&mut self, within: Duration) -> anyhow::Result<View> {
        let started = Instant::now();
        loop {
            let lacking = match self.observer.view() {
                Ok(view) if view.voters.len() < self.nodes.len() => {
                    let added = view
                        .observers
                        .iter()
                        .try_for_each(|(id, directory)| self.observer.add_voter(*id, *directory));
                    format!("only {:?} vote: {added:?}", view.voters.keys())
                }
                Ok(view) if view.lacking().is_empty() => return Ok(view),
                Ok(view) => view.lacking().join("\n"),
                Err(error) => format!("{error:#}"),
            };
            ensure!(started.elapsed() < within, "not whole after {within:?}:\n{lacking}");
            self.nodes.iter_mut().try_for_each(Node::revive)?;
            std::thread::sleep(Duration::from_millis(50)); // Polls the processes outside.
        }
    }
}

/// What both systems understand alike. Every broker is a controller, too; small indexes, because the disk is memory.
fn properties(id: usize, address: &str, voters: &str) -> String {
    format!(
        "process.roles=broker,controller\nnode.id={id}\ncontroller.quorum.voters={voters}\n\
         listeners=PLAINTEXT://{address}:9092,CONTROLLER://{address}:9093\n\
         advertised.listeners=PLAINTEXT://{address}:9092\ninter.broker.listener.name=PLAINTEXT\n\
         controller.listener.names=CONTROLLER\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n\
         default.replication.factor=3\nmin.insync.replicas=2\nauto.create.topics.enable=false\n\
         offsets.topic.replication.factor=3\noffsets.topic.num.partitions=3\n\
         transaction.state.log.replication.factor=3\ntransaction.state.log.min.isr=2\n\
         log.index.size.max.bytes=65536\n"
    )
}
