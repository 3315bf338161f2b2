//! The format CONNECT_JSON: JSON in the envelope of Connect's `JsonConverter`, in which each record has its schema.

use crate::types::{Computed, bad};
use ottla_connector::data::json::Format;
use ottla_connector::data::json::split::members;
use ottla_connector::{Data, Schema, Value};
use std::sync::Arc;

/// Reads envelopes. It parses a schema only if its text differs from that of the last record.
#[derive(Default)]
pub(super) struct EnvelopeReader {
    last: Option<(String, Option<Arc<Schema>>)>,
}

impl EnvelopeReader {
    pub(super) fn read(&mut self, json: &str) -> Computed<Data> {
        if json == "null" {
            return Ok(Data::default());
        }
        let (schema, payload) = self.open(json)?;
        let value = if payload == "null" { Value::Null } else { Format::PLAIN.read(schema.as_deref(), payload)? };
        Ok(Data { value, schema })
    }

    /// Returns the schema, and the text of the payload.
    pub(super) fn open<'a>(&mut self, json: &'a str) -> Computed<(Option<Arc<Schema>>, &'a str)> {
        let members = members(json).unwrap_or_default();
        let member = |wanted| members.iter().find(|(name, _)| name == wanted).map(|(_, text)| *text);
        let (Some(schema), Some(payload), 2) = (member("schema"), member("payload"), members.len()) else {
            return Err(bad("it is no JSON with a schema and a payload"));
        };
        let known = self.last.take().filter(|(text, _)| text == schema);
        let known =
            known.map_or_else(|| Format::PLAIN.read_schema(schema).map(|parsed| (schema.to_owned(), parsed)), Ok)?;
        Ok((self.last.insert(known).1.clone(), payload))
    }
}
