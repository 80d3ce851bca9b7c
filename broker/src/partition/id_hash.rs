//! The hash of the maps by topic id and partition: every request of clients looks into one of them.
//!
//! A multiplication for every eight bytes, a tenth of what the standard library's hash costs. It is no defence against keys
//! that somebody chooses, and needs none: topic ids are random and the controller's, and a client's questions add
//! nothing to the maps.

use std::hash::{BuildHasherDefault, Hasher};

pub type IdHash = BuildHasherDefault<IdHasher>;

#[derive(Debug, Default, Clone, Copy)]
pub struct IdHasher(u64);

impl IdHasher {
    /// Both halves of a product with the odd number nearest to 2^64 divided by the golden ratio: every bit of the key
    /// reaches every bit of the hash.
    fn add(&mut self, word: u64) {
        let product = u128::from(self.0 ^ word) * 0x9e37_79b9_7f4a_7c15;
        self.0 = product as u64 ^ (product >> 64) as u64;
    }
}

impl Hasher for IdHasher {
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks::<8>();
        words.iter().for_each(|word| self.add(u64::from_le_bytes(*word)));
        rest.iter().for_each(|byte| self.add(u64::from(*byte)));
    }

    fn write_i32(&mut self, number: i32) {
        self.add(u64::from(number.cast_unsigned()));
    }

    /// The length of an id, always the same.
    fn write_usize(&mut self, _: usize) {}

    fn finish(&self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::hash::BuildHasher;

    use logspine_protocol::types::TopicId;

    use super::*;

    /// Ids that differ in one byte, and their partitions, fill the places of a map as chance would.
    #[test]
    fn neighbours_do_not_meet() {
        const PLACES: u64 = 1 << 16;
        for varied in 0..16 {
            let mut places = HashSet::new();
            for (byte, partition) in
                (0..=255).flat_map(|byte| (0..256).map(move |partition| (byte, partition)))
            {
                let mut id = [7; 16];
                id[varied] = byte;
                places.insert(IdHash::default().hash_one((TopicId(id), partition)) % PLACES);
            }
            // Chance takes 63 % of the places with as many keys.
            assert!(places.len() as u64 > PLACES * 60 / 100, "byte {varied}: {} places", places.len());
        }
    }
}
