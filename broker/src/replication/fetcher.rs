//! Everything that one leader has for this broker, over one connection and in one fetch session.
//!
//! A loop of two: what is durable here is named in a request, and what the answers bring is appended; a partition's flush
//! and the wait for news of others overlap. A request that waits at the leader is ended by the next one, so that a
//! position need not wait for it: at most two are on their way. An idle leader with thousands of partitions costs one
//! empty exchange per `replica.fetch.wait.max.ms`. After an error on the connection everything is asked anew.
//! Kafka: `ReplicaFetcherThread`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::stream::FuturesOrdered;
use logspine_client::{ClientConfig, ClientError, Connection, Reply};
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::fetch::{FetchRequest, FetchResponse, PartitionData};
use logspine_protocol::types::BrokerId;
use logspine_replica::{Answer, Want};
use thiserror::Error;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tracing::{debug, info, warn};

use super::Key;
use super::followed::FollowedSet;
use super::question::{self, Asker, Session, VERSION_MIN};
use crate::broker::Broker;
use crate::config::Address;
use crate::net::dial;
use crate::partition::{FetchWaiter, FollowingError, PartitionHandle};

/// So long an answer's flushes may take before the leader is asked for news of the other partitions: usually they are
/// done by then, and one request says both.
const FLUSH_PATIENCE: Duration = Duration::from_millis(5);
/// Before the second attempt to connect; it doubles up to `replica.fetch.backoff.ms`.
const FIRST_PAUSE: Duration = Duration::from_millis(20);
/// After so many bytes others on this thread have their turn.
const TURN_BYTES: usize = 1 << 20;

enum Command {
    Add(Arc<PartitionHandle>),
    Remove(Key),
}

/// Ends its task when dropped.
pub struct Fetcher {
    /// Bounded by the partitions: each comes or goes once per change of its role.
    commands: mpsc::UnboundedSender<Command>,
    task: AbortHandle,
}

impl Fetcher {
    pub fn start(broker: &Arc<Broker>, leader: BrokerId) -> Fetcher {
        let (commands, queue) = mpsc::unbounded_channel();
        let task = Task { broker: Arc::clone(broker), leader, queue, set: FollowedSet::default() };
        Fetcher { commands, task: tokio::spawn(task.run()).abort_handle() }
    }

    pub fn add(&self, partition: Arc<PartitionHandle>) {
        // The task lives as long as this.
        let _ = self.commands.send(Command::Add(partition));
    }

    pub fn remove(&self, key: Key) {
        let _ = self.commands.send(Command::Remove(key));
    }
}

impl Drop for Fetcher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Why a connection is given up.
#[derive(Debug, Error)]
enum Broken {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("cannot connect to {address}: {source}")]
    Connect { address: String, source: std::io::Error },
    #[error("broker {0} has no address on the listener between brokers")]
    NoAddress(BrokerId),
    #[error("the leader refuses the fetch: {}", .0.name())]
    Refused(ErrorCode),
}

struct Task {
    broker: Arc<Broker>,
    leader: BrokerId,
    queue: mpsc::UnboundedReceiver<Command>,
    set: FollowedSet,
}

impl Task {
    async fn run(mut self) {
        let pause_max = self.broker.config.replication.fetch_backoff();
        let (mut pause, mut said) = (FIRST_PAUSE, String::new());
        loop {
            while self.set.is_empty() {
                let Some(command) = self.queue.recv().await else { return };
                self.carry_out(command);
            }
            let connected = self.connect().await;
            let began = Instant::now();
            let followed = match connected {
                Ok(connection) => self.follow(connection).await,
                Err(broken) => Err(broken),
            };
            let Err(broken) = followed else { continue };
            self.set.begin_anew();
            if began.elapsed() > pause_max {
                (pause, said) = (FIRST_PAUSE, String::new());
            }
            let reason = broken.to_string();
            if reason != said {
                info!(leader = %self.leader, "nothing is copied from this broker: {reason}");
                said = reason;
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(pause_max);
        }
    }

    fn carry_out(&mut self, command: Command) {
        match command {
            Command::Add(partition) => self.set.add(partition),
            Command::Remove(key) => self.set.remove(key),
        }
    }

    async fn connect(&self) -> Result<Connection, Broken> {
        let image = self.broker.metadata.image();
        let listener = &self.broker.config.inter_broker_listener;
        let endpoint = image.broker(self.leader).and_then(|leader| leader.endpoint(&listener.0));
        let endpoint = endpoint.ok_or(Broken::NoAddress(self.leader))?;
        let address = Address { host: endpoint.host.clone(), port: endpoint.port }.to_string();
        let config = ClientConfig {
            client_id: format!("broker-{}-fetcher", self.broker.node_id()),
            request_timeout: self.broker.config.replication.socket_timeout(),
            ..ClientConfig::default()
        };
        let socket = dial(&endpoint.host, endpoint.port).await;
        let socket = socket.map_err(|source| Broken::Connect { address: address.clone(), source })?;
        Ok(Connection::open_on(socket, &address, &config).await?)
    }

    /// Asks and appends until there is nothing to follow, or the connection breaks.
    async fn follow(&mut self, connection: Connection) -> Result<(), Broken> {
        let version = connection.version_of::<FetchRequest<'_>>(i16::MAX)?.max(VERSION_MIN);
        let limit = self.broker.config.replication.socket_timeout();
        let mut session = Session::default();
        let mut answers = FuturesOrdered::new();
        // Until then what came is on its way to the disk, and its next question with it.
        let mut flushed_by = None;
        loop {
            while let Ok(command) = self.queue.try_recv() {
                self.carry_out(command);
            }
            if self.set.is_empty() && answers.is_empty() {
                return Ok(());
            }
            let has_room = answers.is_empty() || (answers.len() == 1 && session.is_open());
            if has_room {
                let may_poll = answers.is_empty() && flushed_by.is_none_or(|by| by <= Instant::now());
                if let Some(request) = self.request(&mut session, may_poll) {
                    flushed_by = None;
                    let connection = &connection;
                    answers.push_back(async move { connection.call_at(&request, version, limit).await });
                    continue;
                }
            }
            // Register first, then look.
            let waiter = FetchWaiter::new(i64::MAX);
            self.set.watch().wait(&waiter);
            if has_room && self.set.look(Instant::now()) {
                continue;
            }
            let poll = flushed_by.filter(|_| answers.is_empty());
            let timer = self.set.next_pause_ends().into_iter().chain(poll).min();
            let timer = timer.unwrap_or_else(|| Instant::now() + limit);
            tokio::select! {
                answer = answers.next(), if !answers.is_empty() => {
                    let Some(reply) = answer else { continue };
                    let reply: Reply = reply?;
                    if self.take(&reply, &mut session).await? {
                        flushed_by = Some(Instant::now() + FLUSH_PATIENCE);
                    }
                    connection.recycle(reply);
                }
                command = self.queue.recv() => match command {
                    Some(command) => self.carry_out(command),
                    None => return Ok(()),
                },
                () = waiter.due(), if has_room => {}
                () = tokio::time::sleep_until(timer.into()), if has_room => {}
            }
        }
    }

    /// The next request, if there is anything to say, or to wait for.
    fn request(&mut self, session: &mut Session, may_poll: bool) -> Option<FetchRequest<'static>> {
        let now = Instant::now();
        self.set.look(now);
        let (image, throttles) = (self.broker.metadata.image(), &self.broker.throttles);
        let (wants, forgotten) = self.set.questions(now, |partition| throttles.pause(partition, &image));
        let waits = wants.is_empty() && forgotten.is_empty();
        let may_wait = may_poll && session.is_open();
        if waits && !may_wait {
            return None;
        }
        let asker = Asker {
            broker: self.broker.node_id(),
            broker_epoch: self.broker.metadata.broker_epoch(),
            config: &self.broker.config.replication,
        };
        Some(asker.request(session.next(), wants, forgotten))
    }

    /// Carries an answer out; whether it brought anything that has to be flushed.
    async fn take(&mut self, reply: &Reply, session: &mut Session) -> Result<bool, Broken> {
        let response: FetchResponse<'_> = reply.decode()?;
        match ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError) {
            ErrorCode::None => {}
            refusal => return Err(Broken::Refused(refusal)),
        }
        if !session.is_open() {
            *session = Session::opened(response.session_id);
        }
        let (mut brought, mut turn_bytes) = (false, 0);
        for topic in &response.responses {
            for data in &topic.partitions {
                let bytes = self.take_partition((topic.topic_id, data.partition_index), data).await;
                brought |= bytes > 0;
                turn_bytes += bytes;
                if turn_bytes >= TURN_BYTES {
                    turn_bytes = 0;
                    tokio::task::yield_now().await;
                }
            }
        }
        Ok(brought)
    }

    async fn take_partition(&mut self, key: Key, data: &PartitionData<'_>) -> usize {
        let Some((slot, partition, asked)) = self.set.asked(key) else { return 0 };
        let taken = match question::answer(data) {
            Ok(answer) => append(&partition, &asked, answer).await,
            Err(refusal) => {
                debug!(topic = %partition.topic, partition = partition.index, "not copied: {}", refusal.name());
                Err(())
            }
        };
        match taken {
            // Only the watermark moved: the question stands.
            Ok(0) => return 0,
            Ok(bytes) => {
                self.broker.throttles.fetched(&partition, bytes as u64);
                self.set.answered(slot);
                return bytes;
            }
            Err(()) => {
                let pause_max = self.broker.config.replication.fetch_backoff();
                self.set.pause(slot, Instant::now(), pause_max);
            }
        }
        0
    }
}

/// How many bytes the answer brought; a truncation counts as one, for it is flushed, too.
async fn append(partition: &Arc<PartitionHandle>, asked: &Want, answer: Answer<'_>) -> Result<usize, ()> {
    let bytes = match answer {
        Answer::Records { batches, .. } => batches.len(),
        Answer::Diverging(_) | Answer::OutOfRange { .. } => 1,
    };
    let answered = match answer {
        Answer::Records { batches, high_watermark, log_start } if partition.is_slow() => {
            // A write may block as long as the disk does: not on this thread.
            let (partition, asked, batches) = (Arc::clone(partition), *asked, batches.to_vec());
            let append = move || {
                partition.answer(&asked, Answer::Records { batches: &batches, high_watermark, log_start })
            };
            tokio::task::spawn_blocking(append).await.unwrap_or(Err(FollowingError::Closed))
        }
        answer => partition.answer(asked, answer),
    };
    answered.map(|()| bytes).map_err(|error| {
        warn!(topic = %partition.topic, partition = partition.index, "not copied from the leader: {error}");
    })
}
