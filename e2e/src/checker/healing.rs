//! How long partitions went without an acknowledgement: while a fault lasted, and after it was healed.

/// When each partition acknowledged something.
#[derive(Debug, Clone, Default)]
pub struct Acks {
    /// In order, by partition.
    by_partition: Vec<Vec<u64>>,
}

impl Acks {
    /// They may come a little out of order.
    pub fn add(&mut self, partition: u32, at_ns: u64) {
        let partition = partition as usize;
        if self.by_partition.len() <= partition {
            self.by_partition.resize(partition + 1, Vec::new());
        }
        let acks = &mut self.by_partition[partition];
        let behind = acks.iter().rev().take_while(|ack| **ack > at_ns).count();
        acks.insert(acks.len() - behind, at_ns);
    }

    /// How long after this moment the last of the partitions acknowledged something again; `None` if one never did.
    pub fn all_again_ns(&self, after_ns: u64) -> Option<u64> {
        let first = |acks: &Vec<u64>| acks.get(acks.partition_point(|ack| *ack <= after_ns)).copied();
        let firsts: Option<Vec<u64>> = self.by_partition.iter().map(first).collect();
        Some(firsts?.into_iter().max()? - after_ns)
    }

    /// The longest time between two acknowledgements of one partition that has a part in this one.
    pub fn silence_ns(&self, from_ns: u64, until_ns: u64) -> u64 {
        let of_partition = |acks: &Vec<u64>| {
            let first = acks.partition_point(|ack| *ack <= from_ns).saturating_sub(1);
            let pairs = acks[first..].windows(2).take_while(|pair| pair[0] < until_ns);
            pairs.map(|pair| pair[1] - pair[0]).max()
        };
        self.by_partition.iter().filter_map(of_partition).max().unwrap_or(0)
    }
}
