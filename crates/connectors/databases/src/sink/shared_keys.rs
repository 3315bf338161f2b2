//! Finds the changes that must not be applied, because two rows had one key during their transaction.
//!
//! With a `DEFERRABLE` key, `SET id = id + 1` logs that the row 1 gets the key 2, and only then that the row 2 leaves it.
//! Applied by key, that delete would remove the wrong row. A row that only passes through a key would overwrite its owner.
//! The old row in each record shows which row leaves. So the writer holds such a transaction until it has ended.

use super::change::{Action, Change};
use super::ties::Tie;
use super::unavailable::Placeholder;
use ottla_connector::data::Field;
use ottla_connector::{Data, Record, Value};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
struct KeyHistory {
    /// The rows with this key that the transaction has written.
    occupants: Vec<KeyOccupant>,
    /// Whether a row has left that had the key before the transaction.
    has_lost_owner: bool,
}

struct KeyOccupant {
    row: Data,
    offsets: Vec<i64>,
    is_owner: bool,
    /// Whether its writes can be left out if it leaves again. In an ordinary table, a trigger may need them.
    is_dispensable: bool,
}

/// Compares the old row of a change with a written row.
#[derive(Clone, Copy)]
struct RowMatcher<'a> {
    placeholder: &'a Placeholder,
    /// Whether the log has whole old rows. Otherwise null and zero stand for the columns that it lacks.
    is_whole: bool,
}

/// Returns whether the transaction of a change may give two rows one key. No foreign key can refer to a deferrable key.
pub(super) fn may_share_key(change: &Change) -> bool {
    let shape = &change.shape;
    change.transaction.is_some()
        && (shape.has_deferrable_key || (change.is_key_change && !shape.ties.has(Tie::Referenced)))
}

/// Returns the offsets of the changes that are left out.
pub(super) fn displaced_offsets(
    placeholder: &Placeholder,
    records: &[(i64, Record)],
    changes: &[Change],
) -> BTreeSet<i64> {
    let part = |change: &Change, name: &str| {
        let (_, record) = &records[records.partition_point(|(offset, _)| *offset < change.offset)];
        record.value.field(name).unwrap_or_default()
    };
    let mut displaced = BTreeSet::new();
    for transaction in changes.chunk_by(|one, other| one.transaction == other.transaction) {
        let has_whole_rows = |change: &Change| matches!(change.action, Action::Write | Action::Delete);
        if !transaction.iter().any(may_share_key) || !transaction.iter().all(has_whole_rows) {
            continue;
        }
        let mut matcher = RowMatcher { placeholder, is_whole: false };
        let mut tables = BTreeMap::new();
        for change in transaction {
            *tables.entry(change.row().0).or_default() |= matcher.proves_whole(change, &part(change, "before"));
        }
        let mut keys = BTreeMap::<_, KeyHistory>::new();
        for change in transaction {
            matcher.is_whole = tables[change.row().0];
            let history = keys.entry(change.row()).or_default();
            if change.action == Action::Delete {
                displaced.extend(history.delete(matcher, change, &part(change, "before")));
            } else {
                let is_update = part(change, "op").value.as_str() == Some("u");
                history.write(
                    matcher,
                    change,
                    is_update.then(|| part(change, "before")).as_ref(),
                    part(change, "after"),
                );
            }
        }
    }
    displaced
}

impl KeyHistory {
    /// `before` is None for a create. A create that repeats a row belongs to that row, unless it has an old key.
    fn write(&mut self, matcher: RowMatcher<'_>, change: &Change, before: Option<&Data>, after: Data) {
        let is_written = |occupant: &&mut KeyOccupant| match before {
            Some(before) => matcher.is_same(before, &occupant.row),
            None => !change.is_key_change && RowMatcher { is_whole: true, ..matcher }.is_same(&after, &occupant.row),
        };
        if let Some(occupant) = self.occupants.iter_mut().rfind(is_written) {
            occupant.row = after;
            return occupant.offsets.push(change.offset);
        }
        let is_dispensable =
            may_share_key(change) && (change.shape.has_deferrable_key || !change.shape.ties.has(Tie::Trigger));
        let offsets = vec![change.offset];
        self.occupants.push(KeyOccupant { row: after, offsets, is_owner: before.is_some(), is_dispensable });
    }

    /// Returns the offsets of the delete and of the row's writes, if another row may still have the key.
    fn delete(&mut self, matcher: RowMatcher<'_>, change: &Change, before: &Data) -> Vec<i64> {
        let leaving = Vec::from_iter(self.occupants.extract_if(.., |occupant| matcher.is_same(before, &occupant.row)));
        self.has_lost_owner |= leaving.is_empty() || leaving.iter().any(|occupant| occupant.is_owner);
        // An unknown row that leaves is the owner, so it differs only from the rows that have come.
        let is_occupied = self.occupants.iter().any(|occupant| !occupant.is_owner || !leaving.is_empty());
        let may_have_owner = !self.has_lost_owner && leaving.iter().all(|occupant| occupant.is_dispensable);
        if !is_occupied && !may_have_owner {
            return Vec::new();
        }
        leaving.into_iter().flat_map(|occupant| occupant.offsets).chain([change.offset]).collect()
    }
}

impl RowMatcher<'_> {
    /// Only `REPLICA IDENTITY FULL` logs the old value of an optional column.
    fn proves_whole(self, change: &Change, before: &Data) -> bool {
        let is_key = |field: &Field| change.shape.key().iter().any(|column| *column.field.name == *field.name);
        cells(before).any(|(field, value)| field.schema.is_optional && !is_key(field) && self.is_logged(field, value))
    }

    fn is_same(self, before: &Data, row: &Data) -> bool {
        let differs = |((field, old), (_, new)): ((&Field, &Value), (&Field, &Value))| {
            // As text, a NaN equals itself.
            old != new
                && format!("{old:?}") != format!("{new:?}")
                && (self.is_whole || self.is_logged(field, old))
                && !self.placeholder.is(old)
                && !self.placeholder.is(new)
        };
        before.schema != row.schema || !cells(before).zip(cells(row)).any(differs)
    }

    /// Returns whether an old value cannot stand for a column that the log lacks.
    fn is_logged(self, field: &Field, value: &Value) -> bool {
        let is_special = value.as_i64().is_some_and(|number| number != 0)
            || (field.schema.name.is_none() && value.as_str().is_some_and(|text| !text.is_empty()));
        *value != Value::Null
            && *value != field.schema.default
            && !self.placeholder.is(value)
            && (field.schema.is_optional || is_special)
    }
}

fn cells(row: &Data) -> impl Iterator<Item = (&Field, &Value)> {
    let values = if let Value::Struct(values) = &row.value { values.as_slice() } else { &[] };
    row.schema.iter().flat_map(|schema| schema.fields()).zip(values)
}
