//! A request finds the leader that can answer it, though another one was asked.

use std::collections::BTreeMap;
use std::future::{Future, pending};
use std::pin::Pin;

use logspine_cluster::quorum::formation::{Introduction, Presence};
use logspine_protocol::types::TopicId;

use super::*;
use crate::config::{Address, QuorumSettings};
use crate::peers::{BoundPeers, Conversation, Inbound, Introductions, PeerEvent};

/// Hears everything and answers nothing, as a node does whose answers are lost. Tells when it was asked.
struct Mute(mpsc::UnboundedSender<()>);

impl Conversation for Mute {
    fn message(&self, _: i32, _: Vec<u8>) {}

    fn question(&self, _: i32, _: Vec<u8>) -> Pin<Box<dyn Future<Output = Vec<u8>> + Send>> {
        let _ = self.0.send(());
        Box::pin(pending())
    }

    fn event(&self, _: i32, _: PeerEvent) {}
}

fn introductions(node_id: i32) -> Arc<Introductions> {
    let directory_id = TopicId([node_id as u8; 16]);
    let node = Member { node_id, directory_id, host: "127.0.0.1".to_owned(), port: 0 };
    let presence = Presence::Member { cluster_id: "c".to_owned(), voters: Vec::new() };
    Introductions::new(node_id as u64, Introduction { node, presence })
}

async fn listen(conversation: Arc<dyn Conversation>) -> (Address, Inbound) {
    let mut quorum = QuorumSettings::anywhere();
    let bound = BoundPeers::bind(&mut quorum).await.unwrap().unwrap();
    let inbound = Inbound::start(bound, introductions(2));
    inbound.serve(conversation);
    (quorum.own_address().unwrap(), inbound)
}

#[tokio::test]
async fn nobody_waits_for_a_leader_that_was_replaced() {
    let (asked, mut was_asked) = mpsc::unbounded_channel();
    let mute = Arc::new(Mute(asked));
    let (address, _inbound) = listen(mute.clone()).await;
    let peers = Peers::new(introductions(1), mute);
    peers.keep(&BTreeMap::from([(2, address)]));
    let (commands, mut driver) = mpsc::channel(1);
    let leads = |id| Leadership { leader: Some(BrokerId(id)), term: id as u64 };
    let (leadership, leaders) = watch::channel(leads(2));
    let route =
        Route { broker: BrokerId(1), commands, leaders, peers: Some(Arc::new(peers)), stale: Arc::default() };
    let request = tokio::spawn(async move { route.send(Request::Tick, None).await });
    was_asked.recv().await.unwrap();
    leadership.send_replace(leads(1));
    let Some(Command::Propose { answer, .. }) = driver.recv().await else { panic!("another command") };
    answer.send(Ok(Outcome::Done)).unwrap();
    let decided = timeout(Duration::from_secs(10), request).await.expect("long before the deadline").unwrap();
    assert_eq!(decided, Decided { outcome: Ok(Outcome::Done), index: 0 });
}
