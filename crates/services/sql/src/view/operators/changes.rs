//! The operator that keeps the present rows of a database's table. `captured` decides what each change event means.

use super::flow::{Downstream, InputRecord, KeyedScan, StepEnd, ViewOperator};
use super::scans::{TableScan, unless_outage};
use crate::captured::{CapturedRows, ChangeError, ChangePosition, ChangeReader, RowCondition, TableHistory};
use crate::catalog::Relation;
use crate::expression::Expression;
use crate::plan::PlannedSource;
use crate::topology::read_values;
use crate::types::Computed;
use crate::view::state::{StateCursor, StateMap, WeightedRow, damaged, grouped};
use ottla_connector::{Done, Fault, Value};
use std::collections::BTreeSet;

/// The further maps of the operator. [`TableScan`] has the first three.
const HISTORY: u8 = 3;
const NOTES: u8 = 4;

/// PostgreSQL stores a value apart from its row only if it is longer than the pointer to it.
const LARGE_BYTES_MIN: usize = 20;

pub(in crate::view) struct ChangeScan {
    table: TableScan,
    relation: Relation,
    used: Option<BTreeSet<usize>>,
    /// The reader is made for the first record, so that a plan needs no registry. The history equals that in the state.
    started: Option<(ChangeReader, TableHistory)>,
}

struct StoredRows<'a, 'd> {
    table: &'a mut TableScan,
    out: &'a mut Downstream<'d>,
}

impl ChangeScan {
    pub(in crate::view) fn new(
        source: PlannedSource,
        map: StateMap,
        keeps_order: bool,
        prefilter: &[Expression],
        used: Option<BTreeSet<usize>>,
    ) -> ChangeScan {
        let relation = source.relation.with_captured_key();
        let mut table =
            TableScan::new(PlannedSource { relation: relation.clone(), ..source }, map, keeps_order, Vec::new());
        table.captured = Some(RowCondition::new(prefilter));
        ChangeScan { table, relation, used, started: None }
    }
}

impl ViewOperator for ChangeScan {
    fn as_table(&mut self) -> Option<&mut dyn KeyedScan> {
        Some(&mut self.table)
    }

    fn read(&mut self, input: &InputRecord<'_>, out: &mut Downstream<'_>) -> Done<Computed<()>> {
        let map = self.table.map.part(HISTORY);
        let (reader, history) = match &mut self.started {
            Some(started) => started,
            none => {
                let stored = out.state.get(map.prefix())?.map(serde_json::from_slice).transpose();
                let history = stored.map_err(|_| damaged())?.unwrap_or_default();
                none.insert((ChangeReader::new(&self.relation, self.used.as_ref(), &out.rules.surroundings), history))
            }
        };
        let outcome = match reader.read(input.record, input.stamp, history) {
            Ok((change, at)) => history.apply(change, at, &mut StoredRows { table: &mut self.table, out })?,
            Err(ChangeError::Record(error)) => unless_outage(Err(error))?,
            Err(ref lost @ ChangeError::LostColumn { ref column, ref of, .. }) => {
                return Err(Fault::stuck(format!(
                    "{lost}. Repeat the view's statement with OR REPLACE, and write the column's new name, or CAST(NULL AS {of}), in place of {column}. Keep the names of the result with AS"
                )));
            }
            Err(reused @ ChangeError::ReusedName { .. }) => {
                return Err(Fault::stuck(format!("{reused}. Take a new snapshot of the table, and REFRESH the view")));
            }
        };
        if std::mem::take(&mut history.has_changed) {
            out.state.set(map.prefix(), Some(&serde_json::to_vec(history)?))?;
        }
        Ok(outcome)
    }

    fn flush(&mut self, end: StepEnd, out: &mut Downstream<'_>) -> Done {
        self.table.flush(end, out)
    }

    fn held_bytes(&self) -> usize {
        self.table.held_bytes()
    }
}

/// Returns the position of an entry of [`TableScan`], and the retraction of its row.
fn stored_row(entry: Vec<Value>) -> Done<(ChangePosition, WeightedRow)> {
    let (position, row) = TableScan::parts(entry)?;
    let [Value::Int64(stamp), Value::Int32(partition), ref lsn @ ..] = position[..] else { return Err(damaged()) };
    Ok((ChangePosition { stamp, partition, lsn: lsn.first().and_then(Value::as_i64) }, row))
}

impl CapturedRows for StoredRows<'_, '_> {
    type Error = Fault;

    fn get(&mut self, key: &[Value]) -> Done<Option<(ChangePosition, Vec<Value>)>> {
        let Some(entry) = self.out.state.values(&self.table.map.key(&[&grouped(key)]))? else { return Ok(None) };
        let (position, mut row) = stored_row(entry)?;
        Ok(if let Some(Value::Struct(fields)) = row.values.pop() { Some((position, fields)) } else { None })
    }

    /// A row that the query rules out is kept if it has a large value, because an update can bring it back without that value.
    fn set(&mut self, key: Vec<Value>, position: ChangePosition, fields: Option<Vec<Value>>) -> Done {
        let is_large = |value: &Value| value.size() >= size_of::<Value>() + LARGE_BYTES_MIN;
        let has_large_value = fields.iter().flatten().any(is_large);
        let mut row = fields.map(|fields| vec![Value::Struct(fields)]);
        let condition = self.table.captured.as_ref().filter(|_| !has_large_value);
        row.take_if(|row| condition.is_some_and(|condition| !condition.admits(row, self.out.evaluation())));
        let ChangePosition { stamp, partition, lsn } = position;
        let position = [Value::Int64(stamp), Value::Int32(partition), Value::Int64(lsn.unwrap_or_default())];
        self.table.replace(&key, row, &position[..2 + usize::from(lsn.is_some())], self.out)
    }

    fn has_any(&mut self, is_wanted: &dyn Fn(ChangePosition) -> bool) -> Done<bool> {
        let mut rows = StateCursor::within(self.table.map.prefix());
        while let Some((_, entry)) = rows.next(self.out.state)? {
            if is_wanted(stored_row(read_values(&entry).ok_or_else(damaged)?)?.0) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn delete_all(&mut self, is_wanted: &dyn Fn(ChangePosition) -> bool) -> Done {
        let mut rows = StateCursor::within(self.table.map.prefix());
        while let Some((key, entry)) = rows.next(self.out.state)? {
            let (position, old) = stored_row(read_values(&entry).ok_or_else(damaged)?)?;
            if is_wanted(position) {
                self.out.state.set(&key, None)?;
                self.table.emit(old, self.out)?;
            }
        }
        Ok(())
    }

    fn swap_note(&mut self, name: Vec<Value>, note: Option<Vec<Value>>) -> Done<Option<Vec<Value>>> {
        let key = self.table.map.part(NOTES).key(&[&grouped(&name)]);
        let old = self.out.state.values(&key)?;
        self.out.state.set_values(&key, note.as_deref()).map(|()| old)
    }
}
