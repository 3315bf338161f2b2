//! The topics of a cluster as a session uses them: their offsets, their rights, their creation and their deletion.

use crate::define::TopicShape;
use crate::error::{Checked, ErrorClass, SqlError};
use crate::formats::SchemaStore;
use crate::syntax::tree::Identifier;
use ottla_client::admin::{Authorized, Operation, TopicDescription, Topics};
use ottla_client::{Client, Record, RequestError, Topic, Wait};
use ottla_host::Monotonic;
use ottla_search::ordered::{Merge, Step};
use ottla_search::{Cursor, Query, Spans, Start, spans};
use ottla_wire::ErrorCode;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// The wait for a query to start or to stop, or for brokers to learn of a topic, and the time between two looks.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct ClusterTopics {
    /// The topics that this session has created lately, each with the time until which a broker may still lack it.
    pub(super) created: RefCell<BTreeMap<String, Monotonic>>,
    pub(super) client: Client,
    pub(super) cache: Arc<super::cache::SessionCache>,
    pub(super) schemas: Arc<dyn SchemaStore>,
    /// Returns whether the console hides a part of a topic's records.
    pub(super) masks: Option<crate::topology::ColumnMasks>,
    pub(super) samples: RefCell<super::samples::StatementSamples>,
    /// Whether the login of the present statement may not read the catalog.
    pub(super) is_catalog_hidden: Cell<bool>,
    /// When the present statement has last replaced or dropped a view.
    pub(super) view_changed_at: Cell<Option<Monotonic>>,
    pub(super) stop: Option<crate::budget::StopCheck>,
}

impl From<RequestError> for SqlError {
    fn from(error: RequestError) -> SqlError {
        let is_denied = error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        SqlError::new(error).of_class(if is_denied { ErrorClass::Denied } else { ErrorClass::Other })
    }
}

impl ClusterTopics {
    pub(super) fn describe(&self, topic: &str) -> Result<Option<TopicDescription>, RequestError> {
        match self.ask_about(topic, || self.client.admin().describe(Topic::named(topic)).wait()) {
            Err(error)
                if matches!(
                    error.code(),
                    Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::INVALID_TOPIC_EXCEPTION)
                ) =>
            {
                Ok(None)
            }
            described => described.map(Some),
        }
    }

    /// Returns the topic of a name. Without quotes, the name may have another case if only one topic fits. But it may as well mean
    /// a table of a catalog that is hidden.
    pub(super) fn named(&self, name: &Identifier) -> Checked<Option<TopicDescription>> {
        let exact = self.describe(&name.typed)?;
        if exact.is_some() || name.is_quoted || self.is_catalog_hidden.get() {
            return Ok(exact);
        }
        match &Vec::from_iter(self.names()?.into_iter().filter(|topic| topic.eq_ignore_ascii_case(&name.typed)))[..] {
            [] => Ok(None),
            [only] => Ok(self.describe(only)?),
            several => {
                Err(name.span.error(format!("the name {name} fits several topics; write {}", several.join(" or "))))
            }
        }
    }

    /// Repeats a request that has reached a broker which does not know a new topic yet.
    fn ask_about<T>(&self, topic: &str, ask: impl Fn() -> Result<T, RequestError>) -> Result<T, RequestError> {
        let host = self.client.host();
        loop {
            let is_new = self.created.borrow().get(topic).is_some_and(|until| host.clock.monotonic() < *until);
            match ask() {
                Err(error) if is_new && error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                    host.sleep(POLL_INTERVAL).wait()
                }
                response => return response,
            }
        }
    }

    /// Returns whether the topic is new.
    pub(super) fn create(&self, name: &str, shape: TopicShape, settings: &[(&str, String)]) -> Checked<bool> {
        let topic = Topic::named(name).partitions(shape.partitions).replicas(shape.replicas.unwrap_or(-1));
        let is_new = self.client.admin().create_if_absent(topic.set_all(settings.iter().cloned())).wait();
        let is_new = is_new.map_err(|why| SqlError::new(format!("the topic {name} cannot be created: {why}")))?;
        self.created.borrow_mut().insert(name.to_owned(), self.client.host().clock.monotonic() + WAIT_MAX);
        Ok(is_new)
    }

    /// Deletes a topic, and waits until a broker has forgotten it.
    pub(super) fn delete(&self, topic: &str) -> Checked<()> {
        self.created.borrow_mut().remove(topic);
        match self.client.admin().delete(Topic::named(topic)).wait() {
            Err(error) if error.code() != Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                Err(SqlError::new(format!("the topic {topic} cannot be deleted: {error}")))
            }
            _ => self.wait_until(|| Ok(self.describe(topic)?.is_none())).map(drop),
        }
    }

    /// Returns false if the time is up first.
    pub(super) fn wait_until(&self, mut is_done: impl FnMut() -> Checked<bool>) -> Checked<bool> {
        let host = self.client.host();
        let deadline = host.clock.monotonic() + WAIT_MAX;
        while !is_done()? {
            if host.clock.monotonic() >= deadline {
                return Ok(false);
            }
            host.sleep(POLL_INTERVAL).wait();
        }
        Ok(true)
    }

    pub(super) fn existing(&self, topic: &str) -> Checked<TopicDescription> {
        self.describe(topic)?.ok_or_else(|| SqlError::new(format!("the topic {topic} does not exist")))
    }

    pub(super) fn names(&self) -> Checked<Vec<String>> {
        Ok(self.client.admin().list(Topics::all()).wait()?.into_iter().map(|topic| topic.name).collect())
    }

    /// Returns the committed offsets of all partitions. It fails if one cannot be read, because a result would then be wrong.
    pub(super) fn offsets(&self, topic: &TopicDescription) -> Checked<Spans> {
        self.offsets_from(topic, Start::Oldest)
    }

    pub(super) fn offsets_from(&self, topic: &TopicDescription, start: Start) -> Checked<Spans> {
        let query = Query { topic: topic.name.clone(), start, is_committed: true, ..Query::default() };
        let partitions = topic.partitions.iter().map(|partition| partition.partition).collect();
        let spans = spans(&self.client, &query, topic, partitions).wait()?;
        if spans.wanted.0.len() < topic.partitions.len() {
            return Err(SqlError::new(format!(
                "the topic {} cannot be read now. {}",
                topic.name,
                spans.remarks.join(" ")
            )));
        }
        Ok(spans)
    }

    /// Passes the records of some offsets to `take`, until that breaks.
    pub(super) fn scan(
        &self,
        topic: &str,
        offsets: &Cursor,
        take: &mut dyn FnMut(&Record<'_>) -> ControlFlow<()>,
    ) -> Checked<()> {
        let ended = Merge::new(&self.client, &[(topic, offsets)], true).run(&mut |step| match step {
            Step::Record(record) => take(record).map_break(Ok),
            other => unreadable(&other).map_or(ControlFlow::Continue(()), |error| ControlFlow::Break(Err(error))),
        });
        ended?.break_value().unwrap_or(Ok(()))
    }

    /// Checks a right before a stored query uses it with the login of the worker.
    pub(super) fn check_right(&self, topic: &str, operation: Operation) -> Checked<()> {
        if self.ask_about(topic, || self.client.admin().describe(Authorized::topic(topic)).wait())?.allows(operation) {
            return Ok(());
        }
        Err(SqlError::new(format!("this login lacks the right {operation:?} on the topic {topic}"))
            .of_class(ErrorClass::Denied))
    }
}

/// Returns the error for offsets that a read had to leave out.
pub(super) fn unreadable(step: &Step<'_>) -> Option<SqlError> {
    match step {
        Step::Record(_) | Step::Fetching { .. } => None,
        Step::Gap(sentence) => Some(SqlError::new(format!("the result would be incomplete. {sentence}"))),
        Step::Shortened { partition, .. } => {
            Some(SqlError::new(format!("partition {partition} was truncated while it was read")))
        }
    }
}
