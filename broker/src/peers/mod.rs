//! What the controllers of a cluster say to each other, on the controller listener.
//!
//! One connection per direction and pair of nodes. Both sides introduce themselves (`introduction`); then messages of the
//! metadata quorum go one way, questions are asked and answered (`frame`). `inbound` accepts, `link` keeps the
//! connection to one other node and tells at once when its process is gone. Bytes only: what they mean is the
//! controller's business. The framing is our own; the first four bytes tell it from a Kafka client's.

mod frame;
mod inbound;
mod introduction;
mod link;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use thiserror::Error;

use crate::config::Address;

pub use inbound::{BoundPeers, Inbound};
pub use introduction::{Introductions, ask_who};
use link::Link;

/// A question waits this long for its answer if nobody says otherwise.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(30);

/// What became of another node, as its link sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerEvent {
    Connected,
    /// Messages may be lost; the node may live.
    Unreachable,
    /// Its host says that nobody listens any more: the process is gone.
    Gone,
}

/// Who acts on what other nodes say. Called on tasks of the runtime; must not block.
pub trait Conversation: Send + Sync + 'static {
    /// A message of the metadata quorum.
    fn message(&self, from: i32, message: Vec<u8>);
    /// A question, and the answer to come.
    fn question(&self, from: i32, question: Vec<u8>) -> Pin<Box<dyn Future<Output = Vec<u8>> + Send>>;
    fn event(&self, node_id: i32, event: PeerEvent);
}

/// Why a question has no answer.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AskError {
    /// Nothing was sent.
    #[error("node {node_id} is not reachable")]
    Unreachable { node_id: i32 },
    /// It was sent, and what became of it is not known.
    #[error("the connection to node {node_id} broke before it answered")]
    Broken { node_id: i32 },
}

/// The links to all other members of the quorum.
pub struct Peers {
    own: Arc<Introductions>,
    conversation: Arc<dyn Conversation>,
    links: Mutex<BTreeMap<i32, Link>>,
    runtime: tokio::runtime::Handle,
}

impl Peers {
    /// No link yet. Call inside the runtime on which the links shall live.
    pub fn new(own: Arc<Introductions>, conversation: Arc<dyn Conversation>) -> Peers {
        Peers { own, conversation, links: Mutex::default(), runtime: tokio::runtime::Handle::current() }
    }

    /// Keeps a link to each of these nodes, and to nobody else.
    pub fn keep(&self, nodes: &BTreeMap<i32, Address>) {
        let mut links = self.links.lock();
        links.retain(|node_id, link| nodes.get(node_id) == Some(link.address()));
        for (node_id, address) in nodes {
            links.entry(*node_id).or_insert_with(|| {
                let (own, conversation) = (Arc::clone(&self.own), Arc::clone(&self.conversation));
                Link::open(&self.runtime, *node_id, address.clone(), own, conversation)
            });
        }
    }

    /// Those to whom links are kept.
    pub fn nodes(&self) -> Vec<i32> {
        self.links.lock().keys().copied().collect()
    }

    /// Sends a message of the quorum, or drops it: the quorum repeats what matters.
    pub fn send(&self, node_id: i32, message: Vec<u8>) {
        if let Some(link) = self.links.lock().get(&node_id) {
            link.send(message);
        }
    }

    /// Why nobody talks to this node, if that is so: it is the one that is wrong here.
    pub fn refusal(&self) -> Option<String> {
        let links = self.links.lock();
        let refusals: Vec<_> = links.values().map(Link::refusal).collect::<Option<_>>()?;
        refusals.into_iter().next()
    }

    /// Asks a node, and waits for its answer.
    pub async fn ask(&self, node_id: i32, question: Vec<u8>) -> Result<Vec<u8>, AskError> {
        let asked = self.links.lock().get(&node_id).map(|link| link.ask(question));
        match asked {
            Some(answer) => answer.await,
            None => Err(AskError::Unreachable { node_id }),
        }
    }
}
