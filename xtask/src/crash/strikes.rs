//! What each fault of a cluster cost, as the chaos tests print it: one line `STRUCK {...}` a fault.

use std::collections::BTreeMap;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

/// One fault that bit.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Struck {
    pub fault: String,
    /// Whether the active controller was struck.
    pub was_controller: bool,
    /// The longest time that a partition acknowledged nothing.
    pub silence_ms: u64,
    /// The same as each producer saw it, its own time-outs included.
    pub silence_ms_by_client: BTreeMap<String, u64>,
    /// Errors that reached an application meanwhile.
    pub client_errors: u32,
    /// From healing until every partition had acknowledged again, and until every replica was in sync.
    pub acked_again_ms: u64,
    pub whole_again_ms: u64,
}

/// The faults that a test printed, wherever nextest indents them.
pub fn read(output: &str) -> anyhow::Result<Vec<Struck>> {
    let lines = output.lines().filter_map(|line| line.trim_start().strip_prefix("STRUCK "));
    lines.map(|json| serde_json::from_str(json).with_context(|| format!("a test printed {json}"))).collect()
}

/// The value below which this share of them lies: the nearest one that was measured.
pub fn percentile(values: impl IntoIterator<Item = u64>, share: f64) -> Option<u64> {
    let mut values: Vec<u64> = values.into_iter().collect();
    values.sort_unstable();
    let rank = (values.len() as f64 * share).ceil() as usize;
    values.get(rank.max(1) - 1).copied()
}

/// In words, for the ledger; empty where nothing was timed.
pub fn times(struck: &[Struck]) -> String {
    let again = |share| percentile(struck.iter().map(|struck| struck.acked_again_ms), share);
    let whole = |share| percentile(struck.iter().map(|struck| struck.whole_again_ms), share);
    match (again(0.5), again(1.0), whole(0.5), whole(1.0)) {
        (Some(again), Some(again_most), Some(whole), Some(whole_most)) => format!(
            "; every partition acknowledges {again} ms after healing (at most {again_most}), \
             all replicas are in sync after {whole} ms (at most {whole_most})"
        ),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_are_read_wherever_they_are_printed() {
        let line = r#"STRUCK {"fault":"kill","proof":"gone","was_controller":true,"silence_ms":9,"silence_ms_by_client":{},"client_errors":0,"acked_again_ms":8,"whole_again_ms":7}"#;
        let struck = read(&format!("x\n    {line}\n{line}\ny")).unwrap();
        assert_eq!((struck.len(), struck[0].fault.as_str(), struck[0].silence_ms), (2, "kill", 9));
        assert!(read("STRUCK {}").is_err());
        assert!(
            times(&struck).contains("8 ms after healing (at most 8), all replicas are in sync after 7 ms")
        );
        assert_eq!(times(&[]), "");
    }

    #[test]
    fn a_percentile_is_one_of_the_values() {
        assert_eq!(percentile([5, 1, 3], 0.5), Some(3));
        assert_eq!(percentile(1..=100, 0.99), Some(99));
        assert_eq!(percentile([7], 0.99), Some(7));
        assert_eq!(percentile([], 0.5), None);
    }
}
