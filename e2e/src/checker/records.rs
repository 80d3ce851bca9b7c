//! What became of each record: there, once, where its writer was told, and nothing else.

use super::Anomaly;
use super::history::{History, LAST_READER, NOT_TOLD, Outcome, Placed};
use super::logs::{Log, Logs};

/// What was acknowledged, or seen by anybody, is there at the end.
pub fn written(history: &History, logs: &Logs) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    let mut acked = 0;
    for (number, op, sends, _) in history.iter() {
        for sent in sends {
            let log = logs.log(sent.partition);
            if log.writer(&sent.value) != Some(number) {
                anomalies.push(Anomaly::SentTwice { partition: sent.partition, value: sent.value });
            }
            let fate = &log.fates[&sent.value];
            if logs.is_committed[number] && !fate.is_there {
                let offset = fate.places.map_or(NOT_TOLD, |(_, last)| log.places[last as usize].offset);
                anomalies.push(Anomaly::Lost(Placed { offset, ..*sent }));
            }
            acked += u32::from(op.outcome == Outcome::Done);
        }
    }
    if acked == 0 || !history.ops().iter().any(|op| op.process == LAST_READER) {
        anomalies.push(Anomaly::ProvesNothing);
    }
    anomalies
}

/// One offset, one value; and the other way round.
pub fn placed(history: &History, logs: &Logs) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for (partition, log) in (0..).zip(&logs.logs) {
        let mut expected = 0;
        for (at, place) in log.places.iter().enumerate() {
            let before = at.checked_sub(1).map(|before| &log.places[before]);
            if let Some(before) = before.filter(|before| before.offset == place.offset) {
                let values = (before.value, place.value);
                anomalies.push(Anomaly::Reused { partition, offset: place.offset, values });
            } else if place.offset != expected && !history.has_gaps {
                anomalies.push(Anomaly::Gap { partition, from: expected, to: place.offset });
            }
            expected = place.offset + 1;
            anomalies.extend(elsewhere(partition, log, at));
        }
    }
    anomalies
}

/// Told once, at the last of its places, if a value has several.
fn elsewhere(partition: u32, log: &Log, at: usize) -> Option<Anomaly> {
    let value = log.places[at].value;
    let (first, last) = log.fates[&value].places?;
    if first == last || last as usize != at {
        return None;
    }
    let (first, last) = (log.places[first as usize], log.places[last as usize]);
    let moved =
        |acked: i64, read_at| Anomaly::Moved { acked: Placed { partition, offset: acked, value }, read_at };
    Some(match (first.is_read, last.is_read) {
        (false, true) => moved(first.offset, last.offset),
        (true, false) => moved(last.offset, first.offset),
        _ => Anomaly::Duplicated { partition, value, offsets: (first.offset, last.offset) },
    })
}

/// What an operation that was done has read must have been written, and committed, by another one.
pub fn read(history: &History, logs: &Logs) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for (by, _, _, reads) in history.iter().filter(|(_, op, ..)| op.outcome == Outcome::Done) {
        for &read in reads {
            match logs.log(read.partition).writer(&read.value) {
                None => anomalies.push(Anomaly::Phantom { read, by }),
                Some(writer) if writer == by => anomalies.push(Anomaly::Uncommitted { read, by }),
                Some(writer) if history.ops()[writer].outcome == Outcome::Refused => {
                    anomalies.push(Anomaly::Aborted { read, by });
                }
                Some(_) => {}
            }
        }
    }
    anomalies
}
