//! The picture of a campaign: each fault a dot, by kind, on a logarithmic scale of seconds.

use crate::bench::report::svg::{AIM, Anchor, FAINT, GRID, INK, KAFKA, OURS, Scale, Svg};
use crate::crash::strikes::Struck;

const WIDTH: f64 = 860.0;
/// Where the names of the faults end and the scale begins.
const LEFT: f64 = 170.0;
const RIGHT: f64 = 830.0;
const TOP: f64 = 84.0;
/// Of one of the three lanes of a kind.
const LANE: f64 = 11.0;

/// What is drawn of each fault.
type Time = (fn(&Struck) -> u64, &'static str, &'static str);

const TIMES: [Time; 3] = [
    (|struck| struck.silence_ms, KAFKA, "a partition acknowledged nothing"),
    (|struck| struck.acked_again_ms, OURS, "from healing: every partition acknowledges"),
    (|struck| struck.whole_again_ms, AIM, "from healing: all replicas in sync"),
];

pub fn draw(title: &str, struck: &[Struck]) -> String {
    let mut kinds: Vec<&str> = struck.iter().map(|struck| struck.fault.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let height = LANE * (TIMES.len() as f64 + 1.0);
    let bottom = TOP + height * kinds.len() as f64;
    let mut svg = Svg::new(WIDTH, bottom + 56.0);
    svg.text(24.0, 32.0, 18.0, Anchor::Start, INK, &format!("{title}: {} faults", struck.len()));
    let mut x = 24.0;
    for (_, colour, words) in TIMES {
        svg.rect(x, 48.0, 12.0, 12.0, colour);
        svg.text(x + 18.0, 58.5, 13.0, Anchor::Start, INK, words);
        x += 36.0 + 6.4 * words.len() as f64;
    }
    let seconds = |ms: u64| ms.max(10) as f64 / 1000.0;
    let all: Vec<f64> = struck.iter().flat_map(|one| TIMES.map(|(time, ..)| seconds(time(one)))).collect();
    let scale = Scale::logarithmic(&all, LEFT, RIGHT);
    for tick in scale.ticks() {
        svg.line((scale.at(tick), TOP - 6.0), (scale.at(tick), bottom), GRID, 1.0);
        svg.text(scale.at(tick), bottom + 18.0, 12.0, Anchor::Middle, FAINT, &tick.to_string());
    }
    svg.text((LEFT + RIGHT) / 2.0, bottom + 42.0, 13.0, Anchor::Middle, INK, "seconds (logarithmic)");
    for (row, kind) in kinds.iter().enumerate() {
        let y = TOP + height * row as f64;
        svg.text(LEFT - 12.0, y + height / 2.0 + 2.0, 13.0, Anchor::End, INK, kind);
        for (lane, (time, colour, _)) in TIMES.iter().enumerate() {
            for one in struck.iter().filter(|one| one.fault == *kind) {
                svg.dot(scale.at(seconds(time(one))), y + LANE * (lane as f64 + 0.5), 2.5, colour);
            }
        }
    }
    svg.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fault_is_three_dots_in_the_row_of_its_kind() {
        let struck = |fault: &str| Struck {
            fault: fault.to_owned(),
            was_controller: false,
            silence_ms: 9_000,
            acked_again_ms: 0,
            whole_again_ms: 700,
            ..Struck::default()
        };
        let svg = draw("chaos", &[struck("kill"), struck("kill"), struck("pause")]);
        assert_eq!(svg.matches("<circle").count(), 9);
        assert_eq!((svg.matches(">kill<").count(), svg.matches(">pause<").count()), (1, 1));
    }
}
