//! Copies each new schema as soon as the source's topic of schemas names it, because a failover could not decode the records
//! that use it. It waits for no round, so neither a large registry nor a slow coordinator delays it.
//!
//! Records do not wait for their schemas: a missing schema can be imported later, but a record that was held back is lost.

use super::round::Round;
use crate::query;
use crate::registry::Registry;
use crate::settings::SCHEMAS_TOPIC;
use crate::status::Trouble;
use ottla_client::admin::{At, LogOffsets};
use ottla_client::{Client, Record, Start, TopicPartition};
use ottla_host::tasks::TaskHandle;
use ottla_host::{Backoff, Host};
use serde::Deserialize;
use std::convert::Infallible;
use std::fmt::Display;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The pause before a registry is asked again.
const PAUSE: Backoff = Backoff::up_to(Duration::from_millis(10), Duration::from_secs(1));
/// How often a version is requested that the source does not serve. Its node may lag, or the version is deleted again.
const LOOKS_MAX: u32 = 8;
/// How often a registry may fail for one version. That takes about as long as the wait for the next whole round.
const FAILURES_MAX: u32 = 30;

/// The task, which ends when this is dropped. Whole rounds copy or report whatever it leaves out.
pub(super) struct NewSchemas {
    task: Arc<dyn TaskHandle>,
    /// Why it has ended.
    failure: Arc<OnceLock<String>>,
    /// The rounds have another client of the source by now, maybe with new secrets.
    pub(super) is_outdated: bool,
}

struct Copier {
    host: Host,
    client: Client,
    source: Registry,
    target: Registry,
}

/// The record of a version. It is only a hint, because a registry may have discarded it, or may use another topic.
#[derive(Deserialize)]
struct Hint {
    subject: String,
    version: i32,
    id: Option<i32>,
    #[serde(default)]
    deleted: bool,
}

/// Returns the end of the source's topic of schemas, if schemas are copied and the login sees it.
pub(super) async fn end(round: &Round<'_>) -> Option<i64> {
    round.rules.registries.as_ref().filter(|_| round.source.other_topics.contains(SCHEMAS_TOPIC))?;
    let wanted = LogOffsets::of([TopicPartition::new(SCHEMAS_TOPIC, 0)], At::Latest);
    query::offsets(&round.there, wanted).await.ok()?.into_values().next()?.ok()
}

/// Returns a note for the report, if new schemas have to wait for whole rounds.
pub(super) fn note(round: &Round<'_>, task: Option<&NewSchemas>) -> Option<String> {
    round.rules.registries.as_ref()?;
    let is_hidden = !round.source.other_topics.contains(SCHEMAS_TOPIC);
    let hidden = is_hidden.then(|| format!("The source shows the login no topic {SCHEMAS_TOPIC}."));
    let cause = hidden.or_else(|| task?.failure.get().cloned())?;
    Some(format!("New schemas are copied up to 30 s after their records. {cause}"))
}

impl NewSchemas {
    /// Starts at an offset before which all schemas are copied.
    pub(super) fn start(round: &Round<'_>, source: Registry, target: Registry, offset: i64) -> NewSchemas {
        let copier = Copier { host: round.site.host.clone(), client: round.source_client.clone(), source, target };
        let failure = Arc::new(OnceLock::new());
        let reported = failure.clone();
        let work = async move {
            let Err(cause) = copier.follow(offset).await;
            reported.get_or_init(|| cause);
        };
        NewSchemas { task: round.site.host.tasks.spawn("mirror schemas", Box::pin(work)), failure, is_outdated: false }
    }

    /// Returns whether the next whole round is to replace the task.
    pub(super) fn is_spent(&self) -> bool {
        self.is_outdated || self.failure.get().is_some()
    }
}

impl Drop for NewSchemas {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Copier {
    /// Runs until it fails, with a sentence on the cause.
    async fn follow(&self, mut offset: i64) -> Result<Infallible, String> {
        let unreadable = |error: &dyn Display| format!("{SCHEMAS_TOPIC} cannot be read: {error}.");
        let reader = self.client.reader().topics([SCHEMAS_TOPIC]).start_at(Start::Offset(offset));
        let reader = reader.set("allow.auto.create.topics", false).set("fetch.min.bytes", 1);
        let mut reader = Box::pin(reader.start()).await.map_err(|it| unreadable(&it))?;
        // A topic that begins anew may belong to a source without its disks, which only a whole round can judge.
        while let Some(record) =
            reader.next().await.map_err(|it| unreadable(&it))?.filter(|record| record.offset >= offset)
        {
            offset = record.offset + 1;
            let Some(hint) = Hint::of(&record) else { continue };
            let mut failures = 0;
            while let Err(trouble) = Box::pin(self.copy(&hint)).await {
                failures += 1;
                if failures == FAILURES_MAX {
                    return Err(trouble.cause);
                }
                self.host.sleep(PAUSE.after(failures)).await;
            }
        }
        Err(format!("{SCHEMAS_TOPIC} has lost records on the source."))
    }

    async fn copy(&self, hint: &Hint) -> Result<(), Trouble> {
        for looks in 1..=LOOKS_MAX {
            match self.source.version(&hint.subject, hint.version).await? {
                Some(version) => return self.target.import(&version).await.map(drop),
                None => self.host.sleep(PAUSE.after(looks)).await,
            }
        }
        Ok(())
    }
}

impl Hint {
    /// Returns None for the records of deletions and settings.
    fn of(record: &Record<'_>) -> Option<Hint> {
        serde_json::from_slice(record.value?).ok().filter(|hint: &Hint| hint.id.is_some() && !hint.deleted)
    }
}
