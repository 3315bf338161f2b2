//! Transactions as their coordinators know them, and what partitions know of producers.

use super::leaders::{self, Question};
use super::{Admin, ByPartition, Delete, Describe, List, item, missing, read};
use crate::cluster::{RequestError, Route};
use crate::partition::{TopicPartition, by_topic};
use ottla_host::CollectTree;
use ottla_messages::describe_producers::{self, DescribeProducersRequest, DescribeProducersResponse, TopicRequest};
use ottla_messages::describe_transactions::DescribeTransactionsRequest;
use ottla_messages::init_producer_id::InitProducerIdRequest;
use ottla_messages::list_transactions::ListTransactionsRequest;
use ottla_messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};
use ottla_wire::ids::{BrokerId, ProducerId};
use std::collections::BTreeSet;
use std::time::Duration;

/// ListTransactions' number for transactions of any age.
const ANY_AGE: i64 = -1;
/// Transaction timeout of a producer that only fences another one, in ms.
const FENCING_TIMEOUT_MS: i32 = 30_000;

/// Transactional ids of the cluster.
#[derive(Clone, Default, Debug)]
pub struct Transactions {
    states: Vec<String>,
    producers: Vec<ProducerId>,
    older_than: Option<Duration>,
    pattern: Option<String>,
}

/// One transactional id.
#[derive(Clone, Debug)]
pub struct Transaction {
    id: String,
}

/// A transactional id in a list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TransactionListing {
    /// The id.
    pub id: String,
    /// Broker that coordinates it.
    pub coordinator: BrokerId,
    /// Its producer.
    pub producer: ProducerId,
    /// `Ongoing`, `CompleteCommit`, …
    pub state: String,
}

/// A transactional id as its coordinator has it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TransactionDescription {
    /// Its producer.
    pub producer: ProducerId,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// `Ongoing`, `CompleteCommit`, …
    pub state: String,
    /// Time after which the coordinator aborts a transaction.
    pub timeout: Duration,
    /// When the transaction has begun, in ms since 1970. None if there is none.
    pub started_ms: Option<i64>,
    /// Partitions that take part.
    pub partitions: BTreeSet<TopicPartition>,
}

/// Producers that partitions remember.
#[derive(Clone, Debug)]
pub struct Producers {
    partitions: BTreeSet<TopicPartition>,
    /// None for the leader of each partition.
    broker: Option<BrokerId>,
}

/// A producer as a partition remembers it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProducerState {
    /// The producer.
    pub producer: ProducerId,
    /// Its epoch.
    pub producer_epoch: i32,
    /// Sequence of its last record.
    pub last_sequence: i32,
    /// Time of its last batch, in ms since 1970.
    pub last_timestamp_ms: i64,
    /// Epoch of the coordinator that has ended its last transaction, None if there was none.
    pub coordinator_epoch: Option<i32>,
    /// First offset of its open transaction.
    pub transaction_start: Option<i64>,
}

/// A transaction that stays open in a partition because no coordinator knows of it any more.
#[derive(Clone, Debug)]
pub struct HangingTransaction {
    /// The partition.
    pub place: TopicPartition,
    /// The producer.
    pub producer: ProducerId,
    /// Its epoch.
    pub producer_epoch: i16,
    /// Epoch of the last coordinator that the partition has heard of, 0 if there was none.
    pub coordinator_epoch: i32,
}

impl Transactions {
    /// All transactional ids.
    #[must_use]
    pub fn all() -> Transactions {
        Transactions::default()
    }

    /// Only those in this state, or in others given the same way.
    #[must_use]
    pub fn in_state(mut self, state: impl Into<String>) -> Transactions {
        self.states.push(state.into());
        self
    }

    /// Only those of this producer, or of others given the same way.
    #[must_use]
    pub fn of_producer(mut self, producer: ProducerId) -> Transactions {
        self.producers.push(producer);
        self
    }

    /// Only transactions that have been running for longer (from Kafka 3.8 on).
    #[must_use]
    pub fn older_than(self, age: Duration) -> Transactions {
        Transactions { older_than: Some(age), ..self }
    }

    /// Only ids that this regular expression matches as a whole (from Kafka 4.1 on).
    #[must_use]
    pub fn matching(self, pattern: impl Into<String>) -> Transactions {
        Transactions { pattern: Some(pattern.into()), ..self }
    }
}

impl Transaction {
    /// The transactional id.
    pub fn of(id: impl Into<String>) -> Transaction {
        Transaction { id: id.into() }
    }
}

impl HangingTransaction {
    /// The open transaction of a producer as a partition remembers it.
    #[must_use]
    pub fn of(place: TopicPartition, producer: &ProducerState) -> HangingTransaction {
        HangingTransaction {
            place,
            producer: producer.producer,
            producer_epoch: i16::try_from(producer.producer_epoch).unwrap_or(i16::MAX),
            coordinator_epoch: producer.coordinator_epoch.unwrap_or(0),
        }
    }
}

impl Producers {
    /// The producers that these partitions remember.
    pub fn of(partitions: impl IntoIterator<Item = TopicPartition>) -> Producers {
        Producers { partitions: partitions.into_iter().collect_tree(), broker: None }
    }

    /// As the replicas on this broker remember them, instead of the leaders.
    #[must_use]
    pub fn at(self, broker: BrokerId) -> Producers {
        Producers { broker: Some(broker), ..self }
    }
}

impl List for Transactions {
    type Found = Vec<TransactionListing>;

    async fn list(self, admin: &Admin) -> Result<Vec<TransactionListing>, RequestError> {
        let age = self.older_than.map(|age| i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
        let request = ListTransactionsRequest {
            state_filters: self.states.iter().map(|state| state.as_str().into()).collect(),
            producer_id_filters: self.producers.iter().map(|producer| producer.0).collect(),
            duration_filter: age.unwrap_or(ANY_AGE),
            transactional_id_pattern: self.pattern.as_deref().map(Into::into),
        };
        let mut found = Vec::new();
        for (broker, reply) in admin.ask_all(&request).await? {
            let response = read(&reply)?;
            item(format_args!("transactions of broker {broker}"), response.error_code, None)?;
            found.extend(response.transaction_states.iter().map(|state| TransactionListing {
                id: state.transactional_id.to_string(),
                coordinator: broker,
                producer: ProducerId(state.producer_id),
                state: state.transaction_state.to_string(),
            }));
        }
        Ok(found)
    }
}

impl Describe for Transaction {
    type Description = TransactionDescription;

    async fn describe(self, admin: &Admin) -> Result<TransactionDescription, RequestError> {
        let request = DescribeTransactionsRequest { transactional_ids: vec![self.id.as_str().into()] };
        let reply = admin.ask(&Route::Transaction(self.id.clone()), &request).await?;
        let response = read(&reply)?;
        let subject = format!("transactional id {}", self.id);
        let found = response.transaction_states.iter().find(|state| state.transactional_id == self.id);
        let found = found.ok_or_else(|| missing(&subject))?;
        item(&subject, found.error_code, None)?;
        let places = found.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|partition| TopicPartition::new(topic.topic.as_ref(), *partition))
        });
        Ok(TransactionDescription {
            producer: ProducerId(found.producer_id),
            producer_epoch: found.producer_epoch,
            state: found.transaction_state.to_string(),
            timeout: Duration::from_millis(found.transaction_timeout_ms.try_into().unwrap_or(0)),
            started_ms: Some(found.transaction_start_time_ms).filter(|start| *start >= 0),
            partitions: places.collect_tree(),
        })
    }
}

impl Delete for Transaction {
    type Deleted = ();

    /// Aborts the open transaction of the id and fences its producer.
    async fn delete(self, admin: &Admin) -> Result<(), RequestError> {
        let request = InitProducerIdRequest {
            transactional_id: Some(self.id.as_str().into()),
            transaction_timeout_ms: FENCING_TIMEOUT_MS,
            ..InitProducerIdRequest::default()
        };
        let reply = admin.ask(&Route::Transaction(self.id.clone()), &request).await?;
        item(format_args!("transactional id {}", self.id), read(&reply)?.error_code, None)
    }
}

impl Delete for HangingTransaction {
    type Deleted = ();

    /// Has the leader write the marker of an abort. Only for transactions that no coordinator will end.
    async fn delete(self, admin: &Admin) -> Result<(), RequestError> {
        let topic = WritableTxnMarkerTopic {
            name: self.place.topic.as_str().into(),
            partition_indexes: vec![self.place.partition],
        };
        let marker = WritableTxnMarker {
            producer_id: self.producer.0,
            producer_epoch: self.producer_epoch,
            coordinator_epoch: self.coordinator_epoch,
            transaction_result: false,
            topics: vec![topic],
            ..WritableTxnMarker::default()
        };
        let route = Route::Leader(self.place.topic.clone(), self.place.partition);
        let reply = admin.ask(&route, &WriteTxnMarkersRequest { markers: vec![marker] }).await?;
        let response = read(&reply)?;
        let subject = format!("transaction of producer {} in partition {}", self.producer, self.place);
        let topics = response.markers.iter().flat_map(|marker| &marker.topics);
        let result = topics.flat_map(|topic| &topic.partitions).next().ok_or_else(|| missing(&subject))?;
        item(&subject, result.error_code, None)
    }
}

impl Describe for Producers {
    type Description = ByPartition<Vec<ProducerState>>;

    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let Some(broker) = self.broker else { return leaders::ask(admin, &self, &self.partitions).await };
        let partitions: Vec<TopicPartition> = self.partitions.iter().cloned().collect();
        let request = self.request(&partitions, admin.timeout_ms());
        let reply = admin.ask(&Route::Broker(broker), &request).await?;
        Ok(Producers::results(&read(&reply)?).into_iter().collect_tree())
    }
}

impl Question for Producers {
    type Request = DescribeProducersRequest<'static>;
    type Found = Vec<ProducerState>;

    fn request(&self, partitions: &[TopicPartition], _: i32) -> DescribeProducersRequest<'static> {
        let topics = by_topic(partitions.iter().map(|place| (place, ()))).into_iter();
        let topics = topics.map(|(name, partitions)| TopicRequest {
            name: name.to_owned().into(),
            partition_indexes: partitions.into_iter().map(|(partition, ())| partition).collect(),
        });
        DescribeProducersRequest { topics: topics.collect() }
    }

    fn results(
        response: &DescribeProducersResponse<'_>,
    ) -> Vec<(TopicPartition, Result<Vec<ProducerState>, RequestError>)> {
        let mut results = Vec::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                let place = TopicPartition::new(topic.name.as_ref(), partition.partition_index);
                let subject = format!("producers of partition {place}");
                let answer = item(subject, partition.error_code, partition.error_message.as_deref());
                results.push((place, answer.map(|()| partition.active_producers.iter().map(producer).collect())));
            }
        }
        results
    }
}

fn producer(state: &describe_producers::ProducerState) -> ProducerState {
    ProducerState {
        producer: ProducerId(state.producer_id),
        producer_epoch: state.producer_epoch,
        last_sequence: state.last_sequence,
        last_timestamp_ms: state.last_timestamp,
        coordinator_epoch: Some(state.coordinator_epoch).filter(|epoch| *epoch >= 0),
        transaction_start: Some(state.current_txn_start_offset).filter(|offset| *offset >= 0),
    }
}
