//! Gives schemas to the keys and values of plain JSON.
//!
//! The type of a field only chooses the type of a new column. The literal follows the value and the column.
//! A whole number can be followed by a fraction, so all numbers have one exact type. A field that was always null has no type yet.

use ottla_connector::data::{Field, Logical, Type};
use ottla_connector::{Data, Record, Schema, Value};
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

const INFERRED: &str = "ottla.json.Value";
const UNTYPED: &str = "ottla.json.Null";
/// The most names whose types are remembered, and the most schemas that records share.
const NAMES_MAX: usize = 10_000;
const SCHEMAS_MAX: usize = 8;

/// The types that the fields of a partition have had first.
#[derive(Default)]
pub(super) struct JsonTypes {
    fields: BTreeMap<String, Arc<Schema>>,
    /// Shared schemas compare by their address.
    recent: Vec<Arc<Schema>>,
}

pub(super) fn is_inferred(schema: &Schema) -> bool {
    schema.name.as_deref() == Some(INFERRED)
}

pub(super) fn is_untyped(schema: &Schema) -> bool {
    schema.name.as_deref() == Some(UNTYPED)
}

impl JsonTypes {
    /// Turns objects into structs. A null gets the type that its field has in another record.
    pub(super) fn add_schemas(&mut self, records: &mut [(i64, Record)]) {
        if self.fields.len() > NAMES_MAX {
            self.fields.clear();
        }
        let objects = records.iter().flat_map(|(_, record)| [&record.key, &record.value]).filter_map(row_entries);
        for (name, value) in objects.flatten() {
            if let Some(name) = name.as_str().filter(|name| *value != Value::Null && !self.fields.contains_key(*name)) {
                self.fields.insert(name.to_owned(), schema_of(value).into());
            }
        }
        for (_, Record { key, value, .. }) in records {
            self.add_struct(key);
            self.add_struct(value);
            if key.schema.is_none() && !matches!(key.value, Value::Null | Value::Map(_)) {
                key.schema = Some(self.shared(schema_of(&key.value)));
            }
        }
    }

    fn add_struct(&mut self, data: &mut Data) {
        static NULL: LazyLock<Arc<Schema>> = LazyLock::new(|| schema_of(&Value::Null).into());
        if row_entries(data).is_none() {
            return;
        }
        let Value::Map(entries) = std::mem::take(&mut data.value) else { return };
        let field = |name: &str| Field::new(name, self.fields.get(name).unwrap_or(&NULL).clone());
        let (fields, values) =
            entries.into_iter().map(|(name, value)| (field(name.as_str().unwrap_or_default()), value)).unzip();
        *data = Data::new(self.shared(Schema::of(Type::Struct(fields))), Value::Struct(values));
    }

    fn shared(&mut self, schema: Schema) -> Arc<Schema> {
        if let Some(known) = self.recent.iter().find(|known| ***known == schema) {
            return known.clone();
        }
        let schema = Arc::new(schema);
        self.recent.truncate(SCHEMAS_MAX - 1);
        self.recent.insert(0, schema.clone());
        schema
    }
}

/// Returns the entries of an object without a schema. An envelope of Debezium or of the JSON converter is no row.
fn row_entries(data: &Data) -> Option<&[(Value, Value)]> {
    let (None, Value::Map(entries)) = (&data.schema, &data.value) else { return None };
    let has = |wanted: &&str| entries.iter().any(|(name, _)| name.as_str() == Some(*wanted));
    let is_envelope =
        ["op", "source", "after"].iter().all(has) || (entries.len() == 2 && ["schema", "payload"].iter().all(has));
    (!is_envelope).then_some(entries)
}

fn schema_of(value: &Value) -> Schema {
    let inferred = |kind| Schema::of(kind).named(INFERRED);
    let schema = match value {
        Value::Null => Schema::of(Type::String).named(UNTYPED),
        Value::Boolean(_) => inferred(Type::Boolean),
        Value::Int8(_)
        | Value::Int16(_)
        | Value::Int32(_)
        | Value::Int64(_)
        | Value::Float32(_)
        | Value::Float64(_)
        | Value::Decimal(_) => inferred(Type::Float64),
        Value::String(_) => inferred(Type::String),
        Value::Bytes(_) => inferred(Type::Bytes),
        Value::Array(_) | Value::Map(_) | Value::Struct(_) => inferred(Type::Struct(Vec::new())),
        // A transform has made these values.
        Value::Date(_) => Logical::Date.into(),
        Value::Time(_) => Logical::Time.into(),
        Value::Timestamp(_) => Logical::Timestamp.into(),
    };
    schema.optional()
}
