//! The records of `pg_logical_emit_message`.

use crate::changes::{BinaryMode, Common, Filter, block_schema, semantic};
use ottla_connector::data::{Field, Type};
use ottla_connector::{Data, Done, Record, Schema, Value};
use std::sync::Arc;

pub(crate) struct Messages {
    filter: Filter,
    topic: Arc<str>,
    key: Arc<Schema>,
    value: Arc<Schema>,
    binary: BinaryMode,
}

impl Messages {
    pub(crate) fn new(common: &Common) -> Done<Messages> {
        let named = |name: &str, fields| {
            semantic(Type::Struct(fields), &common.schema_name(&format!("io.debezium.connector.postgresql.{name}")))
        };
        let (binary, prefix) = (common.modes.binary, Field::new("prefix", Schema::of(Type::String).optional()));
        let message = named("Message", vec![prefix.clone(), Field::new("content", binary.schema().optional())]);
        let fields = vec![
            Field::new("op", Schema::of(Type::String)),
            Field::new("ts_ms", Schema::of(Type::Int64).optional()),
            Field::new("source", common.source_schema.clone()),
            Field::new("transaction", block_schema()),
            Field::new("message", message),
        ];
        Ok(Messages {
            filter: Filter::read(&common.given, "message.prefix")?,
            topic: format!("{}.message", common.prefix).into(),
            key: named("MessageKey", vec![prefix]).into(),
            value: named("MessageValue", fields).into(),
            binary,
        })
    }

    /// Returns None if the filter drops the prefix.
    pub(super) fn record(&self, prefix: &str, content: &[u8], source: Value, millis: i64) -> Option<Record> {
        let prefix = Value::String(self.filter.accepts(prefix).then(|| prefix.to_owned())?);
        let message = Value::Struct(vec![prefix.clone(), self.binary.value(content.to_vec())]);
        let value = Value::Struct(vec![Value::String("m".into()), Value::Int64(millis), source, Value::Null, message]);
        let key = Data::new(self.key.clone(), Value::Struct(vec![prefix]));
        Some(Record::new(self.topic.clone(), Data::new(self.value.clone(), value)).with_key(key))
    }
}
