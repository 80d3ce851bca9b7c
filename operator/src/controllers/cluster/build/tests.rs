//! The manifests of a few clusters, as committed in `testdata/`.
//!
//! A reader sees there what the operator makes; a change of a builder shows up as a diff.
//! `LOGSPINE_BLESS=1` rewrites them.

use serde_json::json;

use super::super::validate::tests::cluster;
use super::super::validate::{ValidCluster, validate};
use super::*;

fn known() -> Known {
    Known { cluster_id: "5L6g3nShT-eMCtK--X86sw".into(), ..Known::default() }
}

fn plain() -> ValidCluster {
    validate(&cluster(json!({}))).unwrap()
}

fn full() -> ValidCluster {
    validate(&cluster(json!({
        "image": "registry.example/logspine:1.2.3",
        "pools": [{
            "name": "main",
            "storage": { "size": "100Gi", "class": "fast" },
            "resources": { "requests": { "cpu": 2, "memory": "4Gi" }, "limits": { "memory": "4Gi" } },
            "nodeSelector": { "disk": "nvme" },
            "tolerations": [{ "key": "dedicated", "operator": "Equal", "value": "logspine", "effect": "NoSchedule" }],
            "affinity": { "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [
                { "topologyKey": "kubernetes.io/hostname", "labelSelector": { "matchLabels": { "noisy": "yes" } } }
            ] } },
            "topologySpreadConstraints": [
                { "maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "DoNotSchedule" }
            ],
            "priorityClassName": "data",
            "imagePullSecrets": ["registry"],
            "labels": { "team": "shop" },
            "annotations": { "note": "x" },
            "terminationGracePeriodSeconds": 90
        }],
        "listeners": [
            { "name": "internal", "type": "internal", "port": 9092 },
            { "name": "external", "type": "nodePort", "port": 9094, "nodePort": 30092 }
        ],
        "config": { "log.retention.hours": "24", "num.partitions": "3" }
    })))
    .unwrap()
}

/// Two pools, one of them in a zone of its own.
fn three() -> ValidCluster {
    validate(&cluster(json!({
        "pools": [
            { "name": "main", "replicas": 2, "storage": { "size": "10Gi" } },
            { "name": "edge", "replicas": 1, "firstId": 100, "storage": { "size": "20Gi" },
                "nodeSelector": { "topology.kubernetes.io/zone": "z3" } }
        ],
        "listeners": [
            { "name": "internal", "type": "internal", "port": 9092 },
            { "name": "external", "type": "nodePort", "port": 9094 }
        ],
        "config": { "min.insync.replicas": "1" }
    })))
    .unwrap()
}

fn known_of_three() -> Known {
    let port = |(service, port): (&str, i32)| (service.to_owned(), port);
    let ports = [
        ("events-main-0-external", 31000),
        ("events-main-1-external", 31001),
        ("events-edge-0-external", 31002),
    ];
    Known { voters: vec![0, 1, 100], node_ports: ports.into_iter().map(port).collect(), ..known() }
}

fn golden(name: &str, cluster: &ValidCluster, known: &Known) {
    let manifests = build(cluster, known);
    let mut found = String::new();
    let mut add = |value: serde_json::Value| {
        found.push_str("---\n");
        found.push_str(serde_saphyr::to_string(&value).unwrap().trim_end());
        found.push('\n');
    };
    add(serde_json::to_value(&manifests.service_account).unwrap());
    add(serde_json::to_value(&manifests.config_map).unwrap());
    manifests.services.iter().for_each(|service| add(serde_json::to_value(service).unwrap()));
    manifests.network_policy.iter().for_each(|policy| add(serde_json::to_value(policy).unwrap()));
    add(serde_json::to_value(&manifests.disruption_budget).unwrap());
    manifests.stateful_sets.iter().for_each(|set| add(serde_json::to_value(set).unwrap()));
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata").join(name);
    if std::env::var_os("LOGSPINE_BLESS").is_some() {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, &found).unwrap();
    }
    let wanted = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(
        found == wanted,
        "{name} differs from what is built: read the diff, then LOGSPINE_BLESS=1\n{found}"
    );
}

#[test]
fn the_smallest_cluster_is_built_as_committed() {
    golden("cluster-plain.yaml", &plain(), &known());
}

#[test]
fn every_field_of_the_spec_reaches_an_object() {
    golden("cluster-full.yaml", &full(), &known());
}

#[test]
fn three_brokers_in_two_pools_are_built_as_committed() {
    golden("cluster-three.yaml", &three(), &known_of_three());
}

#[test]
fn a_cluster_that_grows_leaves_the_brokers_that_are_there_alone() {
    let grown = |replicas: i32, voters: &[i32]| {
        let mut cluster = three();
        cluster.pools[0].replicas = replicas;
        cluster.listeners[1].node_port = Some(30092);
        build(&cluster, &Known { voters: voters.to_vec(), ..known_of_three() }).wanted
    };
    let (before, after) = (grown(2, &[0, 1, 100]), grown(3, &[0, 1, 100]));
    assert_eq!((before.len(), after.len()), (3, 4));
    assert!(before.iter().all(|(id, wanted)| after[id] == *wanted));
    let five = grown(4, &[0, 1, 2, 3, 100]);
    assert_eq!(five[&0].config_inputs, after[&0].config_inputs, "who voted already need not know");
    assert_ne!(five[&2].config_inputs, after[&2].config_inputs, "who is to vote must");
}

#[test]
fn there_is_no_stateful_set_before_the_outside_port_is_known() {
    let mut cluster = full();
    cluster.listeners[1].node_port = None;
    assert!(build(&cluster, &known()).stateful_sets.is_empty());
    let mut known = known();
    known.node_ports.insert("events-main-0-external".into(), 31234);
    let set = serde_json::to_string(&build(&cluster, &known).stateful_sets).unwrap();
    assert!(set.contains("EXTERNAL://$(HOST_IP):31234"));
}

#[test]
fn each_input_moves_the_hash_that_names_it_and_no_other() {
    let base = build(&plain(), &known()).wanted[&0].clone();
    let wanted = |mutate: fn(&mut ValidCluster)| {
        let mut cluster = plain();
        mutate(&mut cluster);
        build(&cluster, &known()).wanted[&0].clone()
    };

    let config = wanted(|cluster| {
        cluster.config.insert("num.partitions".into(), "3".into());
    });
    assert_ne!(config.config_inputs, base.config_inputs);
    assert_ne!(config.config_file, base.config_file);
    assert_eq!(config.pod_inputs, base.pod_inputs);

    let grace = wanted(|cluster| cluster.pools[0].termination_grace_period_seconds = 5);
    assert_ne!(grace.pod_inputs, base.pod_inputs);
    assert_eq!(grace.config_inputs, base.config_inputs);

    let storage = wanted(|cluster| cluster.pools[0].storage.size = "20Gi".into());
    assert_eq!(storage, base, "a volume is not a reason to restart");
}

#[test]
fn claim_templates_that_exist_are_kept_as_they_are() {
    let claims = |mut manifests: Manifests| {
        manifests.stateful_sets.remove(0).spec.unwrap().volume_claim_templates.unwrap()
    };
    let existing = claims(build(&plain(), &known()));
    let mut known = known();
    known.claim_templates.insert("events-main".into(), existing.clone());
    let mut grown = plain();
    grown.pools[0].storage.size = "20Gi".into();
    assert_eq!(claims(build(&grown, &known)), existing);
}

#[test]
fn the_same_input_gives_the_same_bytes() {
    let first = serde_json::to_vec(&build(&full(), &known()).stateful_sets).unwrap();
    let second = serde_json::to_vec(&build(&full(), &known()).stateful_sets).unwrap();
    assert_eq!(first, second);
}
