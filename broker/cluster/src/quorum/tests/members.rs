//! Members that come, go, lose their disks, and leaders that do.

use super::simulation::{Simulation, Weather, message};
use super::*;

/// A cluster of three with a leader, and that leader.
fn three(seed: u64) -> (Simulation, NodeId) {
    let mut simulation = Simulation::new(seed, 3);
    simulation.run(30);
    let leader = simulation.leader().expect("good weather");
    (simulation, leader)
}

#[test]
fn a_voter_alone_grows_to_three_and_keeps_every_entry() {
    let mut simulation = Simulation::new(1, 1);
    // As a single voter begins a log: nothing in it names members.
    let disk = &mut simulation.nodes.get_mut(&0).unwrap().disk;
    *disk = Disk { members: Members::of_voters(vec![member(0, 1)]), ..Disk::default() };
    simulation.run(20);
    let before = simulation.agreed.len();
    assert!(before >= 20);
    simulation.add(1);
    simulation.add(2);
    simulation.run(30);
    assert_eq!(simulation.quorum(0).members().to_string(), "voters 0 1 2");
    assert!(simulation.nodes[&2].applied.len() > before);
    simulation.heal();
}

#[test]
fn members_change_in_any_weather() {
    for seed in 1..=20 {
        eprintln!("seed {seed}");
        let mut simulation = Simulation::new(seed, 3);
        simulation.weather = Weather { lost_disks: 5, ..Weather::bad() };
        simulation.run(300);
        simulation.add(3);
        simulation.nodes.get_mut(&3).unwrap().wants_a_vote = seed % 2 == 0;
        simulation.run(300);
        simulation.heal();
        let leader = simulation.leader().unwrap();
        let voters = if seed % 2 == 0 { "voters 0 1 2 3" } else { "voters 0 1 2, learners 3" };
        assert_eq!(simulation.quorum(leader).members().to_string(), voters, "seed {seed}");
    }
}

#[test]
fn when_the_leader_is_gone_nobody_waits_for_a_timeout() {
    for seed in 0..10 {
        let (mut simulation, old) = three(seed);
        simulation.nodes.remove(&old);
        let others = Vec::from_iter(simulation.nodes.keys().copied());
        others.iter().for_each(|node_id| simulation.quorum(*node_id).leader_is_gone());
        simulation.run(3);
        assert!(simulation.leader().is_some(), "seed {seed}");
    }
}

#[test]
fn who_is_wrong_about_the_leader_does_no_harm() {
    let (mut simulation, leader) = three(3);
    let follower = (leader + 1) % 3;
    let before = simulation.agreed.len();
    simulation.quorum(follower).leader_is_gone();
    simulation.run(30);
    assert_eq!(simulation.leaders.len(), 1, "its voters still hear from it");
    assert!(simulation.agreed.len() >= before + 28);
}

#[test]
fn leadership_is_handed_over_without_an_election_timeout() {
    let (mut simulation, old) = three(5);
    let heir = (old + 1) % 3;
    simulation.quorum(old).transfer_leadership(heir);
    assert_eq!(simulation.quorum(old).propose(vec![1]), Err(ProposeError::Leaving { to: heir }));
    simulation.run(1);
    assert_eq!(simulation.leader(), Some(heir));
    simulation.heal();
}

/// KAFKA-14077: an entry is committed on two of three; one of them loses its disk, the other is away. The third, which
/// lacks the entry, must not become leader by the vote of a node that has forgotten it.
#[test]
fn a_voter_that_lost_its_disk_does_not_help_to_elect_a_leader() {
    let (mut simulation, leader) = three(11);
    let (forgetful, behind) = ((leader + 1) % 3, (leader + 2) % 3);
    simulation.weather.cuts = [(leader, behind), (forgetful, behind)].into();
    simulation.run(5);
    let agreed = simulation.agreed.len();
    let held = simulation.nodes[&behind].applied.len();
    assert!(held < agreed, "the third lacks committed entries");

    let node = simulation.nodes.get_mut(&forgetful).unwrap();
    node.member = member(forgetful, 2);
    (node.disk, node.quorum) = (Disk::default(), None);
    let away = simulation.nodes.remove(&leader).unwrap();
    simulation.weather.cuts.clear();
    simulation.run(100);
    assert_eq!(simulation.leader(), None, "two of three are there, and only one of them is a voter");

    simulation.nodes.insert(leader, away);
    simulation.heal();
    let leader = simulation.leader().unwrap();
    let members = simulation.quorum(leader).members().clone();
    assert_eq!(members.to_string(), "voters 0 1 2");
    assert_eq!(members.get(forgetful), Some(&member(forgetful, 2)));
}

/// Two of three decide. Where one has just lost its disk, the other two are all there are, and none of them may go.
#[test]
fn nobody_is_let_go_while_another_has_lost_its_disk() {
    for seed in 0..10 {
        let (mut simulation, leader) = three(seed);
        let (forgetful, leaving) = ((leader + 1) % 3, (leader + 2) % 3);
        let node = simulation.nodes.get_mut(&forgetful).unwrap();
        node.member = member(forgetful, 2);
        (node.disk, node.quorum) = (Disk::default(), None);
        simulation.quorum(leader).demote(leaving).unwrap();
        simulation.heal();
        let leader = simulation.leader().unwrap();
        let members = simulation.quorum(leader).members().clone();
        assert_eq!(members.get(forgetful), Some(&member(forgetful, 2)), "seed {seed}");
        assert!(members.is_voter(forgetful) && !members.is_voter(leaving), "seed {seed}: {members}");
    }
}

#[test]
fn only_members_with_their_own_directory_count() {
    let (mut simulation, leader) = three(2);
    let (follower, term) = ((leader + 1) % 3, simulation.quorum(leader).term());
    let quorum = simulation.quorum(leader);
    let answer = |from| Message { term, ..message(MessageKind::AppendResponse, from, leader) };
    assert_eq!(quorum.step(answer(follower)), Ok(()));
    assert_eq!(quorum.step(answer(9)), Err(StepError::UnknownPeer { from: 9 }));
    let (known, found) = (TopicId([1; 16]), TopicId([2; 16]));
    assert_eq!(
        quorum.step(Message { from_directory: found, ..answer(follower) }),
        Err(StepError::AnotherDirectory { from: follower, known, found })
    );
    let request = message(MessageKind::Heartbeat, follower, leader);
    let refused = quorum.step(Message { to_directory: found, ..request.clone() });
    assert!(matches!(refused, Err(StepError::Misdirected { .. })));
    let refused = quorum.step(Message { cluster_id: "other".to_owned(), ..request }).unwrap_err();
    assert_eq!(refused.to_string(), "the message is from cluster other, this is cluster simulated");
}

#[test]
fn what_cannot_be_true_is_refused_and_not_believed() {
    let (mut simulation, leader) = three(4);
    let follower = (leader + 1) % 3;
    let (term, last) = (simulation.quorum(leader).term(), simulation.quorum(leader).last_index());
    let answer = Message { term, index: last + 9, ..message(MessageKind::AppendResponse, follower, leader) };
    assert!(matches!(simulation.quorum(leader).step(answer), Err(StepError::Impossible { .. })));
    let request = |kind| Message { term, ..message(kind, leader, follower) };
    let quorum = simulation.quorum(follower);
    let heartbeat = Message { commit: last + 9, ..request(MessageKind::Heartbeat) };
    assert_eq!(quorum.step(heartbeat), Err(StepError::Forgotten { from: leader, index: last + 9 }));
    let append = Message { index: 2, log_term: term + 1, term: term + 1, ..request(MessageKind::Append) };
    assert!(matches!(quorum.step(append), Err(StepError::Impossible { .. })));
    assert!(matches!(quorum.step(request(MessageKind::Snapshot)), Err(StepError::Impossible { .. })));
}

#[test]
fn a_stale_rejection_does_not_pull_the_leader_below_what_matched() {
    let (mut simulation, leader) = three(7);
    let quorum = simulation.quorum(leader);
    let follower = (leader + 1) % 3;
    let (term, index) = (quorum.term(), quorum.matched(follower));
    let stale = Message {
        term,
        index,
        reject: true,
        reject_hint: 1,
        ..message(MessageKind::AppendResponse, follower, leader)
    };
    quorum.step(stale).unwrap();
    let progress = quorum.node.raft.prs().get(convert::to_raft_id(follower)).unwrap();
    assert!(progress.next_idx > progress.matched);
}
