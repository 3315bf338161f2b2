//! The materialized views of a test. Their `NOW()` is the latest timestamp of any record so far.

use super::bench::TestBench;
use crate::error::{Checked, SqlError};
use crate::stored::StoredQuery;
use crate::view::{MemoryStore, MemoryView};
use bytes::Bytes;
use ottla_streams::{Decision, Headers, RawRecord};

pub(super) struct TestView {
    query: StoredQuery,
    view: MemoryView,
    /// The position in the log up to which it has read.
    read: usize,
    has_committed: bool,
}

impl TestBench {
    /// Starts a view, or computes one anew.
    pub(super) fn start_view(&mut self, query: StoredQuery) -> Checked<()> {
        let store =
            self.views.remove(&query.name).map_or_else(MemoryStore::default, |mut old| old.view.last_commit().store);
        let engine = |clock, rows| query.view_engine(clock, self.schemas.clone(), rows);
        let view = MemoryView::begin(store, self.latest_ms, &engine).map_err(SqlError::new)?;
        self.views.insert(query.name.clone(), TestView { query, view, read: 0, has_committed: false });
        self.settle()
    }

    /// Lets each view take the new records in one step. Returns whether any view has written a record.
    pub(super) fn step_views(&mut self) -> Checked<bool> {
        let mut results = Vec::new();
        for view in self.views.values_mut().filter(|it| it.read < self.topics.log.len() || !it.has_committed) {
            let TestView { query, view, read, has_committed } = view;
            view.advance(self.latest_ms).map_err(SqlError::new)?;
            for record in &self.topics.log[std::mem::replace(read, self.topics.log.len())..] {
                if let (Err(why), Decision::Fail) = (view.read(record).map_err(SqlError::new)?, query.on_error()) {
                    let RawRecord { topic, partition, offset, .. } = record;
                    return Err(SqlError::new(format!(
                        "the record at offset {offset} of {topic}-{partition} fails: {why}"
                    )));
                }
            }
            *has_committed = true;
            results.extend(view.commit(true, true).map_err(SqlError::new)?.into_iter().map(|(key, value)| RawRecord {
                topic: query.target.topic.as_str().into(),
                partition: 0,
                offset: 0,
                timestamp: self.latest_ms,
                key: Some(key.into()),
                value: value.map(Bytes::from),
                headers: Headers::default(),
            }));
        }
        let has_written = !results.is_empty();
        results.into_iter().try_for_each(|record| self.produce(record)).map(|()| has_written)
    }
}
