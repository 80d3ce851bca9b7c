//! The controller inside this broker: it owns the metadata log, decides while it leads, publishes, and answers.
//!
//! `start` opens the log, registers this broker with the active controller, wherever that is, and has the local
//! partitions opened. One thread owns the log (`driver`), another carries committed images out to the local partitions
//! (`carrier`, `publisher`), so that the quorum never waits for a disk full of partitions. Everybody else holds a
//! `MetadataHandle`: the image without a lock, and `propose`, which finds the active controller and returns once the
//! change is durable *and* carried out here. `conversation` is what other nodes hear and say; `heartbeat` keeps this
//! broker registered; `strays` and `misplaced` look after directories that no topic claims or that have another's name;
//! `salvage` opens the metadata log, also one that was lost; `producer_ids` hands out producer ids.
//! Kafka: `QuorumController`, `BrokerMetadataPublisher`, `BrokerLifecycleManager`.

mod carrier;
mod conversation;
mod driver;
mod handle;
mod heartbeat;
mod misplaced;
mod producer_ids;
mod publisher;
mod quorum;
mod registration;
mod route;
mod salvage;
mod strays;
#[cfg(test)]
mod tests;
mod voters;
mod witness;

use std::sync::Arc;

use futures::executor::block_on;
use logspine_cluster::metadata::configs::{ConfigError, validate_file};
use logspine_cluster::metadata::{MetadataImage, RequestError, Settings};
use logspine_cluster::quorum::{Member, QuorumConfig};
use logspine_protocol::types::BrokerId;
use logspine_replica::metadata_log::{MetadataLog, MetadataLogError};
use logspine_replica::raft_log::{OpenRaftLog, SNAPSHOT_INTERVAL_BYTES};
use logspine_storage::StorageError;
use thiserror::Error;
use tracing::warn;

use crate::clock;
use crate::config::BrokerConfig;
use crate::identity::{Identity, IdentityError};
use crate::lifecycle::Lifecycle;
use crate::partition::{Recovery, Registry};
use crate::peers::Inbound;

pub use conversation::TICK;
pub use driver::ControllerThread;
pub use handle::{MetadataHandle, ProposeError};
pub use heartbeat::Heartbeat;
pub use producer_ids::ProducerIds;
pub use quorum::{Description, NoLeader, QuorumAnswer, QuorumRequest, Standing};

/// The only partition of `__cluster_metadata`.
const METADATA_PARTITION: i32 = 0;

/// What the controller is started with.
pub struct Start {
    pub config: Arc<BrokerConfig>,
    pub identity: Identity,
    pub quorum: QuorumConfig,
    pub partitions: Arc<Registry>,
    pub lifecycle: Arc<Lifecycle>,
    /// The controller listener; `None` for a quorum that nobody can join.
    pub inbound: Option<Inbound>,
    /// Whom to ask to be taken in; empty for a node that belongs to the cluster.
    pub acquaintances: Vec<Member>,
    /// The epoch of the registration before, if its process stopped cleanly.
    pub previous_broker_epoch: Option<i64>,
}

/// Why there is no controller, and so no broker.
#[derive(Debug, Error)]
pub enum StartError {
    #[error(transparent)]
    Log(#[from] MetadataLogError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("this broker cannot be registered: {0}")]
    Register(RequestError),
    #[error("this broker cannot be registered: {0}")]
    NoController(ProposeError),
    #[error("{0}")]
    Stranger(String),
    #[error("the configuration is not valid: {0}")]
    Config(ConfigError),
    #[error(
        "the metadata log was damaged ({damage}) and is kept as {kept}; start again: the other brokers have the metadata"
    )]
    MetadataSetAside { damage: String, kept: String },
    #[error(
        "this broker lost its metadata log ({reason}), and other brokers of its cluster have the metadata; name them in \
         controller.quorum.bootstrap.servers"
    )]
    MetadataElsewhere { reason: String },
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("cannot draw a random id: {0}")]
    Random(std::io::Error),
    #[error("cannot start a thread: {0}")]
    Thread(std::io::Error),
}

/// A running controller, and the threads that open the local partitions.
pub struct Started {
    pub metadata: MetadataHandle,
    pub controller: ControllerThread,
    pub heartbeat: Heartbeat,
    pub recovery: Recovery,
}

/// Opens the log, starts the threads, registers, and begins to open the local partitions. Blocks until the metadata is
/// there: in a quorum of several until a majority of it is.
pub fn start(start: Start) -> Result<Started, StartError> {
    let Start {
        config,
        identity,
        quorum,
        partitions,
        lifecycle,
        inbound,
        acquaintances,
        previous_broker_epoch,
    } = start;
    check_file(&config)?;
    let broker = BrokerId(identity.node_id);
    let me = quorum.me.clone();
    let open_log = opener(&config, quorum, &partitions);
    let log = match config.quorum.peers.is_empty() {
        true => salvage::Alone {
            config: &config,
            identity: &identity,
            partitions: &partitions,
            open_log: &open_log,
        }
        .open()?,
        false => salvage::open_among_others(&identity, &partitions, &open_log, !acquaintances.is_empty())?,
    };
    let (metadata, controller) = driver::spawn(driver::Spawn {
        log,
        open_log,
        partitions: Arc::clone(&partitions),
        broker,
        cluster_id: identity.cluster_id.clone(),
        inbound,
        acquaintances: acquaintances.clone(),
    })
    .map_err(StartError::Thread)?;
    if !acquaintances.is_empty() {
        block_on(metadata.route.join(&me, config.quorum.names_this_node(), &acquaintances));
    }
    let registration = registration::Registration::new(&config, &identity, previous_broker_epoch)?;
    let heartbeat = heartbeat::register(
        registration,
        &me,
        metadata.clone(),
        Arc::clone(&partitions),
        config.quorum.heartbeat_interval,
    )?;
    strays::set_aside(&metadata.image(), broker, &partitions)?;
    let publisher = publisher::Publisher::new(broker, &config, partitions);
    let recovery = controller.carry_out(publisher, &lifecycle).map_err(StartError::Thread)?;
    Ok(Started { metadata, controller, heartbeat, recovery })
}

/// How the metadata log is opened, at the start and whenever the disk had refused a write.
fn opener(config: &BrokerConfig, quorum: QuorumConfig, partitions: &Registry) -> driver::OpenLog {
    let disk = Arc::clone(partitions.log_dir().disk());
    let data_dir = partitions.log_dir().path().to_path_buf();
    let file = config.properties.clone();
    Box::new(move |recovery_point| {
        let open = OpenRaftLog {
            disk: Arc::clone(&disk),
            data_dir: data_dir.clone(),
            recovery_point,
            quorum: quorum.clone(),
            snapshot_interval_bytes: SNAPSHOT_INTERVAL_BYTES,
            now_ms: clock::steady_ms(),
        };
        MetadataLog::open(open, Settings { file: file.clone() })
    })
}

/// A default of topics that cannot be read stops the start; one that is not acted on is told. Values of keys that may
/// hold secrets are not in this table.
fn check_file(config: &BrokerConfig) -> Result<(), StartError> {
    for finding in validate_file(&config.properties) {
        match finding {
            ConfigError::NotHonoured { .. } => warn!("{finding}"),
            _ => return Err(StartError::Config(finding)),
        }
    }
    Ok(())
}

/// Whether the image was ever written to: an empty one knows no broker.
fn is_new(image: &MetadataImage) -> bool {
    image.last_broker_epoch() == 0
}
