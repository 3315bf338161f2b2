//! The topic and the schemas of a table's records, which are made once for each version of the table.

use super::transactions::block_schema;
use crate::changes::config::Common;
use crate::changes::config::columns::Rule;
use crate::changes::database::{Change, Row};
use crate::changes::table::{Column, Table};
use crate::marks::UNAVAILABLE;
use ottla_connector::data::{Decimal, Field, Logical, Type};
use ottla_connector::{Data, Schema, Value};
use std::sync::Arc;

pub(super) struct Shape {
    pub(super) table: Arc<Table>,
    /// The table's name as text.
    pub(super) name: String,
    pub(super) topic: Arc<str>,
    pub(super) envelope: Arc<Schema>,
    pub(super) has_signals: bool,
    key_schema: Option<Arc<Schema>>,
    key: Vec<Slot>,
    value: Vec<Slot>,
}

/// Where a field comes from. The slots of a value are in the order of the columns.
struct Slot {
    column: usize,
    rule: Option<Rule>,
    /// What stands for null. It is not null if the field is required.
    fallback: Value,
}

impl Shape {
    pub(super) fn new(common: &Common, table: Arc<Table>) -> Shape {
        let topic = common.table_topic(&table.id);
        let named =
            |fields, suffix| Schema::of(Type::Struct(fields)).named(common.schema_name(&format!("{topic}.{suffix}")));
        let (key, key_fields): (Vec<_>, Vec<_>) =
            common.key(&table).into_iter().filter_map(|at| field(common, &table.columns[at], at, None)).unzip();
        let shown = table.columns.iter().enumerate().filter(|(_, column)| common.shows_column(&table.id, &column.name));
        let (value, value_fields) =
            shown.filter_map(|(at, column)| field(common, column, at, common.rules.of(&table.id, column))).unzip();
        let row = Arc::new(named(value_fields, "Value").optional());
        let mut envelope = vec![Field::new("before", row.clone()), Field::new("after", row)];
        envelope
            .extend([Field::new("source", common.source_schema.clone()), Field::new("transaction", block_schema())]);
        envelope.push(Field::new("op", Schema::of(Type::String)));
        envelope.extend(["ts_ms", "ts_us", "ts_ns"].map(|name| Field::new(name, Schema::of(Type::Int64).optional())));
        Shape {
            name: table.id.to_string(),
            has_signals: common.has_signals(&table.id),
            envelope: Schema { version: Some(2), ..named(envelope, "Envelope") }.into(),
            key_schema: (!key.is_empty()).then(|| named(key_fields, "Key").into()),
            topic: topic.into(),
            table,
            key,
            value,
        }
    }

    /// Returns the key of a row's record, which is null if the table has none.
    pub(super) fn key(&self, row: Option<&Row>) -> Data {
        let Some((schema, row)) = self.key_schema.as_ref().zip(row) else { return Data::default() };
        let value =
            |slot: &Slot| row.get(slot.column).filter(|value| **value != Value::Null).unwrap_or(&slot.fallback).clone();
        Data::new(schema.clone(), Value::Struct(self.key.iter().map(value).collect()))
    }

    /// Turns a row into `before` or `after`, in its own memory.
    pub(super) fn value(&self, row: Option<Row>) -> Value {
        let Some(mut row) = row else { return Value::Null };
        row.resize(self.table.columns.len(), Value::Null);
        for (at, slot) in self.value.iter().enumerate() {
            if at != slot.column {
                row.swap(at, slot.column);
            }
            if matches!(row[at], Value::Null) {
                row[at] = slot.fallback.clone();
            }
            if let Some(rule) = &slot.rule {
                rule.apply(&self.table.columns[slot.column], &mut row[at]);
            }
        }
        row.truncate(self.value.len());
        Value::Struct(row)
    }

    /// Returns a header for each field that lacks its value and shows no placeholder.
    /// Some schemas have no placeholder, and a mask, a hash or a truncation replaces it.
    pub(super) fn gaps(&self, change: &Change) -> Vec<(String, Data)> {
        let Some(row) = change.after.as_ref().filter(|_| !change.unavailable.is_empty()) else { return Vec::new() };
        let is_hidden = |slot: &Slot| {
            let Some(placeholder) = row.get(slot.column).filter(|value| **value != Value::Null) else { return true };
            let mut shown = placeholder.clone();
            slot.rule.iter().for_each(|rule| rule.apply(&self.table.columns[slot.column], &mut shown));
            shown != *placeholder
        };
        let fields = self.envelope.fields()[0].schema.fields().iter().zip(&self.value);
        let hidden = fields.filter(|(_, slot)| change.unavailable.contains(&slot.column) && is_hidden(slot));
        hidden.map(|(field, _)| (format!("{UNAVAILABLE}{}", field.name), true.into())).collect()
    }

    /// Returns whether two versions of a row have the same record.
    pub(super) fn is_same(&self, before: &Row, after: &Row) -> bool {
        self.value(Some(before.clone())) == self.value(Some(after.clone()))
            && self.key(Some(before)) == self.key(Some(after))
    }
}

fn field(common: &Common, column: &Column, at: usize, rule: Option<&Rule>) -> Option<(Slot, Field)> {
    let mut schema = column.schema.clone()?;
    if let Some(rule) = rule {
        rule.mark(column, &mut schema);
    }
    if let Some(comment) = column.comment.as_deref().filter(|_| common.rows.has_comments) {
        schema.doc = Some(comment.into());
    }
    let slot = Slot { column: at, rule: rule.cloned(), fallback: fallback(&schema) };
    Some((slot, Field::new(common.rows.field_names.field(&column.name), schema)))
}

/// Returns Debezium's value for a column that the log does not hold, such as those of a deleted row besides its key.
fn fallback(schema: &Schema) -> Value {
    if schema.is_optional {
        return Value::Null;
    }
    if schema.default != Value::Null {
        return schema.default.clone();
    }
    match (schema.logical(), &schema.kind) {
        (Some(Logical::Decimal(scale)), _) => Decimal::new(0, scale).into(),
        (Some(Logical::Date), _) => Value::Date(0),
        (Some(Logical::Time), _) => Value::Time(0),
        (Some(Logical::Timestamp), _) => Value::Timestamp(0),
        (None, Type::Boolean) => Value::Boolean(false),
        (None, Type::Int8) => Value::Int8(0),
        (None, Type::Int16) => Value::Int16(0),
        (None, Type::Int32) => Value::Int32(0),
        (None, Type::Int64) => Value::Int64(0),
        (None, Type::Float32) => Value::Float32(0.0),
        (None, Type::Float64) => Value::Float64(0.0),
        (None, Type::String) => Value::String(empty_text(schema.name.as_deref().unwrap_or_default()).to_owned()),
        (None, Type::Bytes) => Value::Bytes(Vec::new()),
        (None, Type::Array(_)) => Value::Array(Vec::new()),
        (None, Type::Map(..)) => Value::Map(Vec::new()),
        (None, Type::Struct(_)) if schema.name.as_deref() == Some("io.debezium.data.VariableScaleDecimal") => {
            Value::Struct(vec![Value::Int32(0), Value::Bytes(vec![0])])
        }
        (None, Type::Struct(fields)) => Value::Struct(fields.iter().map(|field| fallback(&field.schema)).collect()),
    }
}

fn empty_text(schema_name: &str) -> &'static str {
    match schema_name.strip_prefix("io.debezium.time.") {
        Some("ZonedTimestamp" | "IsoTimestamp") => "1970-01-01T00:00:00Z",
        Some("ZonedTime" | "IsoTime") => "00:00:00Z",
        Some("IsoDate") => "1970-01-01Z",
        _ => "",
    }
}
