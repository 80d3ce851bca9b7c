//! Transactions that saw each other in a circle (Adya's G1c), also by way of the clock.
//!
//! An operation comes after those whose records it read, and after those that had ended when it began. The clock would
//! need an arrow for each pair, so it has moments of its own: one for each end, in a chain. What is on no circle is
//! peeled off from the front. A circle needs an operation that both wrote and read: without one there is nothing to do.
//! Cycles of writes alone are normal in Kafka, which isolates no writes (G0), and are not looked for.

use super::history::{History, NEVER, Outcome};
use super::logs::Logs;

/// Arrows between nodes: operations first, then moments.
struct Graph {
    /// Sorted by where they begin.
    arrows: Vec<(u32, u32)>,
    nodes: usize,
}

/// The operations of one circle, if there is any.
pub fn find(history: &History, logs: &Logs) -> Option<Vec<usize>> {
    if !history.iter().any(|(_, _, sends, reads)| !sends.is_empty() && !reads.is_empty()) {
        return None;
    }
    let graph = Graph::of(history, logs);
    let circle = graph.circle()?;
    Some(circle.into_iter().filter(|node| *node < history.len()).collect())
}

impl Graph {
    fn of(history: &History, logs: &Logs) -> Graph {
        let mut arrows = Vec::new();
        for (by, _, _, reads) in history.iter().filter(|(_, op, ..)| op.outcome == Outcome::Done) {
            let writers = reads.iter().filter_map(|read| logs.log(read.partition).writer(&read.value));
            arrows.extend(writers.filter(|writer| *writer != by).map(|writer| (writer as u32, by as u32)));
        }
        let nodes = history.len() + moments(history, &mut arrows);
        arrows.sort_unstable();
        arrows.dedup();
        Graph { arrows, nodes }
    }

    fn after(&self, node: usize) -> impl Iterator<Item = usize> {
        let start = self.arrows.partition_point(|(from, _)| (*from as usize) < node);
        self.arrows[start..]
            .iter()
            .take_while(move |(from, _)| *from as usize == node)
            .map(|(_, to)| *to as usize)
    }

    /// Peels off whatever has nothing before it; what is left has something before it for ever.
    fn circle(&self) -> Option<Vec<usize>> {
        let mut before = vec![0_u32; self.nodes];
        self.arrows.iter().for_each(|(_, to)| before[*to as usize] += 1);
        let mut free: Vec<usize> = (0..self.nodes).filter(|node| before[*node] == 0).collect();
        while let Some(node) = free.pop() {
            for next in self.after(node) {
                before[next] -= 1;
                if before[next] == 0 {
                    free.push(next);
                }
            }
        }
        // Backwards from any of them, until one comes again.
        let is_left = |node: usize| before[node] > 0;
        let mut came_from = vec![None; self.nodes];
        let left = self.arrows.iter().filter(|(from, to)| is_left(*from as usize) && is_left(*to as usize));
        left.for_each(|(from, to)| came_from[*to as usize] = Some(*from as usize));
        let mut node = (0..self.nodes).find(|node| is_left(*node))?;
        let mut seen = vec![false; self.nodes];
        while !std::mem::replace(&mut seen[node], true) {
            node = came_from[node]?;
        }
        let steps = std::iter::successors(came_from[node], |at| came_from[*at].filter(|_| *at != node));
        let mut circle: Vec<usize> = steps.collect();
        circle.reverse();
        Some(circle)
    }
}

/// Arrows from each operation to the moment of its end, along the moments, and to what began later; how many moments.
fn moments(history: &History, arrows: &mut Vec<(u32, u32)>) -> usize {
    let ended = history.ops().iter().enumerate().filter(|(_, op)| op.completed_ns != NEVER);
    let mut ends: Vec<(u64, usize)> = ended.map(|(number, op)| (op.completed_ns, number)).collect();
    ends.sort_unstable();
    let moment = |at: usize| (history.len() + at) as u32;
    for (at, (_, op)) in ends.iter().enumerate() {
        arrows.push((*op as u32, moment(at)));
        arrows.extend(at.checked_sub(1).map(|before| (moment(before), moment(at))));
    }
    for (number, op) in history.ops().iter().enumerate() {
        let passed = ends.partition_point(|(end_ns, _)| *end_ns < op.invoked_ns);
        arrows.extend(passed.checked_sub(1).map(|last| (moment(last), number as u32)));
    }
    ends.len()
}
