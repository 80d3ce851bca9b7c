//! What a pod and its report say about a broker, one fact at a time.

use serde_json::json;

use super::*;

fn member() -> Member {
    Member {
        id: 0,
        ordinal: 0,
        stateful_set: "events-main".into(),
        pod: "events-main-0".into(),
        claim: "data-events-main-0".into(),
    }
}

fn wanted() -> Wanted {
    Wanted {
        image: "l:2".into(),
        config_inputs: "c".into(),
        pod_inputs: "p".into(),
        config_file: "f2".into(),
    }
}

/// A pod that carries exactly what is wanted; a test changes one thing.
fn pod(change: impl FnOnce(&mut serde_json::Value)) -> Pod {
    let mut pod = json!({
        "metadata": { "name": "events-main-0", "uid": "u", "annotations": {
            "logspine.dev/config-inputs": "c", "logspine.dev/pod-inputs": "p", "logspine.dev/config-file": "f1"
        } },
        "spec": { "containers": [{ "name": "broker", "image": "l:2" }] },
        "status": { "phase": "Running", "conditions": [{ "type": "Ready", "status": "True" }],
            "containerStatuses": [{ "name": "broker", "image": "l:2", "imageID": "", "ready": true, "restartCount": 0,
                "started": true, "state": { "running": {} } }] }
    });
    change(&mut pod);
    serde_json::from_value(pod).unwrap()
}

fn running(config_hash: &str) -> BrokerReport {
    BrokerReport {
        state: "running".into(),
        ready: true,
        config_hash: config_hash.into(),
        ..BrokerReport::default()
    }
}

#[test]
fn what_makes_a_restart_necessary() {
    let reason = |pod: &Pod, report: Option<&BrokerReport>| {
        super::broker(&member(), pod, report, &wanted()).restart_needed
    };
    assert_eq!(reason(&pod(|_| {}), Some(&running("f1"))), None);
    assert_eq!(reason(&pod(|_| {}), None), None);
    let image = pod(|pod| pod["spec"]["containers"][0]["image"] = json!("l:1"));
    assert!(reason(&image, None).unwrap().contains("from l:1 to l:2"));
    let config = pod(|pod| pod["metadata"]["annotations"]["logspine.dev/config-inputs"] = json!("x"));
    assert!(reason(&config, None).unwrap().contains("configuration"));
    let settings = pod(|pod| pod["metadata"]["annotations"]["logspine.dev/pod-inputs"] = json!("x"));
    assert!(reason(&settings, None).unwrap().contains("pod settings"));
    assert!(reason(&pod(|_| {}), Some(&running("f0"))).unwrap().contains("older configuration file"));
    assert_eq!(
        reason(&pod(|_| {}), Some(&running("f2"))),
        None,
        "a container that restarted has read the new file"
    );
}

#[test]
fn states_are_told_from_the_pod_and_the_report() {
    let state =
        |pod: &Pod, report: Option<&BrokerReport>| super::broker(&member(), pod, report, &wanted()).state;
    assert_eq!(state(&pod(|_| {}), Some(&running(""))), BrokerState::Running);
    assert_eq!(state(&pod(|_| {}), None), BrokerState::Unreachable);
    let behind = BrokerReport { ready: false, ..running("") };
    assert_eq!(state(&pod(|_| {}), Some(&behind)), BrokerState::CatchingUp);
    let mut opening = BrokerReport { state: "recovering".into(), ..behind };
    assert_eq!(state(&pod(|_| {}), Some(&opening)), BrokerState::Starting, "it looks for its cluster");
    opening.recovery.partitions_total = 3;
    assert_eq!(state(&pod(|_| {}), Some(&opening)), BrokerState::Recovering);
    let pending = pod(|pod| pod["status"] = json!({ "phase": "Pending" }));
    assert_eq!(state(&pending, None), BrokerState::Pending);
    let image = pod(|pod| {
        pod["status"]["containerStatuses"][0]["state"] =
            json!({ "waiting": { "reason": "ImagePullBackOff" } });
    });
    assert_eq!(state(&image, None), BrokerState::Failing);
    let crashed = pod(|pod| {
        let status = &mut pod["status"]["containerStatuses"][0];
        status["state"] = json!({ "waiting": { "reason": "CrashLoopBackOff", "message": "back-off 10s" } });
        status["lastState"] = json!({ "terminated": { "exitCode": 3 } });
    });
    let seen = super::broker(&member(), &crashed, None, &wanted());
    assert_eq!(seen.stuck.unwrap(), "CrashLoopBackOff: the broker ended with exit code 3");
    let unscheduled = pod(|pod| {
        pod["status"] = json!({ "phase": "Pending", "conditions": [
            { "type": "PodScheduled", "status": "False", "message": "0/1 nodes" }
        ] });
    });
    assert!(super::broker(&member(), &unscheduled, None, &wanted()).stuck.unwrap().contains("0/1 nodes"));
}

#[test]
fn brokers_of_one_template_are_told_apart_by_their_ordinals() {
    let shared = pod(|pod| {
        pod["metadata"]["annotations"]["logspine.dev/config-inputs"] = json!("x,c");
        pod["metadata"]["annotations"]["logspine.dev/config-file"] = json!("y,f1");
    });
    let reason = |ordinal: i32| {
        let member = Member { ordinal, id: ordinal, ..member() };
        super::broker(&member, &shared, Some(&running("f1")), &wanted()).restart_needed
    };
    assert_eq!(reason(1), None);
    assert!(reason(0).unwrap().contains("configuration"));
}
