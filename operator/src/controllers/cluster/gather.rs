//! Reads everything that a pass decides upon: the API server, then the brokers. Writes and decides nothing.
//!
//! Objects are read by name, not by label, so that an object of the same name that belongs to somebody
//! else is seen and never taken over. Volumes are found by label: those of a deleted Cluster of the same
//! name are the ones to take up again.

use std::collections::BTreeMap;

use futures::future::join_all;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::ListParams;
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use std::fmt::Debug;

use super::super::{Context, PassError};
use super::internal_topics::INTERNAL_TOPICS;
use super::validate::ValidCluster;
use crate::brokers::{ActualCluster, AdminError, BrokerReport, Placement};
use crate::kube::labels;

/// What was found.
pub struct Found {
    /// The ServiceAccount.
    pub service_account: Option<ServiceAccount>,
    /// The ConfigMap.
    pub config_map: Option<ConfigMap>,
    /// Services by name.
    pub services: BTreeMap<String, Service>,
    /// The PodDisruptionBudget.
    pub disruption_budget: Option<PodDisruptionBudget>,
    /// The NetworkPolicy, where one is wanted.
    pub network_policy: Option<NetworkPolicy>,
    /// StatefulSets by name.
    pub stateful_sets: BTreeMap<String, StatefulSet>,
    /// Pods of the Cluster with what each broker says about itself.
    pub pods: Vec<FoundPod>,
    /// Volume claims of the Cluster, and of an earlier one of the same name.
    pub claims: Vec<PersistentVolumeClaim>,
    /// What brokers say through Kafka's protocol; `None` when no pod is ready, so that none was asked.
    pub cluster: Option<Result<ActualCluster, AdminError>>,
    /// Where the brokers' own topics live; empty with a single broker, or when nobody could say.
    pub internal_topics: Vec<Placement>,
}

impl Found {
    /// The brokers' description of their cluster, if there is one.
    pub fn answer(&self) -> Option<&ActualCluster> {
        self.cluster.as_ref()?.as_ref().ok()
    }
}

/// A pod and its broker's report.
pub struct FoundPod {
    /// The pod.
    pub pod: Pod,
    /// What its broker says; `None` when it does not answer.
    pub report: Option<BrokerReport>,
}

/// Read everything.
pub async fn gather(context: &Context, cluster: &ValidCluster, uid: &str) -> Result<Found, PassError> {
    let namespace = cluster.namespace.as_str();
    let pods = pods(context, namespace, &cluster.name).await?;
    let network_policy = match cluster.is_single() {
        true => None,
        false => get(context, namespace, &cluster.network_policy()).await?,
    };
    let answer = ask_cluster(context, cluster, uid, &pods).await;
    let internal_topics = match &answer {
        Some(Ok(_)) if !cluster.is_single() => {
            placements(context, cluster, uid, Some(&INTERNAL_TOPICS)).await.unwrap_or_default()
        }
        _ => Vec::new(),
    };
    Ok(Found {
        service_account: get(context, namespace, &cluster.service_account()).await?,
        config_map: get(context, namespace, &cluster.config_map()).await?,
        services: services(context, cluster).await?,
        disruption_budget: get(context, namespace, &cluster.disruption_budget()).await?,
        network_policy,
        stateful_sets: stateful_sets(context, cluster).await?,
        claims: claims(context, namespace, &cluster.name).await?,
        cluster: answer,
        internal_topics,
        pods,
    })
}

async fn get<K>(context: &Context, namespace: &str, name: &str) -> Result<Option<K>, PassError>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned,
{
    let api: Api<K> = Api::namespaced(context.client.clone(), namespace);
    api.get_opt(name).await.map_err(PassError::api("reading an object of the Cluster"))
}

async fn services(context: &Context, cluster: &ValidCluster) -> Result<BTreeMap<String, Service>, PassError> {
    let mut names = vec![cluster.headless_service(), cluster.bootstrap_service()];
    for member in cluster.members() {
        names.extend(cluster.outside().map(|listener| ValidCluster::listener_service(&member, listener)));
    }
    // Services of listeners that were taken out of the spec are ours by label only.
    labelled_or_named(context, cluster, names).await
}

/// The StatefulSets of a Cluster, by name.
pub async fn stateful_sets(
    context: &Context,
    cluster: &ValidCluster,
) -> Result<BTreeMap<String, StatefulSet>, PassError> {
    let names = cluster.pools.iter().map(|pool| cluster.stateful_set(pool)).collect();
    labelled_or_named(context, cluster, names).await
}

/// Objects that bear the Cluster's label, and those that have one of these names, whoever made them.
async fn labelled_or_named<K>(
    context: &Context,
    cluster: &ValidCluster,
    names: Vec<String>,
) -> Result<BTreeMap<String, K>, PassError>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned,
{
    let api: Api<K> = Api::namespaced(context.client.clone(), &cluster.namespace);
    let labelled = api
        .list(&ListParams::default().labels(&labels::of_cluster(&cluster.name)))
        .await
        .map_err(PassError::api("listing objects of the Cluster"))?;
    let mut found: BTreeMap<String, K> =
        labelled.items.into_iter().map(|object| (object.name_any(), object)).collect();
    for name in names {
        if !found.contains_key(&name)
            && let Some(object) = get::<K>(context, &cluster.namespace, &name).await?
        {
            found.insert(name, object);
        }
    }
    Ok(found)
}

/// Volume claims of a Cluster of this name.
pub async fn claims(
    context: &Context,
    namespace: &str,
    cluster: &str,
) -> Result<Vec<PersistentVolumeClaim>, PassError> {
    let api: Api<PersistentVolumeClaim> = Api::namespaced(context.client.clone(), namespace);
    let list = api
        .list(&ListParams::default().labels(&labels::of_cluster(cluster)))
        .await
        .map_err(PassError::api("listing volume claims"))?;
    Ok(list.items)
}

async fn pods(context: &Context, namespace: &str, cluster: &str) -> Result<Vec<FoundPod>, PassError> {
    let api: Api<Pod> = Api::namespaced(context.client.clone(), namespace);
    let list = api
        .list(&ListParams::default().labels(&labels::of_cluster(cluster)))
        .await
        .map_err(PassError::api("listing pods"))?;
    let ask = |pod: Pod| async move {
        let address = pod.status.as_ref().and_then(|status| status.pod_ip.clone());
        let report = match &address {
            Some(address) => context.probe.report(address).await,
            None => None,
        };
        FoundPod { pod, report }
    };
    Ok(join_all(list.items.into_iter().map(ask)).await)
}

/// Kafka's protocol is asked only when a broker says it is ready: the bootstrap Service has no address before.
async fn ask_cluster(
    context: &Context,
    cluster: &ValidCluster,
    uid: &str,
    pods: &[FoundPod],
) -> Option<Result<ActualCluster, AdminError>> {
    if !pods.iter().any(|pod| pod.report.as_ref().is_some_and(|report| report.ready)) {
        return None;
    }
    let connection = context.brokers.get(uid, &cluster.bootstrap());
    Some(connection.ask("describeCluster", connection.admin().cluster()).await)
}

/// Replicas of these topics, or of all. An error is an answer: nobody can say that a restart is safe.
pub async fn placements(
    context: &Context,
    cluster: &ValidCluster,
    uid: &str,
    topics: Option<&[&str]>,
) -> Result<Vec<Placement>, AdminError> {
    let connection = context.brokers.get(uid, &cluster.bootstrap());
    connection.ask("describePlacements", connection.admin().placements(topics)).await
}

/// How many pods of a Cluster exist, in whatever state.
pub async fn pod_count(context: &Context, namespace: &str, cluster: &str) -> Result<usize, PassError> {
    let api: Api<Pod> = Api::namespaced(context.client.clone(), namespace);
    let list = api
        .list_metadata(&ListParams::default().labels(&labels::of_cluster(cluster)))
        .await
        .map_err(PassError::api("listing pods"))?;
    Ok(list.items.len())
}
