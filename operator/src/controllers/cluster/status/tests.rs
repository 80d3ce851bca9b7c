//! What a Cluster says about itself in the situations that matter.

use std::collections::BTreeMap;

use serde_json::json;

use super::super::gather::FoundPod;
use super::super::validate::tests::cluster as cluster_of;
use super::super::validate::validate;
use super::*;
use crate::brokers::{ActualBroker, ActualCluster};
use crate::crd::Restart;

fn nothing() -> Found {
    Found {
        service_account: None,
        config_map: None,
        services: BTreeMap::new(),
        disruption_budget: None,
        network_policy: None,
        stateful_sets: BTreeMap::new(),
        pods: Vec::new(),
        claims: Vec::new(),
        cluster: None,
        internal_topics: Vec::new(),
    }
}

fn serving(report: BrokerReport) -> Found {
    let pod = serde_json::from_value(json!({ "metadata": { "name": "events-main-0" } })).unwrap();
    Found {
        stateful_sets: BTreeMap::from([("events-main".into(), Default::default())]),
        pods: vec![FoundPod { pod, report: Some(report) }],
        cluster: Some(Ok(ActualCluster {
            cluster_id: "id".into(),
            controller_id: Some(0),
            brokers: vec![ActualBroker::default()],
        })),
        ..nothing()
    }
}

fn running() -> Broker {
    Broker {
        id: 0,
        pod: "events-main-0".into(),
        uid: "u".into(),
        terminating: false,
        ready: true,
        state: BrokerState::Running,
        stuck: None,
        restart_needed: None,
    }
}

fn report() -> BrokerReport {
    BrokerReport {
        version: "0.1.0".into(),
        disk_total_bytes: 100,
        disk_used_bytes: 10,
        leaders: 3,
        ..BrokerReport::default()
    }
}

fn judge(cluster: &Cluster, found: &Found, brokers: &[Broker], restart: Option<Restart>) -> ClusterStatus {
    operated(cluster, found, brokers, &Operated { restart, ..Operated::default() })
}

fn operated(cluster: &Cluster, found: &Found, brokers: &[Broker], operated: &Operated) -> ClusterStatus {
    let valid = validate(cluster).unwrap();
    status(&Seen {
        cluster,
        valid: &valid,
        found,
        brokers,
        cluster_id: "id",
        operated,
        now: Timestamp::from_second(100).unwrap(),
    })
}

fn reason<'a>(status: &'a ClusterStatus, type_: &str) -> (&'a str, &'a str) {
    let condition = conditions::find(&status.conditions, type_).unwrap();
    (&condition.status, &condition.reason)
}

#[test]
fn a_serving_cluster_is_ready_and_its_status_is_stable() {
    let mut cluster = cluster_of(json!({}));
    let status = judge(&cluster, &serving(report()), &[running()], None);
    assert_eq!(reason(&status, "Ready"), ("True", "Ready"));
    assert_eq!(reason(&status, "Degraded").0, "False");
    assert_eq!(status.ready_brokers.as_deref(), Some("1/1"));
    assert_eq!(status.health.as_deref(), Some("ok"));
    assert_eq!(status.brokers[0].leaders, Some(3));
    assert_eq!(status.listeners[0].bootstrap, "events-bootstrap.shop.svc:9092");
    cluster.status = Some(status.clone());
    assert_eq!(
        judge(&cluster, &serving(report()), &[running()], None),
        status,
        "nothing new, nothing to write"
    );
}

#[test]
fn an_edit_that_no_broker_runs_yet_is_not_ready() {
    let behind = Broker { restart_needed: Some("configuration or listeners changed".into()), ..running() };
    let status = judge(&cluster_of(json!({})), &serving(report()), &[behind], None);
    assert_eq!(reason(&status, "Ready"), ("False", "RollingRestart"));
}

#[test]
fn creating_becomes_unreachable_only_after_it_has_served() {
    let mut cluster = cluster_of(json!({}));
    let first = judge(&cluster, &nothing(), &[], None);
    assert_eq!(reason(&first, "Ready"), ("False", "Creating"));
    assert_eq!(reason(&first, "Progressing"), ("True", "Creating"));
    cluster.status = Some(judge(&cluster, &serving(report()), &[running()], None));
    let lost = judge(&cluster, &nothing(), &[], None);
    assert_eq!(reason(&lost, "Ready"), ("False", "BrokerUnreachable"));
    cluster.status = Some(lost);
    let still = judge(&cluster, &nothing(), &[], None);
    assert_eq!(reason(&still, "Available"), ("False", "BrokerUnreachable"));
}

#[test]
fn a_restart_and_what_blocks_it_are_said() {
    let cluster = cluster_of(json!({}));
    let restart = Restart {
        broker: 0,
        pod: "events-main-0".into(),
        pod_uid: "u".into(),
        reason: "image changes".into(),
        blocked_by: None,
    };
    let rolling = judge(&cluster, &serving(report()), &[running()], Some(restart.clone()));
    assert_eq!(reason(&rolling, "Ready"), ("False", "RollingRestart"));
    let blocked = Restart { blocked_by: Some("the new pod cannot start: ErrImagePull".into()), ..restart };
    let blocked = judge(&cluster, &serving(report()), &[running()], Some(blocked));
    assert_eq!(reason(&blocked, "Degraded"), ("True", "RolloutBlocked"));
    assert_eq!(reason(&blocked, "Ready"), ("False", "RolloutBlocked"));
}

#[test]
fn a_nearly_full_disk_is_said_without_flapping() {
    let mut cluster = cluster_of(json!({}));
    let mut storage = |used| {
        let found = serving(BrokerReport { disk_used_bytes: used, ..report() });
        let status = judge(&cluster, &found, &[running()], None);
        let verdict = reason(&status, "StorageOk").0.to_owned();
        cluster.status = Some(status);
        verdict
    };
    let said: Vec<String> = [10, 84, 85, 84, 80, 79, 84].map(&mut storage).into();
    assert_eq!(said, ["True", "True", "False", "False", "False", "True", "True"]);
}

#[test]
fn brokers_of_another_cluster_are_not_ours() {
    let cluster = cluster_of(json!({}));
    let mut found = serving(report());
    found.cluster = Some(Ok(ActualCluster { cluster_id: "other".into(), ..ActualCluster::default() }));
    let status = judge(&cluster, &found, &[running()], None);
    assert_eq!(reason(&status, "Available"), ("False", "VolumeConflict"));
    assert_eq!(reason(&status, "Ready").0, "False");
}

#[test]
fn a_refused_spec_keeps_what_was_known() {
    let mut cluster = cluster_of(json!({}));
    cluster.status = Some(judge(&cluster, &serving(report()), &[running()], None));
    let status = refused(&cluster, "InvalidSpec", "no", Timestamp::from_second(200).unwrap());
    assert_eq!(reason(&status, "Ready"), ("False", "InvalidSpec"));
    assert_eq!(reason(&status, "Available"), ("True", "Available"));
    assert_eq!(status.cluster_id.as_deref(), Some("id"));
}

/// A Cluster of three whose brokers 0 and 1 serve, and what is said about the third.
fn three(third: Broker, registered: i32, operation: &Operated) -> ClusterStatus {
    let pool = json!({ "name": "main", "replicas": 3, "storage": { "size": "1Gi" } });
    let mut cluster = cluster_of(json!({ "pools": [pool] }));
    let with_id = |id| ActualBroker { id, rack: Some(format!("z{id}")), ..ActualBroker::default() };
    let mut found = serving(report());
    let answer = ActualCluster {
        cluster_id: "id".into(),
        controller_id: Some(1),
        brokers: (0..registered).map(with_id).collect(),
    };
    found.cluster = Some(Ok(answer));
    let second = Broker { id: 1, pod: "events-main-1".into(), ..running() };
    let third = Broker { id: 2, pod: "events-main-2".into(), ..third };
    cluster.status = Some(ClusterStatus { voters: vec![0, 1, 2], ..ClusterStatus::default() });
    operated(&cluster, &found, &[running(), second, third], operation)
}

#[test]
fn each_broker_of_three_is_described() {
    let status = three(running(), 3, &Operated::default());
    assert_eq!(reason(&status, "Ready"), ("True", "Ready"));
    assert_eq!((status.ready_brokers.as_deref(), status.controller_id), (Some("3/3"), Some(1)));
    let ids: Vec<_> = status.brokers.iter().map(|broker| (broker.id, broker.rack.as_deref())).collect();
    assert_eq!(ids, [(0, Some("z0")), (1, Some("z1")), (2, Some("z2"))]);
    assert_eq!(status.voters, [0, 1, 2], "remembered");
}

#[test]
fn of_three_one_that_joins_is_told_from_one_that_is_away() {
    let absent = || Broker { ready: false, state: BrokerState::Starting, ..running() };
    let joining = three(absent(), 2, &Operated::default());
    assert_eq!((reason(&joining, "Ready"), reason(&joining, "Degraded").0), (("False", "Creating"), "False"));
    let away = three(absent(), 3, &Operated::default());
    assert_eq!(reason(&away, "Ready"), ("False", "BrokerUnreachable"));
    assert_eq!(reason(&away, "Available").0, "True", "clients are served all the same");
}

#[test]
fn a_roll_goes_on_until_nobody_needs_a_restart() {
    let behind = Broker { restart_needed: Some("image changes".into()), ..running() };
    let between = three(behind, 3, &Operated::default());
    assert_eq!(reason(&between, "Ready"), ("False", "RollingRestart"));
    let growing = Operated { replicating: 50, ..Operated::default() };
    assert_eq!(reason(&three(running(), 3, &growing), "Ready"), ("False", "ReplicationChangeInProgress"));
}
