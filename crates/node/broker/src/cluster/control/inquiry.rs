//! Sends the questions of surveys to a broker, which may be Apache Kafka.

use crate::peers::epoch_ends::{VERSION, found, request};
use crate::peers::outgoing::{Outgoing, Toward};
use ottla_client::{CallError, Connection, Identity, OpenError};
use ottla_host::{CollectTree, Host, Monotonic};
use ottla_metadata::BrokerConfig;
use ottla_metadata::image::{Broker, NodeEndpoint};
use ottla_metadata::survey::{Question, Surveys};
use ottla_wire::ids::{BrokerId, Offset};
use ottla_wire::{DecodeError, ErrorCode};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// Most partitions of one request.
const QUESTIONS_MAX: usize = 2_000;

/// Why questions remain open.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InquiryError {
    #[error(
        "it has no listener with the security protocol of this node's controller.listener.names or inter.broker.listener.name"
    )]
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
pub(crate) struct Inquiry {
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
        let connection = self.connect(broker, attempt, deadline).await?;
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

    pub(crate) async fn connect(
        &self,
        broker: &Broker,
        attempt: usize,
        deadline: Monotonic,
    ) -> Result<Connection, InquiryError> {
        let (endpoint, identity) = self.route(broker, attempt).ok_or(InquiryError::NoListener)?;
        Ok(Connection::open(&self.host, (&endpoint.host, endpoint.port), identity, deadline).await?)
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
    let asked: BTreeMap<_, _> = questions.iter().map(|one| ((one.topic_id, one.index.0), one)).collect_tree();
    let mut refusal = Some(ErrorCode::from_code(response.error_code)).filter(|code| *code != ErrorCode::NONE);
    let mut surveys = surveys.lock();
    for topic in &response.responses {
        for data in &topic.partitions {
            let Some(question) = asked.get(&(topic.topic_id, data.partition_index)) else { continue };
            surveys.note_committed(broker, question, Offset(data.log_start_offset)..Offset(data.high_watermark));
            match found(data) {
                Ok(found) => surveys.answer(broker, question, found),
                Err(code) => refusal = Some(code),
            }
        }
    }
    Ok(refusal)
}
