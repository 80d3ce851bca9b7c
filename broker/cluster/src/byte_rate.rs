//! A quota of bytes a second, of replicas that are being moved (KIP-73) or of a client (KIP-13): what was copied, against
//! what the rate has allowed since.
//!
//! Pure: the clock comes in. A transfer may begin while no more was copied than the rate allows, a second's worth ahead;
//! what it brought is noted when it is over. So one transfer may go beyond the rate, and the next waits until that is made
//! up for, however long it takes. Kafka forgets it after eleven seconds, and copies an answer's worth then whatever the
//! rate. Kafka: `ReplicationQuotaManager`.

/// So much of the rate may be used ahead: who asks twice a second must be able to use all of it.
const AHEAD_MS: u64 = 1_000;

/// The rate where there is none.
pub const UNLIMITED: u64 = i64::MAX as u64;

/// One direction of one broker or client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ByteRate {
    bytes_per_s: u64,
    /// Copied and not made up for, in thousandths of a byte: a rate is that many of them a millisecond.
    ahead: u64,
    as_of_ms: i64,
}

impl ByteRate {
    pub const fn new(bytes_per_s: u64) -> ByteRate {
        ByteRate { bytes_per_s, ahead: 0, as_of_ms: 0 }
    }

    /// Another rate from now on. What was copied under the old one is made up for at the new one.
    pub fn set_rate(&mut self, now_ms: i64, bytes_per_s: u64) {
        self.ahead = self.ahead_at(now_ms);
        (self.as_of_ms, self.bytes_per_s) = (now_ms, bytes_per_s);
    }

    pub fn copied(&mut self, now_ms: i64, bytes: u64) {
        self.ahead = self.ahead_at(now_ms).saturating_add(bytes.saturating_mul(1_000));
        self.as_of_ms = now_ms;
    }

    /// How long until the next transfer may begin; 0 is now.
    pub fn wait_ms(&self, now_ms: i64) -> u64 {
        let allowed = self.bytes_per_s.saturating_mul(AHEAD_MS);
        match self.ahead_at(now_ms).saturating_sub(allowed) {
            0 => 0,
            excess => excess.checked_div(self.bytes_per_s).map_or(u64::MAX, |wait_ms| wait_ms + 1),
        }
    }

    fn ahead_at(&self, now_ms: i64) -> u64 {
        let elapsed_ms = u64::try_from(now_ms.saturating_sub(self.as_of_ms)).unwrap_or(0);
        self.ahead.saturating_sub(self.bytes_per_s.saturating_mul(elapsed_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    enum Step {
        /// So many bytes came.
        Copied(u64),
        Rate(u64),
        /// The next transfer may begin after so long.
        Waits(u64),
    }
    use Step::{Copied, Rate, Waits};

    #[test]
    fn what_goes_beyond_the_rate_is_made_up_for() {
        let steps = [
            (0, Waits(0)),
            (0, Copied(MIB)),
            (0, Waits(0)),
            (0, Copied(1)),
            (0, Waits(1)),
            (1, Waits(0)),
            // One answer of four seconds' worth.
            (1_000, Copied(4 * MIB)),
            (1_000, Waits(3_001)),
            (4_000, Waits(1)),
            (4_001, Waits(0)),
            (4_001, Rate(MIB / 4_096)),
            // A second's worth of the old rate is more than an hour's of this one, and owed all the same.
            (4_001, Waits(4_090_908)),
            // Who lifts the limit has it lifted at once.
            (4_002, Rate(UNLIMITED)),
            (4_002, Copied(u64::MAX)),
            (4_003, Waits(0)),
        ];
        let mut quota = ByteRate::new(MIB);
        for (at, (now_ms, step)) in steps.into_iter().enumerate() {
            match step {
                Copied(bytes) => quota.copied(now_ms, bytes),
                Rate(bytes_per_s) => quota.set_rate(now_ms, bytes_per_s),
                Waits(wait_ms) => assert_eq!(quota.wait_ms(now_ms), wait_ms, "step {at}"),
            }
        }
    }

    #[test]
    fn the_rate_holds_over_any_time_however_small_the_steps() {
        let (mut quota, mut copied) = (ByteRate::new(700), 0);
        for now_ms in 0..60_000 {
            if quota.wait_ms(now_ms) == 0 {
                quota.copied(now_ms, 10);
                copied += 10;
            }
        }
        assert!((700 * 60..=700 * 61 + 10).contains(&copied), "{copied} bytes in a minute");
    }

    #[test]
    fn a_rate_of_nothing_lets_nothing_follow_the_first_transfer() {
        let mut quota = ByteRate::new(0);
        assert_eq!(quota.wait_ms(0), 0);
        quota.copied(0, 1);
        assert_eq!(quota.wait_ms(i64::MAX), u64::MAX);
    }

    #[test]
    fn a_clock_that_goes_back_gives_nothing_and_takes_nothing() {
        let mut quota = ByteRate::new(MIB);
        quota.copied(5_000, 2 * MIB);
        assert_eq!(quota.wait_ms(1_000), quota.wait_ms(5_000));
    }
}
