//! Promises of the single voter, and what a start refuses. `simulation` runs several members in bad weather, `members`
//! lets them come and go.

mod members;
mod simulation;

use logspine_protocol::types::TopicId;

use super::*;

/// A node with one of its directories.
pub fn member(node_id: NodeId, directory: u8) -> Member {
    Member { node_id, directory_id: TopicId([directory; 16]), host: format!("broker-{node_id}"), port: 9093 }
}

/// What one member keeps on its imaginary disk.
type Disk = Restored;

fn write(disk: &mut Disk, ready: &Ready) {
    if let Some(image) = &ready.image {
        (disk.snapshot, disk.members) = (image.mark, image.members.clone());
        disk.entries.clear();
    }
    if let Some(from) = ready.truncate_from {
        disk.entries.retain(|entry| entry.index < from);
    }
    disk.entries.extend(ready.entries.iter().cloned());
    if let Some(hard_state) = ready.hard_state {
        // A hint that no disk of ours keeps.
        disk.hard_state = HardState { commit: 0, ..hard_state };
    }
}

/// An empty disk of the only voter.
fn alone(node_id: NodeId) -> (QuorumConfig, Disk) {
    let config = QuorumConfig::single(node_id);
    let members = Members::of_voters(config.initial_voters.clone());
    (config, Disk { members, ..Disk::default() })
}

/// Runs the cycle until nothing is left, as the driver of a lone broker does.
fn drain(quorum: &mut Quorum, disk: &mut Disk) -> Vec<Entry> {
    let mut committed = Vec::new();
    while let Some(ready) = quorum.ready() {
        write(disk, &ready);
        committed.extend(ready.committed);
        committed.extend(quorum.persisted().committed);
    }
    committed
}

fn records(entries: &[Entry]) -> Vec<&[u8]> {
    let mut records = Vec::new();
    for entry in entries {
        if let Payload::Records(batch) = &entry.payload {
            records.push(&**batch);
        }
    }
    records
}

#[test]
fn a_single_voter_leads_without_a_tick_and_commits_in_one_sync() {
    let (config, mut disk) = alone(0);
    let mut quorum = Quorum::start(config, disk.clone()).unwrap();
    assert!(quorum.is_leader());
    let index = quorum.propose(b"topic".to_vec()).unwrap();
    let ready = quorum.ready().expect("term, vote, no-op and the proposal wait for the disk");
    assert!(ready.must_sync);
    assert!(ready.committed.is_empty(), "nothing is committed before the sync");
    assert_eq!(ready.hard_state.map(|h| (h.term, h.vote)), Some((1, Some(0))));
    write(&mut disk, &ready);
    assert!(!quorum.has_begun_reign());
    let committed = quorum.persisted().committed;
    assert_eq!(committed.last().map(|entry| entry.index), Some(index));
    assert_eq!(records(&committed), [b"topic"]);
    assert!(quorum.has_begun_reign());
}

#[test]
fn a_restart_hands_out_every_entry_again() {
    let (config, mut disk) = alone(3);
    let mut quorum = Quorum::start(config.clone(), disk.clone()).unwrap();
    for n in 0..5u8 {
        quorum.propose(vec![n]).unwrap();
    }
    drain(&mut quorum, &mut disk);
    let mut quorum = Quorum::start(config, disk.clone()).unwrap();
    assert_eq!(records(&drain(&mut quorum, &mut disk)), [[0], [1], [2], [3], [4]]);
    assert_eq!(quorum.term(), 2, "each start is a new term, hence a new leader epoch");
}

#[test]
fn after_a_snapshot_only_the_tail_is_kept_and_replayed() {
    let (config, mut disk) = alone(0);
    let mut quorum = Quorum::start(config.clone(), disk.clone()).unwrap();
    for n in 0..5u8 {
        quorum.propose(vec![n]).unwrap();
    }
    drain(&mut quorum, &mut disk);
    quorum.compact(4);
    disk.snapshot = SnapshotMark { index: 4, term: 1 };
    disk.entries.retain(|e| e.index > 4);
    let mut quorum = Quorum::start(config, disk.clone()).unwrap();
    let replayed = drain(&mut quorum, &mut disk);
    assert_eq!(replayed.iter().map(|e| e.index).collect::<Vec<_>>(), [5, 6, 7]);
    assert_eq!(quorum.applied(), SnapshotMark { index: 7, term: 2 });
}

#[test]
fn damaged_state_is_refused_with_words() {
    let start =
        |restored| Quorum::start(QuorumConfig::single(0), restored).map(|_| ()).unwrap_err().to_string();
    let entry = |index, term| Entry { index, term, payload: Payload::TermStart };
    let hard_state = |term, commit| HardState { term, vote: Some(0), commit };
    let entries = vec![entry(1, 1), entry(3, 1)];
    assert_eq!(
        start(Restored { hard_state: hard_state(1, 0), entries, ..Default::default() }),
        "the log has entry 3 where 2 was expected"
    );
    assert_eq!(
        start(Restored { entries: vec![entry(1, 2), entry(2, 1)], ..Default::default() }),
        "entry 2 has term 1, below the term 2 of the entry before it"
    );
    assert_eq!(
        start(Restored { hard_state: hard_state(1, 9), entries: vec![entry(1, 1)], ..Default::default() }),
        "commit index 9 lies beyond the log, which ends at 1"
    );
    let stranger = Members::of_voters(vec![member(0, 9)]);
    let refused = start(Restored { members: stranger, ..Default::default() });
    assert!(refused.contains("restore its meta.properties"), "{refused}");
}

#[test]
fn a_crash_between_the_entries_and_the_vote_of_a_new_term_does_not_stop_the_start() {
    let (config, mut disk) = alone(0);
    let mut quorum = Quorum::start(config.clone(), disk.clone()).unwrap();
    quorum.propose(b"topic".to_vec()).unwrap();
    let ready = quorum.ready().unwrap();
    write(&mut disk, &Ready { hard_state: None, ..ready });
    let mut quorum = Quorum::start(config, disk.clone()).unwrap();
    let committed = drain(&mut quorum, &mut disk);
    assert_eq!(quorum.term(), 2, "term 1 is in the log, so the next one is 2");
    assert_eq!(records(&committed), [b"topic"]);
}

#[test]
#[should_panic(expected = "`propose` between `ready` and `persisted`")]
fn the_cycle_cannot_be_broken() {
    let (config, disk) = alone(0);
    let mut quorum = Quorum::start(config, disk).unwrap();
    quorum.ready();
    let _ = quorum.propose(vec![1]);
}

#[test]
fn messages_survive_the_way_through_bytes_and_others_are_refused() {
    let payloads = [
        Payload::TermStart,
        Payload::Records(b"batch".to_vec()),
        Payload::Members(Members::of_voters(vec![member(1, 1)])),
    ];
    let entries = payloads.into_iter().zip(8..).map(|(payload, index)| Entry { index, term: 3, payload });
    let members = Members::of_voters(vec![member(1, 1)]);
    let image = Image { mark: SnapshotMark { index: 5, term: 2 }, members, bytes: b"state".to_vec() };
    let message = Message {
        index: 7,
        entries: entries.collect(),
        image: Some(image),
        ..simulation::message(MessageKind::Append, 1, 2)
    };
    let bytes = message.encode();
    assert_eq!(Message::decode(&bytes).as_ref(), Ok(&message));
    for len in 0..bytes.len() {
        assert!(Message::decode(&bytes[..len]).is_err(), "cut after {len} bytes");
    }
    assert!(Message::decode(&[2]).unwrap_err().to_string().contains("version of a quorum message 2"));
}
