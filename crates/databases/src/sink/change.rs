//! A change of a table with its values as literals, and the order in which the changes of a batch are applied.

use super::event::{Event, Operation};
use super::literal::{Conversion, Literals};
use super::settings::{Mode, Options};
use super::table::Shape;
use ottla_connect::Value;
use ottla_connect::data::BadRecord;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The UUID that Debezium derives from its default placeholder, for arrays of UUIDs.
const UNAVAILABLE_UUID: &str = "b68a35a7-17ad-35b3-af2a-ae46edb4545a";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Action {
    Truncate,
    Delete,
    Write,
    /// A write that lacks unchanged large values, so it leaves their columns as they are.
    Patch,
}

pub(super) struct Change {
    pub(super) offset: i64,
    pub(super) action: Action,
    pub(super) shape: Arc<Shape>,
    /// The literals, separated by commas. An unavailable value is empty, and a delete has only the key.
    pub(super) literals: String,
    /// Where each literal ends.
    ends: Vec<usize>,
}

impl Change {
    pub(super) fn new(
        literals: Literals<'_>,
        offset: i64,
        event: &Event<'_>,
        shape: Arc<Shape>,
    ) -> Result<Change, BadRecord> {
        let options = literals.options;
        let (mut action, columns) = match event.operation {
            Operation::Write => (Action::Write, &shape.columns[..]),
            Operation::Delete => (Action::Delete, &shape.columns[..shape.keys]),
            Operation::Truncate => (Action::Truncate, &[][..]),
        };
        let (mut sql, mut ends) = (String::with_capacity(16 * columns.len()), Vec::with_capacity(columns.len()));
        for column in columns {
            let field = &column.field;
            sql.push_str(if ends.is_empty() { "" } else { "," });
            let value = match event.value(field) {
                Value::Null if options.uses_defaults => &field.schema.default,
                value => value,
            };
            if !field.is_key && options.mode != Mode::Insert && is_unavailable(value, &options.placeholder) {
                action = Action::Patch;
            } else {
                let to = Conversion { schema: &field.schema, meaning: field.meaning, target: column.target };
                literals.push(&mut sql, to, value).map_err(|why| BadRecord(format!("field {}: {why}", field.name)))?;
            }
            ends.push(sql.len());
        }
        Ok(Change { offset, action, shape, literals: sql, ends })
    }

    /// Returns the literals of the key.
    pub(super) fn key(&self) -> &str {
        self.shape.keys.checked_sub(1).and_then(|last| self.ends.get(last)).map_or("", |end| &self.literals[..*end])
    }

    /// Returns the name of each column, with its literal if the value is available.
    pub(super) fn cells(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        let starts = [0].into_iter().chain(self.ends.iter().map(|end| end + 1));
        let literals = starts.zip(&self.ends).map(|(start, end)| (start < *end).then(|| &self.literals[start..*end]));
        self.shape.columns.iter().map(|column| column.name.as_str()).zip(literals)
    }

    fn has_table_and_key_of(&self, other: &Change) -> bool {
        fn key(shape: &Shape) -> impl Iterator<Item = &str> {
            shape.columns[..shape.keys].iter().map(|column| column.name.as_str())
        }
        Arc::ptr_eq(&self.shape, &other.shape)
            || (self.shape.table == other.shape.table && key(&self.shape).eq(key(&other.shape)))
    }
}

/// Returns whether a value is Debezium's placeholder in the form that its type has.
fn is_unavailable(value: &Value, placeholder: &str) -> bool {
    match value {
        Value::String(text) if text.starts_with("{\"") && text.len() == 2 * placeholder.len() + 7 => {
            *text == format!("{{\"{placeholder}\":\"{placeholder}\"}}")
        }
        Value::String(text) => text == placeholder,
        Value::Bytes(bytes) => bytes == placeholder.as_bytes(),
        Value::Array(items) => match items.as_slice() {
            [only] => is_unavailable(only, placeholder) || only.as_str() == Some(UNAVAILABLE_UUID),
            _ => items.iter().map(Value::as_i64).eq(placeholder.bytes().map(|byte| Some(byte.into()))),
        },
        Value::Map(entries) => matches!(entries.as_slice(), [(key, _)] if is_unavailable(key, placeholder)),
        _ => false,
    }
}

/// Returns the changes in groups that can each be one statement. Applying the groups in order has the result of applying
/// the changes one by one.
pub(super) fn groups<'a>(options: &Options, mut changes: &'a [Change]) -> Vec<Vec<&'a Change>> {
    let mut ordered = Vec::with_capacity(changes.len());
    while !changes.is_empty() {
        let (run, rest) = changes.split_at(run_length(changes));
        let may_reduce = options.reduces && options.mode != Mode::Insert && !run[0].shape.keeps_order;
        if may_reduce {
            reduce(run, &mut ordered)
        } else {
            ordered.extend(run)
        }
        changes = rest;
    }
    let (mut groups, mut keys) = (Vec::<Vec<&Change>>::new(), BTreeSet::new());
    for change in ordered {
        let joins =
            |first: &Change| (first.action, Arc::as_ptr(&first.shape)) == (change.action, Arc::as_ptr(&change.shape));
        // One statement may change a row only once.
        let needs_key = options.mode != Mode::Insert && change.action == Action::Write;
        match groups.last_mut() {
            Some(group)
                if group.len() < options.rows_max && joins(group[0]) && (!needs_key || keys.insert(change.key())) =>
            {
                group.push(change);
            }
            _ => {
                keys = BTreeSet::from([change.key()]);
                groups.push(vec![change]);
            }
        }
    }
    groups
}

/// Returns how many changes at the start have one table, one key, and the same columns in all writes.
fn run_length(changes: &[Change]) -> usize {
    let mut written: Option<&Arc<Shape>> = None;
    let mut continues = |change| {
        let change: &Change = change;
        change.action != Action::Truncate
            && change.has_table_and_key_of(&changes[0])
            && (change.action == Action::Delete || Arc::ptr_eq(written.get_or_insert(&change.shape), &change.shape))
    };
    changes.iter().take_while(|change| continues(*change)).count().max(1)
}

/// Keeps of each key its last delete, the last write behind that, and the patches behind that. A delete before a write
/// stays, because it resets the columns that records lack. All writers lock keys in one order, which avoids deadlocks.
fn reduce<'a>(run: &'a [Change], ordered: &mut Vec<&'a Change>) {
    let mut sorted: Vec<&Change> = run.iter().collect();
    // Shorter keys come first, so that integers are in the order of their index.
    sorted.sort_by_key(|change| (change.key().len(), change.key()));
    let start = ordered.len();
    for history in sorted.chunk_by(|one, other| one.key() == other.key()) {
        let delete = history.iter().rposition(|change| change.action == Action::Delete);
        let alive = &history[delete.map_or(0, |at| at + 1)..];
        let write = alive.iter().rposition(|change| change.action == Action::Write);
        ordered.extend(delete.map(|at| history[at]));
        ordered.extend(&alive[write.unwrap_or(0)..]);
    }
    ordered[start..].sort_by_key(|change| change.action);
}
