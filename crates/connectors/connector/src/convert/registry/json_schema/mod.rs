//! `JsonSchemaConverter`.

mod define;
mod derive;
mod payload;
mod settings;
#[cfg(test)]
mod tests;

pub use settings::{ANY_JSON, ONE_OF};

pub(super) use settings::JsonSchema;

use super::mapping::{Budget, Mapped, Mapping, bad, other_format};
use crate::data::{Data, Schema};
use ottla_schema::client::Definition;
use ottla_schema::{Format, Schema as Registered};
use serde_json::Value as Json;
use std::sync::Arc;

impl Mapping for JsonSchema {
    type Writer = ();
    /// None if the schema allows any JSON.
    type Reader = Option<Arc<Schema>>;

    fn define(&self, schema: Option<&Schema>) -> Mapped<Definition> {
        let text = schema.map_or_else(|| Ok("{}".to_owned()), |schema| define::define(self, schema, None))?;
        let name = schema.and_then(|schema| schema.name.as_deref()).map(str::to_owned);
        Ok(Definition { format: Format::Json, text, name, ..Definition::default() })
    }

    fn respell(&self, _: Option<&Schema>, own: &Definition, latest: &Registered) -> Option<Definition> {
        let Registered::Json(json) = latest else { return None };
        let is_same = is_equal(json.root().json, &own.text.parse().ok()?);
        is_same.then(|| Definition { text: latest.canonical(), ..own.clone() })
    }

    fn writer(&self, registered: Registered, _: &Definition) -> Mapped<()> {
        if registered.format() == Format::Json { Ok(()) } else { Err(other_format(&registered)) }
    }

    fn encode(&self, (): &(), data: &Data, out: &mut Vec<u8>) -> Mapped<()> {
        match &data.schema {
            Some(schema) => payload::write(self.format(), schema, &data.value, out),
            None => self.format().write(None, &data.value, out),
        }
    }

    fn reader(&self, registered: Registered) -> Mapped<Self::Reader> {
        let Registered::Json(json) = registered else { return Err(other_format(&registered)) };
        let schema = derive::derive(self, json.root(), &mut Budget::default())?;
        Ok((schema.name.as_deref() != Some(ANY_JSON)).then(|| schema.into()))
    }

    fn schema(&self, schema: &mut Self::Reader, _: Option<&str>) -> Mapped<Option<Arc<Schema>>> {
        Ok(schema.clone())
    }

    fn decode(&self, schema: &mut Self::Reader, bytes: &[u8]) -> Mapped<Data> {
        let text = str::from_utf8(bytes).map_err(|error| bad(format!("the JSON is not UTF-8: {error}")))?;
        let value = match schema {
            Some(schema) => payload::read(self.format(), schema, text.trim_ascii())?,
            None => self.format().read(None, text)?,
        };
        Ok(Data { schema: schema.clone(), value })
    }
}

/// Compares JSON without the order of members and the spelling of numbers.
fn is_equal(one: &Json, other: &Json) -> bool {
    match (one, other) {
        (Json::Object(one), Json::Object(other)) => {
            one.len() == other.len()
                && one.iter().all(|(name, one)| other.get(name).is_some_and(|other| is_equal(one, other)))
        }
        (Json::Array(one), Json::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_equal(one, other))
        }
        (Json::Number(one), Json::Number(other)) if one.is_f64() || other.is_f64() => one.as_f64() == other.as_f64(),
        _ => one == other,
    }
}
