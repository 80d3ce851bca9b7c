//! The conversations of `testdata/quorum_formation.txt`, and many random ones with crashes, lost disks and slow answers.

use std::collections::{BTreeMap, BTreeSet};

use super::super::election::mix;
use super::super::tests::member;
use super::*;
use crate::scenario;

/// `0a`: node 0 with directory a.
fn parse_node(text: &str) -> Member {
    let (id, directory) = text.split_at(text.len() - 1);
    member(id.parse().expect("a node is a number and a letter"), directory.as_bytes()[0])
}

fn show_node(node: &Member) -> String {
    format!("{}{}", node.node_id, char::from(node.directory_id.0[0]))
}

fn show_nodes(nodes: &[Member]) -> String {
    nodes.iter().map(show_node).collect::<Vec<_>>().join(" ")
}

fn parse_answer(text: &str) -> Option<Introduction> {
    let (node, rest) = text.split_once(' ')?;
    let presence = match rest.strip_prefix("in ").map(|rest| rest.split_once(" of ").expect("in ID of NODES"))
    {
        None => Presence::Blank { cluster_id: node.to_owned() },
        Some((cluster_id, voters)) => {
            let voters = voters.split(' ').map(parse_node).collect();
            Presence::Member { cluster_id: cluster_id.to_owned(), voters }
        }
    };
    Some(Introduction { node: parse_node(node), presence })
}

fn show(decision: Decision) -> String {
    match decision {
        Decision::Wait => "wait".to_owned(),
        Decision::Found { cluster_id, voters } => format!("found {cluster_id} with {}", show_nodes(&voters)),
        Decision::Join { cluster_id, members } => {
            format!("join {cluster_id} through {}", show_nodes(&members))
        }
        Decision::Refuse(sentence) => format!("refuse: {sentence}"),
    }
}

#[test]
fn conversations_go_as_written() {
    let mut last_rounds = BTreeMap::new();
    scenario::check("quorum_formation", |command| {
        let (me, answers) = command.split_once(" hears: ").expect("NODE hears: ANSWERS");
        let now: Vec<_> = answers.split(", ").map(parse_answer).collect();
        let before = last_rounds.insert(me.to_owned(), now.clone()).unwrap_or_default();
        show(decide(&parse_node(me), &before, &now))
    });
}

type Answers = Vec<Option<Introduction>>;
/// `decide`, or a mistake in its place.
type Decide = fn(&Member, &Answers, &Answers) -> Decision;

/// Where a node stands.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Stand {
    Asking {
        before: Answers,
        now: Answers,
        still_to_ask: BTreeSet<usize>,
    },
    /// Its log is open and empty: it votes, and waits for the first entry.
    Joined {
        cluster_id: String,
    },
    /// Its log names the voters.
    Holds {
        cluster_id: String,
    },
}

struct Node {
    member: Member,
    stand: Stand,
}

/// Everything that can happen, and more often than it does.
struct World {
    random: u64,
    decide: Decide,
    nodes: Vec<Node>,
    clusters: BTreeMap<String, Vec<Member>>,
    /// First entries on their way. They arrive late, also after their sender has died.
    entries: Vec<(String, Member)>,
    /// Clusters in which a majority held the log at one moment: something may have been committed.
    committed: BTreeSet<String>,
    /// Directories that are no more.
    lost: Vec<Member>,
}

impl World {
    fn new(seed: u64, size: i32, decide: Decide) -> World {
        let node = |id| Node { member: member(id, b'a'), stand: asking(Vec::new(), size) };
        World {
            random: seed,
            decide,
            nodes: (0..size).map(node).collect(),
            clusters: BTreeMap::new(),
            entries: Vec::new(),
            committed: BTreeSet::new(),
            lost: Vec::new(),
        }
    }

    fn draw(&mut self, below: usize) -> usize {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        (mix(self.random) % below as u64) as usize
    }

    fn introduction(&self, at: usize) -> Introduction {
        let Node { member, stand } = &self.nodes[at];
        let presence = match stand {
            Stand::Holds { cluster_id } => {
                Presence::Member { cluster_id: cluster_id.clone(), voters: self.clusters[cluster_id].clone() }
            }
            _ => Presence::Blank { cluster_id: show_node(member) },
        };
        Introduction { node: member.clone(), presence }
    }

    /// One thing happens to one node.
    fn step(&mut self) -> Result<(), String> {
        let at = self.draw(self.nodes.len());
        match self.draw(100) {
            0..2 => self.lose_disk(at),
            2..5 => self.restart(at),
            5..20 if !self.entries.is_empty() => {
                let picked = self.draw(self.entries.len());
                self.receive_entry(picked);
            }
            20..30 => self.send_entry(at),
            _ => {
                let Stand::Asking { still_to_ask, .. } = &self.nodes[at].stand else { return Ok(()) };
                let left = Vec::from_iter(still_to_ask.iter().copied());
                let (peer, is_heard) = (left[self.draw(left.len())], self.draw(20) > 0);
                self.ask(at, peer, is_heard)?;
            }
        }
        self.second_cluster().map_or(Ok(()), Err)
    }

    /// One answer of the round comes in; after the last the node decides.
    fn ask(&mut self, at: usize, peer: usize, is_heard: bool) -> Result<(), String> {
        let answer = self.introduction(peer);
        let size = self.nodes.len() as i32;
        let Node { member, stand } = &mut self.nodes[at];
        let Stand::Asking { before, now, still_to_ask } = stand else { return Ok(()) };
        now[peer] = Some(answer).filter(|_| is_heard);
        still_to_ask.remove(&peer);
        if !still_to_ask.is_empty() {
            return Ok(());
        }
        match (self.decide)(member, before, now) {
            Decision::Wait | Decision::Refuse(_) => *stand = asking(now.clone(), size),
            Decision::Join { cluster_id, .. } => *stand = Stand::Joined { cluster_id },
            Decision::Found { cluster_id, voters } => {
                *stand = Stand::Holds { cluster_id: cluster_id.clone() };
                let sets = [Some(voters.clone()), self.clusters.insert(cluster_id.clone(), voters)];
                if let [Some(one), Some(other)] = &sets
                    && one != other
                {
                    return Err(format!("{cluster_id} of {} and of {}", show_nodes(other), show_nodes(one)));
                }
            }
        }
        Ok(())
    }

    fn send_entry(&mut self, at: usize) {
        let Stand::Holds { cluster_id } = &self.nodes[at].stand else { return };
        let voters = self.clusters[cluster_id].iter();
        self.entries.extend(voters.map(|voter| (cluster_id.clone(), voter.clone())));
        self.entries.truncate(100);
    }

    fn receive_entry(&mut self, picked: usize) {
        let (cluster_id, voter) = self.entries.swap_remove(picked);
        let node = &mut self.nodes[voter.node_id as usize];
        if node.member == voter && node.stand == (Stand::Joined { cluster_id: cluster_id.clone() }) {
            node.stand = Stand::Holds { cluster_id };
        }
    }

    fn restart(&mut self, at: usize) {
        let size = self.nodes.len() as i32;
        let stand = &mut self.nodes[at].stand;
        if !matches!(stand, Stand::Holds { .. }) {
            *stand = asking(Vec::new(), size);
        }
    }

    fn lose_disk(&mut self, at: usize) {
        let size = self.nodes.len() as i32;
        let Node { member, stand } = &mut self.nodes[at];
        self.lost.push(member.clone());
        member.directory_id.0[0] += 1;
        *stand = asking(Vec::new(), size);
    }

    /// Who holds the log of a cluster as one of its voters.
    fn holders(&self, cluster_id: &str) -> usize {
        let holds = |voter: &&Member| {
            let node = &self.nodes[voter.node_id as usize];
            node.member == **voter && node.stand == (Stand::Holds { cluster_id: cluster_id.to_owned() })
        };
        self.clusters[cluster_id].iter().filter(holds).count()
    }

    /// The second cluster that commits something while a majority of the first still has its disks.
    fn second_cluster(&mut self) -> Option<String> {
        let majority = self.nodes.len() / 2 + 1;
        for (cluster_id, voters) in &self.clusters {
            if self.committed.contains(cluster_id) || self.holders(cluster_id) < majority {
                continue;
            }
            let is_there = |other: &&String| {
                let voters = &self.clusters[*other];
                voters.iter().filter(|voter| self.lost.contains(voter)).count() < majority
            };
            if let Some(first) = self.committed.iter().find(is_there) {
                return Some(format!("{first} committed, and now {cluster_id} of {}", show_nodes(voters)));
            }
            self.committed.insert(cluster_id.clone());
            break;
        }
        None
    }
}

fn asking(before: Answers, size: i32) -> Stand {
    let size = size as usize;
    Stand::Asking { before, now: vec![None; size], still_to_ask: (0..size).collect() }
}

/// How many clusters began to work in the life of this seed, or how one too many did.
fn live(seed: u64, size: i32, decide: Decide) -> Result<usize, String> {
    let mut world = World::new(seed, size, decide);
    for _ in 0..300 {
        world.step().map_err(|words| format!("seed {seed}, {size} nodes: {words}"))?;
    }
    Ok(world.committed.len())
}

#[test]
fn one_set_of_peers_never_becomes_two_clusters() {
    let mut formed = 0;
    for seed in 0..10_000 {
        formed += live(seed, 3, |me, before, now| decide(me, before, now)).unwrap();
        formed += live(seed, 5, |me, before, now| decide(me, before, now)).unwrap();
    }
    assert!(formed > 10_000, "only {formed} clusters formed");
}

#[test]
fn only_one_may_found() {
    let everybody_founds: Decide = |_, before, now| {
        let founder = now.iter().flatten().map(|answer| &answer.node).min_by_key(|node| node.node_id);
        founder.map_or(Decision::Wait, |founder| decide(founder, before, now))
    };
    let caught = live(11, 5, everybody_founds).unwrap_err();
    assert_eq!(caught, "seed 11, 5 nodes: 0b of 0b 1a 2a 3a 4a and of 0b 1b 2a 3a 4a");
}

/// Why the founder asks twice: an answer may be true no more when the last one of its round comes.
fn a_founder_that_dies(decide: Decide) -> Result<(), String> {
    let mut world = World::new(0, 5, decide);
    let round =
        |world: &mut World, at, peers: &[usize]| peers.iter().try_for_each(|peer| world.ask(at, *peer, true));
    round(&mut world, 0, &[0, 1, 2, 3, 4, 0, 1, 2, 3, 4])?;
    (1..4).try_for_each(|at| round(&mut world, at, &[0, 1, 2, 3, 4]))?;
    world.send_entry(0);
    world.lose_disk(0);
    // Its successor hears from all but node 3 that they are blank. Then the late entry comes, and three of five go on.
    round(&mut world, 0, &[0, 1, 2, 4])?;
    while !world.entries.is_empty() {
        world.receive_entry(0);
    }
    assert_eq!(world.second_cluster(), None);
    assert!(world.committed.contains("0a"));
    // Node 3 loses its disk and says, truly, that it is blank. Nodes 0, 3 and 4 are three of five, too; they do not hear
    // from the others.
    world.lose_disk(3);
    round(&mut world, 0, &[3])?;
    for (at, peer) in [3, 4].into_iter().flat_map(|at| (0..5).map(move |peer| (at, peer))) {
        world.ask(at, peer, peer == 0)?;
    }
    world.send_entry(0);
    while !world.entries.is_empty() {
        world.receive_entry(0);
    }
    world.second_cluster().map_or(Ok(()), Err)
}

#[test]
fn one_round_of_answers_is_not_enough() {
    assert_eq!(a_founder_that_dies(|me, before, now| decide(me, before, now)), Ok(()));
    let one_round: Decide = |me, _, now| decide(me, now, now);
    assert_eq!(a_founder_that_dies(one_round).unwrap_err(), "0a committed, and now 0b of 0b 1a 2a 3b 4a");
}
