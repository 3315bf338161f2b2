//! Turns changes and rows into Debezium's records.

mod news;
mod shape;
#[cfg(test)]
mod tests;
pub(super) mod transactions;

pub(super) use news::{heartbeat, notification};

use super::config::Common;
use super::database::{Change, Offset, Operation, Origin};
use super::snapshot::{Edge, Kind, Reads};
use super::table::{Table, TableId};
use crate::marks::{NEW_KEY, OLD_KEY};
use ottla_connector::{Data, Record, Value};
use shape::Shape;
use std::collections::BTreeMap;
use std::sync::Arc;
use transactions::Ledger;

/// The most tables whose schemas are remembered.
const SHAPES_MAX: usize = 10_000;

pub(super) struct Emitter {
    common: Arc<Common>,
    shapes: BTreeMap<TableId, Shape>,
    ledger: Ledger,
}

/// The surroundings of a streamed event.
pub(super) struct Occasion {
    pub(super) origin: Origin,
    /// The id of its transaction, if records show that.
    pub(super) label: Option<String>,
    /// The worker's time in milliseconds since 1970.
    pub(super) millis: i64,
}

/// Makes the records of one event.
struct Envelopes<'a> {
    common: &'a Common,
    shape: &'a Shape,
    ledger: &'a mut Ledger,
    label: Option<String>,
    millis: i64,
}

impl Emitter {
    pub(super) fn new(common: Arc<Common>, offset: &Offset) -> Emitter {
        Emitter { ledger: Ledger::new(&common, offset), shapes: BTreeMap::new(), common }
    }

    /// Returns the id of the open transaction, if records show it.
    pub(super) fn transaction(&self) -> Option<&str> {
        self.ledger.id().filter(|_| self.common.has_transaction_metadata)
    }

    pub(super) fn begin(&mut self, id: String, label: String, micros: i64, out: &mut impl Extend<Record>) {
        out.extend(self.ledger.begin(id, label, micros));
    }

    pub(super) fn commit(&mut self, label: String, micros: i64, out: &mut impl Extend<Record>) {
        out.extend([self.ledger.end(label, micros)]);
    }

    pub(super) fn save(&self, offset: &mut Offset) {
        self.ledger.save(offset);
    }

    pub(super) fn has_signals(&mut self, table: &Arc<Table>) -> bool {
        !self.common.rows.signal_tables.is_empty() && shape(&mut self.shapes, &self.common, table).has_signals
    }

    /// Returns whether the settings allow records for a change.
    pub(super) fn wants(&mut self, change: &Change) -> bool {
        let is_unchanged = match (&change.before, &change.after) {
            (Some(before), Some(after)) if self.common.rows.skips_unchanged => {
                shape(&mut self.shapes, &self.common, &change.table).is_same(before, after)
            }
            _ => false,
        };
        !is_unchanged && !self.skips(code(change.operation))
    }

    pub(super) fn skips(&self, operation: &str) -> bool {
        self.common.rows.skipped.iter().any(|skipped| skipped == operation)
    }

    /// An update of the key becomes a delete and a create. The headers of each have the other's key.
    pub(super) fn change(&mut self, change: Change, occasion: Occasion, out: &mut impl Extend<Record>) {
        let (source, mut envelopes) = self.envelopes(&change.table, occasion);
        let shape = envelopes.shape;
        let (old, new) = (shape.key(change.before.as_ref()), shape.key(change.after.as_ref()));
        let gaps = shape.gaps(&change);
        let (before, after) = (shape.value(change.before), shape.value(change.after));
        match change.operation {
            Operation::Update if !old.is_null() && old != new => {
                let mut delete = envelopes.record("d", old.clone(), [before, Value::Null, source.clone()]);
                delete.headers.insert(0, (NEW_KEY.to_owned(), new.clone()));
                envelopes.bury(delete, out);
                let mut create = envelopes.record("c", new, [Value::Null, after, source]);
                create.headers.insert(0, (OLD_KEY.to_owned(), old));
                create.headers.extend(gaps);
                out.extend([create]);
            }
            Operation::Delete => {
                let delete = envelopes.record("d", old, [before, after, source]);
                envelopes.bury(delete, out);
            }
            Operation::Create | Operation::Update => {
                let mut record = envelopes.record(code(change.operation), new, [before, after, source]);
                record.headers.extend(gaps);
                out.extend([record]);
            }
        }
    }

    pub(super) fn truncate(&mut self, table: &Arc<Table>, occasion: Occasion, out: &mut impl Extend<Record>) {
        let (source, mut envelopes) = self.envelopes(table, occasion);
        out.extend([envelopes.record("t", Data::default(), [Value::Null, Value::Null, source])]);
    }

    pub(super) fn message(&mut self, mut record: Record, label: Option<String>) -> Record {
        let at = record
            .value
            .schema
            .iter()
            .flat_map(|schema| schema.fields())
            .position(|field| &*field.name == "transaction");
        if let (Some(at), Some(label), Value::Struct(values)) = (at, label, &mut record.value.value) {
            values[at] = self.ledger.count("LOGICAL_DECODING_MESSAGE", &label);
        }
        record
    }

    pub(super) fn reads(&mut self, reads: Reads, millis: i64, out: &mut impl Extend<Record>) {
        let Reads { table, rows, origin, kind, begins, ends } = reads;
        let (common, count) = (&*self.common, rows.len());
        let shape = shape(&mut self.shapes, common, &table);
        let mut envelopes = Envelopes { common, shape, ledger: &mut self.ledger, label: None, millis };
        out.extend(rows.into_iter().enumerate().map(|(at, row)| {
            let edge = |edge, is_there: bool| if is_there { edge } else { Edge::Chunk };
            let mark = mark(kind, edge(begins, at == 0), edge(ends, at + 1 == count));
            let (key, source) = (shape.key(Some(&row)), common.marked_source(origin.clone(), mark));
            let mut record = envelopes.record("r", key, [Value::Null, shape.value(Some(row)), source]);
            if kind == Kind::Incremental {
                record.headers.clear();
            }
            record
        }));
    }

    fn envelopes(&mut self, table: &Arc<Table>, occasion: Occasion) -> (Value, Envelopes<'_>) {
        let (Occasion { origin, label, millis }, common) = (occasion, &*self.common);
        let shape = shape(&mut self.shapes, common, table);
        (common.source(origin), Envelopes { common, shape, ledger: &mut self.ledger, label, millis })
    }
}

impl Envelopes<'_> {
    fn record(&mut self, operation: &str, key: Data, [before, after, source]: [Value; 3]) -> Record {
        let transaction = self.label.as_ref().map_or(Value::Null, |label| self.ledger.count(&self.shape.name, label));
        let [ms, us, ns] = [1, 1000, 1_000_000].map(|factor| Value::Int64(self.millis.saturating_mul(factor)));
        let value =
            Value::Struct(vec![before, after, source, transaction, Value::String(operation.to_owned()), ms, us, ns]);
        let mut record = Record::new(self.shape.topic.clone(), Data::new(self.shape.envelope.clone(), value));
        (record.key, record.headers) = (key, self.common.headers.clone());
        record
    }

    /// Writes a delete and its tombstone.
    fn bury(&self, delete: Record, out: &mut impl Extend<Record>) {
        let tombstone = self.common.rows.has_tombstones.then(|| {
            let mut tombstone = Record::new(delete.topic.clone(), Data::default()).with_key(delete.key.clone());
            tombstone.headers.clone_from(&delete.headers);
            tombstone
        });
        out.extend([delete].into_iter().chain(tombstone));
    }
}

fn shape<'a>(shapes: &'a mut BTreeMap<TableId, Shape>, common: &Common, table: &Arc<Table>) -> &'a Shape {
    match shapes.get_mut(&table.id) {
        Some(shape) if Arc::ptr_eq(&shape.table, table) => {}
        // Stream and snapshot describe a table each by itself. Equal schemas stay shared, because converters cache them.
        Some(shape) if shape.table == *table => shape.table = table.clone(),
        _ => {
            if shapes.len() == SHAPES_MAX {
                shapes.clear();
            }
            shapes.insert(table.id.clone(), Shape::new(common, table.clone()));
        }
    }
    &shapes[&table.id]
}

fn code(operation: Operation) -> &'static str {
    match operation {
        Operation::Create => "c",
        Operation::Update => "u",
        Operation::Delete => "d",
    }
}

/// Returns the field `source.snapshot` of a row.
fn mark(kind: Kind, begins: Edge, ends: Edge) -> &'static str {
    match (begins, ends) {
        _ if kind == Kind::Incremental => "incremental",
        (_, Edge::Snapshot) => "last",
        (Edge::Snapshot, _) => "first",
        (_, Edge::Table) => "last_in_data_collection",
        (Edge::Table, Edge::Chunk) => "first_in_data_collection",
        (Edge::Chunk, Edge::Chunk) => "true",
    }
}
