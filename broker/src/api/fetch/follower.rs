//! A follower's fetch: who may copy from here, and what its positions come to.
//!
//! A request that names a replica moves watermarks and in-sync sets, so it counts only on the listener between brokers,
//! from one that is registered and in its present life (CVE-2018-1288). Each partition that it names says how far the
//! follower's disk is; what it gets is everything that was appended, committed or not. Kafka:
//! `KafkaApis.handleFetchRequest`, `Partition.fetchRecords`.

use logspine_cluster::metadata::Broker;
use logspine_cluster::partition::FollowerFetch;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::fetch::FetchRequest;
use logspine_protocol::types::{BrokerId, LeaderEpoch, Offset};
use tracing::{debug, warn};

use super::read::Target;
use crate::api::RequestContext;
use crate::clock;

/// The broker that asks.
#[derive(Debug, Clone, Copy)]
pub struct Follower {
    id: BrokerId,
    epoch: i64,
    may_join: bool,
}

impl Follower {
    /// `None` for a consumer. `Err` is the code of the whole answer.
    pub fn of(context: &RequestContext, request: &FetchRequest<'_>) -> Result<Option<Follower>, ErrorCode> {
        let (id, epoch) = match request.replica_state.replica_id {
            -1 => (request.replica_id, -1),
            id => (id, request.replica_state.replica_epoch),
        };
        if id < 0 {
            return Ok(None);
        }
        let image = context.broker.metadata.image();
        let is_between_brokers = context.connection.listener == context.broker.config.inter_broker_listener;
        match admit(is_between_brokers, image.broker(BrokerId(id)), epoch) {
            Ok(may_join) => Ok(Some(Follower { id: BrokerId(id), epoch, may_join })),
            Err(code) => {
                let (peer, listener) = (context.connection.peer, &context.connection.listener);
                if context.connection.is_first_refusal() {
                    let code = code.name();
                    warn!(%peer, %listener, "a fetch in the name of broker {id} (epoch {epoch}) is refused: {code}");
                }
                Err(code)
            }
        }
    }

    pub fn id(&self) -> BrokerId {
        self.id
    }

    /// Takes the positions that the request names.
    pub fn count(&self, targets: &[Target]) {
        let now_ms = clock::steady_ms();
        for target in targets {
            let (Ok(partition), wanted) = (&target.found, &target.wanted) else { continue };
            let fetch = FollowerFetch {
                broker: self.id,
                broker_epoch: self.epoch,
                leader_epoch: LeaderEpoch(wanted.current_leader_epoch),
                fetch_offset: Offset(wanted.fetch_offset),
                log_start: Offset(wanted.log_start_offset),
                may_join: self.may_join,
            };
            let last_fetched_epoch = LeaderEpoch(wanted.last_fetched_epoch);
            // What is refused here is answered by the read that follows.
            if let Err(reject) = partition.follower_fetch(now_ms, last_fetched_epoch, fetch) {
                debug!(topic = %partition.topic, partition = partition.index, "a position does not count: {reject}");
            }
        }
    }
}

/// Whether the broker may join in-sync sets; an earlier life of it may not even ask. A later one than is known here is
/// news that has not come yet.
fn admit(is_between_brokers: bool, known: Option<&Broker>, epoch: i64) -> Result<bool, ErrorCode> {
    match known {
        _ if !is_between_brokers => Err(ErrorCode::ClusterAuthorizationFailed),
        None => Err(ErrorCode::BrokerIdNotRegistered),
        Some(known) if epoch < known.epoch => Err(ErrorCode::StaleBrokerEpoch),
        Some(known) => Ok(!known.fenced && epoch == known.epoch),
    }
}
