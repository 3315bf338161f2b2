//! The task that sends the requests of the session with one broker, on a connection of its own.

use super::delivery::{Delivery, Opened};
use super::session::{Acknowledgements, Demand, Place, Purpose, Request, Step};
use super::shared::{Held, Shared};
use crate::cluster::{RequestError, Route, within};
use crate::connection::{Connection, Reply};
use crate::consume::ConsumeError;
use bytes::Bytes;
use ottla_host::Monotonic;
use ottla_host::{BoxFuture, CollectTree};
use ottla_messages::api::{Api, ApiKey};
use ottla_messages::share_acknowledge::{self, AcknowledgePartition, AcknowledgeTopic, ShareAcknowledgeRequest};
use ottla_messages::share_fetch::{self, FetchPartition, FetchTopic, ForgottenTopic, PartitionData, ShareFetchRequest};
use ottla_wire::ids::BrokerId;
use ottla_wire::{ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// The version of ShareFetch and ShareAcknowledge that has exact limits (KIP-1206) and renewals (KIP-1222).
const EXACT_AND_RENEWING: i16 = 2;

/// The exchange with one broker.
pub(super) struct Exchange {
    shared: Arc<Shared>,
    broker: BrokerId,
    connection: Option<Connection>,
    /// Failed or fruitless requests in a row.
    failures: u32,
}

/// A response without a top-level error.
#[derive(Default)]
struct Answer {
    /// The code of each partition's acknowledgements.
    results: BTreeMap<Place, ErrorCode>,
    opened: Vec<(Place, Opened)>,
    /// Partitions that could not be fetched.
    refused: Vec<(Place, ErrorCode)>,
    lock: Duration,
}

impl Exchange {
    pub(super) fn new(shared: Arc<Shared>, broker: BrokerId) -> Exchange {
        Exchange { shared, broker, connection: None, failures: 0 }
    }

    /// Serves the session until the consumer closes.
    pub(super) fn run(mut self, bell: Arc<Notify>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                match self.step() {
                    Step::Wait(until) => drop(within(self.shared.cluster.host(), until, bell.notified()).await),
                    Step::End => break,
                    Step::Send(request) => {
                        match self.send(&request).await {
                            Ok(answer) => self.take_in(&request, answer),
                            Err(error) => self.fail(error),
                        }
                        self.shared.news.notify_waiters();
                    }
                }
            }
            self.shared.state.lock().exchanges -= 1;
            self.shared.news.notify_waiters();
        })
    }

    /// A connection whose login is about to expire still carries acknowledgements. It is replaced when no record is held.
    fn step(&mut self) -> Step {
        let is_worn = self.connection.as_ref().is_some_and(|connection| !connection.is_open());
        let now = self.shared.cluster.now();
        let mut state = self.shared.state.lock();
        let demand = state.demand;
        let session = state.session(self.broker);
        if is_worn && session.is_idle(now) {
            session.lose(ErrorCode::NETWORK_EXCEPTION);
            self.connection = None;
            return session.step(now, &demand);
        }
        session.step(now, &Demand { wants_records: demand.wants_records && !is_worn, ..demand })
    }

    async fn send(&mut self, request: &Request) -> Result<Answer, RequestError> {
        let cluster = &self.shared.cluster;
        let deadline = cluster.answer_until(Monotonic(u64::MAX));
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => cluster.open(&Route::Broker(self.broker), deadline).await?,
        };
        let is_new = connection.versions(ApiKey::ShareFetch).is_some_and(|range| range.max >= EXACT_AND_RENEWING);
        let answer = match &request.purpose {
            Purpose::Fetch { wait, .. } => {
                let call = connection.call(&self.fetch_request(request, is_new), None, deadline + *wait);
                self.fetched(&call.await?)?
            }
            // An older broker cannot renew. The request only keeps the epochs in step, and its empty answer is a refusal.
            Purpose::Renew(_) if !is_new => {
                let empty = Request { acknowledgements: BTreeMap::new(), purpose: Purpose::Acknowledge, ..*request };
                self.acknowledge(&connection, &empty, deadline).await?
            }
            Purpose::Acknowledge | Purpose::Renew(_) => self.acknowledge(&connection, request, deadline).await?,
        };
        self.connection = Some(connection);
        Ok(answer)
    }

    fn fetch_request(&self, request: &Request, is_new: bool) -> ShareFetchRequest<'_> {
        let Purpose::Fetch { added, forgotten, wait } = &request.purpose else {
            unreachable!("only a fetch is passed")
        };
        let options = &self.shared.options;
        let (records_max, is_exact) = self.shared.state.lock().appetite;
        let records_max = i32::try_from(records_max).unwrap_or(i32::MAX);
        let partition = |place: &Place| {
            let ranges = request.acknowledgements.get(place).into_iter().flatten();
            let batches = ranges.map(|range| share_fetch::AcknowledgementBatch {
                first_offset: range.first,
                last_offset: range.last,
                acknowledge_types: vec![range.kind as i8],
            });
            FetchPartition {
                partition_index: place.1,
                acknowledgement_batches: batches.collect(),
                ..Default::default()
            }
        };
        let mentioned: BTreeSet<&Place> = added.iter().chain(request.acknowledgements.keys()).collect_tree();
        let topics = by_topic(mentioned, partition).map(|(topic_id, partitions)| FetchTopic { topic_id, partitions });
        let forgotten = by_topic(forgotten, |place| place.1);
        ShareFetchRequest {
            group_id: Some(options.group.as_str().into()),
            member_id: Some(options.member.as_str().into()),
            share_session_epoch: request.epoch,
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: options.fetch_min_bytes,
            max_bytes: options.fetch_max_bytes,
            max_records: records_max,
            batch_size: records_max,
            share_acquire_mode: i8::from(is_exact && is_new),
            is_renew_ack: false,
            topics: topics.collect(),
            forgotten_topics_data: forgotten
                .map(|(topic_id, partitions)| ForgottenTopic { topic_id, partitions })
                .collect(),
        }
    }

    async fn acknowledge(
        &self,
        connection: &Connection,
        request: &Request,
        deadline: Monotonic,
    ) -> Result<Answer, RequestError> {
        let options = &self.shared.options;
        let sent = ShareAcknowledgeRequest {
            group_id: Some(options.group.as_str().into()),
            member_id: Some(options.member.as_str().into()),
            share_session_epoch: request.epoch,
            is_renew_ack: matches!(request.purpose, Purpose::Renew(_)),
            topics: acknowledged_topics(&request.acknowledgements),
        };
        let reply = connection.call(&sent, None, deadline).await?;
        let response = self.body(&reply)?;
        self.check(response.error_code, response.error_message.as_deref())?;
        let mut answer = Answer::default();
        for topic in &response.responses {
            let results = topic.partitions.iter().map(|data| (data.partition_index, data.error_code));
            answer.results.extend(results.map(|(index, code)| ((topic.topic_id, index), ErrorCode::from_code(code))));
        }
        Ok(answer)
    }

    fn fetched(&self, reply: &Reply<share_fetch::ShareFetchApi>) -> Result<Answer, RequestError> {
        let response = self.body(reply)?;
        self.check(response.error_code, response.error_message.as_deref())?;
        let lock = Duration::from_millis(u64::try_from(response.acquisition_lock_timeout_ms).unwrap_or(0));
        let mut answer = Answer { lock, ..Answer::default() };
        for topic in &response.responses {
            for data in &topic.partitions {
                self.add(&mut answer, (topic.topic_id, data.partition_index), data, reply.frame());
            }
        }
        Ok(answer)
    }

    fn add(&self, answer: &mut Answer, place: Place, data: &PartitionData<'_>, frame: &Bytes) {
        answer.results.insert(place, ErrorCode::from_code(data.acknowledge_error_code));
        let code = ErrorCode::from_code(data.error_code);
        if code.is_error() {
            answer.refused.push((place, code));
        } else if !data.acquired_records.is_empty() {
            let bytes = data.records.map(|records| records.bytes()).unwrap_or_default();
            let room = self.shared.options.inflated_bytes_max;
            answer
                .opened
                .push((place, Delivery::open(self.shared.name(place), (frame, bytes), &data.acquired_records, room)));
        }
    }

    fn body<'r, A: Api>(&self, reply: &'r Reply<A>) -> Result<A::Response<'r>, RequestError> {
        let peer = || Route::Broker(self.broker).to_string().into();
        reply.body().map_err(|error| RequestError::Unreadable { peer: peer(), api: A::KEY, error })
    }

    fn check(&self, code: i16, message: Option<&str>) -> Result<(), RequestError> {
        let code = ErrorCode::from_code(code);
        if !code.is_error() {
            return Ok(());
        }
        let subject = format!("share group {} at broker {}", self.shared.options.group, self.broker);
        Err(RequestError::Refused { subject, code, message: message.map(str::to_owned) })
    }

    fn take_in(&mut self, request: &Request, answer: Answer) {
        let (shared, now) = (&self.shared, self.shared.cluster.now());
        let mut state = shared.state.lock();
        let unconfirmed = state.session(self.broker).answered(now, request, &answer.results);
        let has_errors = !answer.refused.is_empty() || !unconfirmed.is_empty();
        shared.note_unconfirmed(&mut state, unconfirmed);
        // A broker returns an error at once, so a partition that keeps failing would make the fetches spin.
        self.failures = if answer.refused.is_empty() || !answer.opened.is_empty() { 0 } else { self.failures + 1 };
        if self.failures > 0 {
            state.session(self.broker).rests_until = now + shared.cluster.pause_after(self.failures);
        }
        if let Some((place, code)) = answer.refused.into_iter().find(|(_, code)| is_lasting(*code)) {
            state.error = Some(ConsumeError::Refused { place: shared.name(place), code });
        }
        for (place, Opened { delivery, others, damage }) in answer.opened {
            if let Some((offset, error)) = damage {
                let place = delivery.partition.clone();
                tracing::warn!(%place, offset, %error, "a batch cannot be read, and is released until the delivery limit ends it");
                state.error = Some(ConsumeError::Refused { place, code: ErrorCode::CORRUPT_MESSAGE });
            }
            let session = state.session(self.broker);
            others.into_iter().for_each(|range| session.note(now, place, range));
            let lot = session.acquired(now, place, delivery.offsets(), answer.lock);
            state.ready.push_back(Arc::new(Held { broker: self.broker, lot, delivery }));
            state.demand.wants_records = false;
        }
        drop(state);
        if has_errors {
            shared.cluster.refresh();
        }
    }

    /// The connection is closed by now, which ends the session on the broker too.
    fn fail(&mut self, error: RequestError) {
        tracing::debug!(broker = self.broker.0, %error, "the share session is lost");
        let shared = &self.shared;
        self.failures += 1;
        let mut state = shared.state.lock();
        let session = state.session(self.broker);
        session.rests_until = shared.cluster.now() + shared.cluster.pause_after(self.failures);
        let unconfirmed = session.lose(error.code().unwrap_or(ErrorCode::NETWORK_EXCEPTION));
        shared.note_unconfirmed(&mut state, unconfirmed);
        if error.code().map_or(!error.may_pass(), is_lasting) {
            state.error = Some(ConsumeError::Group(error.into()));
        }
        drop(state);
        shared.cluster.refresh();
    }
}

/// Returns whether the application has to learn of an error, because another attempt would end the same way.
fn is_lasting(code: ErrorCode) -> bool {
    let passing = [ErrorCode::UNKNOWN_SERVER_ERROR, ErrorCode::FENCED_STATE_EPOCH, ErrorCode::BROKER_NOT_AVAILABLE];
    !code.retriable() && !passing.contains(&code)
}

fn acknowledged_topics(acknowledgements: &Acknowledgements) -> Vec<AcknowledgeTopic> {
    let partition = |place: &Place| {
        let batches = acknowledgements[place].iter().map(|range| share_acknowledge::AcknowledgementBatch {
            first_offset: range.first,
            last_offset: range.last,
            acknowledge_types: vec![range.kind as i8],
        });
        AcknowledgePartition { partition_index: place.1, acknowledgement_batches: batches.collect() }
    };
    by_topic(acknowledgements.keys(), partition)
        .map(|(topic_id, partitions)| AcknowledgeTopic { topic_id, partitions })
        .collect()
}

fn by_topic<'p, T>(
    places: impl IntoIterator<Item = &'p Place>,
    entry: impl Fn(&Place) -> T,
) -> impl Iterator<Item = (Uuid, Vec<T>)> {
    let mut topics: BTreeMap<Uuid, Vec<T>> = BTreeMap::new();
    places.into_iter().for_each(|place| topics.entry(place.0).or_default().push(entry(place)));
    topics.into_iter()
}
