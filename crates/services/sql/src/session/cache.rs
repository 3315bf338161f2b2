//! What the statements of one login remember, so that a short `SELECT` sends few requests.
//!
//! Each `SELECT` asks for the end of the catalog, so it sees every statement that has returned before it. Rights, leaders and the
//! health of views have no such offset. They count for a moment only, and only if they gave no reason to complain.

use super::catalog_topic::{CATALOG_TOPIC, CatalogSnapshot};
use super::topics::ClusterTopics;
use crate::error::Checked;
use ottla_client::admin::{LogOffsets, Operation, TopicDescription};
use ottla_client::{At, TopicPartition, Wait};
use ottla_host::Monotonic;
use ottla_search::Cursor;
use ottla_wire::Uuid;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A revoked right, a new leader or a failed view is noticed after this time.
const AGE_MAX: Duration = Duration::from_millis(200);
/// The wait for a leader that was alive a moment ago. The slower way then finds out why it is silent.
const OFFSETS_TIMEOUT: Duration = Duration::from_secs(1);

/// What sessions have learned about a cluster. Only sessions with the same login may share one.
#[derive(Default)]
pub struct SessionCache(Mutex<CachedFacts>);

/// Lock order: a leaf.
#[derive(Default)]
struct CachedFacts {
    /// With the id of its topic.
    catalog: Option<(Uuid, Arc<CatalogSnapshot>)>,
    logs: BTreeMap<String, (Monotonic, Arc<ReadableLog>)>,
    /// The queries whose rows were current and complete.
    healthy: BTreeMap<String, Monotonic>,
}

/// A topic that the login may read, with the offsets that it had a moment ago.
pub(super) struct ReadableLog {
    pub(super) topic: TopicDescription,
    pub(super) offsets: Cursor,
}

impl ClusterTopics {
    fn is_recent(&self, since: Monotonic) -> bool {
        self.client.host().clock.monotonic().since(since) < AGE_MAX
    }

    /// Forgets everything, because a statement has changed the cluster.
    pub(super) fn forget(&self) {
        *self.cache.0.lock() = CachedFacts::default();
    }

    /// Returns the present catalog. It is read again only if it has changed, or if that cannot be ruled out.
    pub(super) fn present_catalog(&self) -> Checked<Arc<CatalogSnapshot>> {
        let Ok(Some(log)) = self.readable_log(CATALOG_TOPIC) else { return self.read_catalog().map(Arc::new) };
        let end = self.ends(&log.topic, Isolation::Committed).and_then(|ends| ends.first().copied());
        let known = self.cache.0.lock().catalog.clone();
        if let Some((_, snapshot)) = known.filter(|(id, it)| *id == log.topic.id && Some(it.end) == end) {
            return Ok(snapshot);
        }
        let snapshot = Arc::new(self.read_catalog()?);
        *self.cache.0.lock() = CachedFacts { catalog: Some((log.topic.id, snapshot.clone())), ..Default::default() };
        Ok(snapshot)
    }

    pub(super) fn recent_log(&self, name: &str) -> Option<Arc<ReadableLog>> {
        self.cache.0.lock().logs.get(name).filter(|(since, _)| self.is_recent(*since)).map(|(_, log)| log.clone())
    }

    /// Returns None if the topic is missing, or if the login may not read it.
    pub(super) fn readable_log(&self, name: &str) -> Checked<Option<Arc<ReadableLog>>> {
        if let Some(log) = self.recent_log(name) {
            return Ok(Some(log));
        }
        let now = self.client.host().clock.monotonic();
        let Some(topic) = self.describe(name)? else { return Ok(None) };
        let offsets = self.offsets(&topic)?.wanted;
        if self.check_right(name, Operation::Read).is_err() {
            return Ok(None);
        }
        let log = Arc::new(ReadableLog { topic, offsets });
        self.cache.0.lock().logs.insert(name.to_owned(), (now, log.clone()));
        Ok(Some(log))
    }

    /// Returns the end of each partition in their order, or None unless all leaders respond at once.
    pub(super) fn ends(&self, topic: &TopicDescription, isolation: Isolation) -> Option<Vec<i64>> {
        let places = topic.partitions.iter().map(|it| TopicPartition::new(&topic.name, it.partition));
        let request = match isolation {
            Isolation::Committed => LogOffsets::of(places, At::Latest).committed(),
            Isolation::Uncommitted => LogOffsets::of(places, At::Latest),
        };
        let admin = self.client.admin();
        let ends = self.client.host().within(OFFSETS_TIMEOUT, Box::pin(admin.describe(request))).wait()?.ok()?;
        ends.into_values().map(|end| Some(end.ok()??.offset)).collect()
    }

    pub(super) fn was_healthy(&self, query: &str) -> bool {
        self.cache.0.lock().healthy.get(query).is_some_and(|since| self.is_recent(*since))
    }

    pub(super) fn note_healthy(&self, query: &str) {
        self.cache.0.lock().healthy.insert(query.to_owned(), self.client.host().clock.monotonic());
    }
}

/// Whether the records of open transactions count.
#[derive(Clone, Copy)]
pub(super) enum Isolation {
    Committed,
    Uncommitted,
}
