//! The connection to one other node: kept up, its questions matched with their answers, its end noticed at once.
//!
//! A connection that breaks is tried again immediately: if the host then refuses, the process is gone, which is said
//! without waiting for a time-out; silence proves nothing. While there is no connection messages are dropped (the
//! quorum repeats them) and questions refused.

use std::collections::HashMap;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tracing::{debug, info, warn};

use super::frame::{self, Frame};
use super::introduction::{Introductions, introduce};
use super::{AskError, Conversation, PeerEvent};
use crate::config::Address;

/// Frames that wait for the socket: a few messages and questions per tick and request.
const QUEUE_LEN: usize = 4096;
const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(500);
/// A socket that takes nothing for so long leads nowhere.
const WRITTEN_WITHIN: Duration = Duration::from_secs(5);

type Answer = oneshot::Sender<Result<Vec<u8>, AskError>>;

enum Outgoing {
    Message(Vec<u8>),
    Question(Vec<u8>, Answer),
}

/// Dropped, it closes the connection.
pub struct Link {
    node_id: i32,
    address: Address,
    outgoing: mpsc::Sender<Outgoing>,
    refusal: Arc<Mutex<Option<String>>>,
    task: JoinHandle<()>,
}

impl Link {
    pub fn open(
        runtime: &Handle,
        node_id: i32,
        address: Address,
        own: Arc<Introductions>,
        conversation: Arc<dyn Conversation>,
    ) -> Link {
        let (outgoing, queue) = mpsc::channel(QUEUE_LEN);
        let refusal = Arc::default();
        let keeper = Keeper {
            node_id,
            address: address.clone(),
            own,
            conversation,
            queue,
            refusal: Arc::clone(&refusal),
        };
        Link { node_id, address, outgoing, refusal, task: runtime.spawn(keeper.run()) }
    }

    pub fn address(&self) -> &Address {
        &self.address
    }

    /// Why the other side does not talk to this node, in its words.
    pub fn refusal(&self) -> Option<String> {
        self.refusal.lock().clone()
    }

    pub fn send(&self, message: Vec<u8>) {
        // A full queue is a slow node: the quorum will ask it how far it is.
        let _ = self.outgoing.try_send(Outgoing::Message(message));
    }

    pub fn ask(&self, question: Vec<u8>) -> impl Future<Output = Result<Vec<u8>, AskError>> + use<> {
        let (answer, answered) = oneshot::channel();
        let node_id = self.node_id;
        let is_sent = self.outgoing.try_send(Outgoing::Question(question, answer)).is_ok();
        async move {
            if !is_sent {
                return Err(AskError::Unreachable { node_id });
            }
            answered.await.unwrap_or(Err(AskError::Broken { node_id }))
        }
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Keeper {
    node_id: i32,
    address: Address,
    own: Arc<Introductions>,
    conversation: Arc<dyn Conversation>,
    queue: mpsc::Receiver<Outgoing>,
    refusal: Arc<Mutex<Option<String>>>,
}

impl Keeper {
    async fn run(mut self) {
        let mut backoff = BACKOFF_MIN;
        let mut last_event = None;
        let mut process = None;
        loop {
            let connected = tokio::select! {
                connected = introduce(&self.address, &self.own) => connected,
                () = refuse_all(&mut self.queue, self.node_id) => return,
            };
            let event = match connected {
                Ok((_, other)) if other.introduction.node.node_id != self.node_id => {
                    warn!(
                        address = %self.address,
                        "node {} answers where node {} should be",
                        other.introduction.node.node_id,
                        self.node_id
                    );
                    PeerEvent::Unreachable
                }
                Ok((socket, other)) => {
                    if process.replace(other.process).is_some_and(|before| before != other.process) {
                        self.conversation.event(self.node_id, PeerEvent::Gone);
                    }
                    info!(node_id = self.node_id, address = %self.address, "connected to another controller");
                    (backoff, last_event) = (BACKOFF_MIN, None);
                    *self.refusal.lock() = None;
                    self.conversation.event(self.node_id, PeerEvent::Connected);
                    let end = self.converse(socket).await;
                    info!(node_id = self.node_id, "the connection to another controller ends: {end}");
                    self.conversation.event(self.node_id, PeerEvent::Unreachable);
                    // At once: a refusal tells that the process is gone.
                    continue;
                }
                Err(error) => {
                    debug!(node_id = self.node_id, address = %self.address, "not connected: {error}");
                    if error.kind() == io::ErrorKind::PermissionDenied {
                        if last_event.is_none() {
                            warn!(address = %self.address, "{error}");
                        }
                        *self.refusal.lock() = Some(error.to_string());
                    }
                    match error.kind() {
                        io::ErrorKind::ConnectionRefused => PeerEvent::Gone,
                        _ => PeerEvent::Unreachable,
                    }
                }
            };
            if last_event.replace(event) != Some(event) {
                self.conversation.event(self.node_id, event);
            }
            tokio::select! {
                () = tokio::time::sleep(backoff) => {}
                () = refuse_all(&mut self.queue, self.node_id) => return,
            }
            backoff = (backoff * 2).min(BACKOFF_MAX);
        }
    }

    /// Talks until the connection breaks; says why it did.
    async fn converse(&mut self, socket: TcpStream) -> io::Error {
        let (reader, mut writer) = socket.into_split();
        let waiting = Waiting::default();
        let end = tokio::select! {
            end = read_answers(reader, &waiting) => end,
            end = write_all(&mut writer, &mut self.queue, &waiting) => end,
        };
        let broken = AskError::Broken { node_id: self.node_id };
        for (_, answer) in waiting.lock().drain() {
            let _ = answer.send(Err(broken.clone()));
        }
        end
    }
}

/// Questions on their way, by number. Those whose asker has gone are forgotten with the connection.
type Waiting = Mutex<HashMap<u64, Answer>>;

async fn write_all(
    writer: &mut OwnedWriteHalf,
    queue: &mut mpsc::Receiver<Outgoing>,
    waiting: &Waiting,
) -> io::Error {
    let mut number = 0;
    while let Some(outgoing) = queue.recv().await {
        let frame = match outgoing {
            Outgoing::Message(message) => Frame::Message(message),
            Outgoing::Question(body, answer) => {
                number += 1;
                waiting.lock().insert(number, answer);
                Frame::Question { number, body }
            }
        };
        match timeout(WRITTEN_WITHIN, frame::write(writer, frame)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return error,
            Err(_) => return io::ErrorKind::TimedOut.into(),
        }
    }
    io::ErrorKind::BrokenPipe.into()
}

async fn read_answers(mut reader: OwnedReadHalf, waiting: &Waiting) -> io::Error {
    loop {
        match frame::read(&mut reader).await {
            Ok(Frame::Answer { number, body }) => {
                if let Some(answer) = waiting.lock().remove(&number) {
                    let _ = answer.send(Ok(body));
                }
            }
            Ok(Frame::Refusal(reason)) => return io::Error::new(io::ErrorKind::PermissionDenied, reason),
            Ok(_) => return io::Error::new(io::ErrorKind::InvalidData, "a frame out of place"),
            Err(error) => return error,
        }
    }
}

/// Nobody is there: messages are dropped, whoever asks is told. Ends when the link is dropped.
async fn refuse_all(queue: &mut mpsc::Receiver<Outgoing>, node_id: i32) {
    while let Some(outgoing) = queue.recv().await {
        if let Outgoing::Question(_, answer) = outgoing {
            let _ = answer.send(Err(AskError::Unreachable { node_id }));
        }
    }
}
