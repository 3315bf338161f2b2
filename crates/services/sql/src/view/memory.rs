//! A view whose state and topics are in memory, for tests.

use super::engine::{ViewEngine, ViewRows};
use super::operators::{InputRecord, Publication, ViewClock};
use super::state::{RowChange, StateRow, UnwrittenRows, ViewStore};
use crate::bare::FetchedRecord;
use crate::types::Computed;
use ottla_connector::Done;
use ottla_streams::RawRecord;
use std::collections::BTreeMap;
use std::ops::Bound;

/// A key of the result with its value.
pub(crate) type ResultRecord = (Vec<u8>, Option<Vec<u8>>);

type SortedRows = BTreeMap<Vec<u8>, Vec<u8>>;

/// The files get the changed rows when there are so many.
const WRITTEN_ROWS_MIN: usize = 10;

#[derive(Clone)]
pub(crate) struct MemoryStore {
    files: SortedRows,
    changelog: SortedRows,
    /// The keys that were logged since the last write. Only these and the written ones can differ in `files`.
    logged: Vec<Vec<u8>>,
    /// The last value of each key of the result.
    pub(crate) topic: SortedRows,
    pub(crate) bytes_max: usize,
    pub(crate) record_bytes_max: usize,
    published: Vec<ResultRecord>,
}

/// All that outlasts a kill.
#[derive(Clone, Default)]
pub(crate) struct MemoryCommit {
    pub(crate) store: MemoryStore,
    pub(crate) clock: ViewClock,
    /// By topic and partition.
    stamps: BTreeMap<(String, i32), i64>,
    is_published: bool,
}

pub(crate) struct MemoryView {
    engine: ViewEngine<MemoryStore>,
    clock: ViewClock,
    stamps: BTreeMap<(String, i32), i64>,
    is_published: bool,
}

/// Returns the engine of a view for a clock and a state.
pub(crate) type EngineMaker<'a> = &'a dyn Fn(ViewClock, ViewRows<MemoryStore>) -> Done<ViewEngine<MemoryStore>>;

impl Default for MemoryStore {
    fn default() -> MemoryStore {
        MemoryStore {
            files: SortedRows::new(),
            changelog: SortedRows::new(),
            logged: Vec::new(),
            topic: SortedRows::new(),
            bytes_max: usize::MAX,
            record_bytes_max: usize::MAX,
            published: Vec::new(),
        }
    }
}

impl ViewStore for MemoryStore {
    fn get(&self, key: &[u8]) -> Done<Option<Vec<u8>>> {
        Ok(self.files.get(key).cloned())
    }

    fn page(&self, from: &[u8], end: &[u8], count: usize) -> Done<Vec<StateRow>> {
        let rows = self.files.range::<[u8], _>((Bound::Included(from), Bound::Excluded(end)));
        Ok(rows.take(count).map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    fn bytes_max(&self, _: usize) -> usize {
        self.bytes_max
    }

    fn log(&mut self, changes: &mut dyn Iterator<Item = RowChange<'_>>) -> Done {
        for change in changes {
            self.logged.push(change.0.to_vec());
            apply(change, &mut self.changelog);
        }
        Ok(())
    }

    fn write(&mut self, rows: &UnwrittenRows<'_>) -> Done {
        assert!(rows.iter().is_sorted_by(|(left, _), (right, _)| left < right));
        rows.iter().for_each(|change| apply(change, &mut self.files));
        let logged = std::mem::take(&mut self.logged);
        let mut keys = logged.iter().map(Vec::as_slice).chain(rows.iter().map(|(key, _)| key));
        assert!(keys.all(|key| self.files.get(key) == self.changelog.get(key)), "the files differ from the changelog");
        Ok(())
    }

    fn is_write_due(&self, rows: usize) -> bool {
        rows >= WRITTEN_ROWS_MIN
    }

    fn record_bytes_max(&mut self, _: usize) -> Done<usize> {
        Ok(self.record_bytes_max)
    }

    fn publish(&mut self, key: &[u8], value: Option<&[u8]>) -> Done {
        apply((key, value), &mut self.topic);
        self.published.push((key.to_vec(), value.map(<[u8]>::to_vec)));
        Ok(())
    }
}

fn apply((key, value): RowChange<'_>, rows: &mut SortedRows) {
    match value {
        Some(value) => rows.insert(key.to_vec(), value.to_vec()),
        None => rows.remove(key),
    };
}

fn commit(rows: &mut ViewRows<MemoryStore>) -> Done {
    rows.log_changes()?;
    rows.maintain()
}

/// Returns the state as a start restores it.
fn restored(store: MemoryStore) -> ViewRows<MemoryStore> {
    ViewRows::new(MemoryStore { files: store.changelog.clone(), ..store })
}

fn reader_of(topic: SortedRows) -> impl FnMut(&mut dyn FnMut(RowChange<'_>) -> Done) -> Done {
    move |take| topic.iter().try_for_each(|(key, value)| take((key, Some(value))))
}

impl MemoryView {
    /// Begins a new computation. Of the state, only the rows that were published stay.
    pub(crate) fn begin(store: MemoryStore, now_ms: i64, engine: EngineMaker<'_>) -> Done<MemoryView> {
        let mut topic = reader_of(store.topic.clone());
        let mut rows = restored(store);
        rows.adopt_topic(&mut topic)?;
        let mut next = None;
        while let Some(key) = rows.delete_computation(next)? {
            commit(&mut rows)?;
            next = Some(key);
        }
        commit(&mut rows)?;
        let clock = ViewClock { first_ms: now_ms, now_ms };
        let mut view = MemoryView::restore(
            MemoryCommit { store: rows.store().clone(), clock, ..MemoryCommit::default() },
            engine,
        )?;
        view.engine.begin()?;
        Ok(view)
    }

    pub(crate) fn restore(last: MemoryCommit, engine: EngineMaker<'_>) -> Done<MemoryView> {
        let MemoryCommit { store, clock, stamps, is_published } = last;
        Ok(MemoryView { engine: engine(clock, restored(store))?, clock, stamps, is_published })
    }

    /// Returns all that the view has after a commit.
    pub(crate) fn last_commit(&mut self) -> MemoryCommit {
        let store = self.engine.rows.store().clone();
        MemoryCommit { store, clock: self.clock, stamps: self.stamps.clone(), is_published: self.is_published }
    }

    pub(crate) fn advance(&mut self, now_ms: i64) -> Done {
        self.clock.now_ms = now_ms.max(self.clock.now_ms);
        self.engine.advance(self.clock.now_ms)
    }

    pub(crate) fn read(&mut self, record: &RawRecord) -> Done<Computed<()>> {
        let RawRecord { topic, partition, offset, timestamp, key, value, headers } = record;
        let stamp = self.stamps.entry((topic.to_string(), *partition)).or_default();
        *stamp = (*stamp).max(*timestamp);
        let (key, value) = (&key.as_deref(), &value.as_deref());
        let record =
            FetchedRecord { topic, partition: *partition, offset: *offset, timestamp: *timestamp, key, value, headers };
        self.engine.read(&InputRecord { record, stamp: *stamp })
    }

    /// Commits, and returns the new records of the result.
    pub(crate) fn commit(&mut self, is_caught_up: bool, may_publish: bool) -> Done<Vec<ResultRecord>> {
        self.engine.settle(is_caught_up, Publication::of(may_publish, self.is_published))?;
        self.is_published |= may_publish;
        commit(&mut self.engine.rows)?;
        Ok(std::mem::take(&mut self.engine.rows.store().published))
    }

    /// Mends the topic after another writer has changed it.
    #[cfg(test)]
    pub(crate) fn repair(&mut self) -> Done {
        let mut topic = reader_of(self.engine.rows.store().topic.clone());
        self.is_published &= self.engine.rows.repair_topic(&mut topic)?;
        self.engine.rows.store().published.clear();
        commit(&mut self.engine.rows)
    }

    /// Stops within a step as a task does that is closed. The store checks the files.
    #[cfg(test)]
    pub(crate) fn close(&mut self) -> Done {
        self.engine.rows.write_last_commit()
    }

    #[cfg(test)]
    pub(crate) fn failed(&mut self) -> Done<super::FailedRows> {
        self.engine.rows.failed()
    }
}
