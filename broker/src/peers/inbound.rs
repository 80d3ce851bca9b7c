//! Accepts the connections of other controllers and hands on what they say.
//!
//! Bound before data is touched, like every listener. Nobody is served who has not introduced himself; before the
//! controller runs, introductions are all there is. Questions of one connection are answered as they are done, at most
//! `QUESTIONS_MAX` at a time.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinHandle;
use tracing::{debug, warn};

use super::Conversation;
use super::frame::{self, Frame};
use super::introduction::{self, Introductions};
use crate::config::QuorumSettings;
use crate::net::{self, BindError};

/// Unanswered questions of one connection; behind them its frames wait in the socket.
const QUESTIONS_MAX: usize = 1024;
/// Answers that wait for a slow reader.
const ANSWERS_MAX: usize = 64;
/// A few connections of each other node.
const BACKLOG: u32 = 1024;
const ACCEPT_REST: Duration = Duration::from_millis(100);

/// The socket of the controller listener: others can connect, and are answered once `Inbound` is started.
pub struct BoundPeers(TcpListener);

impl BoundPeers {
    /// Binds the listener if there is one; writes down which port was given where any was asked for.
    pub async fn bind(quorum: &mut QuorumSettings) -> Result<Option<BoundPeers>, BindError> {
        let Some(listener) = &mut quorum.listener else { return Ok(None) };
        let socket = net::bind(listener).await?;
        let failed = |source| BindError::of(&listener.name, listener.port, source);
        Ok(Some(BoundPeers(socket.listen(BACKLOG).map_err(failed)?)))
    }
}

/// The accepting task; dropped, it ends with its connections.
pub struct Inbound {
    accepting: JoinHandle<()>,
    own: Arc<Introductions>,
    conversation: Arc<OnceLock<Arc<dyn Conversation>>>,
}

impl Inbound {
    /// Introduces this node to whoever asks. Call inside the runtime.
    pub fn start(BoundPeers(listener): BoundPeers, own: Arc<Introductions>) -> Inbound {
        let conversation = Arc::new(OnceLock::new());
        let accepting = tokio::spawn(accept(listener, Arc::clone(&own), Arc::clone(&conversation)));
        Inbound { accepting, own, conversation }
    }

    /// What this node says of itself.
    pub fn introductions(&self) -> &Arc<Introductions> {
        &self.own
    }

    /// From now on messages and questions are served as well.
    pub fn serve(&self, conversation: Arc<dyn Conversation>) {
        let _ = self.conversation.set(conversation);
    }
}

impl Drop for Inbound {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn accept(
    listener: TcpListener,
    own: Arc<Introductions>,
    conversation: Arc<OnceLock<Arc<dyn Conversation>>>,
) {
    // Dropped with this task, and its connections with it.
    let mut connections = tokio::task::JoinSet::new();
    let said = Arc::new(Mutex::new(String::new()));
    loop {
        let accepted = tokio::select! {
            Some(_) = connections.join_next() => continue,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((socket, peer)) => {
                let (own, conversation) = (Arc::clone(&own), Arc::clone(&conversation));
                connections.spawn(serve(socket, peer, own, conversation, Arc::clone(&said)));
            }
            Err(error) => {
                warn!("cannot accept a connection of another controller: {error}");
                tokio::time::sleep(ACCEPT_REST).await;
            }
        }
    }
}

async fn serve(
    mut socket: TcpStream,
    peer: SocketAddr,
    own: Arc<Introductions>,
    conversation: Arc<OnceLock<Arc<dyn Conversation>>>,
    said: Arc<Mutex<String>>,
) {
    let prepared = socket.set_nodelay(true).and_then(|()| net::watch(&socket));
    if let Err(error) = prepared {
        debug!(%peer, "a connection that was gone at once: {error}");
        return;
    }
    let node_id = match introduction::receive(&mut socket, &own).await {
        Ok(other) => other.node.node_id,
        Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => return,
        Err(error) => {
            // Who is refused comes again and again.
            let sentence = error.to_string();
            if std::mem::replace(&mut *said.lock(), sentence.clone()) != sentence {
                warn!(%peer, "a connection to the controller listener is refused: {sentence}");
            }
            return;
        }
    };
    debug!(%peer, node_id, "another controller is connected");
    let (mut reader, writer) = socket.into_split();
    let (answers, queue) = mpsc::channel(ANSWERS_MAX);
    let writing = tokio::spawn(write_answers(writer, queue));
    let questions = Arc::new(Semaphore::new(QUESTIONS_MAX));
    let end = loop {
        let frame = match frame::read(&mut reader).await {
            Ok(frame) => frame,
            Err(error) => break error.to_string(),
        };
        // Whoever asks before the controller runs is better served by another node.
        let Some(conversation) = conversation.get() else { break "this node is starting".to_owned() };
        match frame {
            Frame::Message(message) => conversation.message(node_id, message),
            Frame::Question { number, body } => {
                let Ok(place) = Arc::clone(&questions).acquire_owned().await else {
                    break "closed".to_owned();
                };
                let (answer, answers) = (conversation.question(node_id, body), answers.clone());
                tokio::spawn(async move {
                    // Nobody listens when the connection is gone.
                    let _ = answers.send(Frame::Answer { number, body: answer.await }).await;
                    drop(place);
                });
            }
            Frame::Refusal(reason) => break reason,
            Frame::Introduction(_) | Frame::Answer { .. } => break "a frame out of place".to_owned(),
        }
    };
    debug!(%peer, node_id, "the connection of another controller ends: {end}");
    writing.abort();
}

async fn write_answers(mut writer: OwnedWriteHalf, mut queue: mpsc::Receiver<Frame>) {
    while let Some(answer) = queue.recv().await {
        if frame::write(&mut writer, answer).await.is_err() {
            return;
        }
    }
}
