//! Sends the questions of surveys to a broker, which may be Apache Kafka.
//!
//! A question is a Fetch from beyond the end of the log. Every replica responds with the end of the request's last fetched
//! epoch (KIP-595), or with OFFSET_OUT_OF_RANGE if it has only older epochs. No records are sent.

use crate::outgoing::{Outgoing, Toward};
use ottla_client::{CallError, Connection, Identity, OpenError};
use ottla_host::{Host, Monotonic};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use ottla_metadata::BrokerConfig;
use ottla_metadata::image::{Broker, NodeEndpoint};
use ottla_metadata::survey::{LogEnd, Question, Surveys};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use ottla_wire::{ApiVersion, DecodeError, ErrorCode};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// The replica id with which Apache Kafka lets any replica respond.
const DEBUGGING_REPLICA: i32 = -2;
/// The newest version with topic ids in which the replica id is a plain field.
const VERSION: ApiVersion = ApiVersion(13);
/// Most partitions of one request.
const QUESTIONS_MAX: usize = 2_000;

/// Why questions remain open.
#[derive(Debug, thiserror::Error)]
pub(super) enum InquiryError {
    #[error("it has no listener with the security protocol of this node's own connections")]
    NoListener,
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("it responds with {0}")]
    Refused(ErrorCode),
}

/// How the controller of this node reaches brokers.
pub(super) struct Inquiry {
    host: Host,
    /// `inter.broker.listener.name`.
    listener: String,
    /// The identities of this node by Kafka's number of their security protocol. A node without the broker role has a login
    /// only for the listeners of controllers.
    identities: BTreeMap<i16, Identity>,
}

impl Inquiry {
    pub(super) fn new(host: Host, config: &BrokerConfig, outgoing: &Outgoing) -> Inquiry {
        let identity = |toward| outgoing.identity(toward, format!("{}-survey", config.node_id));
        let mut identities = BTreeMap::from([(config.quorum.protocol.number(), identity(Toward::Controllers))]);
        identities.insert(config.inter_broker_protocol().number(), identity(Toward::Brokers));
        Inquiry { host, listener: config.inter_broker_listener.clone(), identities }
    }

    /// Sends a broker its questions until none is left. Each `attempt` uses the next of the listeners that this node can log
    /// in to, beginning with the one between brokers.
    pub(super) async fn ask(
        &self,
        broker: &Broker,
        surveys: &Mutex<Surveys>,
        attempt: usize,
        deadline: Monotonic,
    ) -> Result<(), InquiryError> {
        let mut questions = surveys.lock().questions(broker.id);
        if questions.is_empty() {
            return Ok(());
        }
        let (endpoint, identity) = self.route(broker, attempt).ok_or(InquiryError::NoListener)?;
        let connection = Connection::open(&self.host, (&endpoint.host, endpoint.port), identity, deadline).await?;
        loop {
            let mut refusal = None;
            for some in questions.chunks(QUESTIONS_MAX) {
                refusal = exchange(&connection, (broker.id, some), surveys, deadline).await?.or(refusal);
            }
            let next = surveys.lock().questions(broker.id);
            if next.is_empty() || next == questions {
                // A broker learns of the new leader epoch a moment after the controller has decided it.
                let refusal = refusal.filter(|code| *code != ErrorCode::UNKNOWN_LEADER_EPOCH);
                return refusal.map_or(Ok(()), |code| Err(InquiryError::Refused(code)));
            }
            questions = next;
        }
    }

    fn route<'a>(&'a self, broker: &'a Broker, attempt: usize) -> Option<(&'a NodeEndpoint, &'a Identity)> {
        let route = |endpoint: &'a NodeEndpoint| Some((endpoint, self.identities.get(&endpoint.security_protocol)?));
        let mut routes: Vec<_> = broker.endpoints.iter().filter_map(route).collect();
        routes.sort_by_key(|(endpoint, _)| endpoint.listener != self.listener);
        routes.get(attempt.checked_rem(routes.len())?).copied()
    }
}

/// Sends one request and records its responses. Returns an error code of a partition, if there is one.
async fn exchange(
    connection: &Connection,
    (broker, questions): (BrokerId, &[Question]),
    surveys: &Mutex<Surveys>,
    deadline: Monotonic,
) -> Result<Option<ErrorCode>, InquiryError> {
    let reply = connection.call(&request(questions), Some(VERSION), deadline).await?;
    let response = reply.body()?;
    let asked: BTreeMap<_, _> = questions.iter().map(|one| ((one.topic_id, one.index.0), one)).collect();
    let mut refusal = Some(ErrorCode::from_code(response.error_code)).filter(|code| *code != ErrorCode::NONE);
    let mut surveys = surveys.lock();
    for topic in &response.responses {
        for data in &topic.partitions {
            let Some(question) = asked.get(&(topic.topic_id, data.partition_index)) else { continue };
            match found(data) {
                Ok(found) => surveys.answer(broker, question, found),
                Err(code) => refusal = Some(code),
            }
        }
    }
    Ok(refusal)
}

fn request(questions: &[Question]) -> FetchRequest<'static> {
    let partition = |question: &Question| FetchPartition {
        partition: question.index.0,
        current_leader_epoch: question.current_epoch.0,
        fetch_offset: i64::MAX,
        last_fetched_epoch: question.epoch.0,
        ..FetchPartition::default()
    };
    let topic = |same: &[Question]| FetchTopic {
        topic_id: same[0].topic_id,
        partitions: same.iter().map(partition).collect(),
        ..FetchTopic::default()
    };
    let topics = questions.chunk_by(|one, next| one.topic_id == next.topic_id).map(topic).collect();
    FetchRequest { replica_id: DEBUGGING_REPLICA, topics, ..FetchRequest::default() }
}

fn found(data: &PartitionData<'_>) -> Result<Option<LogEnd>, ErrorCode> {
    let diverging = &data.diverging_epoch;
    match ErrorCode::from_code(data.error_code) {
        ErrorCode::OFFSET_OUT_OF_RANGE => Ok(None),
        ErrorCode::NONE if diverging.epoch < 0 || diverging.end_offset < 0 => Err(ErrorCode::UNKNOWN_SERVER_ERROR),
        ErrorCode::NONE => Ok(Some(LogEnd { epoch: LeaderEpoch(diverging.epoch), end: Offset(diverging.end_offset) })),
        code => Err(code),
    }
}
