//! What only the leader does. It is the one writer of the config topic, and reads each write back before it goes on.

mod connectors;
mod duties;
mod offsets;
mod sink_offsets;
mod tasks;

pub(crate) use connectors::Draft;
pub(crate) use offsets::OffsetChange;

use super::{Failing, Herd, Outcome, Refusal};
use crate::store::Entry;
use crate::task::ExactlyOnce;
use ottla_client::{ConnectError, RequestError, Transactional};
use ottla_wire::ErrorCode;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::{Mutex, oneshot, watch};

#[derive(Default)]
pub(super) struct ConfigWriter {
    /// None if the leader writes without transactions. Locked from the start of a write until it is read back.
    producer: Arc<Mutex<Option<Transactional>>>,
    /// The connectors that requests are changing.
    busy: watch::Sender<BTreeSet<String>>,
}

/// The right to check and change one connector. Other requests for that connector wait until it is dropped.
struct Turn<'a> {
    writer: &'a ConfigWriter,
    name: &'a str,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.writer.busy.send_if_modified(|busy| busy.remove(self.name));
    }
}

impl Herd {
    /// Prepares a new leader: fences the previous one, then reads all that it has written.
    pub(super) async fn take_office(&self) -> Outcome {
        let mut producer = self.writer.producer.lock().await;
        if self.view.borrow().plan().is_ok() {
            return Ok(());
        }
        *producer = self.start_config_producer().await?;
        self.configs.catch_up().await
    }

    async fn start_config_producer(&self) -> Outcome<Option<Transactional>> {
        let is_disabled = |support: &String| support.eq_ignore_ascii_case("disabled");
        let group = self.options.group().filter(|group| !group.exactly_once.as_ref().is_some_and(is_disabled));
        let Some(id) = group.map(|group| format!("connect-cluster-{}", group.id)) else { return Ok(None) };
        match self.client.transactional(&id).start().await {
            Err(ConnectError::Cluster(error)) if self.may_do_without_transactions(&error) => {
                tracing::warn!(%error, "the leader writes configs without transactions; grant it WRITE on the id {id}");
                Ok(None)
            }
            started => started.map(Some).failed_to(format!(
                "start the transactional producer {id} (set exactly.once.source.support=disabled if the brokers have no transactions)"
            )),
        }
    }

    fn may_do_without_transactions(&self, error: &RequestError) -> bool {
        matches!(self.options.exactly_once(), ExactlyOnce::IfAllowed)
            && error.code() == Some(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    }

    async fn turn<'a>(&'a self, name: &'a str) -> Outcome<Turn<'a>> {
        let mut changes = self.writer.busy.subscribe();
        while !self.writer.busy.send_if_modified(|busy| busy.insert(name.to_owned())) {
            drop(changes.changed().await);
        }
        let turn = Turn { writer: &self.writer, name };
        // A cancelled request may have left a write behind, which the checks of this request must see.
        drop(self.writer.producer.lock().await);
        self.lead().await?;
        Ok(turn)
    }

    /// Returns when the records are committed and in the image. The write runs to its end even if the caller is cancelled,
    /// because an open transaction would block all readers.
    async fn write_configs(self: &Arc<Self>, entries: Vec<Entry>) -> Outcome {
        let mut producer = self.writer.producer.clone().lock_owned().await;
        self.view.borrow().plan()?;
        let (herd, (sender, outcome)) = (self.clone(), oneshot::channel());
        let write = async move {
            let mut outcome = herd.write_and_read_back(producer.as_mut(), &entries).await;
            if outcome == Err(Refusal::ExpiredProducer) {
                outcome = herd.write_with_new_producer(&mut producer, &entries).await;
            }
            if !matches!(outcome, Ok(()) | Err(Refusal::TooLarge(_))) {
                // Another leader may have fenced this one. The group decides who writes next.
                herd.resign();
                herd.rebalance.notify_one();
            }
            drop(sender.send(outcome));
        };
        self.host.tasks.spawn("config write", Box::pin(write));
        outcome.await.failed_to("write to the config topic")?
    }

    /// A transactional id expires after a week without a write. As at the start of a leader, the new producer fences all others.
    /// It writes only if this worker still leads, and no other has changed the configs meanwhile.
    async fn write_with_new_producer(&self, producer: &mut Option<Transactional>, entries: &[Entry]) -> Outcome {
        let changes = self.configs.changes();
        self.view.borrow().plan()?;
        *producer = self.start_config_producer().await?;
        self.configs.catch_up().await?;
        self.view.borrow().plan()?;
        if changes.has_changed().unwrap_or(true) {
            return Err(Refusal::Stale);
        }
        self.write_and_read_back(producer.as_mut(), entries).await
    }

    async fn write_and_read_back(&self, producer: Option<&mut Transactional>, entries: &[Entry]) -> Outcome {
        let written = match producer {
            Some(producer) => self.configs.commit(producer, entries).await,
            None => self.configs.write(entries).await,
        };
        // Without a transaction, the records beside one that is too large may be in the topic.
        if matches!(written, Ok(()) | Err(Refusal::TooLarge(_))) {
            self.configs.catch_up().await?;
        }
        written
    }
}
