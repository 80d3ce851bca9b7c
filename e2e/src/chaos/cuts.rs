//! Which packets do not arrive: shapes of cuts, and the rules that drop them and count what they dropped.
//!
//! A cut is a list of directions. Each is enforced where the packets would arrive, so that what leaves is really sent.

use std::io::Write as _;
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};

use super::network::Network;

/// The clients' place in the network; brokers are 1, 2 and so on.
pub const CLIENTS: usize = 0;

/// From where to where nothing passes.
pub type Direction = (usize, usize);

/// Shapes of cuts. Each names the broker at its centre.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// One broker neither hears nor is heard.
    Isolated,
    /// One broker hears nobody, and everybody hears it.
    Deaf,
    /// The other way round.
    Mute,
    /// One broker sees all others, and they see only it. Clients see everybody.
    Bridge,
    /// Each broker hears only the one before it. Clients see everybody.
    Ring,
}

impl Shape {
    pub fn directions(self, broker: usize, brokers: usize) -> Vec<Direction> {
        let others: Vec<usize> = (CLIENTS..=brokers).filter(|other| *other != broker).collect();
        let from = others.iter().map(|other| (broker, *other));
        let to = others.iter().map(|other| (*other, broker));
        let all = || (1..=brokers).flat_map(|from| (1..=brokers).map(move |to| (from, to)));
        match self {
            Shape::Isolated => from.chain(to).collect(),
            Shape::Deaf => to.collect(),
            Shape::Mute => from.collect(),
            Shape::Bridge => {
                all().filter(|(from, to)| from != to && *from != broker && *to != broker).collect()
            }
            Shape::Ring => all().filter(|(from, to)| from != to && from % brokers + 1 != *to).collect(),
        }
    }
}

/// Both ways between all brokers.
pub fn everywhere(brokers: usize) -> Vec<Direction> {
    let all = (1..=brokers).flat_map(|from| (1..=brokers).map(move |to| (from, to)));
    all.filter(|(from, to)| from != to).collect()
}

impl Network {
    /// Drops this part of the packets of these directions, in place of what was dropped before.
    pub fn cut(&self, directions: &[Direction], percent: u32) -> anyhow::Result<()> {
        for (to, place) in self.places.iter().enumerate() {
            let from =
                directions.iter().filter(|direction| direction.1 == to).map(|(from, _)| &self.places[*from]);
            let share =
                if percent < 100 { format!("numgen random mod 100 < {percent}") } else { String::new() };
            let rules: String =
                from.map(|from| format!("ip saddr {} {share} counter drop\n", from.address)).collect();
            let table = format!(
                "table inet cut {{}}\ndelete table inet cut\n\
                 table inet cut {{\nchain input {{\ntype filter hook input priority 0;\n{rules}}}\n}}\n"
            );
            self.nft(place, &["-f", "-"], &table)?;
        }
        Ok(())
    }

    /// How many packets were dropped since the last cut.
    pub fn dropped(&self) -> anyhow::Result<u64> {
        let mut dropped = 0;
        for place in &self.places {
            let listed = self.nft(place, &["list", "ruleset"], "")?;
            let counters = listed.split("counter packets ").skip(1);
            dropped += counters.filter_map(|rest| rest.split(' ').next()?.parse::<u64>().ok()).sum::<u64>();
        }
        Ok(dropped)
    }

    /// Lets everything pass; how many packets had been dropped.
    pub fn heal(&self) -> anyhow::Result<u64> {
        let dropped = self.dropped()?;
        self.cut(&[], 100)?;
        Ok(dropped)
    }

    fn nft(&self, place: &super::network::Place, arguments: &[&str], input: &str) -> anyhow::Result<String> {
        let mut nft = place.command(Command::new("nft").args(arguments));
        let mut nft = nft.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        nft.stdin.take().context("it was asked for")?.write_all(input.as_bytes())?;
        let output = nft.wait_with_output()?;
        ensure!(output.status.success(), "nft: {}\n{input}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shapes_are_what_they_are_called() {
        let of = |shape: Shape| shape.directions(2, 3);
        assert_eq!(of(Shape::Isolated), [(2, 0), (2, 1), (2, 3), (0, 2), (1, 2), (3, 2)]);
        assert_eq!(of(Shape::Deaf), [(0, 2), (1, 2), (3, 2)]);
        assert_eq!(of(Shape::Mute), [(2, 0), (2, 1), (2, 3)]);
        assert_eq!(of(Shape::Bridge), [(1, 3), (3, 1)]);
        assert_eq!(of(Shape::Ring), [(1, 3), (2, 1), (3, 2)]);
        assert_eq!(everywhere(3).len(), 6);
    }
}
