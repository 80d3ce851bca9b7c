//! What the rest of the broker holds of the controller: the image, and a way to ask for changes.
//!
//! The image is the committed one, and everything in it that concerns this broker is carried out: a topic that is
//! seen here has its local partitions open, or, after a start, opening. Reading it takes no lock. Whoever proposes need
//! not know who leads: `route` does.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Instant;

use arc_swap::ArcSwap;
use logspine_cluster::metadata::{MetadataImage, Outcome, Request, RequestError};
use logspine_protocol::types::BrokerId;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::sync::watch;

use super::producer_ids::ProducerIds;
use super::quorum::{Description, NoLeader, QuorumAnswer, QuorumRequest};
use super::route::{Decided, Route};

/// Why a change was not made.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum ProposeError {
    /// The whole request was refused.
    #[error(transparent)]
    Refused(#[from] RequestError),
    /// Too late: it was not begun, or it was and nobody waits for its end any more.
    #[error("the request timed out")]
    TimedOut,
    /// The metadata log takes no writes; whether the change was made is not known.
    #[error("no change of topics, configurations or brokers is possible: {reason}")]
    NotWritable { reason: String },
    /// The broker stops; whether the change was made is not known.
    #[error("the controller has stopped")]
    Stopped,
}

/// Cheap to clone; all clones see the same image.
#[derive(Clone)]
pub struct MetadataHandle {
    pub(super) image: Arc<ArcSwap<MetadataImage>>,
    /// Up to which index of the log the image is carried out.
    pub(super) published: watch::Receiver<u64>,
    pub(super) route: Route,
    pub(super) broker_epoch: Arc<AtomicI64>,
    pub(super) producer_ids: Arc<ProducerIds>,
}

impl MetadataHandle {
    /// The committed and published image.
    pub fn image(&self) -> Arc<MetadataImage> {
        self.image.load_full()
    }

    /// A glance at it, for what every request does: threads share no counter by it.
    pub fn look<T>(&self, look: impl FnOnce(&MetadataImage) -> T) -> T {
        look(&self.image.load())
    }

    /// Asks for a change; resolves once it is committed and carried out on this broker.
    pub async fn propose(&self, request: Request) -> Result<Outcome, ProposeError> {
        self.send(request, None).await
    }

    /// As `propose`, up to a deadline. A change that is still in the queue by then is not made, as in Kafka; one
    /// that was begun goes on, and only its end is not waited for.
    pub async fn propose_until(&self, deadline: Instant, request: Request) -> Result<Outcome, ProposeError> {
        let answered = self.send(request, Some(deadline));
        tokio::time::timeout_at(deadline.into(), answered).await.unwrap_or(Err(ProposeError::TimedOut))
    }

    async fn send(&self, request: Request, deadline: Option<Instant>) -> Result<Outcome, ProposeError> {
        let Decided { outcome, index } = self.route.send(request, deadline).await;
        // Another node decided: what it did must be seen here before anybody is told.
        let mut published = self.published.clone();
        published.wait_for(|published| *published >= index).await.map_err(|_| ProposeError::Stopped)?;
        outcome
    }

    /// Decides about a request that another node sent, if this one leads.
    pub(super) async fn decide(&self, request: Request) -> Decided {
        let outcome = self.route.ask_driver(request, None).await.outcome;
        Decided { outcome, index: *self.published.borrow() }
    }

    /// A receiver that changes with every publication.
    pub fn publications(&self) -> watch::Receiver<u64> {
        self.published.clone()
    }

    /// The leader of the metadata quorum, as far as this node knows.
    pub fn active_controller(&self) -> Option<BrokerId> {
        self.route.leaders.borrow().leader
    }

    /// Asks the leader of the metadata quorum about the quorum itself, or for a change of it.
    pub async fn quorum(&self, request: QuorumRequest, deadline: Instant) -> Result<QuorumAnswer, NoLeader> {
        self.route.ask_quorum(request, deadline).await
    }

    /// How the metadata quorum stands, by its leader.
    pub async fn describe_quorum(&self, deadline: Instant) -> Result<Description, NoLeader> {
        match self.quorum(QuorumRequest::Describe, deadline).await? {
            QuorumAnswer::Description(description) => Ok(description),
            _ => Err(NoLeader),
        }
    }

    /// This broker's id.
    pub fn broker(&self) -> BrokerId {
        self.route.broker
    }

    /// The epoch of this process's registration; -1 before the first.
    pub fn broker_epoch(&self) -> i64 {
        self.broker_epoch.load(Ordering::Acquire)
    }

    /// Producer ids that no other producer has.
    pub fn producer_ids(&self) -> &ProducerIds {
        &self.producer_ids
    }
}
