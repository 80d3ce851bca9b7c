//! What lives around the operator: the StatefulSets' controller, the kubelet and the garbage collector, with brokers
//! (`kafka`) in the pods.
//!
//! `tick` is one beat of all of them. A broker whose configured cluster id differs from the one on its volume refuses to start.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::BoxFuture;
use logspine_operator::brokers::{
    ActualBroker, ActualCluster, ActualTopic, AdminError, BrokerAdmin, BrokerProbe, BrokerReport,
    ConfigChange, ConfigValue, NewTopic, Placement, Replicas,
};
use logspine_operator::kube::apply::hash;
use serde_json::{Value, json};

use crate::api::{Api, Key, State};
use crate::kafka::{Broker, Kafka, Topic};

/// Brokers and everything else that the operator does not hold itself.
#[derive(Clone)]
pub struct World {
    pub api: Api,
    pub kafka: Arc<Mutex<Kafka>>,
}

impl World {
    pub fn new(api: Api) -> Self {
        Self { api, kafka: Arc::default() }
    }

    /// A world of its own that is as this one is now.
    pub fn fork(&self) -> Self {
        let state = self.api.0.lock().unwrap().clone();
        let kafka = self.kafka.lock().unwrap().clone();
        Self { api: Api(Arc::new(Mutex::new(state))), kafka: Arc::new(Mutex::new(kafka)) }
    }

    /// The topics that brokers serve.
    pub fn topics(&self) -> BTreeMap<String, Topic> {
        let kafka = self.kafka.lock().unwrap();
        if kafka.members().next().is_some() { kafka.topics.clone() } else { BTreeMap::new() }
    }

    /// Delete a topic as a Kafka tool would.
    pub fn delete_topic_elsewhere(&self, name: &str) {
        self.kafka.lock().unwrap().topics.remove(name);
    }

    /// Set a topic's configuration as a Kafka tool would.
    pub fn set_elsewhere(&self, name: &str, key: &str, value: &str) {
        let entry = ConfigValue { value: value.into(), overridden: true };
        self.kafka.lock().unwrap().topics.get_mut(name).unwrap().config.insert(key.into(), entry);
    }

    /// One beat of everything around the operator.
    pub fn tick(&self) {
        self.collect_garbage();
        let mut state = self.api.0.lock().unwrap();
        let mut kafka = self.kafka.lock().unwrap();
        kafka.keep(&uids("persistentvolumeclaims", &state), &uids("pods", &state));
        let sets: Vec<Key> = state.objects.keys().filter(|key| key.0 == "statefulsets").cloned().collect();
        for set in sets {
            let generation = state.objects[&set]["metadata"]["generation"].clone();
            state.update(&set, |set| {
                set["status"] = json!({ "observedGeneration": generation, "replicas": 1 })
            });
            let set = state.objects[&set].clone();
            for ordinal in 0..set["spec"]["replicas"].as_u64().unwrap() {
                make_pod(&mut state, &mut kafka, &set, ordinal);
            }
        }
        kafka.beat();
        report_readiness(&mut state, &kafka);
    }

    /// Objects go when the object that owns them is gone.
    fn collect_garbage(&self) {
        let mut state = self.api.0.lock().unwrap();
        let uids: BTreeSet<String> =
            state.objects.values().map(|object| text(&object["metadata"]["uid"])).collect();
        let orphaned = |object: &Value| {
            let owners = object["metadata"]["ownerReferences"].as_array().cloned().unwrap_or_default();
            !owners.is_empty() && owners.iter().all(|owner| !uids.contains(owner["uid"].as_str().unwrap()))
        };
        let orphans: Vec<Key> =
            state.objects.iter().filter(|(_, object)| orphaned(object)).map(|(key, _)| key.clone()).collect();
        orphans.iter().for_each(|key| state.remove(key));
    }

    /// A call that changes something in the brokers: counted like any other write.
    fn write(
        &self,
        what: String,
        change: impl FnOnce(&mut Kafka) -> Result<(), AdminError>,
    ) -> Result<(), AdminError> {
        let mut state = self.api.0.lock().unwrap();
        let mut kafka = self.kafka.lock().unwrap();
        if state.dead || kafka.members().next().is_none() {
            return Err(silent());
        }
        change(&mut kafka)?;
        state.wrote(what);
        Ok(())
    }

    fn read<T>(&self, read: impl FnOnce(&Kafka) -> T) -> Result<T, AdminError> {
        let dead = self.api.0.lock().unwrap().dead;
        let kafka = self.kafka.lock().unwrap();
        if dead || kafka.members().next().is_none() { Err(silent()) } else { Ok(read(&kafka)) }
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

fn uids(plural: &str, state: &State) -> BTreeSet<String> {
    let of_kind = state.objects.iter().filter(|(key, _)| key.0 == plural);
    of_kind.map(|(_, object)| text(&object["metadata"]["uid"])).collect()
}

/// The address of a pod is its name: nobody but the operator's probe looks at it.
fn make_pod(state: &mut State, kafka: &mut Kafka, set: &Value, ordinal: u64) {
    let namespace = text(&set["metadata"]["namespace"]);
    let name = format!("{}-{ordinal}", text(&set["metadata"]["name"]));
    let claim = ("persistentvolumeclaims".to_owned(), namespace.clone(), format!("data-{name}"));
    if !state.objects.contains_key(&claim) {
        let mut template = set["spec"]["volumeClaimTemplates"][0].clone();
        template["metadata"].as_object_mut().unwrap().remove("creationTimestamp");
        state.create(claim.clone(), template);
    }
    let pod = ("pods".to_owned(), namespace.clone(), name.clone());
    if state.objects.contains_key(&pod) {
        return;
    }
    let mut object = set["spec"]["template"].clone();
    object["metadata"]["ownerReferences"] = json!([{ "apiVersion": "apps/v1", "kind": "StatefulSet",
        "name": set["metadata"]["name"], "uid": set["metadata"]["uid"] }]);
    object["status"] = json!({ "phase": "Running", "podIP": name,
        "conditions": [{ "type": "Ready", "status": "False" }],
        "containerStatuses": [{ "name": "broker", "image": "", "imageID": "", "ready": true, "restartCount": 0,
            "started": true, "state": { "running": {} } }] });
    let config_map = text(&object["spec"]["volumes"][0]["configMap"]["name"]);
    let path = text(&object["spec"]["containers"][0]["args"][2]).replace("$(POD_NAME)", &name);
    let file_name = path.rsplit('/').next().unwrap();
    let file = text(&state.objects[&("configmaps".to_owned(), namespace, config_map)]["data"][file_name]);
    state.create(pod.clone(), object);
    let uid = text(&state.objects[&pod]["metadata"]["uid"]);
    let volume = text(&state.objects[&claim]["metadata"]["uid"]);
    kafka.start(Broker::new((name, uid), volume, &file, hash(file.as_bytes())));
}

/// The kubelet's readiness probes.
fn report_readiness(state: &mut State, kafka: &Kafka) {
    let pods: Vec<Key> = state.objects.keys().filter(|key| key.0 == "pods").cloned().collect();
    for pod in pods {
        let is_ready = kafka.running(&pod.2).is_some_and(|broker| kafka.is_ready(broker.id()));
        let status = if is_ready { "True" } else { "False" };
        state.update(&pod, |pod| pod["status"]["conditions"][0]["status"] = json!(status));
    }
}

fn silent() -> AdminError {
    AdminError::Unreachable { message: "nobody is there".into(), silent_for: Duration::ZERO }
}

fn refused(code: &str) -> AdminError {
    AdminError::Refused { code: code.into(), message: code.into() }
}

impl BrokerProbe for World {
    fn report<'a>(&'a self, pod_ip: &'a str) -> BoxFuture<'a, Option<BrokerReport>> {
        let kafka = self.kafka.lock().unwrap();
        let report = kafka.running(pod_ip).map(|broker| BrokerReport {
            broker_id: broker.id(),
            state: if kafka.members().any(|id| id == broker.id()) { "running" } else { "recovering" }.into(),
            ready: kafka.is_ready(broker.id()),
            version: "0.1.0".into(),
            config_hash: broker.config_hash.clone(),
            disk_total_bytes: 100,
            ..BrokerReport::default()
        });
        Box::pin(async move { report })
    }
}

impl BrokerAdmin for World {
    fn cluster(&self) -> BoxFuture<'_, Result<ActualCluster, AdminError>> {
        let answer = self.read(|kafka| {
            let is_there = |id: i32| kafka.members().any(|member| member == id);
            let broker = |id: &i32| ActualBroker { id: *id, rack: None, fenced: !is_there(*id) };
            ActualCluster {
                cluster_id: kafka.cluster_id(),
                controller_id: kafka.controller,
                brokers: kafka.registered.iter().map(broker).collect(),
            }
        });
        Box::pin(async move { answer })
    }

    fn describe_topic<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Option<ActualTopic>, AdminError>> {
        let describe = |topic: &Topic| ActualTopic {
            id: topic.id.clone(),
            partitions: topic.partitions.clone(),
            config: topic.config.clone(),
        };
        let answer = self.read(|kafka| kafka.topics.get(name).map(describe));
        Box::pin(async move { answer })
    }

    fn create_topic<'a>(&'a self, topic: &'a NewTopic) -> BoxFuture<'a, Result<(), AdminError>> {
        let result = self.write(format!("createTopic {}", topic.name), |kafka| {
            if kafka.topics.contains_key(&topic.name) {
                return Err(refused("TOPIC_ALREADY_EXISTS"));
            }
            let entry = |(key, value): (&String, &String)| {
                (key.clone(), ConfigValue { value: value.clone(), overridden: true })
            };
            let config = topic.config.iter().map(entry).collect();
            kafka.create(&topic.name, topic.partitions, topic.replication_factor, config);
            Ok(())
        });
        Box::pin(async move { result })
    }

    fn add_partitions<'a>(&'a self, name: &'a str, total: i32) -> BoxFuture<'a, Result<(), AdminError>> {
        let result = self.write(format!("addPartitions {name}"), |kafka| {
            let partitions = &kafka.topics[name].partitions;
            assert!(usize::try_from(total).unwrap() > partitions.len(), "partitions only grow");
            let factor = partitions[0].replicas.len();
            kafka.add_partitions(name, total, factor);
            Ok(())
        });
        Box::pin(async move { result })
    }

    fn alter_config<'a>(
        &'a self,
        name: &'a str,
        change: &'a ConfigChange,
    ) -> BoxFuture<'a, Result<(), AdminError>> {
        let result = self.write(format!("alterConfig {name}"), |kafka| {
            let topic = kafka.topics.get_mut(name).unwrap();
            for (key, value) in &change.set {
                topic.config.insert(key.clone(), ConfigValue { value: value.clone(), overridden: true });
            }
            change.reset.iter().for_each(|key| drop(topic.config.remove(key)));
            Ok(())
        });
        Box::pin(async move { result })
    }

    fn placements<'a>(
        &'a self,
        topics: Option<&'a [&'a str]>,
    ) -> BoxFuture<'a, Result<Vec<Placement>, AdminError>> {
        let answer = self.read(|kafka| {
            let asked = kafka
                .topics
                .iter()
                .filter(|(name, _)| topics.is_none_or(|names| names.contains(&name.as_str())));
            let placement = |(name, topic): (&String, &Topic)| Placement {
                topic: name.clone(),
                min_in_sync: kafka.min_in_sync(topic),
                partitions: topic.partitions.clone(),
            };
            asked.map(placement).collect()
        });
        Box::pin(async move { answer })
    }

    fn reassignments<'a>(
        &'a self,
        topic: &'a str,
        _partitions: i32,
    ) -> BoxFuture<'a, Result<BTreeMap<i32, Vec<i32>>, AdminError>> {
        let answer = self.read(|kafka| {
            let topic = &kafka.topics[topic];
            let going = |(index, target): (&i32, &Vec<i32>)| {
                let replicas = &topic.partitions[*index as usize].replicas;
                (*index, replicas.iter().filter(|id| !target.contains(id)).copied().collect())
            };
            topic.moving.iter().map(going).collect()
        });
        Box::pin(async move { answer })
    }

    fn reassign<'a>(&'a self, replicas: &'a Replicas) -> BoxFuture<'a, Result<(), AdminError>> {
        let result = self.write("reassign".into(), |kafka| {
            for ((topic, index), target) in replicas {
                kafka.topics.get_mut(topic).unwrap().reassign(*index, target.clone());
            }
            Ok(())
        });
        Box::pin(async move { result })
    }

    fn elect_preferred<'a>(
        &'a self,
        partitions: &'a [(String, i32)],
    ) -> BoxFuture<'a, Result<(), AdminError>> {
        let result = self.write("electLeaders".into(), |kafka| {
            partitions.iter().for_each(|(topic, index)| kafka.lead_again(topic, *index));
            Ok(())
        });
        Box::pin(async move { result })
    }

    fn delete_topic<'a>(&'a self, topic_id: &'a str) -> BoxFuture<'a, Result<(), AdminError>> {
        let result = self.write(format!("deleteTopic {topic_id}"), |kafka| {
            let found = kafka.topics.iter().find(|(_, topic)| topic.id == topic_id);
            let Some(name) = found.map(|(name, _)| name.clone()) else {
                return Err(refused("UNKNOWN_TOPIC_ID"));
            };
            kafka.topics.remove(&name);
            Ok(())
        });
        Box::pin(async move { result })
    }
}
