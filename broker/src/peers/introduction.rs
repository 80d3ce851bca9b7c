//! How nodes introduce themselves: who I am, where my data directory comes from, and whether I belong to a cluster.
//!
//! The first thing on every connection, from both sides. A node of another cluster is told so and refused: metadata of
//! two clusters must never meet. What a node that is still blank makes of the answers is decided in
//! `cluster::quorum::formation`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use logspine_cluster::quorum::Member;
use logspine_cluster::quorum::formation::{Introduction, Presence};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::frame::{self, Frame, GREETING};
use crate::config::Address;
use crate::net::dial;

/// The other side may be starting on a busy machine.
const INTRODUCED_WITHIN: Duration = Duration::from_secs(5);

/// An introduction as it is sent. A field may be added, none renamed.
#[derive(Debug, Serialize, Deserialize)]
pub struct Greeting {
    /// Another one says that the process before is gone, however quickly the next one came.
    pub process: u64,
    #[serde(flatten)]
    pub introduction: Introduction,
}

/// What this node says of itself now; it changes once, when a cluster is formed or joined, and with its voters.
pub struct Introductions {
    process: u64,
    own: ArcSwap<Introduction>,
}

impl Introductions {
    /// `process` is drawn anew by every process.
    pub fn new(process: u64, own: Introduction) -> Arc<Introductions> {
        Arc::new(Introductions { process, own: ArcSwap::from_pointee(own) })
    }

    pub fn own(&self) -> Arc<Introduction> {
        self.own.load_full()
    }

    fn frame(&self) -> Frame {
        let greeting = Greeting { process: self.process, introduction: (*self.own()).clone() };
        Frame::Introduction(serde_json::to_vec(&greeting).expect("plain fields are always JSON"))
    }

    /// Takes what is true now; true if that is news.
    pub fn become_member(&self, cluster_id: &str, voters: Vec<Member>) -> bool {
        let own = self.own();
        let presence = Presence::Member { cluster_id: cluster_id.to_owned(), voters };
        let is_news = own.presence != presence;
        if is_news {
            self.own.store(Arc::new(Introduction { node: own.node.clone(), presence }));
        }
        is_news
    }

    /// Why a node is not talked to, if so.
    pub fn refusal(&self, other: &Introduction) -> Option<String> {
        let own = self.own();
        let (ours, theirs) = (own.presence.cluster_id(), other.presence.cluster_id());
        let are_members = matches!(own.presence, Presence::Member { .. })
            && matches!(other.presence, Presence::Member { .. });
        if are_members && ours != theirs {
            return Some(format!(
                "node {} belongs to cluster {theirs}, and node {} to cluster {ours}; start it on the data directory of \
                 this cluster, or on an empty one",
                other.node.node_id, own.node.node_id
            ));
        }
        let is_double =
            other.node.node_id == own.node.node_id && other.node.directory_id != own.node.directory_id;
        is_double.then(|| {
            format!(
                "node.id={} is taken by another process; every node needs an id of its own",
                own.node.node_id
            )
        })
    }
}

/// Connects to a node and lets both sides introduce themselves.
pub async fn introduce(address: &Address, own: &Introductions) -> io::Result<(TcpStream, Greeting)> {
    let meet = async {
        let mut socket = dial(&address.host, address.port).await?;
        socket.write_all(&GREETING).await?;
        frame::write(&mut socket, own.frame()).await?;
        let other = read(&mut socket).await?;
        match own.refusal(&other.introduction) {
            None => Ok((socket, other)),
            Some(reason) => {
                frame::write(&mut socket, Frame::Refusal(reason.clone())).await?;
                Err(io::Error::new(io::ErrorKind::PermissionDenied, reason))
            }
        }
    };
    timeout(INTRODUCED_WITHIN, meet).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// Who is at this address; nothing more is said.
pub async fn ask_who(address: &Address, own: &Introductions) -> io::Result<Introduction> {
    introduce(address, own).await.map(|(_, other)| other.introduction)
}

/// The other half: reads the greeting and the introduction of whoever connected, and answers with ours.
pub(super) async fn receive(socket: &mut TcpStream, own: &Introductions) -> io::Result<Introduction> {
    let meet = async {
        let mut greeting = [0; GREETING.len()];
        socket.read_exact(&mut greeting).await?;
        if greeting != GREETING {
            let message = "this is no controller; clients connect to a listener of the broker role";
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        let other = read(socket).await?.introduction;
        if let Some(reason) = own.refusal(&other) {
            frame::write(socket, Frame::Refusal(reason.clone())).await?;
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
        }
        frame::write(socket, own.frame()).await?;
        Ok(other)
    };
    timeout(INTRODUCED_WITHIN, meet).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

async fn read(socket: &mut TcpStream) -> io::Result<Greeting> {
    match frame::read(socket).await? {
        Frame::Introduction(json) => Ok(serde_json::from_slice(&json)?),
        Frame::Refusal(reason) => Err(io::Error::new(io::ErrorKind::PermissionDenied, reason)),
        _ => Err(io::Error::new(io::ErrorKind::InvalidData, "a node that does not introduce itself")),
    }
}
