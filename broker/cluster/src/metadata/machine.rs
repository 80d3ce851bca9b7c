//! Decisions over committed metadata plus what is under way: the `Machine` of the metadata log.
//!
//! `committed` is what every record of the log adds up to; `staged` has the records on top that were appended but
//! not committed yet, so that two requests in flight cannot both create one topic. A reply never leaves before the
//! records that it rests on are committed: where a decision needs no records of its own but others are in flight,
//! a `NoOp` record carries the reply. Beside that there is what only the active controller knows: who was heard when.

use logspine_protocol::types::BrokerId;

use super::balancing::Balancing;
use super::fencing::{self, Wants};
use super::image::{Broker, Concern, MetadataImage};
use super::outcome::{Outcome, RequestError};
use super::record::MetadataRecord;
use super::request::{Request, Settings};
use super::sessions::Sessions;
use super::{
    alter_configs, alter_partition, brokers, create_partitions, create_topics, elect_leaders, features,
    producer_ids, quotas, reassignment, topic_rules,
};
use crate::machine::{Effect, Machine};

/// A request and the token that comes back with its reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Input {
    pub token: u64,
    pub request: Request,
}

/// The answer to the input with the same token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    pub token: u64,
    pub result: Result<Outcome, RequestError>,
}

/// What to write, and what to say once it is written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Decision {
    pub records: Vec<MetadataRecord>,
    pub outcome: Outcome,
}

impl Decision {
    /// Something to write, and nothing to say.
    pub(super) fn done(records: Vec<MetadataRecord>) -> Self {
        Self { records, outcome: Outcome::Done }
    }
}

/// The metadata of one controller.
#[derive(Debug)]
pub struct MetadataMachine {
    settings: Settings,
    committed: MetadataImage,
    /// `None` while nothing is in flight. Not a second copy then: replaying a long log would copy every map once
    /// per record, because maps are shared between images.
    staged: Option<MetadataImage>,
    /// How many staged records wait for their commit.
    in_flight: usize,
    sessions: Sessions,
    balancing: Balancing,
}

impl MetadataMachine {
    pub fn new(settings: Settings) -> Self {
        Self {
            sessions: Sessions::new(&settings),
            balancing: Balancing::new(&settings),
            settings,
            committed: MetadataImage::default(),
            staged: None,
            in_flight: 0,
        }
    }

    /// The committed image: what the cluster agreed on.
    pub fn image(&self) -> &MetadataImage {
        &self.committed
    }

    /// The image with everything under way on top.
    pub fn staged_image(&self) -> &MetadataImage {
        self.staged.as_ref().unwrap_or(&self.committed)
    }

    fn decide(&mut self, now_ms: i64, request: Request) -> Result<Decision, RequestError> {
        let image = self.staged.as_ref().unwrap_or(&self.committed);
        let settings = &self.settings;
        Ok(match request {
            Request::RegisterBroker(request) => {
                let id = request.broker_id;
                let decision = brokers::register(image, settings, &self.sessions, now_ms, request)?;
                self.sessions.touch(now_ms, id);
                decision
            }
            Request::BrokerHeartbeat { broker_id, broker_epoch, wants_fence, wants_shutdown } => {
                let wants = Wants { fence: wants_fence, shutdown: wants_shutdown };
                let is_heard = self.sessions.is_heard(broker_id);
                let broker = (broker_id, broker_epoch);
                let decision = fencing::heartbeat(image, settings, broker, wants, is_heard)?;
                self.sessions.touch(now_ms, broker_id);
                decision
            }
            Request::BrokerGone { broker_id, broker_epoch } => {
                brokers::check_epoch(image, broker_id, broker_epoch)?;
                self.sessions.end(broker_id);
                Decision::done(fencing::fence(image, settings, &[broker_id]))
            }
            Request::LeadershipBegan { before } => {
                self.sessions.begin(now_ms, may_live(image), before);
                self.balancing.begin(now_ms);
                Decision::done(Vec::new())
            }
            Request::Tick => {
                let silent = self.sessions.take_silent(now_ms);
                Decision::done(match silent.is_empty() {
                    true => self.balancing.turn(now_ms, image, settings),
                    false => fencing::fence(image, settings, &silent),
                })
            }
            request => decide(image, settings, request)?,
        })
    }
}

/// The brokers that count as there: only from them a controller that has just begun expects to hear.
fn may_live(image: &MetadataImage) -> impl Iterator<Item = BrokerId> {
    let leads = |broker: &Broker| {
        let mut held = image.topics_of(Concern::CompleteOn(broker.id));
        held.any(|topic| topic.partitions.values().any(|partition| partition.leader == broker.id))
    };
    image.brokers().filter(move |broker| !broker.fenced || leads(broker)).map(|broker| broker.id)
}

/// Decides about what neither the clock nor a session has a say in.
fn decide(image: &MetadataImage, settings: &Settings, request: Request) -> Result<Decision, RequestError> {
    Ok(match request {
        Request::UnregisterBroker { broker_id } => brokers::unregister(image, settings, broker_id)?,
        Request::AlterPartition { broker_id, broker_epoch, partitions } => {
            alter_partition::alter(image, settings, (broker_id, broker_epoch), &partitions)?
        }
        Request::ElectLeaders { election, partitions } => {
            elect_leaders::elect(image, settings, election, partitions)
        }
        Request::AlterPartitionReassignments { partitions, allow_replication_factor_change } => {
            reassignment::alter(image, settings, &partitions, allow_replication_factor_change)
        }
        Request::UpdateFeatures { updates, validate_only } => {
            features::update(image, settings, &updates, validate_only)?
        }
        Request::CreateTopics { topics, validate_only } => {
            create_topics::create(image, settings, topics, validate_only)
        }
        Request::DeleteTopics { topics } => create_topics::delete(image, topics),
        Request::CreatePartitions { topics, validate_only } => {
            create_partitions::create(image, topics, validate_only)
        }
        Request::AlterConfigs { resources, validate_only } => {
            alter_configs::replace(image, resources, validate_only)
        }
        Request::IncrementalAlterConfigs { resources, validate_only } => {
            alter_configs::change(image, settings, resources, validate_only)
        }
        Request::AlterClientQuotas { changes } => quotas::alter(changes),
        Request::AllocateProducerIds { broker_id, broker_epoch } => {
            producer_ids::allocate(image, broker_id, broker_epoch)?
        }
        Request::RegisterBroker(_)
        | Request::BrokerHeartbeat { .. }
        | Request::BrokerGone { .. }
        | Request::LeadershipBegan { .. }
        | Request::Tick => unreachable!("the machine decides about sessions itself"),
    })
}

impl Machine for MetadataMachine {
    type Input = Input;
    type Record = MetadataRecord;
    type Reply = Reply;

    fn step(&mut self, now_ms: i64, input: Input) -> Vec<Effect<MetadataRecord, Reply>> {
        let token = input.token;
        let (mut records, result) = match self.decide(now_ms, input.request) {
            Ok(decision) => (decision.records, Ok(decision.outcome)),
            Err(refusal) => (Vec::new(), Err(refusal)),
        };
        records.extend(topic_rules::consequences(self.staged_image(), &self.settings, &records));
        let reply = Reply { token, result };
        // What says nothing rests on nothing.
        let rests_on_records = self.in_flight > 0 && reply.result != Ok(Outcome::Done);
        if records.is_empty() && !rests_on_records {
            return vec![Effect::Reply(reply)];
        }
        if records.is_empty() {
            records.push(MetadataRecord::NoOp);
        }
        vec![Effect::Append { records, then: vec![reply] }]
    }

    fn stage(&mut self, record: &MetadataRecord) {
        self.staged.get_or_insert_with(|| self.committed.clone()).replay(record);
        self.in_flight += 1;
    }

    fn abandon(&mut self, waiting: Vec<Reply>) -> Vec<Reply> {
        self.staged = None;
        self.in_flight = 0;
        let refuse = |reply: Reply| Reply { token: reply.token, result: Err(RequestError::not_controller()) };
        waiting.into_iter().map(refuse).collect()
    }

    fn replay(&mut self, record: &MetadataRecord) {
        // 0 in flight: a start, or a follower; the record was never staged here.
        self.in_flight = self.in_flight.saturating_sub(1);
        if self.in_flight == 0 {
            self.staged = None;
        }
        self.committed.replay(record);
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        None
    }
}
