//! Transactions: records in many partitions, and offsets of groups, become visible together or not at all (KIP-98, KIP-890).

mod coordinator;
mod engine;
mod error;
mod exactly_once;
mod renewing;

pub use engine::TransactionEngine;
pub use error::{Outcome, TransactionError};
pub use exactly_once::{ExactlyOnce, ExactlyOnceConfig, ExactlyOnceError, Step};
pub use renewing::Renewing;

use crate::client::{Client, ConnectError};
use crate::cluster::Route;
use crate::config::{Given, producer};
use crate::data::Encode;
use crate::group::{Committed, GroupMember};
use crate::partition::TopicPartition;
use crate::produce::{Delivery, Handle, NewRecord, Options, OwnPartitioner, Receipt, Scope, SendError};
use ottla_messages::api::ApiKey;
use ottla_messages::end_txn;
use ottla_wire::ApiVersion;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

/// Feature of a cluster whose level says which transactions it has.
const FEATURE: &str = "transaction.version";
/// Level from which on each transaction has its own epoch (KIP-890).
const SECOND: i16 = 2;

impl Client {
    /// Returns the settings of a producer that writes in transactions. An earlier producer with the same `id` is fenced when
    /// the new one starts, and its open transaction is aborted.
    pub fn transactional(&self, id: &str) -> TransactionalConfig {
        TransactionalConfig { client: self.clone(), id: id.into(), given: Given::default(), partitioner: None }
    }
}

/// The settings of a transactional producer by Kafka's names. They replace those of the client.
#[derive(Clone)]
#[must_use = "a producer is made by start()"]
pub struct TransactionalConfig {
    client: Client,
    id: Arc<str>,
    given: Given,
    partitioner: Option<OwnPartitioner>,
}

impl TransactionalConfig {
    /// Sets a value by Kafka's or librdkafka's name.
    pub fn set(mut self, name: &str, value: impl Display) -> TransactionalConfig {
        self.given.set(name, value);
        self
    }

    /// Like [`crate::ProducerConfig::partitioner`].
    pub fn partitioner(
        self,
        choose: impl Fn(&str, Option<&[u8]>, i32) -> Option<i32> + Send + Sync + 'static,
    ) -> TransactionalConfig {
        TransactionalConfig { partitioner: Some(OwnPartitioner(Arc::new(choose))), ..self }
    }

    /// Starts the producer, and fences earlier ones with its id.
    ///
    /// # Errors
    /// A setting is wrong, or the coordinator refuses the id.
    pub async fn start(self) -> Result<Transactional, ConnectError> {
        let settings = self.client.settings(producer::ROWS, &self.given)?;
        let mut options = Options::read(&settings, true)?;
        options.own_partitioner = self.partitioner;
        let timeout_ms = i32::try_from(settings.number(&producer::TRANSACTION_TIMEOUT_MS)).unwrap_or(i32::MAX);
        let cluster = self.client.cluster().clone();
        let identity = coordinator::begin(&cluster, &self.id, timeout_ms, None).await?;
        let route = Route::Transaction(self.id.to_string());
        let connection = cluster.shared(&route, cluster.deadline()).await?;
        let has_bump = connection
            .versions(ApiKey::EndTxn)
            .is_some_and(|versions| ApiVersion(versions.max).can(end_txn::EPOCH_BUMP));
        let is_second = has_bump && connection.feature(FEATURE) >= SECOND;
        let scope = Arc::new(Scope::new(self.id, is_second, identity));
        let handle = Handle::start(self.client, options, identity, Some(scope.clone()));
        Ok(Transactional { engine: TransactionEngine::new(handle, scope, timeout_ms) })
    }
}

/// A producer that writes in transactions.
///
/// ```no_run
/// # async fn doc(client: ottla_client::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use ottla_client::NewRecord;
/// let mut producer = client.transactional("billing-1").start().await?;
/// let transaction = producer.begin().await?;
/// transaction.enqueue(NewRecord::to("invoices").value("42")).await?;
/// transaction.enqueue(NewRecord::to("payments").value("42")).await?;
/// println!("{:?}", transaction.commit().await?);
/// # Ok(()) }
/// ```
pub struct Transactional {
    engine: TransactionEngine,
}

impl Transactional {
    /// Begins a transaction. One that was dropped is aborted first.
    ///
    /// # Errors
    /// The producer cannot go on, for example because another one has its transactional id.
    pub async fn begin(&mut self) -> Result<Transaction<'_>, TransactionError> {
        self.engine.begin().await?;
        Ok(Transaction { engine: &self.engine })
    }

    /// Returns the same producer for programs that cannot keep a borrow.
    #[must_use]
    pub fn into_engine(self) -> TransactionEngine {
        self.engine
    }
}

/// An open transaction. If it is dropped, it is aborted.
#[must_use = "a transaction that is dropped is aborted"]
pub struct Transaction<'p> {
    engine: &'p TransactionEngine,
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        self.engine.let_go();
    }
}

impl Transaction<'_> {
    /// Writes a record, and waits for its acknowledgement. Readers of `read_committed` see it after the commit.
    ///
    /// # Errors
    /// The record was not written. The transaction can only be aborted.
    pub async fn send<K: Encode, V: Encode>(&self, record: NewRecord<'_, K, V>) -> Result<Receipt, SendError> {
        self.engine.send(record).await
    }

    /// Puts a record into a batch.
    ///
    /// # Errors
    /// The record cannot be written, or the transaction can only be aborted.
    pub async fn enqueue<K: Encode, V: Encode>(&self, record: NewRecord<'_, K, V>) -> Result<Delivery, SendError> {
        self.engine.enqueue(record).await
    }

    /// Commits offsets of a group with the transaction: `member` has read the records before them.
    ///
    /// # Errors
    /// The group refuses them, for example because another member has the partitions. The transaction can only be aborted.
    pub async fn offsets(
        &self,
        member: &GroupMember,
        offsets: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<(), SendError> {
        self.engine.offsets(member, offsets).await
    }

    /// Writes all records and commits. If a record cannot be written, the transaction is aborted.
    ///
    /// # Errors
    /// The producer cannot go on, or it is not known how the transaction has ended.
    pub async fn commit(self) -> Result<Outcome, TransactionError> {
        self.engine.commit().await
    }

    /// Aborts. Records that have not left are dropped.
    ///
    /// # Errors
    /// The producer cannot go on, or it is not known how the transaction has ended.
    pub async fn abort(self) -> Result<(), TransactionError> {
        self.engine.abort().await
    }
}
