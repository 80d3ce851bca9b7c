//! Where two logs part: what a leader answers to a follower's last epoch, and how much the follower cuts off.
//!
//! A follower names the epoch of its last record and the offset behind it. The leader says where that epoch, or the
//! largest one below it that it knows, ends in its own log. If that is not where the follower stands, the follower
//! cuts back to what both have in common, as far as one exchange shows it, and asks again. Offsets alone or the own
//! watermark would not do: KIP-101 (a watermark lags behind), KIP-279 (an epoch that the leader has never seen).
//! Pure; the epochs themselves are in the log. Used by `replica::Partition`. Kafka: `AbstractFetcherThread`.

use logspine_protocol::types::{LeaderEpoch, Offset};

/// Where an epoch ends in some log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochEnd {
    pub epoch: LeaderEpoch,
    /// Behind its last record.
    pub end_offset: Offset,
}

/// Where the asked epoch ends on the leader of `current`, whose log says `in_log` of it and whose newest record is of
/// `latest`. An epoch that is newer than all records here has none in this log: it ends where the present reign, which
/// has appended nothing yet, began. `None` for an epoch that is still to come.
pub fn end_on_leader(
    asked: LeaderEpoch,
    current: LeaderEpoch,
    latest: Option<LeaderEpoch>,
    in_log: Option<EpochEnd>,
    log_end: Offset,
) -> Option<EpochEnd> {
    if asked < LeaderEpoch(0) || asked > current {
        return None;
    }
    let epoch = if asked == current { current } else { latest.unwrap_or(asked) };
    in_log.or(Some(EpochEnd { epoch, end_offset: log_end }))
}

/// Whether a log that ends at `fetch_offset` with a record of `last_epoch` parts from the leader's, where that epoch
/// ends as `ours` says: if so, the answer to its owner.
pub fn parting(last_epoch: LeaderEpoch, fetch_offset: Offset, ours: EpochEnd) -> Option<EpochEnd> {
    (ours.epoch < last_epoch || ours.end_offset < fetch_offset).then_some(ours)
}

/// Up to where a follower keeps its log after the leader's answer. `own` is where the leader's epoch, or the largest
/// below it, ends here. If it is another epoch, the leader has to be asked about that one next.
pub fn truncation_point(leader: EpochEnd, own: Option<EpochEnd>) -> Offset {
    match own {
        Some(own) if own.epoch == leader.epoch => own.end_offset.min(leader.end_offset),
        Some(own) => own.end_offset,
        None => leader.end_offset,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end(epoch: i32, end_offset: i64) -> EpochEnd {
        EpochEnd { epoch: LeaderEpoch(epoch), end_offset: Offset(end_offset) }
    }

    #[test]
    fn an_epoch_without_records_here_ends_where_the_present_reign_began() {
        let asked = |asked, latest: Option<i32>, in_log| {
            end_on_leader(LeaderEpoch(asked), LeaderEpoch(8), latest.map(LeaderEpoch), in_log, Offset(50))
        };
        assert_eq!(asked(7, Some(5), None), Some(end(5, 50)));
        assert_eq!(asked(8, Some(5), None), Some(end(8, 50)));
        assert_eq!(asked(4, Some(5), Some(end(3, 30))), Some(end(3, 30)));
        assert_eq!(asked(7, None, None), Some(end(7, 50)), "an empty log");
        assert_eq!(asked(9, Some(5), None), None, "still to come");
        assert_eq!(asked(-1, Some(5), None), None, "nobody asked");
    }

    #[test]
    fn logs_part_by_epoch_or_by_offset() {
        assert_eq!(parting(LeaderEpoch(3), Offset(10), end(3, 10)), None);
        assert_eq!(parting(LeaderEpoch(3), Offset(10), end(3, 20)), None);
        assert_eq!(parting(LeaderEpoch(3), Offset(10), end(3, 9)), Some(end(3, 9)));
        assert_eq!(parting(LeaderEpoch(3), Offset(10), end(2, 12)), Some(end(2, 12)));
    }

    #[test]
    fn the_follower_keeps_what_both_have() {
        assert_eq!(truncation_point(end(3, 9), Some(end(3, 12))), Offset(9));
        assert_eq!(truncation_point(end(3, 12), Some(end(3, 9))), Offset(9));
        // It never had epoch 3: what it has of older ones is asked about next.
        assert_eq!(truncation_point(end(3, 12), Some(end(1, 7))), Offset(7));
        assert_eq!(truncation_point(end(3, 12), None), Offset(12));
    }
}
