//! Keeps an index of the keys in a stored table's topic, so that a read by key does not grow with the table.
//!
//! The index is made from the topic itself, so it has the rows of other writers too. Without it, a read is only slower.

use super::keys::{KeyLocation, TableKeys};
use crate::catalog::Relation;
use crate::formats::{SchemaHeaders, SchemaStore};
use ottla_client::{Client, Wait};
use ottla_connector::plugin::{ApplicationTask, KeyLocator, TaskObserver};
use ottla_connector::{Done, Properties, host};
use ottla_host::Host;
use ottla_streams::{KeyIndex, KeyOffsets};
use ottla_wire::Uuid;
use parking_lot::Mutex;
use serde_json::Value as Json;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{oneshot, watch};

/// The task that keeps the index of all partitions.
pub(crate) const INDEXING_TASK: u32 = 0;

/// The pause after a failure doubles up to the maximum, at which the failure is logged.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(32);

/// Stops the thread of an index when it is dropped.
pub(super) struct IndexGuard {
    stop: watch::Sender<()>,
    ended: oneshot::Receiver<()>,
}

impl IndexGuard {
    /// Returns when the thread has ended. Its client needs the timers of the runtime, which may end right after the task.
    pub(super) async fn stop(self) {
        drop(self.stop);
        _ = self.ended.await;
    }
}

struct TableIndexer {
    table: Relation,
    schemas: Arc<dyn SchemaStore>,
    host: Host,
    directory: PathBuf,
    memory_bytes: usize,
    client_settings: Properties,
    /// The index while it is open. Lock order: a leaf.
    index: Mutex<Weak<KeyIndex>>,
}

/// Starts the index of a query's result, if this task has to keep one.
pub(super) fn start_index(
    table: &Relation,
    schemas: Arc<dyn SchemaStore>,
    task: &ApplicationTask,
    observer: &dyn TaskObserver,
) -> Done<Option<IndexGuard>> {
    if task.id != INDEXING_TASK || TableKeys::of(table, &schemas).is_none() {
        return Ok(None);
    }
    let own = |(name, value): (&String, &String)| Some((name.strip_prefix("consumer.")?.to_owned(), value.clone()));
    let indexer = Arc::new(TableIndexer {
        table: table.clone(),
        schemas,
        host: host(),
        directory: std::path::Path::new(&task.state_dir).join("keys"),
        memory_bytes: observer.memory_bytes(),
        client_settings: task.clients.iter().filter_map(own).collect(),
        index: Mutex::default(),
    });
    observer.serve(Arc::<TableIndexer>::downgrade(&indexer));
    let ((stop, stopped), (end, ended)) = (watch::channel(()), oneshot::channel());
    let span = tracing::Span::current();
    let work = move || {
        span.in_scope(|| Box::pin(indexer.run(stopped)).wait());
        drop(end);
    };
    std::thread::Builder::new().name("sql-index".to_owned()).spawn(work)?;
    Ok(Some(IndexGuard { stop, ended }))
}

impl TableIndexer {
    /// Runs until the sender of `stopped` is dropped.
    async fn run(&self, mut stopped: watch::Receiver<()>) {
        let mut pause = PAUSE_MIN;
        while let Err(error) = self.follow(&mut stopped).await {
            if pause == PAUSE_MAX / 2 {
                let topic = &self.table.topic;
                tracing::warn!(topic, %error, "reads by key scan a partition, because the worker cannot index the topic");
            }
            tokio::select! {
                biased;
                _ = stopped.changed() => return,
                () = self.host.sleep(pause) => {}
            }
            pause = (2 * pause).min(PAUSE_MAX);
        }
    }

    async fn follow(&self, stopped: &mut watch::Receiver<()>) -> Result<(), Box<dyn std::error::Error>> {
        let Some(mut keys) = TableKeys::of(&self.table, &self.schemas) else { return Ok(()) };
        let config =
            Client::config().host(self.host.clone()).set("client.id", "ottla-sql-index").set_all(&self.client_settings);
        let client = tokio::select! {
            biased;
            _ = stopped.changed() => return Ok(()),
            client = config.set("allow.auto.create.topics", false).connect() => client?,
        };
        let (host, topic) = (self.host.clone(), &self.table.topic);
        let index = Arc::new(KeyIndex::open(host, &self.directory, self.memory_bytes, topic, keys.window_bytes)?);
        *self.index.lock() = Arc::downgrade(&index);
        let mut form = |key: &[u8], out: &mut Vec<u8>| Ok(keys.append(key, SchemaHeaders::default(), out)?);
        index.try_follow(&client, &mut form, stopped.changed()).await
    }
}

impl KeyLocator for TableIndexer {
    fn topic(&self) -> &str {
        &self.table.topic
    }

    fn locate(&self, key: &[u8]) -> Option<Json> {
        let index = self.index.lock().upgrade()?;
        let location = |KeyOffsets { topic_id, partition, end, offsets }| KeyLocation {
            topic_id: Uuid(topic_id).to_string(),
            partition,
            end,
            offsets,
        };
        serde_json::to_value(Vec::from_iter(index.locate(key)?.into_iter().map(location))).ok()
    }
}
