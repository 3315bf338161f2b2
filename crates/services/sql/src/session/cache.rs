//! What the statements of one login remember, so that a short `SELECT` sends few requests.
//!
//! A `SELECT` sees every statement that has returned before it. It asks for the end of the catalog, unless it reads only the views
//! that the catalog had a moment ago. So a statement that replaces or drops a view returns only when that moment is over.
//!
//! Rights, leaders and the health of views count for a moment too, and only if they gave no reason to complain.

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
    catalog: Option<CheckedCatalog>,
    logs: BTreeMap<String, (Monotonic, Arc<ReadableLog>)>,
    /// The queries whose rows were current and complete.
    healthy: BTreeMap<String, Monotonic>,
}

struct CheckedCatalog {
    topic_id: Uuid,
    snapshot: Arc<CatalogSnapshot>,
    /// The snapshot has each statement that had returned before this time.
    checked_at: Monotonic,
}

/// A topic that the login may read, with the offsets that it had a moment ago.
pub(super) struct ReadableLog {
    pub(super) topic: TopicDescription,
    pub(super) offsets: Cursor,
}

impl ClusterTopics {
    fn now(&self) -> Monotonic {
        self.client.host().clock.monotonic()
    }

    fn is_recent(&self, since: Monotonic) -> bool {
        self.now().since(since) < AGE_MAX
    }

    /// Forgets everything, because a statement has changed the cluster.
    pub(super) fn forget(&self) {
        *self.cache.0.lock() = CachedFacts::default();
    }

    pub(super) fn recent_catalog(&self) -> Option<Arc<CatalogSnapshot>> {
        self.cache.0.lock().catalog.as_ref().filter(|it| self.is_recent(it.checked_at)).map(|it| it.snapshot.clone())
    }

    /// Notes that the catalog has just got another entry for a view, or none.
    pub(super) fn note_changed_view(&self) {
        self.view_changed_at.set(Some(self.now()));
    }

    /// Waits until no session takes an earlier entry of a changed view for a recent one.
    pub(super) fn outlast_recent_catalogs(&self) {
        if let Some(since) = self.view_changed_at.take() {
            self.client.host().sleep((since + AGE_MAX).since(self.now())).wait();
        }
    }

    /// Returns the present catalog. It is read again only if it has changed, or if that cannot be ruled out.
    pub(super) fn present_catalog(&self) -> Checked<Arc<CatalogSnapshot>> {
        let Ok(Some(log)) = self.readable_log(CATALOG_TOPIC) else { return self.read_catalog().map(Arc::new) };
        let checked_at = self.now();
        let end = self.ends(&log.topic, Isolation::Committed).and_then(|ends| ends.first().copied());
        let is_present = |it: &&mut CheckedCatalog| it.topic_id == log.topic.id && Some(it.snapshot.end) == end;
        if let Some(known) = self.cache.0.lock().catalog.as_mut().filter(is_present) {
            known.checked_at = checked_at;
            return Ok(known.snapshot.clone());
        }
        let snapshot = Arc::new(self.read_catalog()?);
        let catalog = Some(CheckedCatalog { topic_id: log.topic.id, snapshot: snapshot.clone(), checked_at });
        *self.cache.0.lock() = CachedFacts { catalog, ..Default::default() };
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
        let now = self.now();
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
        let ends = self
            .client
            .host()
            .within(OFFSETS_TIMEOUT, Box::pin(admin.describe(request.via_known_leaders())))
            .wait()?
            .ok()?;
        ends.into_values().map(|end| Some(end.ok()??.offset)).collect()
    }

    pub(super) fn was_healthy(&self, query: &str) -> bool {
        self.cache.0.lock().healthy.get(query).is_some_and(|since| self.is_recent(*since))
    }

    pub(super) fn note_healthy(&self, query: &str) {
        self.cache.0.lock().healthy.insert(query.to_owned(), self.now());
    }
}

/// Whether the records of open transactions count.
#[derive(Clone, Copy)]
pub(super) enum Isolation {
    Committed,
    Uncommitted,
}
