//! Rows of bytes in the order of their keys, with their changelog.

mod before;
mod committed;
mod expiry;
mod flush;
mod lost;

use super::base::{Base, Bases, EpochReach, KEY_BYTES_MAX, LogIdentity};
use super::cache::CacheMemory;
use super::delta::Delta;
use super::spans::{Spans, number_before_end, session_end, session_times, window_start};
use super::usage::{Rates, Usage};
use super::versions::{Put, Versions};
use super::{StoreKind, StoreSpec};
use crate::chain::{At, Cx, Fault, Headers, Outgoing, To};
use ottla_client::Place;
use ottla_client::data::DataFault;
use std::cell::{Cell, OnceCell, Ref, RefCell};
use std::ops::Bound;
use std::rc::Rc;

/// A value and the time from which it is valid.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Row {
    pub(crate) value: Vec<u8>,
    pub(crate) timestamp: i64,
}

/// A changed row that a cache hands on.
pub(crate) struct Flushed<'a> {
    pub(crate) key: &'a [u8],
    pub(crate) new: Option<&'a Row>,
    pub(crate) old: Option<&'a Row>,
    pub(crate) at: At<'a>,
}

/// Bytes that order a key by time in a second map.
const ORDER_BYTES: usize = 16;

type Listener = Rc<dyn Fn(&Cx, Flushed<'_>) -> Result<(), Fault>>;

/// The rows of one store of one task.
pub(crate) struct Store {
    pub(crate) spec: StoreSpec,
    /// Changelog topic; formats with a schema registry derive their subject from it.
    pub(crate) topic: String,
    /// Which topic that was when the store was restored.
    log: Cell<LogIdentity>,
    /// The last change in that topic that the committed rows have, and whose leader epoch is known.
    reach: Cell<Option<EpochReach>>,
    /// Longest key that the rows take.
    key_bytes_max: usize,
    rows: RefCell<Delta>,
    /// The order of the rows by time, if they are windows.
    spans: Option<RefCell<Spans>>,
    restored_time: OnceCell<Option<i64>>,
    /// Retention may have deleted the rows of open windows up to this time. It is negative if the store is whole.
    lost_until: Cell<i64>,
    versions: Option<RefCell<Versions>>,
    /// Whether changes wait for the next commit.
    is_cached: bool,
    /// It leads to operators that use this store, so the task removes it at its end.
    listener: RefCell<Option<Listener>>,
    /// Whether any operator follows the listener.
    has_readers: Cell<bool>,
    /// Whether a join needs the rows as they were before the running propagation.
    tracks_changes: Cell<bool>,
    usage: Usage,
}

impl Store {
    /// Makes a store of committed rows. It caches if its description allows it and the application has memory for a cache.
    pub(crate) fn new(spec: StoreSpec, topic: String, memory: Option<Rc<CacheMemory>>, bases: Bases) -> Store {
        let withholds = spec.kind == StoreKind::Withheld;
        let is_cached = spec.cached && memory.is_some() || withholds;
        let Bases { rows, order, newest } = bases;
        let spans = Spans::new(spec.kind, order.clone(), newest).map(RefCell::new);
        let versions =
            spec.kind.history_ms().map(|history_ms| Versions::new(history_ms, order, newest)).map(RefCell::new);
        let key_bytes_max = if matches!(rows, Base::Disk(_)) { KEY_BYTES_MAX - ORDER_BYTES } else { usize::MAX };
        // What a suppression withholds is released by its own limits.
        let rows = Delta::hashed(rows, memory.filter(|_| !withholds));
        Store {
            spec,
            topic,
            log: Cell::default(),
            reach: Cell::default(),
            key_bytes_max,
            rows: RefCell::new(rows),
            spans,
            restored_time: OnceCell::new(),
            lost_until: Cell::new(-1),
            versions,
            is_cached,
            listener: RefCell::default(),
            has_readers: Cell::new(false),
            tracks_changes: Cell::new(false),
            usage: Usage::default(),
        }
    }

    /// Splits a key into that of the records and its window.
    pub(crate) fn split<'a>(&self, key: &'a [u8]) -> (&'a [u8], Option<(i64, i64)>) {
        let before = |length: usize| &key[..key.len().saturating_sub(length)];
        let ended =
            |start: i64| Some((start, start.saturating_add(self.spec.window_size.map_or(0, |size| size.ms(start)))));
        match self.spec.kind {
            StoreKind::Sessions(_) => (before(16), Some(session_times(key))),
            StoreKind::Windows(_) => (before(12), ended(window_start(key))),
            StoreKind::Rows if self.spec.window_size.is_some() => (before(8), ended(number_before_end(key, 8))),
            StoreKind::Rows
            | StoreKind::Versioned(_)
            | StoreKind::Records(_)
            | StoreKind::Unmatched
            | StoreKind::Withheld
            | StoreKind::Waiting(_)
            | StoreKind::Subscriptions => (key, None),
        }
    }

    /// Returns the time with which the change of a row is handed on: that of the row, but for a session its end.
    pub(crate) fn time_of(&self, key: &[u8], timestamp: i64) -> i64 {
        if matches!(self.spec.kind, StoreKind::Sessions(_)) { session_end(key) } else { timestamp }
    }

    /// Whether changes wait for the next commit.
    pub(crate) fn is_cached(&self) -> bool {
        self.is_cached
    }

    /// Reads a row in place.
    pub(crate) fn with<R>(&self, key: &[u8], read: impl FnOnce(&Row) -> R) -> Option<R> {
        let rows = self.rows.borrow();
        if let Some(entry) = rows.find(key) {
            self.usage.read(true);
            return entry.row.as_ref().map(read);
        }
        self.usage.read(false);
        let (found, row) = rows.load(key, read);
        drop(rows);
        // Whoever visits all rows may look up others meanwhile.
        if let (Some(row), Ok(mut rows)) = (row, self.rows.try_borrow_mut()) {
            rows.keep(key, row);
        }
        found
    }

    /// Returns the rows for reading ranges.
    fn sorted(&self) -> Ref<'_, Delta> {
        if !self.rows.borrow().is_sorted() {
            self.rows.borrow_mut().sort();
        }
        self.rows.borrow()
    }

    /// Returns copies of all rows.
    pub(crate) fn all(&self) -> Vec<(Vec<u8>, Row)> {
        self.beginning_with(&[])
    }

    /// Hands out rows in the order of their keys, as long as `each` returns true. It must not change the store.
    pub(crate) fn visit(&self, each: impl FnMut(Vec<u8>, Row) -> bool) {
        self.visit_from(&[], each);
    }

    /// Like `visit`, from a key on. A scan from the first key also passes every deleted row that the disk still has.
    pub(crate) fn visit_from(&self, first: &[u8], mut each: impl FnMut(Vec<u8>, Row) -> bool) {
        let rows = self.sorted();
        let mut rows = rows.range(Bound::Included(first), Bound::Unbounded);
        while rows.next().is_some_and(|(key, row)| each(key, row)) {}
    }

    /// Returns copies of the rows between two keys, both included.
    pub(crate) fn range(&self, from: &[u8], to: &[u8]) -> Vec<(Vec<u8>, Row)> {
        self.sorted().range(Bound::Included(from), Bound::Included(to)).collect()
    }

    /// Returns copies of the first rows between two keys.
    pub(crate) fn page(&self, from: &Bound<Vec<u8>>, to: &Bound<Vec<u8>>, rows: usize) -> Vec<(Vec<u8>, Row)> {
        let (from, to) = (from.as_ref().map(Vec::as_slice), to.as_ref().map(Vec::as_slice));
        self.sorted().range(from, to).take(rows).collect()
    }

    /// Returns copies of the rows whose keys begin with some bytes.
    pub(crate) fn beginning_with(&self, prefix: &[u8]) -> Vec<(Vec<u8>, Row)> {
        let rows = self.sorted();
        let rows = rows.range(Bound::Included(prefix), Bound::Unbounded);
        rows.take_while(|(key, _)| key.starts_with(prefix)).collect()
    }

    /// Returns copies of the windows of a time, from the oldest on. Both ends are included.
    pub(crate) fn between(&self, from: i64, to: i64) -> Vec<(Vec<u8>, Row)> {
        let Some(spans) = &self.spans else { return Vec::new() };
        let (keys, rows) = (spans.borrow().between(from, to), self.rows.borrow());
        keys.into_iter().filter_map(|key| rows.with(&key, Row::clone).map(|row| (key, row))).collect()
    }

    /// Returns the time of the latest record in the restored windows, which is in one of the newest. The first call comes before the
    /// first change. Later calls give the same time, because each aggregate of a cogroup has its own stream time.
    pub(crate) fn restored_time(&self) -> Option<i64> {
        *self.restored_time.get_or_init(|| {
            let newest = self.spans.as_ref()?.borrow().newest();
            // A sliding window can begin just behind the latest record.
            let rows = self.between(newest.saturating_sub(1), newest);
            rows.iter().map(|(key, row)| self.time_of(key, row.timestamp)).max()
        })
    }

    /// Returns the row that was valid at a time. Without a history, that is the newest one.
    pub(crate) fn at(&self, key: &[u8], timestamp: i64) -> Option<Row> {
        match &self.versions {
            Some(versions) => versions.borrow().at(key, timestamp),
            None => self.with(key, Row::clone),
        }
    }

    /// Returns the earliest time at which a row replaces the latest of its key. Without a history, that is any time.
    pub(crate) fn latest_from(&self, key: &[u8]) -> i64 {
        self.versions.as_ref().map_or(i64::MIN, |versions| versions.borrow().latest_from(key))
    }

    /// Returns copies of all rows, with their history.
    pub(crate) fn all_versions(&self) -> Vec<(Vec<u8>, Row)> {
        self.versions.as_ref().map_or_else(|| self.all(), |versions| versions.borrow().all())
    }

    /// Writes or deletes a row.
    pub(crate) fn put(&self, cx: &Cx, key: &[u8], row: Option<Row>, at: At<'_>) -> Result<Put, Fault> {
        if key.len() > self.key_bytes_max {
            let text = format!("has {} bytes, which only a store with Store::in_memory() takes", key.len());
            return Err(Place::key(&self.topic).error(DataFault::Other(text)).into());
        }
        if self.lost_until.get() >= 0 && row.is_some() {
            self.check_window(key, at.timestamp)?;
        }
        self.usage.write();
        if !self.forwards_at_flush() && !self.spec.kind.emits_final() {
            self.remember(cx, key, || self.with(key, Row::clone));
        }
        if self.is_cached {
            // The flush could not skip a row that its changelog refuses.
            cx.check_time(&self.topic, at.timestamp)?;
            self.forward_read(cx, key, row.as_ref())?;
            if row.is_some() || !self.is_unseen(key) {
                self.replace(key, row, Some((cx, at)));
            }
            return Ok(Put::Latest);
        }
        self.log(cx, key, row.as_ref(), at)?;
        Ok(self.accept(key, row, at.timestamp))
    }

    /// Returns a row as the next operators know it: without a change that waits in the cache.
    pub(crate) fn forwarded(&self, key: &[u8]) -> Option<Row> {
        let old = self.rows.borrow().find(key).and_then(|entry| Some(entry.waiting.as_ref()?.old.clone()));
        old.filter(|_| self.forwards_at_flush()).unwrap_or_else(|| self.with(key, Row::clone))
    }

    /// Whether the deletion of a window is neither handed on nor logged, because there is none. It does not move the time on either.
    fn is_unseen(&self, key: &[u8]) -> bool {
        if self.spans.is_none() || !self.forwards_at_flush() {
            return false;
        }
        !self.is_waiting(key) && self.rows.borrow().with(key, |_| ()).is_none()
    }

    /// Takes a row, which may belong to the history of its key.
    fn accept(&self, key: &[u8], row: Option<Row>, timestamp: i64) -> Put {
        let value = row.as_ref().map(|row| row.value.as_slice());
        let put = self.versions.as_ref().map(|versions| versions.borrow_mut().put(key, value, timestamp));
        let put = put.unwrap_or(Put::Latest);
        if put == Put::Latest {
            self.replace(key, row, None);
        }
        put
    }

    fn replace(&self, key: &[u8], row: Option<Row>, cause: Option<(&Cx, At<'_>)>) {
        let exists = row.is_some();
        let has_existed = self.rows.borrow_mut().change(key, row, cause);
        if let Some(spans) = &self.spans {
            // The key of a window has its times, so the window keeps its place in their order.
            if !(has_existed && exists) {
                spans.borrow_mut().note(key, exists);
            }
            self.expire();
        }
    }

    /// Returns how often rows are used.
    pub(crate) fn rates(&self, now_ms: i64) -> Rates {
        self.usage.rates(now_ms)
    }

    /// Returns the memory of the changes that wait to be handed on.
    pub(crate) fn waiting(&self) -> usize {
        self.rows.borrow().waiting()
    }

    /// Returns the number of rows that have changed since the last commit.
    pub(crate) fn changed_rows(&self) -> usize {
        self.rows.borrow().changed_rows()
    }

    /// Returns the memory that the changes since the last commit take.
    pub(crate) fn uncommitted(&self) -> usize {
        self.rows.borrow().bytes()
    }

    fn log(&self, cx: &Cx, key: &[u8], row: Option<&Row>, at: At<'_>) -> Result<(), Fault> {
        if !self.spec.logged {
            return Ok(());
        }
        let (timestamp, headers) = match self.spec.kind {
            // The producer sets the time, and the header names the format.
            StoreKind::Withheld if row.is_some() => (-1, &Headers::of_format(3)),
            StoreKind::Withheld | StoreKind::Waiting(_) => (-1, &Headers::default()),
            StoreKind::Records(_) | StoreKind::Subscriptions => (at.timestamp, at.headers),
            StoreKind::Rows
            | StoreKind::Versioned(_)
            | StoreKind::Windows(_)
            | StoreKind::Sessions(_)
            | StoreKind::Unmatched => (row.map_or(at.timestamp, |row| row.timestamp), &Headers::default()),
        };
        cx.send(Outgoing {
            topic: &self.topic,
            to: To::Partition(cx.partition),
            key: Some(key),
            value: row.map(|row| row.value.as_slice()),
            timestamp,
            headers,
        })
    }
}
