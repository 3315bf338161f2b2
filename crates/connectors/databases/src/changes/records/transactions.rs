//! Debezium's transaction metadata: a record at the begin and at the end, and the order of each change.

use crate::changes::config::Common;
use crate::changes::config::modes::semantic;
use crate::changes::database::Offset;
use ottla_connector::data::{Field, Type};
use ottla_connector::{Data, Record, Schema, Value};
use ottla_java::hash;
use std::sync::Arc;

const ID: &str = "transaction_id";
const COUNT: &str = "transaction_data_collection_order_";

/// Counts the records of the open transaction. The offset stores the counts.
pub(super) struct Ledger {
    topic: Arc<str>,
    key: Arc<Schema>,
    value: Arc<Schema>,
    id: Option<String>,
    counts: Vec<(String, i64)>,
}

pub(crate) fn block_schema() -> Schema {
    let fields = required([("id", Type::String), ("total_order", Type::Int64), ("data_collection_order", Type::Int64)]);
    semantic(Type::Struct(fields), "event.block").optional()
}

pub(super) fn required<const N: usize>(fields: [(&str, Type); N]) -> Vec<Field> {
    fields.map(|(name, kind)| Field::new(name, Schema::of(kind))).into()
}

/// Returns the schema of one of the structs that all of Debezium's connectors have.
pub(super) fn common_schema(common: &Common, name: &str, fields: Vec<Field>) -> Arc<Schema> {
    semantic(Type::Struct(fields), &common.schema_name(&format!("io.debezium.connector.common.{name}"))).into()
}

impl Ledger {
    pub(super) fn new(common: &Common, offset: &Offset) -> Ledger {
        let count = required([("data_collection", Type::String), ("event_count", Type::Int64)]);
        let count = semantic(Type::Struct(count), "event.collection").optional();
        let mut fields = required([("status", Type::String), ("id", Type::String)]);
        fields.push(Field::new("event_count", Schema::of(Type::Int64).optional()));
        fields.push(Field::new("data_collections", Schema::of(Type::Array(count.into())).optional()));
        fields.extend(required([("ts_ms", Type::Int64)]));
        let counts =
            offset.iter().filter_map(|(name, count)| Some((name.strip_prefix(COUNT)?.to_owned(), count.as_i64()?)));
        Ledger {
            topic: common.topic(&common.rows.transaction_topic),
            key: common_schema(common, "TransactionMetadataKey", required([("id", Type::String)])),
            value: common_schema(common, "TransactionMetadataValue", fields),
            id: offset.get(ID).and_then(|id| id.as_str()).map(str::to_owned),
            counts: counts.collect(),
        }
    }

    /// Returns the id of the open transaction.
    pub(super) fn id(&self) -> Option<&str> {
        self.id.as_deref()
    }

    /// Returns no record if an earlier reader has begun this transaction.
    pub(super) fn begin(&mut self, id: String, label: String, micros: i64) -> Option<Record> {
        if self.id.as_ref() == Some(&id) {
            return None;
        }
        (self.id, self.counts) = (Some(id), Vec::new());
        Some(self.record("BEGIN", label, [Value::Null, Value::Null], micros))
    }

    /// Counts a record, and returns its field `transaction`.
    pub(super) fn count(&mut self, table: &str, label: &str) -> Value {
        let at = self.counts.iter().position(|(name, _)| name == table).unwrap_or_else(|| {
            self.counts.push((table.to_owned(), 0));
            self.counts.len() - 1
        });
        self.counts[at].1 = self.counts[at].1.saturating_add(1);
        Value::Struct(vec![
            Value::String(label.to_owned()),
            Value::Int64(self.total()),
            Value::Int64(self.counts[at].1),
        ])
    }

    pub(super) fn end(&mut self, label: String, micros: i64) -> Record {
        let (total, mut counts) = (self.total(), std::mem::take(&mut self.counts));
        // Debezium lists the tables in the order of a `HashMap`.
        hash::sort_as_map(&mut counts, hash::DEFAULT_CAPACITY, |(name, _)| name);
        let counts =
            counts.into_iter().map(|(name, count)| Value::Struct(vec![Value::String(name), Value::Int64(count)]));
        self.id = None;
        self.record("END", label, [Value::Int64(total), Value::Array(counts.collect())], micros)
    }

    pub(super) fn save(&self, offset: &mut Offset) {
        offset.retain(|name, _| name != ID && !name.starts_with(COUNT));
        offset.extend(self.id.iter().map(|id| (ID.to_owned(), id.as_str().into())));
        offset.extend(self.counts.iter().map(|(name, count)| (format!("{COUNT}{name}"), (*count).into())));
    }

    fn total(&self) -> i64 {
        self.counts.iter().fold(0, |total, (_, count)| total.saturating_add(*count))
    }

    fn record(&self, status: &str, label: String, [total, counts]: [Value; 2], micros: i64) -> Record {
        let (status, id) = (Value::String(status.to_owned()), Value::String(label));
        let value = Value::Struct(vec![status, id.clone(), total, counts, Value::Int64(micros.div_euclid(1000))]);
        Record::new(self.topic.clone(), Data::new(self.value.clone(), value))
            .with_key(Data::new(self.key.clone(), Value::Struct(vec![id])))
    }
}
