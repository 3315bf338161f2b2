//! Producers: records are gathered in batches per partition, and written once and in order.
//!
//! ```text
//! send, enqueue ─► buffer ─► sender ─► sequences ─► node ─► broker
//!       ▲          (lock)    (task)     (pure)        │
//!       └───────────────── ticket ◄───────────────────┘
//! ```

mod appender;
mod buffer;
mod error;
mod handle;
mod node;
mod options;
mod partitioner;
mod prepared;
mod record;
mod request;
mod scope;
mod sender;
mod sequences;
mod split;
mod statistics;
mod ticket;

#[cfg(test)]
mod tests;

pub use appender::{PartitionChoice, RecordAppender};
pub use error::SendError;
pub(crate) use handle::Handle;
pub(crate) use options::Options;
pub(crate) use partitioner::OwnPartitioner;
pub use partitioner::partition_of_key;
pub use record::{NewRecord, Receipt};
pub(crate) use scope::Scope;
pub(crate) use sender::Identity;
pub use statistics::ProducerStatistics;
pub use ticket::Delivery;

use crate::client::{Client, ConnectError};
use crate::cluster::{Cluster, RequestError, Route, Verdict};
use crate::config::{Given, producer};
use crate::data::Encode;
use ottla_messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use prepared::Prepared;
use std::fmt::Display;
use std::sync::Arc;

impl Client {
    /// Returns the settings of a producer, to be started.
    pub fn producer(&self) -> ProducerConfig {
        ProducerConfig { client: self.clone(), given: Given::default(), partitioner: None }
    }
}

/// The settings of a producer by Kafka's names. They replace those of the client.
#[must_use = "a producer is made by start()"]
pub struct ProducerConfig {
    client: Client,
    given: Given,
    partitioner: Option<OwnPartitioner>,
}

impl ProducerConfig {
    /// Sets a value by Kafka's or librdkafka's name.
    pub fn set(mut self, name: &str, value: impl Display) -> ProducerConfig {
        self.given.set(name, value);
        self
    }

    /// Lets `choose` give a partition to each record that names none. It gets the topic, the bytes of the key and the number
    /// of partitions. If it returns None, the setting `partitioner` decides.
    ///
    /// It runs under the producer's lock, so it must be quick and must not use the producer.
    pub fn partitioner(
        self,
        choose: impl Fn(&str, Option<&[u8]>, i32) -> Option<i32> + Send + Sync + 'static,
    ) -> ProducerConfig {
        ProducerConfig { partitioner: Some(OwnPartitioner(Arc::new(choose))), ..self }
    }

    /// Starts the producer.
    ///
    /// # Errors
    /// A setting is wrong, or the cluster gives no producer id.
    pub async fn start(self) -> Result<Producer, ConnectError> {
        let settings = self.client.settings(producer::ROWS, &self.given)?;
        let options = Options { own_partitioner: self.partitioner, ..Options::read(&settings, false)? };
        let identity = if options.is_idempotent { identify(self.client.cluster()).await? } else { NOBODY };
        let handle = Handle::start(self.client, options, identity, None);
        Ok(Producer { handle })
    }
}

/// Who writes without idempotence.
const NOBODY: Identity = (ProducerId::NONE, ProducerEpoch(-1));

/// Gets a producer id from the cluster.
async fn identify(cluster: &Cluster) -> Result<Identity, RequestError> {
    let request = InitProducerIdRequest {
        transactional_id: None,
        transaction_timeout_ms: i32::MAX,
        producer_id: -1,
        producer_epoch: -1,
        ..InitProducerIdRequest::default()
    };
    let judge = |response: InitProducerIdResponse, _| {
        let identity = (ProducerId(response.producer_id), ProducerEpoch(response.producer_epoch));
        Verdict::of(response.error_code, None, || identity)
    };
    cluster.ask(&Route::Any, &request, cluster.deadline(), judge).await
}

/// Writes records. Clones are cheap and share the batches. If the last one is dropped, accepted records are still written.
///
/// ```no_run
/// # async fn doc(client: ottla_client::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use ottla_client::NewRecord;
/// let producer = client.producer().start().await?;
/// let written = producer.send(NewRecord::to("greetings").key("en").value("Hello")).await?;
/// println!("{written}"); // greetings-3 at offset 17
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Producer {
    handle: Arc<Handle>,
}

impl Producer {
    /// Begins a run of records that are encoded already.
    #[doc(hidden)]
    #[must_use]
    pub fn appender(&self) -> RecordAppender {
        RecordAppender::new(self.handle.clone())
    }

    /// Writes a record and waits for its acknowledgement.
    ///
    /// # Errors
    /// The record was not written, or it is not known whether it was.
    pub async fn send<K: Encode, V: Encode>(&self, record: NewRecord<'_, K, V>) -> Result<Receipt, SendError> {
        self.enqueue(record).await?.await
    }

    /// Puts a record into a batch, and waits only while there is no room for it (`buffer.memory`). Records of a partition are
    /// written in the order of these calls.
    ///
    /// # Errors
    /// The record cannot be written at all, or there was no room within `max.block.ms`.
    pub async fn enqueue<K: Encode, V: Encode>(&self, record: NewRecord<'_, K, V>) -> Result<Delivery, SendError> {
        self.handle.enqueue(record).await
    }

    /// Like [`Producer::enqueue`], but never waits.
    ///
    /// # Errors
    /// The record cannot be written at all, or it is [`SendError::Full`]: there is no room, or the topic was not looked up
    /// yet. Then `enqueue` waits.
    pub fn try_enqueue<K: Encode, V: Encode>(&self, record: &NewRecord<'_, K, V>) -> Result<Delivery, SendError> {
        self.handle.try_enqueue(record)
    }

    /// Writes records and waits for all of their acknowledgements.
    ///
    /// # Errors
    /// The first record that was not written. Later ones may have been.
    pub async fn send_all<K: Encode, V: Encode>(
        &self,
        records: &[NewRecord<'_, K, V>],
    ) -> Result<Vec<Receipt>, SendError> {
        let mut deliveries = Vec::with_capacity(records.len());
        for record in records {
            let prepared = Prepared::new(record.topic, &record.key, &record.value)?;
            let timestamp = record.timestamp.unwrap_or_else(|| self.handle.now_ms());
            let item = prepared.item(record.topic, record.partition, &record.headers, timestamp);
            deliveries.push(self.handle.add(&item).await?);
        }
        let mut receipts = Vec::with_capacity(records.len());
        for delivery in deliveries {
            receipts.push(delivery.await?);
        }
        Ok(receipts)
    }

    /// Waits until every record is written that was accepted before.
    ///
    /// # Errors
    /// A record since the last flush was not written, also if its delivery was dropped.
    pub async fn flush(&self) -> Result<(), SendError> {
        self.handle.flush().await
    }

    /// Returns the totals and the backlog of this producer and its clones.
    #[must_use]
    pub fn statistics(&self) -> ProducerStatistics {
        self.handle.statistics()
    }

    /// Takes no more records, and waits until every accepted one is written.
    ///
    /// # Errors
    /// Those of [`Producer::flush`].
    pub async fn close(self) -> Result<(), SendError> {
        self.handle.close();
        self.flush().await
    }
}
