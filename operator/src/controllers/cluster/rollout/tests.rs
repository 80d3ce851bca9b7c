//! Who may restart when: tables, and the stories of a roll told pass by pass.

use super::*;
use crate::brokers::{ActualBroker, ActualPartition};

fn broker(state: BrokerState) -> Broker {
    Broker {
        id: 0,
        pod: "events-main-0".into(),
        uid: "old".into(),
        terminating: false,
        ready: state == BrokerState::Running,
        state,
        stuck: None,
        restart_needed: Some("image changes".into()),
    }
}

fn record() -> Restart {
    Restart {
        broker: 0,
        pod: "events-main-0".into(),
        pod_uid: "old".into(),
        reason: "image changes".into(),
        blocked_by: None,
    }
}

/// The decision about a cluster of one.
fn decide_single(current: Option<&Restart>, brokers: &[Broker]) -> Decision {
    let view = View {
        brokers,
        is_single: true,
        cluster: None,
        topics: None,
        accept_unavailable: false,
        has_served: true,
    };
    decide(current, &view)
}

#[test]
fn a_restart_is_recorded_then_done_then_finished() {
    let mut now = broker(BrokerState::Running);
    assert_eq!(decide_single(None, std::slice::from_ref(&now)), Decision::Begin(record()));
    assert_eq!(decide_single(Some(&record()), std::slice::from_ref(&now)), Decision::Delete(record()));
    now.terminating = true;
    assert_eq!(decide_single(Some(&record()), std::slice::from_ref(&now)), Decision::Wait(record()));
    assert_eq!(decide_single(Some(&record()), &[]), Decision::Wait(record()));
    let mut new = Broker { uid: "new".into(), restart_needed: None, ..broker(BrokerState::Recovering) };
    assert_eq!(decide_single(Some(&record()), std::slice::from_ref(&new)), Decision::Wait(record()));
    new.state = BrokerState::Running;
    new.ready = true;
    assert_eq!(decide_single(Some(&record()), std::slice::from_ref(&new)), Decision::Finish(record()));
    assert_eq!(decide_single(None, &[new]), Decision::Nothing);
}

#[test]
fn only_a_running_or_a_stuck_broker_may_go() {
    use BrokerState::*;
    for (state, may_go) in [
        (Running, true),
        (CatchingUp, true),
        (Failing, true),
        (Recovering, false),
        (Starting, false),
        (Pending, false),
        (Stopping, false),
        (Missing, false),
        (Unreachable, false),
    ] {
        let begun = matches!(decide_single(None, &[broker(state)]), Decision::Begin(_));
        assert_eq!(begun, may_go, "{state:?}");
        let deleted = matches!(decide_single(Some(&record()), &[broker(state)]), Decision::Delete(_));
        assert_eq!(deleted, may_go, "{state:?}: the gate is asked again right before the deletion");
    }
    let stuck = Broker { stuck: Some("ErrImagePull".into()), ..broker(Pending) };
    assert!(matches!(decide_single(None, &[stuck]), Decision::Begin(_)));
}

#[test]
fn a_blocked_restart_says_why() {
    let Decision::Blocked(words) = decide_single(None, &[broker(BrokerState::Recovering)]) else {
        panic!("not blocked")
    };
    assert!(words.contains("broker 0") && words.contains("recovering"), "{words}");
}

#[test]
fn a_new_pod_that_cannot_start_blocks_the_restart_and_a_corrected_spec_cures_it() {
    let new = Broker {
        uid: "new".into(),
        stuck: Some("ErrImagePull".into()),
        restart_needed: None,
        ..broker(BrokerState::Failing)
    };
    let Decision::Wait(waiting) = decide_single(Some(&record()), std::slice::from_ref(&new)) else {
        panic!("not waiting")
    };
    assert!(waiting.blocked_by.unwrap().contains("ErrImagePull"));
    let corrected = Broker { restart_needed: Some("image changes again".into()), ..new };
    let Decision::Begin(next) = decide_single(Some(&record()), &[corrected]) else { panic!("not begun") };
    assert_eq!((next.pod_uid.as_str(), next.reason.as_str()), ("new", "image changes again"));
}

#[test]
fn a_restart_that_is_no_longer_needed_is_cancelled() {
    let reverted = Broker { restart_needed: None, ..broker(BrokerState::Running) };
    assert_eq!(decide_single(Some(&record()), &[reverted]), Decision::Cancel);
}

/// Three brokers that all need a restart, broker 1 the active controller, and a topic on all of them.
struct Three {
    brokers: Vec<Broker>,
    cluster: Option<ActualCluster>,
    topics: Vec<Placement>,
    has_served: bool,
}

impl Three {
    fn new() -> Three {
        let one = |id: i32| Broker {
            id,
            pod: format!("events-main-{id}"),
            uid: format!("old-{id}"),
            ..broker(BrokerState::Running)
        };
        let registered = |id| ActualBroker { id, ..ActualBroker::default() };
        let cluster = ActualCluster {
            cluster_id: "id".into(),
            controller_id: Some(1),
            brokers: (0..3).map(registered).collect(),
        };
        let partition = ActualPartition { leader: Some(0), replicas: vec![0, 1, 2], in_sync: vec![0, 1, 2] };
        let orders = Placement { topic: "orders".into(), min_in_sync: 2, partitions: vec![partition] };
        Three {
            brokers: (0..3).map(one).collect(),
            cluster: Some(cluster),
            topics: vec![orders],
            has_served: true,
        }
    }

    fn decide(&self, current: Option<&Restart>) -> Decision {
        let view = View {
            brokers: &self.brokers,
            is_single: false,
            cluster: self.cluster.as_ref(),
            topics: Some(&self.topics),
            accept_unavailable: false,
            has_served: self.has_served,
        };
        decide(current, &view)
    }

    /// The broker is back with what was wanted.
    fn replaced(&mut self, id: usize) {
        self.brokers[id].uid = format!("new-{id}");
        self.brokers[id].restart_needed = None;
    }
}

#[test]
fn three_restart_one_by_one_and_the_active_controller_last() {
    let mut three = Three::new();
    let mut order = Vec::new();
    for _ in 0..3 {
        let Decision::Begin(restart) = three.decide(None) else { panic!("{:?}", three.decide(None)) };
        assert!(matches!(three.decide(Some(&restart)), Decision::Delete(_)));
        let id = usize::try_from(restart.broker).unwrap();
        three.replaced(id);
        three.brokers[id].ready = false;
        assert!(matches!(three.decide(Some(&restart)), Decision::Wait(_)), "not before it is back");
        three.brokers[id].ready = true;
        assert!(matches!(three.decide(Some(&restart)), Decision::Finish(_)));
        order.push(restart.broker);
    }
    assert_eq!(order, [0, 2, 1]);
    assert_eq!(three.decide(None), Decision::Nothing);
}

#[test]
fn the_next_one_waits_for_replicas_and_leaders_of_the_last() {
    let mut three = Three::new();
    let Decision::Begin(restart) = three.decide(None) else { panic!("not begun") };
    three.replaced(0);
    three.topics[0].partitions[0] =
        ActualPartition { leader: Some(1), replicas: vec![0, 1, 2], in_sync: vec![1, 2] };
    assert!(matches!(three.decide(Some(&restart)), Decision::Wait(_)));
    three.topics[0].partitions[0].in_sync = vec![0, 1, 2];
    let Decision::LeadAgain(_, elsewhere) = three.decide(Some(&restart)) else { panic!("leaders stay away") };
    assert_eq!(elsewhere, [("orders".to_owned(), 0)]);
    three.topics[0].partitions[0].leader = Some(0);
    assert!(matches!(three.decide(Some(&restart)), Decision::Finish(_)));
}

#[test]
fn nobody_goes_while_another_is_away_or_nobody_answers() {
    type Change = fn(&mut Three);
    let cases: [(&str, Change); 5] = [
        ("broker 2 is not back", |three| three.brokers[2].ready = false),
        ("broker 2 is not back", |three| three.cluster.as_mut().unwrap().brokers[2].fenced = true),
        ("broker 1 is not back", |three| drop(three.brokers.remove(1))),
        ("no broker answers", |three| three.cluster = None),
        ("orders-0 waits for broker 2", |three| three.topics[0].partitions[0].in_sync = vec![0, 1]),
    ];
    for (expected, change) in cases {
        let mut three = Three::new();
        // Who is away itself may restart: nobody misses it.
        three.brokers[1..].iter_mut().for_each(|broker| broker.restart_needed = None);
        change(&mut three);
        let Decision::Blocked(words) = three.decide(None) else { panic!("{expected}: not blocked") };
        assert!(words.contains(expected), "{words}");
        let record = Restart { pod: "events-main-0".into(), pod_uid: "old-0".into(), ..record() };
        let Decision::Wait(waiting) = three.decide(Some(&record)) else { panic!("{expected}: not waiting") };
        assert!(waiting.blocked_by.unwrap().contains(expected));
    }
}

#[test]
fn a_single_broker_whose_cluster_grows_restarts_before_the_others_can_join() {
    let mut three = Three::new();
    three.cluster.as_mut().unwrap().brokers.truncate(1);
    for id in 1..3 {
        three.replaced(id);
        three.brokers[id].ready = false;
        three.brokers[id].state = BrokerState::Starting;
    }
    assert!(matches!(three.decide(None), Decision::Begin(restart) if restart.broker == 0));
}

#[test]
fn pods_that_cannot_start_are_replaced_without_waiting_for_each_other() {
    let mut three = Three::new();
    three.cluster = None;
    three.has_served = false;
    for broker in &mut three.brokers {
        broker.ready = false;
        broker.state = BrokerState::Failing;
        broker.stuck = Some("ErrImagePull".into());
    }
    let Decision::Begin(first) = three.decide(None) else { panic!("not begun") };
    three.replaced(0);
    three.brokers[0].stuck = None;
    three.brokers[0].state = BrokerState::Starting;
    assert!(matches!(three.decide(Some(&first)), Decision::Begin(next) if next.broker == 1));
}

#[test]
fn brokers_that_wait_for_a_cluster_that_never_was_may_go() {
    let mut three = Three::new();
    three.cluster = None;
    three.brokers.iter_mut().for_each(|broker| {
        (broker.ready, broker.state) = (false, BrokerState::Starting);
    });
    assert!(matches!(three.decide(None), Decision::Blocked(_)), "it has served, and may hold records");
    three.has_served = false;
    assert!(matches!(three.decide(None), Decision::Begin(_)));
}
