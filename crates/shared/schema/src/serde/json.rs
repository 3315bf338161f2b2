//! JSON with a registered JSON Schema.

use super::shared::{self, Failure};
use crate::Format;
use crate::client::{Definition, write_id};
use ottla_client::{DataError, Decode, Encode, Encoded, Place};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A key or value as Confluent's `KafkaJsonSchemaSerializer` writes it. Values are not validated against the schema.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Json<T>(pub T);

/// A type that knows the JSON Schema of its values.
pub trait HasJsonSchema {
    /// Returns the schema: one written with `serde_json::json!`, or `schemars::schema_for!(Self).into()`.
    fn json_schema() -> serde_json::Value;
}

impl<T: HasJsonSchema + Serialize + 'static> Encode for Json<T> {
    fn encode(&self, at: &Place<'_>, out: &mut Vec<u8>) -> Result<Encoded, DataError> {
        shared::encode::<Self>(at, out, |out| {
            write_id(*shared::writer::<Self, _>(at, definition::<T>, |registered| Ok(registered.id))?, out);
            Ok(serde_json::to_writer(out, &self.0)?)
        })
    }
}

impl<T: DeserializeOwned> Decode<'_> for Json<T> {
    fn decode(at: &Place<'_>, bytes: Option<&[u8]>) -> Result<Self, DataError> {
        shared::decode(at, bytes, |_, payload| Ok(Json(serde_json::from_slice(payload)?)))
    }
}

fn definition<T: HasJsonSchema>() -> Result<Definition, Failure> {
    let schema = T::json_schema();
    let name = schema["title"].as_str().map(str::to_owned);
    Ok(Definition { format: Format::Json, text: schema.to_string(), name, ..Definition::default() })
}
