//! Keeps this broker registered with the active controller.
//!
//! `register` returns once the registration is seen here and the broker is not fenced any more. Where other nodes can
//! take part a task goes on with a heartbeat every `broker.heartbeat.interval.ms`, and registers anew if the cluster has
//! forgotten this process; a broker on its own needs none. A stop asks first to be let go: the controller moves leaders
//! away meanwhile. So does a broker whose disk takes no writes, for as long as it takes none. Kafka:
//! `BrokerLifecycleManager`.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures::executor::block_on;
use logspine_cluster::metadata::{Outcome, Request, RequestErrorCode};
use logspine_cluster::quorum::Member;
use tokio::task::JoinHandle;
use tracing::{info, warn};

use super::StartError;
use super::handle::{MetadataHandle, ProposeError};
use super::quorum::QuorumRequest;
use super::registration::Registration;
use crate::partition::{DiskState, Registry};

/// So long a first attempt waits for a controller before it says that there is none.
const PATIENCE: Duration = Duration::from_secs(3);
/// After a refusal that time will mend.
const REGISTER_AGAIN: Duration = Duration::from_millis(250);
/// So long a stopping controller waits for its heir; without one the others elect when the process is gone.
const RESIGNED_WITHIN: Duration = Duration::from_millis(500);
/// So often a stopping broker asks whether it may go.
const ASK_AGAIN: Duration = Duration::from_millis(20);

/// The running heartbeats.
pub struct Heartbeat {
    metadata: MetadataHandle,
    /// `None` where nobody else can be.
    task: Option<JoinHandle<()>>,
}

/// Registers and starts the heartbeats. Blocks until a controller has answered.
pub(super) fn register(
    registration: Registration,
    me: &Member,
    metadata: MetadataHandle,
    partitions: Arc<Registry>,
    interval: Duration,
) -> Result<Heartbeat, StartError> {
    let has_others = metadata.route.peers.is_some();
    // Not the runtime's own way to wait: a broker on its own is started without one, and needs no timer.
    block_on(join(&registration, me, &metadata))?;
    let task = has_others
        .then(|| tokio::spawn(beat(registration, me.clone(), metadata.clone(), partitions, interval)));
    Ok(Heartbeat { metadata, task })
}

async fn join(registration: &Registration, me: &Member, metadata: &MetadataHandle) -> Result<(), StartError> {
    loop {
        match announce(registration, metadata).await {
            Ok(()) => return Ok(()),
            Err(ProposeError::Refused(refusal)) if !is_passing(refusal.code) => {
                return Err(StartError::Register(refusal));
            }
            Err(error) if metadata.route.peers.is_none() => return Err(StartError::NoController(error)),
            Err(ProposeError::TimedOut) => match metadata.route.refusal(me).await {
                Some(sentence) => return Err(StartError::Stranger(sentence)),
                None => warn!(
                    "no controller answers: this broker serves once a majority of the voters is running"
                ),
            },
            Err(error) => {
                warn!("this broker is not registered yet: {error}");
                tokio::time::sleep(REGISTER_AGAIN).await;
            }
        }
    }
}

/// Registers, and lets itself be unfenced.
async fn announce(registration: &Registration, metadata: &MetadataHandle) -> Result<(), ProposeError> {
    let request = Request::RegisterBroker(registration.request());
    let outcome = match metadata.route.peers {
        Some(_) => metadata.propose_until(Instant::now() + PATIENCE, request).await?,
        None => metadata.propose(request).await?,
    };
    if let Outcome::BrokerRegistered { epoch } = outcome {
        metadata.broker_epoch.store(epoch, Ordering::Release);
        info!(epoch, "registered with the active controller");
    }
    send(metadata, Wish::Serve).await.map(|_| ())
}

/// What a broker tells the controller with its heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Wish {
    Serve,
    /// Others are to lead and to be in sync, wherever there are others.
    HandOver,
    /// To count as away: only who comes back is given anything again.
    Leave,
}

/// Another attempt may succeed: an earlier process with this id is still being missed.
fn is_passing(code: RequestErrorCode) -> bool {
    matches!(
        code,
        RequestErrorCode::NotController
            | RequestErrorCode::DuplicateBrokerRegistration
            | RequestErrorCode::StaleBrokerEpoch
    )
}

/// One heartbeat; true if a broker that wants to stop may go.
async fn send(metadata: &MetadataHandle, wish: Wish) -> Result<bool, ProposeError> {
    let heartbeat = Request::BrokerHeartbeat {
        broker_id: metadata.broker(),
        broker_epoch: metadata.broker_epoch(),
        wants_fence: wish == Wish::Leave,
        wants_shutdown: wish == Wish::HandOver,
    };
    match metadata.propose(heartbeat).await? {
        Outcome::Heartbeat { may_shut_down, .. } => Ok(may_shut_down),
        _ => Ok(false),
    }
}

async fn beat(
    registration: Registration,
    me: Member,
    metadata: MetadataHandle,
    partitions: Arc<Registry>,
    interval: Duration,
) {
    let mut has_handed_over = false;
    loop {
        tokio::time::sleep(interval).await;
        let wish = match partitions.disk().state() {
            DiskState::Full | DiskState::ReadOnly => Wish::HandOver,
            DiskState::Writable if has_handed_over => Wish::Leave,
            DiskState::Writable => Wish::Serve,
        };
        let sent = match send(&metadata, wish).await {
            Ok(_) if wish == Wish::Leave => send(&metadata, Wish::Serve).await,
            sent => sent,
        };
        match sent {
            Ok(_) => {
                let hands_over = wish == Wish::HandOver;
                match (has_handed_over, hands_over) {
                    (false, true) => warn!("others lead what they can while the disk here takes no writes"),
                    (true, false) => info!("the disk takes writes again, and this broker is back"),
                    _ => {}
                }
                has_handed_over = hands_over;
            }
            Err(ProposeError::Refused(refusal)) => {
                warn!("the cluster does not know this process any more, it registers anew: {refusal}");
                if let Err(error) = announce(&registration, &metadata).await {
                    warn!("not registered: {error}");
                }
            }
            Err(error) => {
                let is_left_alone = metadata.active_controller().is_none();
                let refusal = if is_left_alone { metadata.route.refusal(&me).await } else { None };
                warn!("a heartbeat was not answered: {}", refusal.unwrap_or_else(|| error.to_string()));
            }
        }
    }
}

impl Heartbeat {
    /// Asks the controller to move leaders away from this broker, and waits until it has, or until the deadline. If
    /// this node is the active controller, it hands that over, too.
    pub async fn retire(&self, deadline: Instant) {
        let Some(task) = &self.task else { return };
        task.abort();
        let asked = async {
            while !matches!(send(&self.metadata, Wish::HandOver).await, Ok(true)) {
                tokio::time::sleep(ASK_AGAIN).await;
            }
        };
        match tokio::time::timeout_at(deadline.into(), asked).await {
            Ok(()) => info!("nothing is led here any more"),
            Err(_) => warn!("stopping although partitions are led here: nobody else could take them in time"),
        }
        let me = self.metadata.broker();
        if self.metadata.active_controller() == Some(me) {
            let _ = self.metadata.quorum(QuorumRequest::Resign(me.0), Instant::now() + RESIGNED_WITHIN).await;
        }
    }
}
