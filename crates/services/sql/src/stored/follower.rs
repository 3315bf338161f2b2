//! Follows the catalog for a running query, which has to wait for the queries that write its sources.

use super::chain::QueryChains;
use super::ended::EndedQueries;
use super::query::StoredQuery;
use crate::error::SqlError;
use ottla_client::admin::LogOffsets;
use ottla_client::consume::ReadRange;
use ottla_client::{At, Client, RequestError, TopicPartition};
use ottla_connector::plugin::ApplicationTask;
use ottla_connector::{Done, host};
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;
use std::time::Duration;

/// The topic with the definitions of all streams, tables, types and queries.
pub const CATALOG_TOPIC: &str = "__ottla_sql";

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const FETCH_BYTES: i32 = 1 << 20;

pub(super) struct CatalogFollower {
    pub(super) client: Client,
    /// By the keys of their entries.
    queries: BTreeMap<Vec<u8>, StoredQuery>,
    ended: EndedQueries,
    end: i64,
    /// Whether the worker's login may not read the catalog.
    pub(super) is_denied: bool,
    pub(super) has_history: bool,
}

impl CatalogFollower {
    /// Reads the catalog to its end.
    pub(super) async fn start(task: &ApplicationTask) -> Done<CatalogFollower> {
        let settings = task.clients.iter().filter_map(|(name, value)| Some((name.strip_prefix("consumer.")?, value)));
        let client = Client::config().host(host()).set_all(settings).connect().await?;
        let mut follower = CatalogFollower {
            client,
            queries: BTreeMap::new(),
            ended: EndedQueries::default(),
            end: 0,
            is_denied: false,
            has_history: false,
        };
        follower.catch_up().await?;
        Ok(follower)
    }

    pub(super) fn chains(&self) -> QueryChains<'_> {
        QueryChains { queries: self.queries.values().collect(), ended: &self.ended }
    }

    /// Whether the task writes every change. It keeps doing so after the join has ended, so a join that is dropped and created anew finds no gap.
    pub(super) fn keeps_history(&mut self, query: &StoredQuery) -> bool {
        self.has_history |= self.chains().needs_history(query);
        self.has_history
    }

    /// Returns when a query has other writers, or when it begins to need a history.
    pub(super) async fn until_changed(&mut self, query: &StoredQuery) {
        let at_start = self.place_of(query);
        loop {
            host().sleep(POLL_INTERVAL).await;
            let before = (self.end, self.is_denied);
            // The task reports an outage itself.
            drop(self.catch_up().await);
            if before != (self.end, self.is_denied) && self.place_of(query) != at_start {
                return;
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
            self.is_denied,
        )
    }

    /// A connector that was created without `ottla sql` runs also where there is no catalog.
    async fn catch_up(&mut self) -> Result<(), RequestError> {
        let result = self.read().await;
        let code = result.as_ref().err().and_then(RequestError::code);
        self.is_denied = code == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) || self.is_denied && result.is_err();
        if self.is_denied || code == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) { Ok(()) } else { result }
    }

    async fn read(&mut self) -> Result<(), RequestError> {
        let place = TopicPartition::new(CATALOG_TOPIC, 0);
        let ends = self.client.admin().describe(LogOffsets::of([place.clone()], At::Latest)).await?;
        let end = ends.into_values().next().transpose()?.flatten().map_or(0, |end| end.offset);
        if end < self.end {
            (self.queries, self.ended, self.end) = Default::default();
        }
        while self.end < end {
            let range = ReadRange { offsets: self.end..end, bytes_max: FETCH_BYTES, is_committed: false };
            let records = self.client.read_range(&place, &range).await?;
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
        match config.and_then(|config| StoredQuery::of_config(&config).inspect_err(warn).ok()) {
            Some(query) => self.queries.insert(key.to_vec(), query),
            None => self.queries.remove(key),
        };
    }
}
