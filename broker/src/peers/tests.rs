//! Two nodes on loopback: what one says the other hears, and a process that is gone is missed at once.

use std::sync::Mutex;
use std::time::Duration;

use logspine_cluster::quorum::Member;
use logspine_cluster::quorum::formation::{Introduction, Presence};
use logspine_protocol::types::TopicId;
use tokio::sync::mpsc;

use super::*;
use crate::config::QuorumSettings;

#[derive(Debug, PartialEq, Eq)]
enum Heard {
    Message(i32, Vec<u8>),
    Event(i32, PeerEvent),
}

struct Ears(mpsc::UnboundedSender<Heard>);

impl Conversation for Ears {
    fn message(&self, from: i32, message: Vec<u8>) {
        let _ = self.0.send(Heard::Message(from, message));
    }

    /// Every question is answered with itself, backwards.
    fn question(&self, _: i32, mut question: Vec<u8>) -> Pin<Box<dyn Future<Output = Vec<u8>> + Send>> {
        question.reverse();
        Box::pin(async { question })
    }

    fn event(&self, node_id: i32, event: PeerEvent) {
        let _ = self.0.send(Heard::Event(node_id, event));
    }
}

struct Node {
    address: Address,
    inbound: Inbound,
    peers: Peers,
    heard: Mutex<mpsc::UnboundedReceiver<Heard>>,
}

impl Node {
    async fn start(node_id: i32, directory: u8, cluster_id: &str) -> Node {
        let mut quorum = QuorumSettings::anywhere();
        let bound = BoundPeers::bind(&mut quorum).await.unwrap().unwrap();
        let address = quorum.own_address().unwrap();
        let node = Member {
            node_id,
            directory_id: TopicId([directory; 16]),
            host: address.host.clone(),
            port: address.port,
        };
        let presence = Presence::Member { cluster_id: cluster_id.to_owned(), voters: Vec::new() };
        let own = Introductions::new(u64::from(directory), Introduction { node, presence });
        let (sender, heard) = mpsc::unbounded_channel();
        let ears: Arc<dyn Conversation> = Arc::new(Ears(sender));
        let inbound = Inbound::start(bound, Arc::clone(&own));
        inbound.serve(Arc::clone(&ears));
        Node { address, inbound, peers: Peers::new(own, ears), heard: Mutex::new(heard) }
    }

    fn keep(&self, node_id: i32, other: &Address) {
        self.peers.keep(&BTreeMap::from([(node_id, other.clone())]));
    }

    #[allow(clippy::await_holding_lock, reason = "a test has one listener")]
    async fn hears(&self, expected: Heard) {
        let mut heard = self.heard.lock().unwrap();
        let waited = async { while heard.recv().await.unwrap() != expected {} };
        tokio::time::timeout(Duration::from_secs(10), waited).await.expect("it is heard in time");
    }
}

#[tokio::test]
async fn messages_arrive_and_questions_are_answered() {
    let (one, two) = (Node::start(1, 1, "c").await, Node::start(2, 2, "c").await);
    one.keep(2, &two.address);
    one.hears(Heard::Event(2, PeerEvent::Connected)).await;
    one.peers.send(2, b"vote".to_vec());
    two.hears(Heard::Message(1, b"vote".to_vec())).await;
    assert_eq!(one.peers.ask(2, b"abc".to_vec()).await, Ok(b"cba".to_vec()));
    assert_eq!(one.peers.ask(3, Vec::new()).await, Err(AskError::Unreachable { node_id: 3 }));
}

#[tokio::test]
async fn a_process_that_is_gone_is_missed_without_a_time_out() {
    let (one, two) = (Node::start(1, 1, "c").await, Node::start(2, 2, "c").await);
    one.keep(2, &two.address);
    one.hears(Heard::Event(2, PeerEvent::Connected)).await;
    drop(two.inbound);
    one.hears(Heard::Event(2, PeerEvent::Gone)).await;
    assert_eq!(one.peers.ask(2, Vec::new()).await, Err(AskError::Unreachable { node_id: 2 }));
}

#[tokio::test]
async fn nodes_of_two_clusters_or_with_one_id_do_not_talk() {
    let one = Node::start(1, 1, "first").await;
    for (other, words) in [
        (Node::start(2, 2, "second").await, "node 1 belongs to cluster first"),
        (Node::start(1, 3, "first").await, "node.id=1 is taken"),
    ] {
        let refused = ask_who(&other.address, one.inbound.introductions()).await.unwrap_err().to_string();
        assert!(refused.contains(words), "{refused}");
    }
}
