//! The shared part of a producer: records find their topic and their room here.

use super::buffer::{Buffer, Item};
use super::error::SendError;
use super::options::Options;
use super::prepared::Prepared;
use super::record::NewRecord;
use super::scope::Scope;
use super::sender::{Identity, Sender};
use super::statistics::ProducerStatistics;
use super::ticket::Delivery;
use crate::client::{Client, Finish};
use crate::cluster::{Cluster, within};
use crate::data::Encode;
use ottla_host::{BoxFuture, Monotonic};
use std::sync::Arc;
use tokio::sync::SemaphorePermit;

/// What the clones of a producer share. The sender ends after the last one is gone.
pub(crate) struct Handle {
    client: Client,
    buffer: Arc<Buffer>,
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.buffer.close();
    }
}

impl Finish for Handle {
    fn finish(self: Arc<Handle>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.buffer.close();
            // The owner of the producer learns of failures by its own flush or close.
            self.buffer.written().await;
        })
    }
}

impl Handle {
    /// Starts the sender of a producer.
    pub(crate) fn start(
        client: Client,
        options: Options,
        identity: Identity,
        scope: Option<Arc<Scope>>,
    ) -> Arc<Handle> {
        let buffer = Arc::new(Buffer::new(options, scope));
        let sender = Sender::new(client.clone(), buffer.clone(), identity);
        client.cluster().host().tasks.spawn("producer", sender.run());
        let handle = Arc::new(Handle { client, buffer });
        let user: Arc<dyn Finish> = handle.clone();
        handle.client.finish_at_close(&user);
        handle
    }

    pub(crate) fn cluster(&self) -> &Arc<Cluster> {
        self.client.cluster()
    }

    /// Puts a record into a batch.
    pub(crate) async fn enqueue<K: Encode, V: Encode>(
        &self,
        record: NewRecord<'_, K, V>,
    ) -> Result<Delivery, SendError> {
        let prepared = Prepared::new(record.topic, &record.key, &record.value)?;
        let NewRecord { topic, partition, headers, timestamp, .. } = record;
        self.add(&prepared.item(topic, partition, &headers, timestamp.unwrap_or_else(|| self.now_ms()))).await
    }

    /// Puts a record into a batch if that is possible without waiting. Fails with [`SendError::Full`] otherwise.
    pub(super) fn try_enqueue<K: Encode, V: Encode>(
        &self,
        record: &NewRecord<'_, K, V>,
    ) -> Result<Delivery, SendError> {
        let prepared = Prepared::new(record.topic, &record.key, &record.value)?;
        let timestamp = record.timestamp.unwrap_or_else(|| self.now_ms());
        let item = prepared.item(record.topic, record.partition, &record.headers, timestamp);
        self.try_add(&item, self.cluster().now())?.ok_or(SendError::Full { memory: self.buffer.options.memory })
    }

    /// Returns None if the record has to wait for room or for its topic.
    pub(super) fn try_add(&self, item: &Item<'_>, now: Monotonic) -> Result<Option<Delivery>, SendError> {
        self.check_size(item)?;
        if self.try_take_room(item.size) { self.put(item, now) } else { Ok(None) }
    }

    /// The time of records that have none.
    pub(super) fn now_ms(&self) -> i64 {
        self.cluster().host().clock.wall().0
    }

    /// Ends when every record that was accepted before has ended.
    pub(crate) async fn written(&self) {
        self.buffer.written().await;
    }

    /// Like [`Handle::written`]; returns the first failure since the last flush.
    pub(super) async fn flush(&self) -> Result<(), SendError> {
        self.buffer.flush().await
    }

    pub(super) fn statistics(&self) -> ProducerStatistics {
        self.buffer.statistics()
    }

    /// Takes no more records.
    pub(super) fn close(&self) {
        self.buffer.close();
    }

    /// Has the sender look at the transaction.
    pub(crate) fn wake(&self) {
        self.buffer.work.notify_one();
    }

    /// Adds a record, as soon as its topic is known and there is room.
    pub(super) async fn add(&self, item: &Item<'_>) -> Result<Delivery, SendError> {
        self.check_size(item)?;
        let now = self.client.cluster().now();
        if self.try_take_room(item.size)
            && let Ok(Some(added)) = self.put(item, now)
        {
            return Ok(added);
        }
        // The caller moves this future once for each record, so the large state of waiting stays out of it.
        self.add_waiting(item, now).await
    }

    /// Waits for room and for the topic, and names the reason if the record cannot be added.
    fn add_waiting<'a>(&'a self, item: &'a Item<'_>, now: Monotonic) -> BoxFuture<'a, Result<Delivery, SendError>> {
        Box::pin(async move {
            let deadline = now + self.buffer.options.max_block;
            let mut is_fresh = false;
            loop {
                self.take_room(item.size, deadline).await?;
                match self.put(item, now) {
                    Ok(Some(added)) => return Ok(added),
                    Ok(None) => {}
                    // The topic may have grown since the last metadata.
                    Err(SendError::NoPartition { .. }) if !is_fresh => {
                        is_fresh = true;
                        within(self.cluster().host(), deadline, Box::pin(self.cluster().load())).await;
                    }
                    Err(error) => return Err(error),
                }
                self.find(item.topic, deadline).await?;
            }
        })
    }

    /// Adds a record for which room was taken. Returns None, and gives the room back, if the topic has to be looked up first.
    fn put(&self, item: &Item<'_>, now: Monotonic) -> Result<Option<Delivery>, SendError> {
        let added = self.buffer.add(item, now, &*self.client.cluster().host().chance);
        if !matches!(added, Ok(Some(_))) {
            self.buffer.room.add_permits(item.size);
        }
        added
    }

    fn check_size(&self, item: &Item<'_>) -> Result<(), SendError> {
        let options = &self.buffer.options;
        let too_large = |max, setting| SendError::TooLarge { topic: item.topic.into(), size: item.size, max, setting };
        if item.size > options.request_bytes_max {
            return Err(too_large(options.request_bytes_max, "max.request.size"));
        }
        if item.size > options.memory {
            return Err(too_large(options.memory, "buffer.memory"));
        }
        Ok(())
    }

    async fn find(&self, topic: &str, deadline: Monotonic) -> Result<(), SendError> {
        let cluster = self.client.cluster();
        let image = cluster.topics_or_new(&[topic], deadline).await.map_err(SendError::Topic)?;
        let found = image.topic(topic).ok_or(SendError::Closed)?;
        self.buffer.learn(&found.name, found.partitions.len(), || cluster.watch_topics([topic], true));
        Ok(())
    }

    fn try_take_room(&self, size: usize) -> bool {
        self.buffer.room.try_acquire_many(permits(size)).map(SemaphorePermit::forget).is_ok()
    }

    async fn take_room(&self, size: usize, deadline: Monotonic) -> Result<(), SendError> {
        if self.try_take_room(size) {
            return Ok(());
        }
        // Open batches leave now, because they hold the room.
        let hurry = self.buffer.hurry();
        let permit = within(self.cluster().host(), deadline, self.buffer.room.acquire_many(permits(size))).await;
        drop(hurry);
        match permit {
            Some(Ok(permit)) => {
                permit.forget();
                Ok(())
            }
            Some(Err(_)) => Err(SendError::Closed),
            None => Err(SendError::Full { memory: self.buffer.options.memory }),
        }
    }
}

fn permits(size: usize) -> u32 {
    u32::try_from(size).expect("a record is smaller than max.request.size, which has 31 bits")
}
