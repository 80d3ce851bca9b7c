//! Finds the cluster that this node belongs to, before its metadata is opened: again, for the first time, or as a newcomer.
//!
//! A node that has a metadata log finds its voters in it. A blank one with peers in its configuration asks all of them who
//! they are, round after round, until `cluster::quorum::formation` can decide: all are blank and one founds a new cluster, or
//! some belong to one that this node joins. Nothing here votes. Kafka leaves this to `kafka-storage format`. A node with
//! peers that lost its metadata log, and nothing else, gets it from them, as somebody new to the quorum: decision 0032.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use futures::future::join_all;
use logspine_cluster::metadata::CLUSTER_METADATA_TOPIC_NAME;
use logspine_cluster::quorum::formation::{Decision, Introduction, Presence, decide};
use logspine_cluster::quorum::{Member, QuorumConfig};
use logspine_storage::{LogDir, StorageError};
use thiserror::Error;
use tokio::time::timeout;
use tracing::{info, warn};

use crate::config::{Address, BrokerConfig};
use crate::controller::TICK;
use crate::identity::{Identity, IdentityError, random_id, renounce_votes};
use crate::peers::{BoundPeers, Inbound, Introductions, ask_who};

/// Between two rounds of questions.
const ASK_AGAIN: Duration = Duration::from_millis(50);
/// A start does not wait longer for hosts that are away.
const KNOWN_WITHIN: Duration = Duration::from_millis(500);
/// So often the log says for whom the start waits.
const SAY_AGAIN: Duration = Duration::from_secs(10);

/// Why a node belongs to no cluster. Each is one sentence for the person at the terminal.
#[derive(Debug, Error)]
pub enum MembershipError {
    #[error("{0}")]
    Refused(String),
    #[error(
        "the data directory belongs to cluster {found}, and the nodes that the configuration names to cluster {theirs}; \
         name the nodes of this directory's cluster, or use an empty directory"
    )]
    OtherCluster { found: String, theirs: String },
    #[error("cannot draw a random id: {0}")]
    Random(std::io::Error),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// The cluster, and how to take part in it.
pub struct Found {
    pub quorum: QuorumConfig,
    pub cluster_id: String,
    /// The controller listener; `None` for a quorum that nobody can join.
    pub inbound: Option<Inbound>,
    /// Members of a cluster that this node is new to: one of them leads.
    pub acquaintances: Vec<Member>,
}

/// Returns once it is clear which cluster this is. Waits as long as that takes.
pub async fn find(
    config: &BrokerConfig,
    identity: &Identity,
    log_dir: &LogDir,
    controllers: Option<BoundPeers>,
) -> Result<Found, MembershipError> {
    let cluster_id = identity.cluster_id.clone();
    let address = config.quorum.own_address();
    let (Some(controllers), Some(Address { host, port })) = (controllers, address) else {
        let quorum =
            QuorumConfig { cluster_id: cluster_id.clone(), ..QuorumConfig::single(identity.node_id) };
        return Ok(Found { quorum, cluster_id, inbound: None, acquaintances: Vec::new() });
    };
    let metadata = if config.quorum.peers.is_empty() { Metadata::Here } else { metadata_in(log_dir)? };
    let identity = match metadata {
        Metadata::Lost => &renounce_votes(log_dir, identity)?,
        Metadata::Here | Metadata::None => identity,
    };
    let me = Member { node_id: identity.node_id, directory_id: identity.metadata_directory_id, host, port };
    let presence = match metadata {
        Metadata::None => Presence::Blank { cluster_id: cluster_id.clone() },
        Metadata::Here | Metadata::Lost => {
            Presence::Member { cluster_id: cluster_id.clone(), voters: Vec::new() }
        }
    };
    let process = random_id().map_err(MembershipError::Random)?;
    let process = u64::from_be_bytes(*process.0.first_chunk().expect("an id has sixteen bytes"));
    let own = Introductions::new(process, Introduction { node: me.clone(), presence });
    let inbound = Some(Inbound::start(controllers, own.clone()));
    if metadata == Metadata::Here {
        refuse_another_cluster(config, &own).await?;
        // Its log names the voters; where it does not, a single broker of before goes on as a quorum of one.
        let quorum = quorum(config, me.clone(), &cluster_id, vec![me]);
        return Ok(Found { quorum, cluster_id, inbound, acquaintances: Vec::new() });
    }
    let (cluster_id, voters, acquaintances) = match form(config, &me, &own).await {
        Decision::Found { cluster_id, voters } => (cluster_id, voters, Vec::new()),
        Decision::Join { cluster_id, members } => (cluster_id, Vec::new(), members),
        Decision::Refuse(sentence) => return Err(MembershipError::Refused(sentence)),
        Decision::Wait => unreachable!("`form` waits"),
    };
    take_cluster_id(config, identity, log_dir, &cluster_id)?;
    Ok(Found { quorum: quorum(config, me, &cluster_id, voters), cluster_id, inbound, acquaintances })
}

fn quorum(config: &BrokerConfig, me: Member, cluster_id: &str, initial_voters: Vec<Member>) -> QuorumConfig {
    let ticks = config.quorum.leader_silence_max.as_millis() / TICK.as_millis();
    QuorumConfig {
        // Different on every node, so that not all of them stand for election at once.
        seed: u64::from_be_bytes(*me.directory_id.0.first_chunk().expect("an id has sixteen bytes")),
        me,
        cluster_id: cluster_id.to_owned(),
        initial_voters,
        election_ticks: usize::try_from(ticks).unwrap_or(usize::MAX).max(5),
        heartbeat_ticks: 1,
    }
}

/// Asks everybody, itself included, until something follows from the answers.
async fn form(config: &BrokerConfig, me: &Member, own: &Introductions) -> Decision {
    let peers = &config.quorum.peers;
    let mut before: Vec<Option<Introduction>> = vec![None; peers.len()];
    let mut say_at = Instant::now() + SAY_AGAIN;
    loop {
        let answers = join_all(peers.iter().map(|(_, address)| ask_who(address, own))).await;
        let refused =
            answers.iter().find_map(|answer| answer.as_ref().err().filter(|error| is_refusal(error)));
        if let Some(sentence) = refused {
            return Decision::Refuse(sentence.to_string());
        }
        let now: Vec<_> = answers.into_iter().map(Result::ok).collect();
        match decide(me, &before, &now) {
            Decision::Wait => {}
            // This node belongs to a cluster, and nobody is there yet who knows more of it.
            Decision::Join { members, .. } if members.iter().all(|member| member.node_id == me.node_id) => {}
            decided => return decided,
        }
        if Instant::now() >= say_at {
            say_at += SAY_AGAIN;
            let silent = peers.iter().zip(&now).filter(|(_, answer)| answer.is_none());
            let silent: Vec<_> = silent.map(|((_, address), _)| address.to_string()).collect();
            warn!(?silent, "waiting for the nodes of the cluster");
        }
        before = now;
        tokio::time::sleep(ASK_AGAIN).await;
    }
}

/// A directory may come from a cluster of its own, which needs none of those whom the file names: it would serve clients
/// other data under a broker's name. Whoever is there and knows better is listened to.
async fn refuse_another_cluster(config: &BrokerConfig, own: &Introductions) -> Result<(), MembershipError> {
    let questions = config.quorum.peers.iter().map(|(_, address)| ask_who(address, own));
    let Ok(answers) = timeout(KNOWN_WITHIN, join_all(questions)).await else { return Ok(()) };
    let refusal = answers.into_iter().filter_map(Result::err).find(is_refusal);
    refusal.map_or(Ok(()), |sentence| Err(MembershipError::Refused(sentence.to_string())))
}

/// The other side has understood who asks, and does not talk to it.
fn is_refusal(error: &std::io::Error) -> bool {
    error.kind() == ErrorKind::PermissionDenied
}

/// `meta.properties` names the cluster from now on.
fn take_cluster_id(
    config: &BrokerConfig,
    identity: &Identity,
    log_dir: &LogDir,
    cluster_id: &str,
) -> Result<(), MembershipError> {
    if identity.cluster_id == cluster_id {
        return Ok(());
    }
    if let Some(wanted) = config.cluster_id.clone() {
        return Err(MembershipError::OtherCluster { found: wanted, theirs: cluster_id.to_owned() });
    }
    let meta = Identity { cluster_id: cluster_id.to_owned(), ..identity.clone() };
    info!(cluster_id, "this node belongs to a cluster now");
    Ok(log_dir.write_meta_properties(&meta)?)
}

/// What a data directory has of the cluster's metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Metadata {
    Here,
    /// There never was any, for it holds nothing.
    None,
    /// Partitions are here, and no word of whose they are.
    Lost,
}

fn metadata_in(log_dir: &LogDir) -> Result<Metadata, MembershipError> {
    let path = log_dir.partition_path(CLUSTER_METADATA_TOPIC_NAME, 0);
    let files = match log_dir.disk().list(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        listed => listed.map_err(|source| StorageError::Io { action: "list", path, source })?,
    };
    let is_content = |name: &str| name.ends_with(".log") || name.ends_with(".checkpoint");
    if files.iter().any(|file| is_content(&file.name) && file.len_bytes > 0) {
        return Ok(Metadata::Here);
    }
    let partitions = log_dir.contents()?.partitions;
    let is_empty = partitions.iter().all(|dir| dir.topic == CLUSTER_METADATA_TOPIC_NAME);
    Ok(if is_empty { Metadata::None } else { Metadata::Lost })
}
