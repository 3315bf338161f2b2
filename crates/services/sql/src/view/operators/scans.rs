//! The operators that turn records into changes.

use super::flow::{Downstream, InputRecord, KeyedScan, StepEnd, ViewOperator};
use crate::bare::FetchedRecord;
use crate::captured::{RowCondition, UnknownValue};
use crate::expression::{Expression, may_meet};
use crate::formats::CodecError;
use crate::plan::PlannedSource;
use crate::topology::{RecordReader, SourceRow, SqlRow, read_values, write_values};
use crate::types::{Computed, compare_rows};
use crate::view::planted::ViewBug;
use crate::view::state::{DeferredMap, StateCursor, StateMap, WeightedRow, damaged, grouped};
use ottla_connector::{Done, Fault, Value};

/// Each record adds a row.
pub(in crate::view) struct StreamScan {
    source: SourceReader,
    keeps_order: bool,
}

/// Each record replaces the row of its key.
///
/// A key can be in several partitions, as after partitions were added. The view reads those in any order, so each row keeps its
/// position, and so does a deletion until all partitions are read to their ends.
pub(in crate::view) struct TableScan {
    source: SourceReader,
    pub(super) map: StateMap,
    deletions: DeferredMap,
    confirmed: DeferredMap,
    keeps_order: bool,
    /// A row that fails these tests counts as deleted.
    prefilter: Vec<Expression>,
    /// The condition on the rows of a captured table, which may have unknown values.
    pub(super) captured: Option<RowCondition>,
}

struct SourceReader {
    source: PlannedSource,
    /// It is made for the first record, so that a plan needs no registry.
    reader: Option<RecordReader>,
}

impl SourceReader {
    fn read(&mut self, input: &InputRecord<'_>, out: &Downstream<'_>) -> Done<Computed<SourceRow>> {
        let reader = self.reader.get_or_insert_with(|| out.rules.surroundings.reader(&self.source));
        unless_outage(reader.read(input.record))
    }
}

pub(super) fn unless_outage<T>(read: Result<T, CodecError>) -> Done<Computed<T>> {
    match read {
        Ok(row) => Ok(Ok(row)),
        Err(CodecError::Bad(why)) => Ok(Err(why)),
        Err(outage @ CodecError::Unavailable(_)) => Err(Fault::Retry(outage.to_string())),
    }
}

impl StreamScan {
    pub(in crate::view) fn new(source: PlannedSource, keeps_order: bool) -> StreamScan {
        StreamScan { source: SourceReader { source, reader: None }, keeps_order }
    }
}

impl ViewOperator for StreamScan {
    fn read(&mut self, input: &InputRecord<'_>, out: &mut Downstream<'_>) -> Done<Computed<()>> {
        let values = match self.source.read(input, out)? {
            Ok(SourceRow { row: SqlRow::Values(values), .. }) => values,
            other => return Ok(other.map(drop)),
        };
        let position = [input.stamp, input.record.partition.into(), input.record.offset];
        let order = if self.keeps_order { grouped(&position.map(Value::Int64)) } else { Vec::new() };
        out.emit(WeightedRow { values, order, weight: 1 }).map(Ok)
    }
}

impl TableScan {
    pub(in crate::view) fn new(
        source: PlannedSource,
        map: StateMap,
        keeps_order: bool,
        prefilter: Vec<Expression>,
    ) -> TableScan {
        let source = SourceReader { source, reader: None };
        let [deletions, confirmed] = [1, 2].map(|part| DeferredMap::new(map.part(part)));
        TableScan { source, map, deletions, confirmed, keeps_order, prefilter, captured: None }
    }

    /// Returns the position in an entry, and the retraction of its row. The entry has the row, its order, its stamp and its
    /// partition. The position of a captured row may end with an LSN.
    pub(super) fn parts(mut entry: Vec<Value>) -> Done<(Vec<Value>, WeightedRow)> {
        let position =
            entry.split_off(entry.iter().rposition(|it| matches!(it, Value::Bytes(_))).map_or(0, |at| at + 1));
        let Some(Value::Bytes(order)) = entry.pop() else { return Err(damaged()) };
        Ok((position, WeightedRow { values: entry, order, weight: -1 }))
    }

    /// A row with an unknown value is counted as failed instead, unless its other values rule it out.
    pub(super) fn emit(&self, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let Some(condition) = &self.captured else { return out.emit(change) };
        match UnknownValue::failure(&change.values) {
            None => out.emit(change),
            Some(why) if condition.admits(&change.values, out.evaluation()) => out.fail(&why, change.weight),
            Some(_) => Ok(()),
        }
    }

    pub(super) fn replace(
        &mut self,
        key: &[Value],
        new: Option<Vec<Value>>,
        position: &[Value],
        out: &mut Downstream<'_>,
    ) -> Done {
        let mut order = grouped(key);
        let key = self.map.key(&[&order]);
        let (known, old) = match out.state.values(&key)?.map(TableScan::parts).transpose()? {
            Some((known, old)) => (Some(known), Some(old)),
            None => (self.deletions.get(&key, out.state)?.and_then(|bytes| read_values(&bytes)), None),
        };
        // Within a partition, stamps never fall.
        let is_later =
            |known: Vec<Value>| known.get(..2).is_some_and(|known| compare_rows(known, &position[..2]).is_gt());
        if known.is_some_and(is_later) && !ViewBug::OvertakenRow.is_planted() {
            return Ok(());
        }
        order.retain(|_| self.keeps_order);
        let entry = new.as_ref().map(|row| [row, &[Value::Bytes(order.clone())][..], position].concat());
        out.state.set_values(&key, entry.as_deref())?;
        if new.is_none() && !ViewBug::ForgottenDeletion.is_planted() {
            let mut bytes = Vec::new();
            write_values(position, &mut bytes);
            self.deletions.insert(key, Some(bytes));
        }
        let new = new.map(|values| WeightedRow { values, order, weight: 1 });
        if old.as_ref().map(WeightedRow::identity) == new.as_ref().map(WeightedRow::identity) {
            return Ok(());
        }
        old.into_iter().chain(new).try_for_each(|change| self.emit(change, out))
    }
}

impl KeyedScan for TableScan {
    fn confirm_key(&mut self, input: &InputRecord<'_>, out: &mut Downstream<'_>) -> Done {
        // Without its value, a record has a key even if that value cannot be read.
        let input = InputRecord { record: FetchedRecord { value: &None, ..input.record }, stamp: input.stamp };
        if let Ok(SourceRow { key: SqlRow::Values(key), .. }) = self.source.read(&input, out)? {
            self.confirmed.insert(self.map.key(&[&grouped(&key)]), Some(Vec::new()));
        }
        if self.confirmed.bytes() > out.state.held_bytes_max() { self.confirmed.store(out.state) } else { Ok(()) }
    }

    fn delete_unconfirmed(&mut self, out: &mut Downstream<'_>) -> Done {
        let mut rows = StateCursor::within(self.map.prefix());
        while let Some((key, entry)) = rows.next(out.state)? {
            if self.confirmed.get(&key, out.state)?.is_none() {
                let (_, old) = TableScan::parts(read_values(&entry).ok_or_else(damaged)?)?;
                out.state.set(&key, None)?;
                self.emit(old, out)?;
            }
        }
        self.confirmed.drain(out.state, |_, _, _| Ok(()))
    }
}

impl ViewOperator for TableScan {
    fn as_table(&mut self) -> Option<&mut dyn KeyedScan> {
        Some(self)
    }

    fn read(&mut self, input: &InputRecord<'_>, out: &mut Downstream<'_>) -> Done<Computed<()>> {
        let (key, row) = match self.source.read(input, out)? {
            Ok(SourceRow { key: SqlRow::Values(key), row, .. }) => (key, row),
            other => return Ok(other.map(drop)),
        };
        let new = match row {
            SqlRow::Values(row) => Some(row).filter(|row| may_meet(&self.prefilter, row, out.evaluation())),
            SqlRow::Null | SqlRow::Failed(_) => None,
        };
        self.replace(&key, new, &[Value::Int64(input.stamp), Value::Int32(input.record.partition)], out).map(Ok)
    }

    fn flush(&mut self, end: StepEnd, out: &mut Downstream<'_>) -> Done {
        if end.is_caught_up {
            self.deletions.drain(out.state, |_, _, _| Ok(()))
        } else {
            self.deletions.store(out.state)
        }
    }

    fn held_bytes(&self) -> usize {
        self.deletions.bytes()
    }
}
