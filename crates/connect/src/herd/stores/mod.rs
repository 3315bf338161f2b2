//! An image that is kept current from its topic, or that a standalone worker holds by itself.

mod connector_offsets;
mod topics;

pub(super) use connector_offsets::ConnectorOffsets;
pub(super) use topics::InternalTopic;

use super::{Failing, Outcome, Refusal};
use crate::store::offsets::SourceOffsets;
use crate::store::{Entry, Image, Stamp, offsets_file};
use ottla_client::{
    Batch, Client, DataLoss, Following, NewRecord, Producer, Replay, SendError, TableError, TransactionError,
    Transactional,
};
use ottla_connector::waits;
use ottla_host::Host;
use ottla_wire::ErrorCode;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, SetOnce, oneshot, watch};

const FILE_BYTES_MAX: u64 = 1 << 30;
const LEADER_PAUSE: Duration = Duration::from_millis(250);

pub(crate) struct Store<T> {
    replica: Arc<Replica<T>>,
    backing: Backing,
}

#[derive(Default)]
struct Replica<T> {
    image: watch::Sender<T>,
    /// What the topic has lost. The image stays as it is then, because other workers may have another one.
    loss: SetOnce<DataLoss>,
    /// Numbers the records of a store without a topic.
    next_offset: AtomicI64,
}

enum Backing {
    Memory,
    /// The mutex puts the writes of the file in order.
    File {
        host: Host,
        path: PathBuf,
        content: Mutex<SourceOffsets>,
    },
    Topic {
        host: Host,
        name: String,
        following: Following,
        producer: Producer,
    },
}

impl<T: Image> Replay for Replica<T> {
    fn apply(&self, batch: &Batch) {
        if self.loss.initialized() {
            return;
        }
        self.image.send_modify(|image| {
            for record in batch.records() {
                let entry = Entry { key: record.key.unwrap_or_default().to_vec(), value: record.value.map(Vec::from) };
                if image.apply(&entry, Stamp { timestamp: record.timestamp, offset: record.offset }).is_none() {
                    tracing::warn!(partition = %batch.place(), offset = record.offset, "skipped a record of unknown format");
                }
            }
        });
    }

    fn reset(&self, _: i32) {}

    fn lost(&self, loss: &DataLoss) {
        drop(self.loss.set(loss.clone()));
    }
}

impl Store<SourceOffsets> {
    pub(super) fn in_file(host: &Host, path: &Path) -> Outcome<Self> {
        let verb = format!("use {} (offset.storage.file.filename)", path.display());
        let path = std::path::absolute(path).failed_to(&verb)?;
        let bytes = host.disk.read(&path, FILE_BYTES_MAX).failed_to(&verb)?.unwrap_or_default();
        let damaged = "it is damaged or no offsets file. Restore it, or delete it to read all sources from their start";
        let offsets = offsets_file::decode(&bytes).ok_or(damaged).failed_to(&verb)?;
        // A file that cannot be written must stop the start, or sources would repeat their records without end.
        host.disk.replace(&path, &bytes, true).failed_to(&verb)?;
        let replica = Arc::new(Replica { image: watch::Sender::new(offsets.clone()), ..Replica::default() });
        Ok(Store { replica, backing: Backing::File { host: host.clone(), path, content: Mutex::new(offsets) } })
    }
}

impl<T: Image> Store<T> {
    pub(super) fn in_memory() -> Self {
        Store { replica: Arc::default(), backing: Backing::Memory }
    }

    /// Creates or checks the topic and starts to read it.
    pub(super) async fn in_topic(host: &Host, client: &Client, topic: InternalTopic) -> Outcome<Self> {
        topic.prepare(host, &client.admin()).await?;
        let (name, replica) = (topic.name, Arc::<Replica<T>>::default());
        let following = client.follow(&name, replica.clone()).await.failed_to(format!("read topic {name}"))?;
        let producer = client.producer().start().await.failed_to(format!("write to topic {name}"))?;
        Ok(Store { replica, backing: Backing::Topic { host: host.clone(), name, following, producer } })
    }

    /// Returns the image, which cannot change while the result lives.
    pub(crate) fn image(&self) -> watch::Ref<'_, T> {
        self.replica.image.borrow()
    }

    pub(super) fn changes(&self) -> watch::Receiver<T> {
        self.replica.image.subscribe()
    }

    /// Returns the name of the topic, which is empty in a standalone worker.
    pub(super) fn topic(&self) -> &str {
        match &self.backing {
            Backing::Topic { name, .. } => name,
            Backing::Memory | Backing::File { .. } => "",
        }
    }

    /// Waits until the image has all that was written before the call, and for the end of transactions that are open.
    /// It also waits for a leader, because a topic shows none until a planned switch to its cluster has ended.
    pub(crate) async fn catch_up(&self) -> Outcome {
        let Backing::Topic { host, name, following, .. } = &self.backing else { return Ok(()) };
        let subject = format!("the end of topic {name}; check its brokers, and look for an open transaction in it");
        let caught_up = async {
            loop {
                match following.catch_up().await {
                    Err(TableError::Request(error)) if error.code() == Some(ErrorCode::LEADER_NOT_AVAILABLE) => {
                        host.sleep(LEADER_PAUSE).await;
                    }
                    result => return result,
                }
            }
        };
        waits::logged(host, &subject, Box::pin(caught_up)).await.failed_to(format!("read topic {name}"))
    }

    /// Returns when the image can no longer be kept current.
    pub(super) async fn failed(&self) -> Refusal {
        let Backing::Topic { name, following, .. } = &self.backing else { return std::future::pending().await };
        Refusal::Failed(tokio::select! {
            biased;
            error = following.failed() => format!("Failed to read topic {name}: {error}"),
            loss = self.replica.loss.wait() => format!("Partition {loss}. Start the worker again."),
        })
    }

    /// Returns when the records are durable. The image may lack them until [`Store::catch_up`].
    pub(super) async fn write(&self, entries: &[Entry]) -> Outcome {
        match &self.backing {
            Backing::Memory => self.apply(entries),
            Backing::File { host, path, content } => {
                let mut content = content.lock().await;
                let mut changed = content.clone();
                apply_own(&mut changed, entries, Stamp::default);
                let replace = Box::pin(replace_file(host, path, offsets_file::encode(&changed)));
                waits::logged(host, "the disk to take offset.storage.file.filename", replace).await?;
                *content = changed;
                self.apply(entries);
            }
            Backing::Topic { host, name, producer, .. } => {
                waits::logged(host, &write_to(name), Box::pin(send(producer, name, entries))).await?;
            }
        }
        Ok(())
    }

    /// Like [`Store::write`], in one transaction.
    pub(super) async fn commit(&self, producer: &mut Transactional, entries: &[Entry]) -> Outcome {
        let Backing::Topic { host, name, .. } = &self.backing else { return self.write(entries).await };
        waits::logged(host, &write_to(name), Box::pin(send_in_transaction(producer, name, entries))).await
    }

    fn apply(&self, entries: &[Entry]) {
        let stamp = || Stamp { timestamp: 0, offset: self.replica.next_offset.fetch_add(1, Ordering::Relaxed) };
        self.replica.image.send_modify(|image| apply_own(image, entries, stamp));
    }
}

fn apply_own(image: &mut impl Image, entries: &[Entry], stamp: impl Fn() -> Stamp) {
    for entry in entries {
        let applied = image.apply(entry, stamp());
        debug_assert!(applied.is_some(), "a worker can read the records that it writes");
    }
}

fn write_to(topic: &str) -> String {
    format!("a write to topic {topic}; check its brokers and its replicas in sync")
}

/// Awaits every record that was sent, also after an error, so that none is written later.
async fn send(producer: &Producer, topic: &str, entries: &[Entry]) -> Outcome {
    let mut deliveries = Vec::new();
    let mut outcome = Ok(());
    for entry in entries {
        match producer.enqueue(record(topic, entry)).await {
            Ok(delivery) => deliveries.push(delivery),
            Err(error) => {
                outcome = Err(refusal(topic, &error));
                break;
            }
        }
    }
    for delivery in deliveries {
        // A record of unknown fate weighs more than one that is surely refused.
        if let Err(error) = delivery.await
            && !matches!(outcome, Err(Refusal::Failed(_)))
        {
            outcome = Err(refusal(topic, &error));
        }
    }
    outcome
}

async fn send_in_transaction(producer: &mut Transactional, topic: &str, entries: &[Entry]) -> Outcome {
    let failed = |error: TransactionError| {
        if error.is_expired() {
            Refusal::ExpiredProducer
        } else {
            Refusal::Failed(format!("Failed to write to topic {topic}: {error}"))
        }
    };
    let transaction = producer.begin().await.map_err(failed)?;
    for entry in entries {
        if let Err(error) = transaction.enqueue(record(topic, entry)).await {
            // An open transaction would block all readers of the topic.
            transaction.abort().await.map_err(failed)?;
            return Err(refusal(topic, &error));
        }
    }
    match transaction.commit().await.map_err(failed)? {
        ottla_client::Outcome::Committed => Ok(()),
        ottla_client::Outcome::Aborted(reason) => Err(refusal(topic, &reason)),
    }
}

fn refusal(topic: &str, error: &SendError) -> Refusal {
    let text = format!("Failed to write to topic {topic}: {error}");
    if matches!(error, SendError::TooLarge { .. }) || error.code() == Some(ErrorCode::MESSAGE_TOO_LARGE) {
        let remedy = "raise max.request.size in the properties of all workers and max.message.bytes of the topic";
        return Refusal::TooLarge(format!("{text}. Make the config smaller, or {remedy}."));
    }
    Refusal::Failed(text)
}

fn record<'a>(topic: &'a str, entry: &'a Entry) -> NewRecord<'a, &'a Vec<u8>, &'a Option<Vec<u8>>> {
    NewRecord::to(topic).key(&entry.key).value(&entry.value)
}

async fn replace_file(host: &Host, path: &Path, bytes: Vec<u8>) -> Outcome {
    let verb = format!("write {}", path.display());
    let (disk, path, (sender, result)) = (host.disk.clone(), path.to_owned(), oneshot::channel());
    host.tasks.offload("offsets-file", Box::new(move || drop(sender.send(disk.replace(&path, &bytes, true))))).await;
    result.await.failed_to(&verb)?.failed_to(&verb)
}
