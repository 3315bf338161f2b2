//! The order of the records of a bare query whose sources take their times from a column.
//!
//! A deletion has no such column. As in a stored query, it counts from its record's timestamp on, or from the time of its
//! partition's next row if that is earlier. So the reader passes a deletion on at once, and it waits here for the first of the two.

use crate::budget::QueryBudget;
use crate::error::SqlError;
use crate::formats::CodecError;
use crate::plan::{PlannedSource, QueryPlan};
use crate::topology::SharedReader;
use ottla_streams::{RawRecord, Record};
use std::cell::OnceCell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Deref;
use std::sync::Arc;

/// Reads the column that `TIMESTAMP` names, for each topic that has one.
pub(crate) struct ColumnTimes {
    plan: Arc<QueryPlan>,
    /// One for each source.
    readers: Vec<SharedReader>,
    budget: Arc<QueryBudget>,
    /// An outage of the registry that has left a record without its place in the order.
    pub(super) outage: OnceCell<SqlError>,
}

/// The deletions at the read end of each partition.
#[derive(Default)]
pub(super) struct DeferredDeletions {
    partitions: BTreeMap<(Arc<str>, i32), VecDeque<RawRecord>>,
    pub(super) bytes: usize,
}

impl ColumnTimes {
    /// Returns None if all sources take their times from their records.
    pub(super) fn of(
        plan: &Arc<QueryPlan>,
        readers: &[SharedReader],
        budget: &Arc<QueryBudget>,
    ) -> Option<ColumnTimes> {
        let (plan, readers, budget) = (plan.clone(), readers.to_vec(), budget.clone());
        plan.sources.iter().any(is_timed).then(|| ColumnTimes { plan, readers, budget, outage: OnceCell::new() })
    }

    /// Returns None for a deletion. An unreadable record gets the time 0, and fails when it is processed.
    pub(crate) fn time<B: Deref<Target = [u8]>>(&self, record: Record<'_, Option<B>, Option<B>>) -> Option<i64> {
        let mut sources = self.plan.sources.iter().zip(&self.readers);
        let Some((source, reader)) = sources.find(|(it, _)| it.relation.topic == record.topic && is_timed(it)) else {
            return Some(record.timestamp);
        };
        if self.budget.admit(source.row_estimate()(Some(record.value.as_deref()?))).is_err() {
            return Some(0);
        }
        let read = reader.lock().read_ahead(record);
        if let Err(outage @ CodecError::Unavailable(_)) = &read {
            self.outage.get_or_init(|| SqlError::new(outage));
        }
        Some(read.unwrap_or(0))
    }
}

fn is_timed(source: &PlannedSource) -> bool {
    source.relation.time.is_some() && !source.is_present
}

fn bytes_of(deletion: &RawRecord) -> usize {
    size_of::<RawRecord>() + deletion.key.as_ref().map_or(0, |key| key.len())
}

impl DeferredDeletions {
    /// Takes the next record of the reader. Returns the records that are due, in their order.
    pub(super) fn admit(&mut self, record: RawRecord, times: &ColumnTimes) -> Vec<RawRecord> {
        if self.partitions.is_empty() && record.value.is_some() {
            return vec![record];
        }
        let RawRecord { topic, partition, offset, timestamp, key, value, headers } = &record;
        let own = (topic.clone(), *partition);
        let read = Record { key, value, timestamp: *timestamp, headers, topic, partition: *partition, offset: *offset };
        let Some(time) = times.time(read) else {
            self.bytes += bytes_of(&record);
            self.partitions.entry(own).or_default().push_back(record);
            return Vec::new();
        };
        let mut due = Vec::new();
        self.partitions.retain(|place, deletions| {
            due.extend(std::iter::from_fn(|| deletions.pop_front_if(|it| *place == own || it.timestamp <= time)));
            !deletions.is_empty()
        });
        for deletion in &mut due {
            deletion.timestamp = deletion.timestamp.min(time);
            self.bytes -= bytes_of(deletion);
        }
        due.sort_by_key(|deletion| deletion.timestamp);
        due.push(record);
        due
    }

    /// Returns all deletions, when no further record is stored.
    pub(super) fn release(&mut self) -> impl Iterator<Item = RawRecord> + use<> {
        let mut all = Vec::from_iter(std::mem::take(self).partitions.into_values().flatten());
        all.sort_by_key(|deletion| deletion.timestamp);
        all.into_iter()
    }
}
