//! Reads the change events of a database as the present rows of their table.

use super::executor::{EarlyEnd, Flow, HeldMemory, RowExecutor, RowTaker};
use crate::bare::CheckedSchemas;
use crate::captured::{
    CapturedRows, ChangeError, ChangePosition, ChangeReader, RowCondition, TableChange, TableHistory, UnknownValue,
};
use crate::error::SqlError;
use crate::expression::EvaluationRules;
use crate::finite::operators::TopicScan;
use crate::types::{RowKey, row_bytes};
use ottla_connector::Value;
use std::collections::{BTreeMap, BTreeSet};

struct HeldRows<'a> {
    /// Each row has `after` as its only value.
    rows: BTreeMap<RowKey, (ChangePosition, Vec<Value>)>,
    notes: BTreeMap<RowKey, Vec<Value>>,
    condition: &'a RowCondition,
    /// The keys whose rows are kept even if the condition rules them out.
    wanted: BTreeSet<RowKey>,
    /// The keys that rows have left for other keys.
    vacated: BTreeSet<RowKey>,
    has_ruled_out: bool,
    rules: EvaluationRules<'a>,
    memory: HeldMemory<'a>,
}

impl RowExecutor<'_> {
    /// A row that the condition has ruled out can return without its large values. Only then is the topic read a second time.
    pub(super) fn scan_changes(&self, scan: &TopicScan, take: RowTaker<'_>) -> Flow {
        let condition = RowCondition::new(&scan.prefilter);
        let skipped = self.left_out.borrow().skipped;
        let mut table = self.changed_rows(scan, &condition, BTreeSet::new())?;
        let lacking = table.rows.iter().filter(|(_, (_, row))| lacks_large_value(row));
        let mut wanted = BTreeSet::from_iter(lacking.map(|(key, _)| key.clone()));
        if table.has_ruled_out && !wanted.is_empty() {
            wanted.append(&mut table.vacated);
            drop(table);
            self.left_out.borrow_mut().skipped = skipped;
            table = self.changed_rows(scan, &condition, wanted)?;
        }
        let mut warnings = BTreeSet::new();
        for (key, (_, mut row)) in table.rows {
            table.memory.remove(row_bytes(&key.0) + row_bytes(&row));
            if table.wanted.contains(&key) && !condition.admits(&row, self.rules()) {
                continue;
            }
            for reason in clear_older_values(&mut row).into_iter().filter(|reason| warnings.insert(reason.clone())) {
                self.out
                    .borrow_mut()
                    .warn(&format!("A row of {} has a NULL that may be wrong: {reason}.", scan.source.relation.topic));
            }
            self.settle(UnknownValue::failure(&row).map_or_else(|| take(row), |why| Err(why.into())))?;
        }
        Ok(())
    }

    fn changed_rows<'a>(
        &'a self,
        scan: &TopicScan,
        condition: &'a RowCondition,
        wanted: BTreeSet<RowKey>,
    ) -> Result<HeldRows<'a>, EarlyEnd> {
        let mut table = HeldRows {
            rows: BTreeMap::new(),
            notes: BTreeMap::new(),
            condition,
            wanted,
            vacated: BTreeSet::new(),
            has_ruled_out: false,
            rules: self.rules(),
            memory: self.memory(),
        };
        let mut reader = ChangeReader::new(&scan.source.relation, scan.used_fields.as_ref(), self.surroundings);
        let mut history = TableHistory::default();
        let mut checked = CheckedSchemas::default();
        let mut stamps = BTreeMap::new();
        self.each_fetched(scan, |record| {
            let stamp: &mut i64 = stamps.entry(record.partition).or_default();
            *stamp = record.timestamp.max(*stamp);
            let change = reader.read(record, *stamp, &mut history);
            self.check_value(&scan.source, record, &mut checked)?;
            let (change, position) = change.map_err(|error| match error {
                ChangeError::Record(error) => EarlyEnd::from(error),
                lost @ (ChangeError::LostColumn { .. } | ChangeError::ReusedName { .. }) => SqlError::new(lost).into(),
            })?;
            if let TableChange::Delete { key, link: Some(_) } = &change {
                table.memory.add(row_bytes(key))?;
                table.vacated.insert(RowKey(key.clone()));
            }
            Ok(history.apply(change, position, &mut table)??)
        })?;
        Ok(table)
    }
}

fn lacks_large_value(row: &[Value]) -> bool {
    matches!(row, [Value::Struct(fields)] if fields.iter().filter_map(UnknownValue::of).any(|it| !it.is_older))
}

/// Puts null into the columns that are newer than a row, which is often right. Returns why it may not be.
fn clear_older_values(row: &mut [Value]) -> Vec<String> {
    let [Value::Struct(fields)] = row else { return Vec::new() };
    let clear = |field: &mut Value| {
        let reason = UnknownValue::of(field).filter(|unknown| unknown.is_older)?.reason.to_owned();
        *field = Value::Null;
        Some(reason)
    };
    fields.iter_mut().filter_map(clear).collect()
}

impl CapturedRows for HeldRows<'_> {
    type Error = EarlyEnd;

    fn get(&mut self, key: &[Value]) -> Result<Option<(ChangePosition, Vec<Value>)>, EarlyEnd> {
        Ok(self.rows.get(&RowKey(key.to_vec())).and_then(|(position, row)| match &row[..] {
            [Value::Struct(fields)] => Some((*position, fields.clone())),
            _ => None,
        }))
    }

    fn set(&mut self, key: Vec<Value>, position: ChangePosition, fields: Option<Vec<Value>>) -> Flow {
        let key_bytes = row_bytes(&key);
        let key = RowKey(key);
        let old = match fields.map(|fields| vec![Value::Struct(fields)]) {
            Some(row) if self.wanted.contains(&key) || self.condition.admits(&row, self.rules) => {
                self.memory.add(key_bytes + row_bytes(&row))?;
                self.rows.insert(key, (position, row))
            }
            row => {
                self.has_ruled_out |= row.is_some();
                self.rows.remove(&key)
            }
        };
        self.memory.remove(old.map_or(0, |(_, old)| key_bytes + row_bytes(&old)));
        Ok(())
    }

    fn has_any(&mut self, is_wanted: &dyn Fn(ChangePosition) -> bool) -> Result<bool, EarlyEnd> {
        Ok(self.rows.values().any(|(position, _)| is_wanted(*position)))
    }

    fn delete_all(&mut self, is_wanted: &dyn Fn(ChangePosition) -> bool) -> Flow {
        for (key, (_, row)) in self.rows.extract_if(.., |_, (position, _)| is_wanted(*position)) {
            self.memory.remove(row_bytes(&key.0) + row_bytes(&row));
        }
        Ok(())
    }

    fn swap_note(&mut self, name: Vec<Value>, note: Option<Vec<Value>>) -> Result<Option<Vec<Value>>, EarlyEnd> {
        let name_bytes = row_bytes(&name);
        let old = match note {
            Some(note) => {
                self.memory.add(name_bytes + row_bytes(&note)).map(|()| self.notes.insert(RowKey(name), note))?
            }
            None => self.notes.remove(&RowKey(name)),
        };
        self.memory.remove(old.as_ref().map_or(0, |old| name_bytes + row_bytes(old)));
        Ok(old)
    }
}
