//! Reading, working and writing as one: the offsets of what was read are committed with the records that came of it.

use super::TransactionalConfig;
use super::engine::TransactionEngine;
use super::error::{Outcome, TransactionError};
use crate::client::{Client, ConnectError};
use crate::cluster::{RequestError, Route};
use crate::config::{Given, consumer};
use crate::consume::{ConsumeError, Consumer, Event, Held, Record, Start, StartError};
use crate::data::Encode;
use crate::group::{Committed, Partitions};
use crate::partition::TopicPartition;
use crate::produce::{Delivery, NewRecord, Receipt, SendError};
use ottla_host::planted::{Bug, active};
use ottla_host::{BoxFuture, CollectTree, Monotonic};
use ottla_messages::api::ApiKey;
use ottla_messages::txn_offset_commit;
use ottla_wire::ids::Uuid;
use ottla_wire::{ApiVersion, ErrorCode};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

/// After so long without a commit, a step gets a new producer, because the transactional id may have expired.
const QUIET_MAX: Duration = Duration::from_secs(60);

impl Client {
    /// Returns the settings of work that reads topics as a member of `group` and writes to others, each record exactly once.
    pub fn exactly_once(&self, group: &str) -> ExactlyOnceConfig {
        let client = self.clone();
        ExactlyOnceConfig { client, group: group.to_owned(), topics: Vec::new(), given: Given::default(), until: None }
    }
}

/// The settings of exactly-once work.
#[must_use = "work begins by start()"]
pub struct ExactlyOnceConfig {
    client: Client,
    group: String,
    topics: Vec<String>,
    given: Given,
    until: Option<BoxFuture<'static, ()>>,
}

impl ExactlyOnceConfig {
    /// Reads these topics.
    pub fn topics<T: Into<String>>(mut self, topics: impl IntoIterator<Item = T>) -> ExactlyOnceConfig {
        self.topics = topics.into_iter().map(Into::into).collect();
        self
    }

    /// Sets a value by Kafka's name, for the consumer or the producer.
    pub fn set(mut self, name: &str, value: impl Display) -> ExactlyOnceConfig {
        self.given.set(name, value);
        self
    }

    /// Ends the work with the first step after `future` has ended.
    pub fn until(mut self, future: impl Future + Send + 'static) -> ExactlyOnceConfig {
        self.until = Some(Box::pin(async move { drop(future.await) }));
        self
    }

    /// Joins the group and starts the producer.
    ///
    /// # Errors
    /// A setting is wrong, or the cluster cannot be reached.
    pub async fn start(self) -> Result<ExactlyOnce, ExactlyOnceError> {
        let settings = self.client.settings(consumer::ROWS, &self.given).map_err(ConnectError::from)?;
        Self::check_fencing(&self.client, &self.group).await.map_err(ConnectError::from)?;
        // The group fences members that have lost their partitions (KIP-447), so that each start has an id of its own.
        let mut unique = [0; 16];
        self.client.cluster().host().chance.fill("transactional id", &mut unique);
        let mut producer = self.client.transactional(&format!("{}-{}", self.group, Uuid(unique)));
        let mut consumer = self.client.consumer(&self.group).topics(self.topics);
        for (name, value) in self.given.iter() {
            producer = producer.set(name, value);
            consumer = consumer.set(name, value);
        }
        if let Some(until) = self.until {
            consumer = consumer.until(until);
        }
        let engine = producer.clone().start().await?.into_engine();
        let consumer = consumer.set("isolation.level", "read_committed").manual_commit().start().await?;
        Ok(ExactlyOnce {
            used_at: self.client.cluster().now(),
            client: self.client,
            producer,
            consumer,
            engine,
            is_begun: false,
            records_max: settings.bytes(&consumer::MAX_POLL_RECORDS),
            gathered: Gathered::default(),
            unsettled: Partitions::new(),
            aborts: 0,
            damage: None,
        })
    }

    /// Fails if the brokers cannot fence a member that has lost its partitions. Every step would be aborted there.
    async fn check_fencing(client: &Client, group: &str) -> Result<(), RequestError> {
        let cluster = client.cluster();
        // A broker that cannot be reached is left to the start of the producer, which tries again.
        let Ok(connection) = cluster.shared(&Route::Any, cluster.deadline()).await else { return Ok(()) };
        let versions = connection.versions(ApiKey::TxnOffsetCommit);
        if versions.is_some_and(|versions| ApiVersion(versions.max).can(txn_offset_commit::MEMBER)) {
            return Ok(());
        }
        Err(RequestError::Refused {
            subject: format!("group {group}"),
            code: ErrorCode::UNSUPPORTED_VERSION,
            message: Some("exactly_once needs brokers of Kafka 2.5 or later (KIP-447)".to_owned()),
        })
    }
}

/// Why exactly-once work cannot go on.
#[derive(thiserror::Error)]
pub enum ExactlyOnceError {
    /// The producer cannot start.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The consumer cannot start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// No record comes.
    #[error(transparent)]
    Consume(#[from] ConsumeError),
    /// The producer cannot go on, or it is not known how a transaction has ended. In the second case, the next step goes on
    /// where the group stands.
    #[error(transparent)]
    Transaction(#[from] TransactionError),
}

/// Work that reads records and writes what comes of them, each exactly once.
pub struct ExactlyOnce {
    client: Client,
    consumer: Consumer,
    producer: TransactionalConfig,
    engine: TransactionEngine,
    /// When the producer has started or committed last.
    used_at: Monotonic,
    is_begun: bool,
    /// Records after which a step takes no more (`max.poll.records`).
    records_max: usize,
    /// Records of the next step.
    gathered: Gathered,
    /// Partitions of a step whose end is not known. Only the group knows where they go on.
    unsettled: Partitions,
    /// Steps in a row that were aborted.
    aborts: u32,
    /// A damaged batch that follows the gathered records. It is reported after their step.
    damage: Option<ConsumeError>,
}

impl ExactlyOnce {
    /// Returns what has arrived, for which it waits. None comes when the future given to `until` has ended.
    ///
    /// # Errors
    /// Records cannot be read, or the producer cannot go on.
    pub async fn next(&mut self) -> Result<Option<Step<'_>>, ExactlyOnceError> {
        if !self.is_begun {
            match self.engine.begin().await {
                Err(error) if error.is_expired() => self.renew().await?,
                begun => begun?,
            }
            self.is_begun = true;
            for place in std::mem::take(&mut self.unsettled) {
                self.consumer.seek(&place, Start::Committed);
            }
        }
        while self.gathered.0.is_empty() {
            if let Some(error) = self.damage.take() {
                return Err(error.into());
            }
            let Some(event) = self.consumer.next_event().await? else { return Ok(None) };
            self.take(event);
            while self.gathered.0.iter().map(|batch| batch.len()).sum::<usize>() < self.records_max
                && self.damage.is_none()
            {
                match self.consumer.next_event_within(Duration::ZERO).await {
                    Ok(Some(event)) => self.take(event),
                    Ok(None) => break,
                    Err(error @ ConsumeError::Corrupt { .. }) => self.damage = Some(error),
                    Err(error) => return Err(error.into()),
                }
            }
        }
        if self.client.cluster().now().since(self.used_at) > QUIET_MAX {
            self.renew().await?;
        }
        let batches = std::mem::take(&mut self.gathered.0);
        Ok(Some(Step { work: self, batches }))
    }

    /// Begins the next transaction with a new producer. That fences no other work, because each start has an id of its own.
    async fn renew(&mut self) -> Result<(), ExactlyOnceError> {
        self.engine = Box::pin(self.producer.clone().start()).await?.into_engine();
        self.used_at = self.client.cluster().now();
        Ok(self.engine.begin().await?)
    }

    fn take(&mut self, event: Event) {
        match event {
            Event::Records(batch) => self.gathered.0.push(batch),
            Event::Assigned(_) => {}
            Event::Revoked(revocation) => self.let_go(revocation.partitions()),
            Event::Lost(partitions) => {
                self.let_go(&partitions);
                // They may be back already, and an aborted step may then have rewound them to records that another member
                // has committed since. Events come before records, so none has been read from there.
                for place in &partitions {
                    self.consumer.seek(place, Start::Committed);
                }
            }
        }
    }

    /// Drops gathered records of partitions that another member reads on.
    fn let_go(&mut self, partitions: &Partitions) {
        let (gone, kept) =
            std::mem::take(&mut self.gathered.0).into_iter().partition(|batch| partitions.contains(batch.place()));
        self.gathered.0 = kept;
        give_back(gone);
    }

    /// Has the consumer read these records again.
    fn rewind(&mut self, batches: Vec<Held>) {
        // The consumer reports a damaged batch again when it is back there.
        self.damage = None;
        let mut starts: BTreeMap<TopicPartition, i64> = BTreeMap::new();
        for batch in &batches {
            let first = batch.records().next().map_or(batch.end().offset, |record| record.offset);
            let start = starts.entry(batch.place().clone()).or_insert(first);
            *start = first.min(*start);
        }
        give_back(batches);
        for (place, start) in starts.into_iter().filter(|_| !active(Bug::ForgottenRewind)) {
            self.consumer.seek(&place, Start::Offset(start));
        }
    }

    /// Waits after a step that has to come again, longer each time in a row.
    async fn pause(&mut self) {
        self.aborts += 1;
        let cluster = self.client.cluster();
        cluster.sleep(cluster.pause_after(self.aborts)).await;
    }

    /// Aborts what is open and leaves the group.
    ///
    /// # Errors
    /// The producer cannot go on.
    pub async fn close(mut self) -> Result<(), ExactlyOnceError> {
        give_back(std::mem::take(&mut self.gathered.0));
        let aborted = if self.is_begun { self.engine.abort().await } else { Ok(()) };
        // Nothing is left to commit, so that leaving the group cannot lose anything.
        let _ = self.consumer.close().await;
        Ok(aborted?)
    }
}

/// Records that no step has got yet.
#[derive(Default)]
struct Gathered(Vec<Held>);

impl Drop for Gathered {
    fn drop(&mut self) {
        give_back(std::mem::take(&mut self.0));
    }
}

/// Lets records go without finishing them.
fn give_back(batches: Vec<Held>) {
    batches.into_iter().for_each(|batch| batch.done_before(i64::MIN));
}

/// Records of all partitions, and the transaction in which their results are written. If it is dropped, it is aborted, and
/// the same records come again.
#[must_use = "a step that is dropped is aborted"]
pub struct Step<'w> {
    work: &'w mut ExactlyOnce,
    batches: Vec<Held>,
}

impl Step<'_> {
    /// The records. Those of a partition are in order.
    pub fn records(&self) -> impl Iterator<Item = Record<'_>> {
        self.batches.iter().flat_map(|batch| batch.records())
    }

    /// Puts a record into a batch of the transaction.
    ///
    /// # Errors
    /// The record cannot be written. The step can only be aborted.
    pub async fn enqueue<K: Encode, V: Encode>(&self, record: NewRecord<'_, K, V>) -> Result<Delivery, SendError> {
        self.work.engine.enqueue(record).await
    }

    /// Writes a record in the transaction, and waits for its acknowledgement.
    ///
    /// # Errors
    /// The record was not written. The step can only be aborted.
    pub async fn send<K: Encode, V: Encode>(&self, record: NewRecord<'_, K, V>) -> Result<Receipt, SendError> {
        self.work.engine.send(record).await
    }

    /// Commits the written records and the offsets of the read ones together. Returns whether that was possible: if not, the
    /// same records come again.
    ///
    /// # Errors
    /// The producer cannot go on, or it is not known how the transaction has ended.
    pub async fn commit(mut self) -> Result<bool, ExactlyOnceError> {
        let mut offsets: BTreeMap<TopicPartition, Committed> = BTreeMap::new();
        for batch in &self.batches {
            let end = batch.end();
            let committed = Committed { offset: end.offset, leader_epoch: end.leader_epoch, metadata: String::new() };
            offsets.insert(batch.place().clone(), committed);
        }
        // Another member may have the records by now. This step is aborted when it is dropped.
        let Some(member) = self.work.consumer.committer() else {
            self.work.pause().await;
            return Ok(false);
        };
        let work = &mut *self.work;
        // A refusal fails the transaction, which the commit reports.
        let _ = work.engine.offsets(&member, &offsets).await;
        if work.engine.has_expired() {
            return Ok(false);
        }
        // From here on, only the coordinator knows how the step ends, also if nobody waits for it any more.
        work.is_begun = false;
        work.unsettled = offsets.into_keys().collect_tree();
        let outcome = work.engine.commit().await?;
        work.unsettled.clear();
        let batches = std::mem::take(&mut self.batches);
        match outcome {
            Outcome::Committed => {
                batches.into_iter().for_each(Held::done);
                self.work.aborts = 0;
                self.work.used_at = self.work.client.cluster().now();
                Ok(true)
            }
            Outcome::Aborted(reason) => {
                self.work.rewind(batches);
                tracing::warn!(%reason, "a step was aborted, so that its records come again");
                self.work.pause().await;
                Ok(false)
            }
        }
    }
}

impl Drop for Step<'_> {
    fn drop(&mut self) {
        let batches = std::mem::take(&mut self.batches);
        if self.work.is_begun {
            self.work.engine.let_go();
            self.work.is_begun = false;
            self.work.rewind(batches);
        } else {
            give_back(batches);
        }
    }
}
