//! Records in the lines of a child process.

use crate::data::json::Format;
use crate::data::{BadRecord, Data, Schema};
use crate::{Record, Room};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// A record from a source. Schemas are optional, and written as `JsonConverter` writes them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Incoming {
    topic: String,
    partition: Option<i32>,
    timestamp: Option<i64>,
    key: Option<Json>,
    key_schema: Option<Json>,
    value: Option<Json>,
    value_schema: Option<Json>,
    #[serde(default)]
    headers: Vec<(String, Json)>,
}

/// The schema of the previous key or value, as JSON and parsed.
#[derive(Default)]
struct LastSchema(Json, Option<Arc<Schema>>);

impl LastSchema {
    fn read(&mut self, schema: Option<Json>, value: Option<Json>) -> Result<Data, BadRecord> {
        let value = value.unwrap_or_default();
        let Some(schema) = schema else { return Ok(value.into()) };
        if schema != self.0 {
            (self.1, self.0) = (Format::PLAIN.read_schema(&schema.to_string())?, schema);
        }
        Ok(Data { value: Format::PLAIN.read(self.1.as_deref(), &value.to_string())?, schema: self.1.clone() })
    }
}

impl Incoming {
    pub(super) fn push_all(records: Vec<Incoming>, room: &mut Room) -> Result<(), BadRecord> {
        let (mut keys, mut values) = (LastSchema::default(), LastSchema::default());
        for Incoming { topic, partition, timestamp, key, key_schema, value, value_schema, headers } in records {
            let headers = headers.into_iter().map(|(name, value)| (name, value.into())).collect();
            let (key, value) = (keys.read(key_schema, key)?, values.read(value_schema, value)?);
            room.push(Record { partition, timestamp, key, headers, ..Record::new(topic, value) });
        }
        Ok(())
    }
}

/// Returns the JSON of a record for a sink. It is put together as text, so that decimals keep all digits.
pub(super) fn outgoing(offset: i64, record: &Record) -> Result<String, BadRecord> {
    let headers =
        record.headers.iter().map(|(name, data)| data.json().map(|value| format!("[{},{value}]", json!(name))));
    let headers = headers.collect::<Result<Vec<_>, _>>()?.join(",");
    let (topic, time, key, value) =
        (json!(*record.topic), json!(record.timestamp), record.key.json()?, record.value.json()?);
    Ok(format!(
        r#"{{"offset":{offset},"topic":{topic},"timestamp":{time},"key":{key},"value":{value},"headers":[{headers}]}}"#
    ))
}
