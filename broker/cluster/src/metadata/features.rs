//! Feature levels: what a cluster of several versions may do. A level is finalized for all brokers at once, and only
//! where each of them can work with it; a broker that cannot is not registered. Kafka: `FeatureControlManager`,
//! KIP-584; the sentences are theirs.
//!
//! Levels rise by themselves only while one broker is the whole cluster. After an upgrade of several,
//! UpdateFeatures raises them, once the last broker runs the new version.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::image::MetadataImage;
use super::leadership::{Election, change_all};
use super::machine::Decision;
use super::outcome::{RequestError, RequestErrorCode};
use super::record::MetadataRecord;
use super::request::{FeatureUpdate, RegisterBroker, Settings, UpgradeType};

/// Which records are written, and in which versions: 30 is Kafka 4.3.
const METADATA_VERSION: &str = "metadata.version";
/// 1 = replicas that left the in-sync set may lead while nothing can have been committed without them (KIP-966).
const ELIGIBLE_LEADER_REPLICAS_VERSION: &str = "eligible.leader.replicas.version";

/// What this version can work with.
const SUPPORTED: [(&str, Levels); 2] = [
    (METADATA_VERSION, Levels { min: 30, max: 30 }),
    (ELIGIBLE_LEADER_REPLICAS_VERSION, Levels { min: 0, max: 1 }),
];

/// Levels of one feature, both ends included. A feature that is not named has level 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Levels {
    pub min: i16,
    pub max: i16,
}

impl Levels {
    fn contains(self, level: i16) -> bool {
        (self.min..=self.max).contains(&level)
    }
}

impl fmt::Display for Levels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.min, self.max)
    }
}

/// What a broker of this version registers with, and tells clients.
pub fn supported_features() -> BTreeMap<String, Levels> {
    SUPPORTED.iter().map(|(name, levels)| ((*name).to_owned(), *levels)).collect()
}

/// Whether replicas outside of the in-sync set are remembered as eligible.
pub(super) fn has_eligible_leader_replicas(image: &MetadataImage) -> bool {
    image.features().get(ELIGIBLE_LEADER_REPLICAS_VERSION).is_some_and(|level| *level > 0)
}

/// The levels with which a cluster begins: those of its first broker. A directory of the first version named only
/// some of them, and its broker told no levels; it gets the others as long as it is alone.
pub(super) fn first_levels(image: &MetadataImage, request: &RegisterBroker) -> Vec<MetadataRecord> {
    let is_alone = image.brokers().all(|broker| broker.id == request.broker_id && broker.features.is_empty());
    let named = |name: &str| image.features().contains_key(name);
    let missing = SUPPORTED.iter().filter(|(name, _)| is_alone && !named(name));
    missing
        .map(|(name, levels)| MetadataRecord::FeatureLevel { name: (*name).to_owned(), level: levels.max })
        .collect()
}

/// Refuses a broker whose version does not know what the cluster has agreed on.
pub(super) fn check_registration(
    image: &MetadataImage,
    request: &RegisterBroker,
) -> Result<(), RequestError> {
    for (name, level) in image.features() {
        let levels = request.features.get(name).copied().unwrap_or_default();
        if !levels.contains(*level) {
            let message = format!(
                "Unable to register because the broker does not support finalized version {level} of {name}. The \
                 broker wants a version between {} and {}, inclusive.",
                levels.min, levels.max
            );
            return Err(RequestError::new(RequestErrorCode::UnsupportedVersion, message));
        }
    }
    Ok(())
}

/// All of the updates, or none.
pub(super) fn update(
    image: &MetadataImage,
    settings: &Settings,
    updates: &[FeatureUpdate],
    validate_only: bool,
) -> Result<Decision, RequestError> {
    for update in updates {
        check_update(image, update).map_err(|why| {
            let FeatureUpdate { name, level, .. } = update;
            let message = format!("Invalid update version {level} for feature {name}. {why}");
            RequestError::new(RequestErrorCode::InvalidUpdateVersion, message)
        })?;
    }
    let record = |update: &FeatureUpdate| {
        let FeatureUpdate { name, level, .. } = update.clone();
        MetadataRecord::FeatureLevel { name, level }
    };
    if validate_only {
        return Ok(Decision::done(Vec::new()));
    }
    let mut records: Vec<_> = updates.iter().map(record).collect();
    let mut draft = image.clone();
    records.iter().for_each(|record| draft.replay(record));
    if has_eligible_leader_replicas(image) && !has_eligible_leader_replicas(&draft) {
        // Who may lead is on no list any more: the sets in sync must name somebody.
        records.extend(change_all(&draft, settings, image.topics(), |electorate, before| {
            Some(electorate.settle(Election::Online, before, before.clone()))
        }));
    }
    Ok(Decision::done(records))
}

fn check_update(image: &MetadataImage, update: &FeatureUpdate) -> Result<(), String> {
    let level = update.level;
    let current = image.features().get(&update.name).copied().unwrap_or(0);
    if level < 0 {
        return Err("A feature version cannot be less than 0.".to_owned());
    }
    let own = SUPPORTED.iter().find(|(name, _)| *name == update.name).map(|(_, levels)| *levels);
    check_supports("The controller", own, level)?;
    for broker in image.brokers() {
        check_supports(&format!("Broker {}", broker.id), broker.features.get(&update.name).copied(), level)?;
    }
    match update.upgrade_type {
        UpgradeType::Upgrade if level < current => Err(
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or \
                 unsafe downgrade."
                .to_owned(),
        ),
        UpgradeType::SafeDowngrade | UpgradeType::UnsafeDowngrade if level > current => {
            Err("Can't downgrade to a newer version.".to_owned())
        }
        _ => Ok(()),
    }
}

fn check_supports(who: &str, levels: Option<Levels>, level: i16) -> Result<(), String> {
    match levels {
        Some(levels) if levels.contains(level) => Ok(()),
        Some(levels) => Err(format!("{who} only supports versions {levels}")),
        None if level == 0 => Ok(()),
        None => Err(format!("{who} does not support this feature.")),
    }
}
