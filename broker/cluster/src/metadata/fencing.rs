//! Who is there and who is not: heartbeats, controlled shutdown, and what happens to the partitions of a broker that
//! is away. Kafka: `BrokerHeartbeatManager`, `ReplicationControlManager.handleBrokerFenced` and its neighbours.

use std::collections::BTreeMap;

use logspine_protocol::types::BrokerId;

use super::brokers::check_epoch;
use super::image::{Broker, Concern, MetadataImage, Partition};
use super::leadership::{Election, Electorate, change_all};
use super::machine::Decision;
use super::outcome::{Outcome, RequestError};
use super::record::{BrokerRegistrationChange, MetadataRecord};
use super::request::Settings;

/// What a broker wants with its heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Wants {
    pub fence: bool,
    pub shutdown: bool,
}

/// `is_heard`: this is not the first sign of life since this controller became the active one.
pub(super) fn heartbeat(
    image: &MetadataImage,
    settings: &Settings,
    (id, epoch): (BrokerId, i64),
    wants: Wants,
    is_heard: bool,
) -> Result<Decision, RequestError> {
    check_epoch(image, id, epoch)?;
    let broker = image.broker(id).expect("its epoch was compared a line ago");
    let (records, is_fenced) = match (broker.fenced, wants.fence, wants.shutdown) {
        (true, false, false) => (arrive(image, settings, broker), false),
        (true, ..) => (Vec::new(), true),
        (false, true, _) => (fence(image, settings, &[id]), true),
        (false, false, _) if !is_heard => (arrive(image, settings, broker), false),
        (false, false, true) => (hand_over(image, settings, broker), false),
        (false, false, false) => (Vec::new(), false),
    };
    // While leaders move the others still have to learn of it: the next heartbeat is told.
    let may_shut_down = wants.shutdown && (is_fenced || is_heard && records.is_empty());
    Ok(Decision { records, outcome: Outcome::Heartbeat { is_fenced, may_shut_down } })
}

/// These brokers are away: they leave every in-sync set, and whoever can leads in their place.
pub(super) fn fence(image: &MetadataImage, settings: &Settings, away: &[BrokerId]) -> Vec<MetadataRecord> {
    let known = away.iter().filter_map(|id| image.broker(*id)).filter(|broker| !broker.fenced);
    let changes: Vec<_> = known.map(|broker| change(broker, Some(true), false)).collect();
    let mut draft = image.clone();
    changes.iter().for_each(|record| draft.replay(record));
    let held = away.iter().flat_map(|id| image.topics_of(Concern::CompleteOn(*id)));
    let held: BTreeMap<_, _> = held.map(|topic| (topic.topic_id, topic)).collect();
    let mut records = change_all(&draft, settings, held.into_values(), |electorate, before| {
        leave(electorate, before, away)
    });
    records.extend(changes);
    records
}

fn leave(electorate: Electorate<'_>, before: &Partition, away: &[BrokerId]) -> Option<Partition> {
    if !before.isr.iter().any(|id| away.contains(id)) {
        return None;
    }
    let mut after = before.clone();
    away.iter().for_each(|id| after.leave_isr(*id));
    Some(electorate.settle(Election::Online, before, after))
}

/// A broker is there. It leads what nobody leads and it can; and what it has it has no longer to share with brokers that
/// came back, are not ready, and kept their places because nobody else was there.
fn arrive(image: &MetadataImage, settings: &Settings, broker: &Broker) -> Vec<MetadataRecord> {
    let mut records: Vec<_> = broker.fenced.then(|| change(broker, Some(false), false)).into_iter().collect();
    let mut draft = image.clone();
    records.iter().for_each(|record| draft.replay(record));
    let fenced: Vec<_> = draft.brokers().filter(|other| other.fenced).map(|other| other.id).collect();
    let held = image.topics_of(Concern::CompleteOn(broker.id)).take_while(|_| !fenced.is_empty());
    let concerned = image.topics_of(Concern::Leaderless).chain(held);
    let concerned: BTreeMap<_, _> = concerned.map(|topic| (topic.topic_id, topic)).collect();
    records.extend(change_all(&draft, settings, concerned.into_values(), |electorate, before| {
        if !before.has_leader() {
            return Some(electorate.settle(Election::Online, before, before.clone()));
        }
        if before.is_complete_on(broker.id) { leave(electorate, before, &fenced) } else { None }
    }));
    records
}

/// A broker is about to stop: it leaves every in-sync set that has others, and leads only what nobody else can lead.
/// Asked again while it waits, because others may have caught up.
fn hand_over(image: &MetadataImage, settings: &Settings, broker: &Broker) -> Vec<MetadataRecord> {
    let is_other = |other: &Broker| other.id != broker.id && other.is_active();
    if !image.brokers().any(is_other) {
        return Vec::new();
    }
    let mut records = Vec::new();
    let mut draft = image.clone();
    if !broker.in_controlled_shutdown {
        records.push(change(broker, None, true));
        draft.replay(&records[0]);
    }
    let held = image.topics_of(Concern::CompleteOn(broker.id));
    records.extend(change_all(&draft, settings, held, |electorate, before| {
        leave(electorate, before, &[broker.id])
    }));
    records
}

fn change(broker: &Broker, fenced: Option<bool>, in_controlled_shutdown: bool) -> MetadataRecord {
    MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChange {
        broker_id: broker.id,
        broker_epoch: broker.epoch,
        fenced,
        in_controlled_shutdown,
        log_dirs: Vec::new(),
    })
}
