//! The topic and the store that follows it.
//!
//! An id that a client has received is never lost and never given to another schema:
//! 1. One write runs at a time. It ends when all in-sync replicas have its records and the store has applied them.
//! 2. After an election or a failed write, the writer first appends a NOOP and reads it back. All records that the broker
//!    has taken before, acknowledged or not, are then in the store.
//! 3. A deposed writer may still append a record. Every store skips it, because its epoch is over (`store/fence.rs`) or, if
//!    it comes from a node of Confluent's, because its id is taken. Its client gets an error, and the leader overwrites the
//!    record before compaction keeps it.

use super::{RegistryConfig, RegistryError, topic};
use crate::record::Record;
use crate::rest::RestError;
use crate::store::{EPOCH_HEADER, Entry, Skipped, Store};
use ottla_client::{Batch, Client, DataLoss, Following, NewRecord, Producer, Replay, SendError};
use ottla_host::Host;
use ottla_wire::ErrorCode;
use parking_lot::RwLock;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard, Notify, SetOnce};

const RACED: &str = "another node has written at the same time; repeat the request";
const AFTER_LOSS: &str = "so this node refuses writes and serves what it had. \
    Save /schemas?deleted=true&subjectPrefix=:*: before a restart, and import it afterwards";

pub(super) struct Log {
    pub(super) state: Arc<State>,
    pub(super) following: Following,
    host: Host,
    topic: String,
    timeout: Duration,
    producer: Producer,
    /// The offset of this node's NOOP, once step 2 is done. Held during a write; lock order: before the store.
    epoch: Mutex<Option<i64>>,
}

#[derive(Default)]
pub(super) struct State {
    /// A record that arrives during long work changes a copy, so that nothing waits for that work. Lock order: a leaf.
    pub(super) store: RwLock<Arc<Store>>,
    /// Woken when a record was skipped for its id or its epoch.
    pub(super) disputed: Notify,
    /// What the topic has lost. The store may be the last copy, and the topic would give its ids to other schemas.
    loss: SetOnce<DataLoss>,
}

/// The turn to write.
pub(super) struct Writer<'a> {
    log: &'a Log,
    epoch: MutexGuard<'a, Option<i64>>,
}

impl Log {
    /// Returns when the store has the whole topic.
    pub(super) async fn open(host: &Host, client: &Client, config: &RegistryConfig) -> Result<Log, RegistryError> {
        topic::prepare(&client.admin(), config).await?;
        let (state, topic) = (Arc::new(State::default()), config.node.topic.clone());
        let following = client.follow(&topic, state.clone()).await.map_err(RegistryError::setting)?;
        following.catch_up().await.map_err(RegistryError::cluster)?;
        Arc::make_mut(&mut state.store.write()).forget_disputes();
        let producer = client.producer().start().await.map_err(RegistryError::setting)?;
        let (host, timeout) = (host.clone(), config.node.write_timeout);
        Ok(Log { state, following, host, topic, timeout, producer, epoch: Mutex::new(None) })
    }

    /// Returns what has happened, if the topic is gone or has lost records.
    pub(super) fn loss(&self) -> Option<String> {
        let deletion = || self.following.is_topic_missing().then(|| format!("the topic {} was deleted", self.topic));
        self.state.loss.get().map(DataLoss::to_string).or_else(deletion).map(|loss| format!("{loss}, {AFTER_LOSS}"))
    }

    /// Waits for earlier writes to end.
    pub(super) async fn writer(&self) -> Writer<'_> {
        Writer { log: self, epoch: self.epoch.lock().await }
    }

    /// Begins an epoch, and returns it.
    async fn begin(&self) -> Result<i64, RestError> {
        self.append(&Record::noop(), None).await?.ok_or_else(|| failed("the broker has not returned an offset"))
    }

    /// Writes a record in an epoch, and checks that the store has accepted it.
    async fn write(&self, record: &Record, epoch: i64) -> Result<(), RestError> {
        self.append(record, Some(epoch)).await?;
        let store = self.state.store.read();
        if store.epoch() != Some(epoch) || store.lacks(record) { Err(failed(RACED)) } else { Ok(()) }
    }

    /// Appends a record and waits until the store has read it. Returns its offset if the broker knows it.
    async fn append(&self, record: &Record, epoch: Option<i64>) -> Result<Option<i64>, RestError> {
        self.check_topic()?;
        let epoch = epoch.map(|epoch| epoch.to_string());
        let mut new = NewRecord::to(&self.topic).partition(0).key(&record.key).value(&record.value);
        if let Some(epoch) = &epoch {
            new = new.header(EPOCH_HEADER, epoch);
        }
        let offset = self.producer.send(new).await.map_err(unsent)?.offset;
        let applied = match offset {
            Some(offset) => self.following.reach(0, offset + 1).await,
            None => self.following.catch_up().await,
        };
        applied.map_err(failed)?;
        self.check_topic().map(|()| offset)
    }

    fn check_topic(&self) -> Result<(), RestError> {
        self.loss().map_or(Ok(()), |loss| Err(failed(loss)))
    }

    async fn in_time<T>(&self, work: impl Future<Output = T>) -> Result<T, RestError> {
        self.host.within(self.timeout, work).await.ok_or(RestError::Timeout)
    }
}

impl Writer<'_> {
    /// Notes that other nodes may write from now on.
    pub(super) fn resign(mut self) {
        *self.epoch = None;
    }

    /// Brings the store to the end of the topic, and repairs what a deposed writer has left.
    pub(super) async fn prepare(&mut self) -> Result<(), RestError> {
        self.log.check_topic()?;
        if self.epoch.is_some() {
            // A process that was paused may not know yet that another one has led meanwhile.
            self.log.in_time(Box::pin(self.log.following.catch_up())).await?.map_err(failed)?;
        }
        let newest = self.log.state.store.read().epoch();
        if self.epoch.is_none() || *self.epoch != newest {
            *self.epoch = Some(self.log.in_time(Box::pin(self.log.begin())).await??);
        }
        let repairs = self.log.state.store.read().repairs();
        self.write(&repairs).await
    }

    /// Writes records one by one, so that a failure leaves no gap among them.
    pub(super) async fn write(&mut self, records: &[Record]) -> Result<(), RestError> {
        for record in records {
            let epoch = self.epoch.take().ok_or_else(|| failed(RACED))?;
            self.log.in_time(Box::pin(self.log.write(record, epoch))).await??;
            *self.epoch = Some(epoch);
        }
        Ok(())
    }
}

impl Replay for State {
    fn apply(&self, batch: &Batch) {
        if self.loss.get().is_some() {
            return;
        }
        let mut shared = self.store.write();
        let store = Arc::make_mut(&mut shared);
        for record in batch.records() {
            let header = record.headers.iter().find(|header| header.key == EPOCH_HEADER.as_bytes());
            let epoch = header.and_then(|header| str::from_utf8(header.value?).ok()?.parse().ok());
            let (key, value) = (record.key.unwrap_or_default(), record.value);
            if let Err(reason) =
                store.apply(Entry { offset: record.offset, timestamp_ms: record.timestamp, epoch, key, value })
            {
                tracing::warn!(topic = record.topic, offset = record.offset, %reason, "a record is skipped");
                if matches!(reason, Skipped::IdTaken(_) | Skipped::Fenced) {
                    self.disputed.notify_one();
                }
            }
        }
    }

    fn reset(&self, _: i32) {}

    fn lost(&self, loss: &DataLoss) {
        // The first loss stays.
        let _ = self.loss.set(loss.clone());
        tracing::error!("{loss}, {AFTER_LOSS}");
    }
}

fn unsent(error: SendError) -> RestError {
    let is_too_large =
        matches!(error, SendError::TooLarge { .. }) || error.code() == Some(ErrorCode::MESSAGE_TOO_LARGE);
    if is_too_large { RestError::TooLarge } else { failed(error) }
}

fn failed(error: impl Display) -> RestError {
    RestError::Store(error.to_string())
}
