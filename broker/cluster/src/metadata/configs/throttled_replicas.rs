//! The value of `leader.replication.throttled.replicas` and of its twin for followers: which replicas of a topic are copied
//! within the quota (KIP-73).

use logspine_protocol::types::BrokerId;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ThrottledReplicas {
    All,
    /// Partitions, each with a broker that has a replica of it.
    Listed(Vec<(i32, BrokerId)>),
}

impl ThrottledReplicas {
    /// `*`, nothing, or `partition:broker` pairs with commas; `None` if it is none of them.
    pub fn parse(text: &str) -> Option<ThrottledReplicas> {
        match text.trim() {
            "" => Some(ThrottledReplicas::Listed(Vec::new())),
            "*" => Some(ThrottledReplicas::All),
            list => list.split(',').map(pair).collect::<Option<_>>().map(ThrottledReplicas::Listed),
        }
    }

    pub fn contains(&self, partition: i32, broker: BrokerId) -> bool {
        match self {
            ThrottledReplicas::All => true,
            ThrottledReplicas::Listed(pairs) => pairs.contains(&(partition, broker)),
        }
    }
}

fn pair(text: &str) -> Option<(i32, BrokerId)> {
    let number = |text: &str| text.trim().parse::<i32>().ok().filter(|number| *number >= 0);
    let (partition, broker) = text.split_once(':')?;
    Some((number(partition)?, BrokerId(number(broker)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_none_and_pairs_are_told_apart() {
        let contains = |text: &str| {
            let throttled = ThrottledReplicas::parse(text)?;
            Some(
                [(0, 1), (0, 2), (3, 1)]
                    .map(|(partition, broker)| throttled.contains(partition, BrokerId(broker))),
            )
        };
        assert_eq!(contains("*"), Some([true; 3]));
        assert_eq!(contains(""), Some([false; 3]));
        assert_eq!(contains("0:1, 3:1"), Some([true, false, true]));
        for wrong in ["0", "0:1,", "0:-1", "all", "*,0:1", "0:1:2"] {
            assert_eq!(contains(wrong), None, "{wrong}");
        }
    }
}
