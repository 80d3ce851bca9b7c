//! Client quotas (KIP-13, KIP-55, KIP-546): whom each is for, which one holds for a client, and how they are changed.
//!
//! Only what brokers enforce is taken: bytes a second, produced and fetched, by user and client id. Each broker grants the
//! whole rate. Kafka: `ClientQuotaControlManager`, `ClientQuotaManager.DefaultQuotaCallback`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::machine::Decision;
use super::outcome::{RequestError, RequestErrorCode};
use super::record::MetadataRecord;

/// The types of an entity's parts.
pub const USER: &str = "user";
pub const CLIENT_ID: &str = "client-id";

/// What an entity says of the user, or of the client id; the most specific first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Name {
    Is(String),
    /// Each one by itself.
    Default,
    /// All of them together.
    Absent,
}

/// Whom a quota is for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct QuotaEntity {
    user: Name,
    client_id: Name,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum QuotaKey {
    ProducerByteRate,
    ConsumerByteRate,
}

/// One quota is set, or removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaChange {
    pub entity: QuotaEntity,
    pub key: QuotaKey,
    pub bytes_per_s: Option<u64>,
}

/// The quota that holds for a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quota {
    pub bytes_per_s: u64,
    /// Else all client ids of the user share it.
    pub is_per_client_id: bool,
}

/// All quotas of a cluster, in bytes a second.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClientQuotas(BTreeMap<QuotaEntity, BTreeMap<QuotaKey, u64>>);

fn invalid(message: impl Into<String>) -> RequestError {
    RequestError::new(RequestErrorCode::InvalidRequest, message)
}

impl QuotaEntity {
    /// From types and names as the wire has them: no name stands for the default.
    pub fn of<'a>(parts: impl IntoIterator<Item = (&'a str, Option<&'a str>)>) -> Result<Self, RequestError> {
        let mut entity = QuotaEntity { user: Name::Absent, client_id: Name::Absent };
        for (kind, name) in parts {
            let part = match kind {
                USER => &mut entity.user,
                CLIENT_ID => &mut entity.client_id,
                _ => {
                    return Err(invalid(format!(
                        "Quotas are for a {USER} or a {CLIENT_ID}, not for: {kind}"
                    )));
                }
            };
            if *part != Name::Absent
                || name.is_some_and(|name| name.is_empty() || name.len() > i16::MAX as usize)
            {
                return Err(invalid(format!("Name the {kind} once, by 1 to {} bytes", i16::MAX)));
            }
            *part = name.map_or(Name::Default, |name| Name::Is(name.to_owned()));
        }
        match entity.parts().count() {
            0 => Err(invalid("Invalid empty client quota entity")),
            _ => Ok(entity),
        }
    }

    /// The reverse of `of`.
    pub fn parts(&self) -> impl Iterator<Item = (&'static str, Option<&str>)> {
        [(USER, &self.user), (CLIENT_ID, &self.client_id)].into_iter().filter_map(|(kind, name)| match name {
            Name::Is(name) => Some((kind, Some(name.as_str()))),
            Name::Default => Some((kind, None)),
            Name::Absent => None,
        })
    }
}

impl QuotaKey {
    pub fn name(self) -> &'static str {
        match self {
            QuotaKey::ProducerByteRate => "producer_byte_rate",
            QuotaKey::ConsumerByteRate => "consumer_byte_rate",
        }
    }
}

impl QuotaChange {
    /// From key and value as the wire has them; no value removes.
    pub fn of(entity: QuotaEntity, key: &str, value: Option<f64>) -> Result<Self, RequestError> {
        let known = [QuotaKey::ProducerByteRate, QuotaKey::ConsumerByteRate];
        let Some(key) = known.into_iter().find(|known| known.name() == key) else {
            let known = known.map(QuotaKey::name).join(" and ");
            return Err(invalid(format!("Quota {key} is not enforced by this version; {known} are")));
        };
        if value.is_some_and(|value| !(1.0..=i64::MAX as f64).contains(&value) || value.fract() != 0.0) {
            return Err(invalid(format!("Quota {} must be a whole number greater than 0", key.name())));
        }
        Ok(QuotaChange { entity, key, bytes_per_s: value.map(|value| value as u64) })
    }
}

impl ClientQuotas {
    /// The most specific one: the user decides before the client id, a name before the default.
    pub fn of(&self, key: QuotaKey, user: &str, client_id: &str) -> Option<Quota> {
        if self.0.is_empty() {
            return None;
        }
        let names = |name: &str| [Name::Is(name.to_owned()), Name::Default, Name::Absent];
        let with_each_client_id =
            |user: Name| names(client_id).map(|client_id| QuotaEntity { user: user.clone(), client_id });
        names(user).into_iter().flat_map(with_each_client_id).find_map(|entity| {
            let bytes_per_s = *self.0.get(&entity)?.get(&key)?;
            Some(Quota { bytes_per_s, is_per_client_id: entity.client_id != Name::Absent })
        })
    }

    pub fn iter(&self) -> impl Iterator<Item = (&QuotaEntity, &BTreeMap<QuotaKey, u64>)> {
        self.0.iter()
    }

    /// The records that set all of them.
    pub fn records(&self) -> impl Iterator<Item = MetadataRecord> {
        self.iter().flat_map(|(entity, rates)| {
            rates.iter().map(|(key, rate)| {
                MetadataRecord::ClientQuota(QuotaChange {
                    entity: entity.clone(),
                    key: *key,
                    bytes_per_s: Some(*rate),
                })
            })
        })
    }

    pub(super) fn replay(&mut self, change: &QuotaChange) {
        let rates = self.0.entry(change.entity.clone()).or_default();
        match change.bytes_per_s {
            Some(rate) => rates.insert(change.key, rate),
            None => rates.remove(&change.key),
        };
        if rates.is_empty() {
            self.0.remove(&change.entity);
        }
    }
}

/// A change that could be made is valid whatever the image.
pub(super) fn alter(changes: Vec<QuotaChange>) -> Decision {
    Decision::done(changes.into_iter().map(MetadataRecord::ClientQuota).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(parts: &[(&str, Option<&str>)], value: Option<f64>) -> Result<QuotaChange, RequestError> {
        QuotaChange::of(QuotaEntity::of(parts.iter().copied())?, "producer_byte_rate", value)
    }

    #[test]
    fn quotas_hold_in_kafkas_order_of_precedence() {
        let (alice, any_user, app, any_client) =
            ((USER, Some("alice")), (USER, None), (CLIENT_ID, Some("app")), (CLIENT_ID, None));
        let order: [&[_]; 8] = [
            &[alice, app],
            &[alice, any_client],
            &[alice],
            &[any_user, app],
            &[any_user, any_client],
            &[any_user],
            &[app],
            &[any_client],
        ];
        let mut quotas = ClientQuotas::default();
        for (rate, parts) in (1..).zip(order) {
            quotas.replay(&change(parts, Some(f64::from(rate))).unwrap());
        }
        assert_eq!(quotas.of(QuotaKey::ConsumerByteRate, "alice", "app"), None);
        for (bytes_per_s, parts) in (1..).zip(order) {
            let is_per_client_id = parts.iter().any(|(kind, _)| *kind == CLIENT_ID);
            let found = quotas.of(QuotaKey::ProducerByteRate, "alice", "app");
            assert_eq!(found, Some(Quota { bytes_per_s, is_per_client_id }), "{parts:?}");
            quotas.replay(&change(parts, None).unwrap());
        }
        assert_eq!(quotas, ClientQuotas::default());
    }

    #[test]
    fn what_is_no_rate_or_for_nobody_is_refused() {
        for value in [0.0, -1.0, 1.5, f64::NAN, f64::INFINITY] {
            assert!(change(&[(USER, None)], Some(value)).is_err(), "{value}");
        }
        for parts in [&[][..], &[("ip", None)], &[(USER, Some(""))], &[(USER, None), (USER, Some("a"))]] {
            assert!(change(parts, Some(1.0)).is_err(), "{parts:?}");
        }
    }
}
