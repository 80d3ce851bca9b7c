//! Holds clients to their quotas of bytes a second (KIP-13, KIP-219).
//!
//! A request beyond the rate is carried out and answered at once, with the time that makes up for it; for so long its
//! connection is not read, whether the client heeds that or not. Which quota holds: `cluster::metadata::quotas`. Called by
//! Produce and Fetch. Kafka: `ClientQuotaManager`.

use std::collections::HashMap;
use std::hash::BuildHasher as _;

use logspine_cluster::byte_rate::ByteRate;
use logspine_cluster::metadata::quotas::{Quota, QuotaKey};
use parking_lot::Mutex;

use super::RequestContext;
use crate::clock;

/// The user of a connection on which nobody logged in.
const ANONYMOUS: &str = "ANONYMOUS";
/// Clients choose their ids. Beyond so many that are throttled at a time, the others share one account.
const ACCOUNTS_MAX: usize = 10_000;
/// Between two searches for accounts that may go.
const SWEEP_AFTER_MS: i64 = 1_000;
/// A quota that is lifted, and a client that is gone, are noticed after so long; the rest stays owed.
const THROTTLE_MAX_MS: u16 = 30_000;

/// What clients have used on this broker.
#[derive(Default)]
pub struct ClientThrottles(Mutex<Accounts>);

#[derive(Default)]
struct Accounts {
    /// By the hash of the client id, which may be long.
    rates: HashMap<(QuotaKey, Option<u64>), ByteRate>,
    swept_ms: i64,
}

/// Counts the bytes of a request or of its answer; the answer's `throttle_time_ms`.
pub fn charge(context: &RequestContext, key: QuotaKey, bytes: u64) -> i32 {
    let (broker, client_id) = (&context.broker, context.client());
    let Some(quota) = broker.metadata.look(|image| image.quotas().of(key, ANONYMOUS, client_id)) else {
        return 0;
    };
    let throttle_ms =
        broker.client_throttles.0.lock().charge(clock::steady_ms(), key, quota, client_id, bytes);
    context.connection.mute(throttle_ms);
    throttle_ms.into()
}

impl Accounts {
    fn charge(&mut self, now_ms: i64, key: QuotaKey, quota: Quota, client_id: &str, bytes: u64) -> u16 {
        let own = (key, quota.is_per_client_id.then(|| self.rates.hasher().hash_one(client_id)));
        let account = if self.rates.contains_key(&own) || self.has_room(now_ms) { own } else { (key, None) };
        let rate = self.rates.entry(account).or_insert(ByteRate::new(quota.bytes_per_s));
        rate.set_rate(now_ms, quota.bytes_per_s);
        rate.copied(now_ms, bytes);
        u16::try_from(rate.wait_ms(now_ms)).unwrap_or(u16::MAX).min(THROTTLE_MAX_MS)
    }

    fn has_room(&mut self, now_ms: i64) -> bool {
        if self.rates.len() >= ACCOUNTS_MAX && now_ms - self.swept_ms >= SWEEP_AFTER_MS {
            self.swept_ms = now_ms;
            self.rates.retain(|_, rate| rate.wait_ms(now_ms) > 0);
        }
        self.rates.len() < ACCOUNTS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: QuotaKey = QuotaKey::ProducerByteRate;
    const EACH: Quota = Quota { bytes_per_s: 1_000, is_per_client_id: true };

    #[test]
    fn client_ids_share_the_quota_of_their_user_and_no_other() {
        let of_two = |quota| {
            let mut accounts = Accounts::default();
            ["a", "b"].map(|client_id| accounts.charge(0, KEY, quota, client_id, 1_500))
        };
        assert_eq!(of_two(EACH), [501, 501]);
        assert_eq!(of_two(Quota { is_per_client_id: false, ..EACH }), [501, 2_001]);
    }

    #[test]
    fn ever_new_client_ids_cost_no_memory() {
        let mut accounts = Accounts::default();
        for number in 0..2 * ACCOUNTS_MAX {
            accounts.charge(0, KEY, EACH, &number.to_string(), 1_500);
        }
        assert_eq!(accounts.rates.len(), ACCOUNTS_MAX + 1);
        assert_eq!(accounts.charge(0, KEY, EACH, "late", 1), THROTTLE_MAX_MS);
        assert_eq!(accounts.charge(SWEEP_AFTER_MS, KEY, EACH, "later", 1), 0);
    }
}
