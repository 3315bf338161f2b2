//! The producer of a source task, with or without transactions.

use super::outbox::Outbox;
use crate::config::clients::Role;
use crate::config::rows::SourceSettings;
use crate::task::job::{ExactlyOnce, Job};
use crate::task::reports::{OffsetRecord, OffsetStore};
use crate::{Done, Fault};
use ottla_client::{Client, ConnectError, NewRecord, Outcome, Producer, Renewing, SendError};
use ottla_wire::ErrorCode;
use serde_json::Value as Json;
use std::time::Duration;

/// The longest transaction with `transaction.boundary=poll`.
const POLLS_INTERVAL: Duration = Duration::from_millis(100);
/// The time that a transaction may take beyond its interval.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);
/// The codes by which a cluster refuses transactions.
const REFUSALS: [ErrorCode; 3] = [
    ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode::UNSUPPORTED_VERSION,
];

pub(super) struct Output<'a> {
    client: Client,
    mode: Mode,
    store: &'a dyn OffsetStore,
    /// The longest time from a write to its commit.
    pub(super) interval: Duration,
    /// Whether a commit is also due when no poll is ready.
    pub(super) commits_when_idle: bool,
}

enum Mode {
    /// It is never renewed in place, because only the store knows whether this task may fence another.
    ExactlyOnce(Box<Renewing>),
    AtLeastOnce(Producer),
}

impl<'a> Output<'a> {
    pub(super) async fn start(
        job: &Job,
        id: u32,
        settings: &SourceSettings,
        store: &'a dyn OffsetStore,
    ) -> Done<Output<'a>> {
        let is_timed = settings.boundary.eq_ignore_ascii_case("interval");
        let timed = is_timed.then(|| settings.interval.unwrap_or(job.shared.defaults.flush_interval));
        let defaults = [
            ("client.id", format!("connector-producer-{}-{id}", job.common.name)),
            ("buffer.memory", job.limits.buffer_bytes.to_string()),
            ("transaction.timeout.ms", (TRANSACTION_TIMEOUT + timed.unwrap_or_default()).as_millis().to_string()),
        ];
        let client = job.client(Role::Producer, &defaults).await?;
        let (mode, interval) = match transactional(job, &client, id, store).await? {
            Some(producer) => (Mode::ExactlyOnce(Box::new(producer)), timed),
            None => (Mode::AtLeastOnce(client.producer().start().await?), Some(job.shared.commit_interval())),
        };
        Ok(Output {
            client,
            mode,
            store,
            interval: interval.unwrap_or(POLLS_INTERVAL),
            commits_when_idle: interval.is_none(),
        })
    }

    /// Gives records to the producer. If one of them fails later, the next commit fails.
    pub(super) async fn write(&mut self, outbox: &Outbox) -> Done {
        for at in 0..outbox.len() {
            match &mut self.mode {
                Mode::ExactlyOnce(producer) => drop(producer.enqueue(outbox.record(at)).await?),
                Mode::AtLeastOnce(producer) => drop(producer.enqueue(outbox.record(at)).await.map_err(fault)?),
            }
        }
        Ok(())
    }

    /// Stores the cursors if all records since the last commit are written.
    pub(super) async fn commit(&mut self, cursors: &[(Json, Json)]) -> Done {
        match &mut self.mode {
            Mode::ExactlyOnce(producer) => {
                for (partition, cursor) in cursors {
                    for OffsetRecord { key, value } in self.store.records(partition, cursor) {
                        producer.enqueue(NewRecord::to(self.store.topic()).key(key).value(value)).await?;
                    }
                }
                match producer.commit().await? {
                    Outcome::Committed => Ok(()),
                    Outcome::Aborted(reason) => Err(fault(reason)),
                }
            }
            Mode::AtLeastOnce(producer) => {
                producer.flush().await.map_err(fault)?;
                self.store.write(cursors).await
            }
        }
    }

    /// Aborts an open transaction, which would hold up the readers of its topics until its timeout.
    pub(super) async fn close(mut self) {
        if let Mode::ExactlyOnce(producer) = &mut self.mode
            && let Err(error) = producer.abort().await
        {
            tracing::debug!(%error, "the transaction stays open until the next start or its timeout");
        }
        self.client.close().await;
    }
}

/// Starts the transactional producer. Returns None if the task runs without transactions.
async fn transactional(job: &Job, client: &Client, id: u32, store: &dyn OffsetStore) -> Done<Option<Renewing>> {
    let id = job.shared.transactional_id(&job.common.name, id);
    let is_optional = match job.shared.exactly_once {
        ExactlyOnce::Disabled => return Ok(None),
        ExactlyOnce::IfAllowed => !job.requires_exactly_once(),
        ExactlyOnce::Enabled => false,
    };
    job.call("fencing earlier tasks", store.fence()).await?;
    let obstacle = match Renewing::start(client.transactional(&id).set("enable.idempotence", true)).await {
        // The task may have lost its place while the producer started.
        Ok(producer) => return job.call("fencing earlier tasks", store.fence()).await.map(|()| Some(producer)),
        Err(ConnectError::Setting(error)) => error.to_string(),
        Err(ConnectError::Cluster(error)) if error.code().is_some_and(|code| REFUSALS.contains(&code)) => {
            error.to_string()
        }
        Err(error) => return Err(error.into()),
    };
    if !is_optional {
        return Err(Fault::Stuck(format!("cannot write exactly once with the transactional id {id}: {obstacle}")));
    }
    tracing::warn!(
        id,
        obstacle = job.context.hide(&obstacle),
        "the source runs without transactions, so a crash may repeat records"
    );
    Ok(None)
}

fn fault(error: SendError) -> Fault {
    // A topic is also not found while no broker can be reached.
    if error.is_final() && !matches!(error, SendError::Topic(_)) { Fault::stuck(error) } else { error.into() }
}
