//! Fetch: slices of whole batches from many partitions, at once or after a wait; record bytes stay in their files.
//!
//! The limits are max_bytes, each partition's maximum, and at least one batch of the first partition that has
//! any (KIP-74). Too few bytes: register with every partition, read again, wait for the missing bytes or the
//! deadline. The answer has a hole per slice, which `net/` fills by sendfile. Sessions (KIP-227) are in
//! `sessions`, what is special about brokers that copy partitions in `follower`, reads from followers in `rack`. Versions 4 to 18: sessions from 7, epochs from 9, diverging epochs from 12, topic ids from 13.
//! Kafka: KafkaApis.handleFetchRequest, ReplicaManager.fetchMessages, DelayedFetch.

mod cold;
mod follower;
mod plan;
mod rack;
mod read;
pub mod sessions;

use std::time::Instant;

use futures::future::BoxFuture;
use logspine_cluster::metadata::quotas::QuotaKey;
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::fetch::{FetchRequest, FetchResponse, NodeEndpoint};
use logspine_protocol::wire::{Message, Reader};

use super::new_leaders::{self, NewLeaders, Node};
use super::{Outcome, Refusal, RequestContext, encode_answer, encode_answer_in, throttle};
use crate::partition::FetchWaiter;
use follower::Follower;
use plan::{Plan, TopicKey};
use read::{Pass, Reads, Registered, Target};

/// The first version that names the leader in an error.
const CURRENT_LEADER_VERSION_MIN: i16 = 16;

/// A request whose partitions are known.
struct Fetch<'a> {
    context: &'a RequestContext,
    request: FetchRequest<'a>,
    reads: Reads,
    plan: Plan,
}

/// An answer, or the way to it: boxed, so that the many requests that need not wait are no larger than they must be.
enum Begun<'a> {
    Answered(Outcome),
    Waits(BoxFuture<'a, Result<Outcome, Refusal>>),
}

pub async fn respond(context: &RequestContext, body: &[u8]) -> Result<Outcome, Refusal> {
    match begin(context, body)? {
        Begun::Answered(outcome) => Ok(outcome),
        Begun::Waits(answer) => answer.await,
    }
}

fn begin<'a>(context: &'a RequestContext, body: &'a [u8]) -> Result<Begun<'a>, Refusal> {
    let mut reader = Reader::new(body);
    let request = FetchRequest::decode(&mut reader, context.api_version)
        .map_err(|error| Refusal::malformed(context, error))?;
    let mut fetch = match Fetch::of(context, request) {
        Ok(fetch) => fetch,
        Err(code) => {
            let response = FetchResponse { error_code: code.code(), ..FetchResponse::default() };
            return encode_answer(context, &response).map(Begun::Answered);
        }
    };
    let pass = fetch.reads.pass(&mut fetch.plan.targets);
    if pass.is_enough(fetch.wanted()) && !pass.is_cold {
        return fetch.answer().map(Begun::Answered);
    }
    Ok(Begun::Waits(Box::pin(async move {
        fetch.wait(pass).await;
        fetch.answer()
    })))
}

impl<'a> Fetch<'a> {
    /// Looks the partitions up, and counts what a follower says of them. `Err` is the code of the whole answer.
    fn of(context: &'a RequestContext, request: FetchRequest<'a>) -> Result<Fetch<'a>, ErrorCode> {
        let follower = Follower::of(context, &request)?;
        let (sessions, is_follower) = (&context.broker.fetch_sessions, follower.is_some());
        let mut plan = Plan::of(sessions, &request, is_follower, context.api_version, context.received_at)?;
        let reads = Reads::of(context, &request, follower);
        read::find_all(context, &mut plan.targets);
        if let Some(follower) = follower {
            follower.count(&plan.targets);
        }
        Ok(Fetch { context, request, reads, plan })
    }

    fn wanted(&self) -> i64 {
        i64::from(self.request.min_bytes)
    }

    /// The first pass found too little, or what has to come from the disk: waits until there is enough or the client's
    /// patience ends, and reads again.
    async fn wait(&mut self, pass: Pass) {
        let Fetch { context, request, reads, plan } = self;
        let deadline = context.deadline(request.max_wait_ms);
        let wanted = i64::from(request.min_bytes);
        let mut pass = cold::settle(context, reads, &mut plan.targets, pass, wanted, deadline).await;
        let may_wait = !plan.targets.is_empty() || plan.watch().is_some();
        while !pass.is_enough(wanted) && Instant::now() < deadline && may_wait {
            // Register first, then read: what arrives in between is seen by one of the two.
            let waiter = FetchWaiter::new(wanted);
            let registered = Registered::new(plan, &waiter);
            pass = read_again(context, reads, plan);
            if pass.is_enough(wanted) || pass.is_cold {
                break;
            }
            waiter.found(pass.bytes);
            let mut stop = context.broker.lifecycle.stop_signal();
            let stops = tokio::select! {
                biased;
                () = waiter.due() => false,
                () = tokio::time::sleep_until(deadline.into()) => false,
                _ = stop.wait_for(|stops| *stops) => true,
            };
            drop(registered);
            if plan.is_superseded(&context.broker.fetch_sessions) {
                // The next request of the session is here and reads all that this one would.
                return plan.targets.clear();
            }
            pass = read_again(context, reads, plan);
            if stops {
                return;
            }
        }
        cold::settle(context, reads, &mut plan.targets, pass, wanted, deadline).await;
    }

    fn answer(mut self) -> Result<Outcome, Refusal> {
        let Fetch { context, reads, plan, .. } = &mut self;
        reads.count(context, &plan.targets);
        let node_endpoints = name_new_leaders(context, &mut plan.targets);
        let sessions = &context.broker.fetch_sessions;
        let (mut response, slices) = plan.answer(sessions, reads.is_read_committed(), node_endpoints);
        if !reads.is_follower() {
            let bytes = slices.iter().map(|slice| u64::from(slice.len)).sum();
            response.throttle_time_ms = throttle::charge(context, QuotaKey::ConsumerByteRate, bytes);
        }
        encode_answer_in(context, &response, context.api_version, slices)
    }
}

/// Tells a client that asked the wrong broker whom to ask (KIP-951).
fn name_new_leaders(context: &RequestContext, targets: &mut [Target]) -> Vec<NodeEndpoint<'static>> {
    let is_refused = |target: &Target| new_leaders::is_about_leadership(target.read.error.code());
    if context.api_version < CURRENT_LEADER_VERSION_MIN || !targets.iter().any(is_refused) {
        return Vec::new();
    }
    let mut leaders = NewLeaders::of(context);
    for target in targets.iter_mut().filter(|target| is_refused(target)) {
        let TopicKey::Id(topic_id) = target.wanted.topic else { continue };
        target.read.current_leader = leaders.find(topic_id, target.wanted.partition);
    }
    let endpoint = |(node_id, node): (i32, Node)| NodeEndpoint {
        node_id,
        host: node.host.into(),
        port: node.port.into(),
        rack: node.rack.map(Into::into),
    };
    leaders.nodes.into_iter().map(endpoint).collect()
}

/// Reads what was read before, and what moved since.
fn read_again(context: &RequestContext, reads: &Reads, plan: &mut Plan) -> Pass {
    let mut woken = plan.woken(&context.broker.fetch_sessions);
    read::find_all(context, &mut woken);
    plan.targets.append(&mut woken);
    reads.pass(&mut plan.targets)
}
