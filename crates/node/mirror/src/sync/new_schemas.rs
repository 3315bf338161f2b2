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
use ottla_client::{Client, Record, Start, TableError, TopicPartition};
use ottla_host::tasks::TaskHandle;
use ottla_host::{Backoff, Host};
use serde::Deserialize;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The pause before a registry is asked again.
const PAUSE: Backoff = Backoff::up_to(Duration::from_millis(10), Duration::from_secs(1));
/// How often a version is requested that the source does not serve. Its node may lag, or the version is deleted again.
const LOOKS_MAX: u32 = 8;

/// The task, which ends when this is dropped. Each whole round replaces it, and reports whatever it could not copy.
pub(super) struct NewSchemas {
    task: Arc<dyn TaskHandle>,
    failure: Arc<OnceLock<TableError>>,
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

impl NewSchemas {
    /// Starts at an offset before which all schemas are copied.
    pub(super) fn start(round: &Round<'_>, source: Registry, target: Registry, offset: i64) -> NewSchemas {
        let copier = Copier { host: round.site.host.clone(), client: round.source_client.clone(), source, target };
        let failure = Arc::new(OnceLock::new());
        let reported = failure.clone();
        let work = async move {
            if let Err(error) = copier.follow(offset).await {
                reported.get_or_init(|| error);
            }
        };
        NewSchemas { task: round.site.host.tasks.spawn("mirror schemas", Box::pin(work)), failure }
    }

    /// Returns a note for the report, if the topic cannot be read.
    pub(super) fn note(&self) -> Option<String> {
        let error = self.failure.get()?;
        Some(format!("New schemas are copied only every 30 s, because {SCHEMAS_TOPIC} cannot be read: {error}."))
    }
}

impl Drop for NewSchemas {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Copier {
    async fn follow(&self, offset: i64) -> Result<(), TableError> {
        let reader = self.client.reader().topics([SCHEMAS_TOPIC]).start_at(Start::Offset(offset));
        let reader = reader.set("allow.auto.create.topics", false).set("fetch.min.bytes", 1);
        let mut reader = Box::pin(reader.start()).await?;
        while let Some(record) = reader.next().await? {
            let Some(hint) = Hint::of(&record) else { continue };
            while Box::pin(self.copy(&hint)).await.is_err() {
                self.host.sleep(PAUSE.longest).await;
            }
        }
        Ok(())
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
