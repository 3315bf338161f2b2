//! Follows the catalog for the running queries of a worker, which have to wait for the queries that write their sources.

use super::chain::QueryChains;
use super::ended::EndedQueries;
use super::query::StoredQuery;
use crate::error::SqlError;
use ottla_client::admin::LogOffsets;
use ottla_client::consume::ReadRange;
use ottla_client::{At, Client, RequestError, TopicPartition};
use ottla_connector::plugin::ApplicationTask;
use ottla_connector::{Done, Properties, host};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;

/// The topic with the definitions of all streams, tables, types and queries.
pub const CATALOG_TOPIC: &str = "__ottla_sql";

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const FETCH_BYTES: i32 = 1 << 20;

/// The readers of a worker, by the settings of their clients. Lock order: a leaf.
#[derive(Default)]
pub(super) struct CatalogReaders(Mutex<BTreeMap<Properties, Weak<CatalogReader>>>);

/// Reads the catalog for all tasks with one login.
struct CatalogReader {
    client: Client,
    newest: watch::Sender<Arc<CatalogImage>>,
    /// The task that holds it polls for all others.
    polling: tokio::sync::Mutex<()>,
}

#[derive(Clone, Default)]
struct CatalogImage {
    /// By the keys of their entries.
    queries: BTreeMap<Vec<u8>, Arc<StoredQuery>>,
    ended: EndedQueries,
    end: i64,
    is_denied: bool,
}

/// The catalog as one task knows it.
pub(super) struct CatalogFollower {
    reader: Arc<CatalogReader>,
    image: Arc<CatalogImage>,
    pub(super) has_history: bool,
}

impl CatalogReaders {
    /// Reads the catalog to its end.
    pub(super) async fn follow(&self, task: &ApplicationTask) -> Done<CatalogFollower> {
        let known = self.0.lock().get(&task.clients).and_then(Weak::upgrade);
        let reader = match known {
            Some(reader) => reader,
            None => self.connect(&task.clients).await?,
        };
        reader.catch_up().await?;
        let image = reader.newest.borrow().clone();
        Ok(CatalogFollower { reader, image, has_history: false })
    }

    async fn connect(&self, clients: &Properties) -> Done<Arc<CatalogReader>> {
        let settings = clients.iter().filter_map(|(name, value)| Some((name.strip_prefix("consumer.")?, value)));
        let client =
            Client::config().host(host()).set("client.id", "ottla-sql-catalog").set_all(settings).connect().await?;
        let new = Arc::new(CatalogReader { client, newest: watch::Sender::default(), polling: ().into() });
        let mut all = self.0.lock();
        all.retain(|_, reader| reader.strong_count() > 0);
        // Another task may have connected meanwhile.
        Ok(all.entry(clients.clone()).or_insert_with(|| Arc::downgrade(&new)).upgrade().unwrap_or(new))
    }
}

impl CatalogFollower {
    pub(super) fn client(&self) -> &Client {
        &self.reader.client
    }

    /// Whether the worker's login may not read the catalog.
    pub(super) fn is_denied(&self) -> bool {
        self.image.is_denied
    }

    pub(super) fn chains(&self) -> QueryChains<'_> {
        QueryChains { queries: self.image.queries.values().map(Arc::as_ref).collect(), ended: &self.image.ended }
    }

    /// Whether the task writes every change. It keeps doing so after the join has ended, so a join that is dropped and created anew finds no gap.
    pub(super) fn keeps_history(&mut self, query: &StoredQuery) -> bool {
        self.has_history |= self.chains().needs_history(query);
        self.has_history
    }

    /// Returns when a query has other writers, or when it begins to need a history.
    pub(super) async fn until_changed(&mut self, query: &StoredQuery) {
        let at_start = self.place_of(query);
        let mut images = self.reader.newest.subscribe();
        loop {
            self.image = images.borrow_and_update().clone();
            if self.place_of(query) != at_start {
                return;
            }
            tokio::select! {
                biased;
                _ = images.changed() => {}
                () = self.reader.poll() => {}
            }
        }
    }

    fn place_of(&self, query: &StoredQuery) -> (Vec<String>, bool, bool) {
        let chains = self.chains();
        (
            chains
                .writers(query)
                .iter()
                .chain(&chains.present_writers(query))
                .map(|writer| writer.name.clone())
                .collect(),
            self.has_history || chains.needs_history(query),
            self.is_denied(),
        )
    }
}

impl CatalogReader {
    async fn poll(&self) {
        let _polling = self.polling.lock().await;
        loop {
            host().sleep(POLL_INTERVAL).await;
            // The tasks report an outage themselves.
            drop(self.catch_up().await);
        }
    }

    /// A connector that was created without `ottla sql` runs also where there is no catalog.
    async fn catch_up(&self) -> Result<(), RequestError> {
        let before = self.newest.borrow().clone();
        let mut image = CatalogImage::clone(&before);
        let result = image.read(&self.client).await;
        let code = result.as_ref().err().and_then(RequestError::code);
        let is_denied = code == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) || image.is_denied && result.is_err();
        self.newest.send_if_modified(|newest| {
            let has_changed = (image.end, is_denied) != (before.end, before.is_denied);
            // A task that starts reads beside the one that polls.
            let is_newer = if Arc::ptr_eq(newest, &before) { has_changed } else { image.end > newest.end };
            if is_newer {
                *newest = Arc::new(CatalogImage { is_denied, ..image });
            }
            is_newer
        });
        if is_denied || code == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) { Ok(()) } else { result }
    }
}

impl CatalogImage {
    async fn read(&mut self, client: &Client) -> Result<(), RequestError> {
        let place = TopicPartition::new(CATALOG_TOPIC, 0);
        let ends = client.admin().describe(LogOffsets::of([place.clone()], At::Latest)).await?;
        let end = ends.into_values().next().transpose()?.flatten().map_or(0, |end| end.offset);
        if end < self.end {
            (self.queries, self.ended, self.end) = Default::default();
        }
        while self.end < end {
            let range = ReadRange { offsets: self.end..end, bytes_max: FETCH_BYTES, is_committed: false };
            let records = client.read_range(&place, &range).await?;
            if records.bytes == 0 {
                // A new leader may not serve these offsets yet. The next poll goes on here.
                break;
            }
            self.end = if records.reached > self.end { records.reached } else { end };
            for batch in records.flatten() {
                batch.records().for_each(|record| self.apply(record.key.unwrap_or_default(), record.value));
            }
        }
        Ok(())
    }

    /// The rows of a query whose entry cannot be read count like those of any other producer.
    fn apply(&mut self, key: &[u8], entry: Option<&[u8]>) {
        if self.ended.apply(&String::from_utf8_lossy(key), entry) {
            return;
        }
        let entry = entry.and_then(|bytes| serde_json::from_slice::<serde_json::Value>(bytes).ok());
        let config = entry.and_then(|mut entry| serde_json::from_value(entry.get_mut("query")?.take()).ok());
        let warn = |error: &SqlError| {
            let entry = String::from_utf8_lossy(key);
            tracing::warn!(%entry, %error, "a query in the catalog cannot be read, so later queries do not wait for it");
        };
        let query = config.and_then(|config| StoredQuery::of_config(&config).inspect_err(warn).ok());
        match query.filter(|query| query.view.is_none()) {
            Some(query) => self.queries.insert(key.to_vec(), Arc::new(query)),
            None => self.queries.remove(key),
        };
    }
}
