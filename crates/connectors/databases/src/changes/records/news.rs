//! The records about the connector itself: heartbeats, and notifications of snapshots.

use super::transactions::{common_schema, required};
use crate::changes::config::Common;
use crate::changes::snapshot::{Kind, Notice};
use ottla_connector::data::{Field, Type};
use ottla_connector::{Data, Record, Schema, Value};

pub(crate) fn heartbeat(common: &Common, millis: i64) -> Record {
    let rows = &common.rows;
    let topic = rows.heartbeat_topic.clone().filter(|topic| !topic.is_empty());
    let topic = topic.unwrap_or_else(|| [rows.heartbeat_prefix.as_str(), &common.prefix].join(&rows.delimiter));
    let key = common_schema(common, "ServerNameKey", required([("serverName", Type::String)]));
    let value = common_schema(common, "Heartbeat", required([("ts_ms", Type::Int64)]));
    let mut record = Record::new(topic, Data::new(value, Value::Struct(vec![Value::Int64(millis)])));
    record.partition = Some(0);
    record.with_key(Data::new(key, Value::Struct(vec![text(&common.prefix)])))
}

/// Returns None unless the channel `sink` is enabled.
pub(crate) fn notification(common: &Common, notice: &Notice, millis: i64) -> Option<Record> {
    let is_enabled = common.rows.notification_channels.iter().any(|channel| channel == "sink");
    let topic = common.rows.notification_topic.as_deref().filter(|_| is_enabled)?;
    let mut facts = vec![("connector_name", common.prefix.clone())];
    if let Some((table, rows, status)) = &notice.table {
        facts.extend([("scanned_collection", table.to_string()), ("total_rows_scanned", rows.to_string())]);
        facts.push(("status", (*status).to_owned()));
    }
    let facts = Value::Map(facts.into_iter().map(|(name, fact)| (text(name), Value::String(fact))).collect());
    let subject = if notice.kind == Kind::Incremental { "Incremental Snapshot" } else { "Initial Snapshot" };
    let value = Value::Struct(vec![text(&notice.id), text(notice.event), text(subject), facts, Value::Int64(millis)]);

    let map = Type::Map(Schema::of(Type::String).into(), Schema::of(Type::String).into());
    let mut fields = required([("id", Type::String), ("type", Type::String), ("aggregate_type", Type::String)]);
    fields.push(Field::new("additional_data", Schema::of(map).optional()));
    fields.extend(required([("timestamp", Type::Int64)]));
    let key = common_schema(common, "NotificationKey", required([("id", Type::String)]));
    let record = Record::new(topic, Data::new(common_schema(common, "Notification", fields), value));
    Some(record.with_key(Data::new(key, Value::Struct(vec![text(&notice.id)]))))
}

fn text(text: &str) -> Value {
    Value::String(text.to_owned())
}
