//! What the death of a leader and other faults cost clients of three brokers, beside three Kafka nodes.
//!
//! Invariant: a kind of fault is replaced as a whole, so a table never mixes two campaigns of one kind. Written by
//! `cargo xtask chaos`, read by the report.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::PathBuf;

use crate::bench::contender::Contender;
use crate::cache::checkout;
use crate::crash::strikes::{Struck, percentile};
use crate::kafka;

/// Every fault that counts, by whom it struck.
pub type Faults = BTreeMap<Contender, Vec<Struck>>;

fn path() -> PathBuf {
    checkout().join("docs/benchmarks/results/failover.json")
}

pub fn read() -> anyhow::Result<Faults> {
    match std::fs::read(path()) {
        Ok(json) => Ok(serde_json::from_slice(&json)?),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Faults::new()),
        Err(error) => Err(error.into()),
    }
}

/// Keeps what a campaign has measured, in place of what was known about these kinds of faults.
pub fn keep(contender: Contender, struck: &[Struck]) -> anyhow::Result<()> {
    let mut faults = read()?;
    replace(faults.entry(contender).or_default(), struck);
    std::fs::write(path(), serde_json::to_string_pretty(&faults)? + "\n")?;
    Ok(())
}

fn replace(known: &mut Vec<Struck>, struck: &[Struck]) {
    known.retain(|one| struck.iter().all(|new| new.fault != one.fault));
    known.extend_from_slice(struck);
    known.sort_by(|left, right| left.fault.cmp(&right.fault));
}

/// The section of the page; empty before anything was measured.
pub fn section(faults: &Faults) -> String {
    let of = |contender| faults.get(&contender).map_or(&[][..], Vec::as_slice);
    let (ours, kafkas) = (of(Contender::Logspine), of(Contender::Kafka));
    let mut kinds: Vec<&str> = ours.iter().chain(kafkas).map(|struck| struck.fault.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    if kinds.is_empty() {
        return String::new();
    }
    let mut text = format!(
        "## Faults of a cluster\n\n\
         Three brokers, three replicas, `min.insync.replicas=2`, acks=all, stock clients, one of which gives a broker \
         up after a second: for how long some partition acknowledged nothing, median and 99th percentile. \
         `cargo xtask chaos`, and the same with `--peer kafka`.\n\n\
         | fault | Logspine | times | Kafka {} | times |\n| --- | ---: | ---: | ---: | ---: |\n",
        kafka::VERSION
    );
    for kind in kinds {
        let (ours, kafkas) = (silence(ours, kind), silence(kafkas, kind));
        let _ = writeln!(text, "| {kind} | {ours} | {kafkas} |");
    }
    text + "\n"
}

/// Two cells of the table: seconds of silence, and how often this was measured.
fn silence(struck: &[Struck], kind: &str) -> String {
    let of_kind = || struck.iter().filter(|one| one.fault == kind).map(|one| one.silence_ms);
    let seconds = |share| percentile(of_kind(), share).map(|ms| ms as f64 / 1000.0);
    match seconds(0.5).zip(seconds(0.99)) {
        Some((median, most)) => format!("{median:.2} s, {most:.2} s | {}", of_kind().count()),
        None => "- | 0".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn struck(fault: &str, silence_ms: u64) -> Struck {
        let fault = fault.to_owned();
        Struck { fault, was_controller: false, silence_ms, acked_again_ms: 0, whole_again_ms: 0 }
    }

    #[test]
    fn a_new_campaign_replaces_its_kinds_and_no_others() {
        let mut known = vec![struck("kill", 1), struck("kill", 2), struck("pause", 3)];
        replace(&mut known, &[struck("kill", 9)]);
        assert_eq!(known, [struck("kill", 9), struck("pause", 3)]);
    }

    #[test]
    fn a_kind_that_one_of_them_was_spared_is_shown_as_such() {
        let faults = Faults::from([(Contender::Logspine, vec![struck("kill", 1200), struck("kill", 800)])]);
        assert!(section(&faults).ends_with("| kill | 0.80 s, 1.20 s | 2 | - | 0 |\n\n"));
        assert_eq!(section(&Faults::new()), "");
    }
}
