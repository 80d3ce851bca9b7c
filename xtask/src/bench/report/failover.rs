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

const CLIENTS: [&str; 3] = ["java", "librdkafka", "franz-go"];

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
         Three brokers, three replicas, `min.insync.replicas=2`, acks=all, on a file system in memory. Seconds in which some \
         partition acknowledged nothing, median and 99th percentile: to anybody (one producer gives a broker up after a \
         second), and to each stock producer at its default settings, whose own pauses count. Errors are those that reached an \
         application. `cargo xtask chaos --clusters 1 --only FAULT`, and the same with `--peer kafka`; all other faults: \
         [reliability](../reliability/chaos.md).\n\n\
         | fault | | times | anybody | {} | errors |\n| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: |\n",
        CLIENTS.join(" | ")
    );
    for kind in kinds {
        for (name, struck) in [("Logspine", ours), (&format!("Kafka {}", kafka::VERSION), kafkas)] {
            let of_kind: Vec<_> = struck.iter().filter(|one| one.fault == kind).collect();
            let _ = writeln!(text, "| {kind} | {name} | {} |", cells(&of_kind));
        }
    }
    text + "\n"
}

/// How often, seconds of silence, errors.
fn cells(struck: &[&Struck]) -> String {
    let anybody = seconds(struck.iter().map(|one| one.silence_ms));
    let of =
        |client| seconds(struck.iter().filter_map(move |one| one.silence_ms_by_client.get(client).copied()));
    let errors: u32 = struck.iter().map(|one| one.client_errors).sum();
    format!("{} | {anybody} | {} | {errors}", struck.len(), CLIENTS.map(of).join(" | "))
}

fn seconds(silences_ms: impl Iterator<Item = u64> + Clone) -> String {
    let at = |share| percentile(silences_ms.clone(), share).map(|ms| ms as f64 / 1000.0);
    at(0.5).zip(at(0.99)).map_or("-".to_owned(), |(median, most)| format!("{median:.2}, {most:.2}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn struck(fault: &str, silence_ms: u64) -> Struck {
        let fault = fault.to_owned();
        Struck {
            fault,
            silence_ms,
            silence_ms_by_client: [("java".to_owned(), 2 * silence_ms)].into(),
            ..Struck::default()
        }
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
        assert!(section(&faults).contains("| kill | Logspine | 2 | 0.80, 1.20 | 1.60, 2.40 | - | - | 0 |\n"));
        assert!(section(&faults).ends_with(" | 0 | - | - | - | - | 0 |\n\n"));
        assert_eq!(section(&Faults::new()), "");
    }
}
