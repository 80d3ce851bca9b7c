//! Brokers come and go for good: registration and its end. Kafka: `ClusterControlManager`, KIP-631, KIP-966.
//!
//! A registration begins a new life of a broker, and so a new broker epoch; the older life's places in in-sync sets
//! and its leaderships go to others that are there. What the new one has depends on its disk. With another disk it has
//! nothing, and no partition is believed to be on it any more, not even as the last. After a stop that was not clean it
//! has what was synced: with `flush.messages=1` all that was ever acknowledged; otherwise others have more.

use logspine_protocol::types::{BrokerId, LeaderEpoch};

use super::configs::BROKER_KEYS;
use super::features;
use super::image::{Broker, Concern, ConfigResource, MetadataImage, Partition};
use super::leadership::{Election, Electorate, change_all};
use super::machine::Decision;
use super::outcome::{Outcome, RequestError, RequestErrorCode};
use super::record::MetadataRecord;
use super::request::{RegisterBroker, Settings};
use super::sessions::Sessions;

/// What a broker that comes back has of what it had.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Disk {
    /// Everything: it stopped in order.
    Whole,
    /// Everything that was synced.
    Synced,
    /// Nothing: it is another disk.
    Lost,
}

pub(super) fn register(
    image: &MetadataImage,
    settings: &Settings,
    sessions: &Sessions,
    now_ms: i64,
    request: RegisterBroker,
) -> Result<Decision, RequestError> {
    let known = image.broker(request.broker_id);
    // The same process asks again, because the answer was lost.
    if let Some(known) = known.filter(|known| known.incarnation_id == request.incarnation_id) {
        let outcome = Outcome::BrokerRegistered { epoch: known.epoch };
        return Ok(Decision { records: vec![], outcome });
    }
    check_directories(image, &request)?;
    let is_alive = sessions.is_alive(now_ms, request.broker_id);
    let disk = known.map_or(Ok(Disk::Whole), |known| check_successor(known, is_alive, &request))?;
    let mut records = features::first_levels(image, &request);
    records.extend(first_settings(image, settings));
    let mut draft = image.clone();
    records.iter().for_each(|record| draft.replay(record));
    features::check_registration(&draft, &request)?;
    let epoch = image.last_broker_epoch() + 1;
    let id = request.broker_id;
    let registration = MetadataRecord::RegisterBroker(Broker {
        id,
        epoch,
        incarnation_id: request.incarnation_id,
        endpoints: request.endpoints,
        rack: request.rack,
        fenced: true,
        in_controlled_shutdown: false,
        log_dirs: request.log_dirs,
        features: request.features,
    });
    draft.replay(&registration);
    let held = draft.topics_of(Concern::CompleteOn(id));
    records.extend(change_all(&draft, settings, held, |electorate, before| {
        let is_there = |other: &BrokerId| sessions.is_heard(*other) && draft.is_active(*other);
        before.is_complete_on(id).then(|| return_to(electorate, id, disk, before, is_there))
    }));
    records.push(registration);
    Ok(Decision { records, outcome: Outcome::BrokerRegistered { epoch } })
}

/// Settings on which all brokers must agree: the cluster has those of the first controller's file until somebody
/// changes them.
fn first_settings(image: &MetadataImage, settings: &Settings) -> impl Iterator<Item = MetadataRecord> {
    let resource = ConfigResource::cluster();
    let missing = BROKER_KEYS.iter().filter(|key| key.cluster_wide);
    missing.filter_map(move |key| {
        let value = settings.file.get(key.name).cloned()?;
        let is_set = image.configs(&resource).contains_key(key.name);
        let (resource, name) = (resource.clone(), key.name.to_owned());
        (!is_set).then_some(MetadataRecord::Config { resource, name, value: Some(value) })
    })
}

/// A directory belongs to one broker. Kafka's sentence.
fn check_directories(image: &MetadataImage, request: &RegisterBroker) -> Result<(), RequestError> {
    for broker in image.brokers().filter(|broker| broker.id != request.broker_id) {
        if let Some(directory) = request.log_dirs.iter().find(|id| broker.log_dirs.contains(id)) {
            let message = format!("Broker {} is already registered with directory {directory}", broker.id);
            return Err(RequestError::new(RequestErrorCode::InvalidRegistration, message));
        }
    }
    Ok(())
}

/// Whether this process may take the place of the known one, and with what. Nobody but a successor has the disk of
/// the known one, because a process locks its directory: such a process need not wait for the old session to end.
fn check_successor(known: &Broker, is_alive: bool, request: &RegisterBroker) -> Result<Disk, RequestError> {
    let refuse = |code, message: String| Err(RequestError::new(code, message));
    let tells_disk = !known.log_dirs.is_empty() && !request.log_dirs.is_empty();
    if tells_disk && !request.log_dirs.iter().any(|directory| known.log_dirs.contains(directory)) {
        if is_alive {
            let message = format!(
                "Another broker is registered with that broker id. If broker {} has just got another disk, this \
                 resolves itself once the session of its old process is over.",
                known.id
            );
            return refuse(RequestErrorCode::DuplicateBrokerRegistration, message);
        }
        return Ok(Disk::Lost);
    }
    match request.previous_broker_epoch {
        ..=0 => Ok(Disk::Synced),
        previous if previous == known.epoch => Ok(Disk::Whole),
        previous => {
            let message = format!(
                "The disk of broker {} was closed at broker epoch {previous}, but the broker has run since, at epoch \
                 {}: this is an older copy. Start it with its newest disk, or with an empty one that the other \
                 brokers fill.",
                known.id, known.epoch
            );
            refuse(RequestErrorCode::InvalidRegistration, message)
        }
    }
}

/// A partition that the older life of a broker held. Where nobody else is there the broker keeps what it has, and if
/// it leads, then in a new epoch: by that everybody notices that records which were never synced may be gone. After a
/// power cut the others that the metadata names may be as dead as this one was; nothing is committed without it, then,
/// and it must not lose its place to them.
fn return_to(
    electorate: Electorate<'_>,
    broker: BrokerId,
    disk: Disk,
    before: &Partition,
    is_there: impl Fn(&BrokerId) -> bool,
) -> Partition {
    let mut after = before.clone();
    let others = || before.isr.iter().chain(&before.eligible_leader_replicas).filter(|id| **id != broker);
    let has_less = disk == Disk::Synced && !electorate.rules.is_synced && others().next().is_some();
    if disk == Disk::Lost || has_less {
        after.distrust(broker);
    } else if others().any(is_there) {
        after.leave_isr(broker);
    } else {
        let is_new_reign = before.leader == broker;
        after.leader_epoch = LeaderEpoch(before.leader_epoch.0 + i32::from(is_new_reign));
        return after;
    }
    electorate.settle(Election::Online, before, after)
}

/// Forgets a broker that is gone for good. Its replicas stay on the lists of their partitions, as in Kafka, until
/// they are reassigned.
pub(super) fn unregister(
    image: &MetadataImage,
    settings: &Settings,
    id: BrokerId,
) -> Result<Decision, RequestError> {
    let refuse = |code, message| Err(RequestError::new(code, message));
    let Some(known) = image.broker(id) else {
        let message = format!("Broker ID {id} is not currently registered");
        return refuse(RequestErrorCode::BrokerIdNotRegistered, message);
    };
    if !known.fenced {
        let message = format!("Broker {id} is running; stop it before it is unregistered.");
        return refuse(RequestErrorCode::InvalidRequest, message);
    }
    let registration = MetadataRecord::UnregisterBroker { broker_id: id, broker_epoch: known.epoch };
    let held = image.topics_of(Concern::CompleteOn(id));
    let mut records = change_all(image, settings, held, |electorate, before| {
        let mut after = before.clone();
        after.distrust(id);
        before.is_complete_on(id).then(|| electorate.settle(Election::Online, before, after))
    });
    records.push(registration);
    Ok(Decision::done(records))
}

/// Whether a broker speaks in its present life.
pub(super) fn check_epoch(image: &MetadataImage, id: BrokerId, epoch: i64) -> Result<(), RequestError> {
    let stale = |message| Err(RequestError::new(RequestErrorCode::StaleBrokerEpoch, message));
    match image.broker(id) {
        None => stale(format!("No broker registration found for broker id {id}")),
        Some(known) if known.epoch != epoch => {
            stale(format!("Expected broker epoch {}, but got broker epoch {epoch}", known.epoch))
        }
        Some(_) => Ok(()),
    }
}
