//! Reads the keys and values of a topic.

use super::registry::Frames;
use super::{Choice, Input, LateSchemas, Refusal};
use crate::columns::{Item, Tape};
use crate::error::TableError;
use crate::format::fields::Primitive;
use crate::settings::Format;
use ottla_client::data::Part;
use ottla_connector::convert::{CONVERTERS, Converter, Origin};
use ottla_connector::data::{Data, Schema, Type};
use ottla_host::Host;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How Connect's JSON with a schema begins.
const WITH_SCHEMA: &[u8] = b"{\"schema\":{";
const NO_REGISTRY: &str = "the records need a schema registry; set ottla.lake.schema.registry.url";

pub(crate) struct Decoder {
    pub(super) topic: String,
    pub(super) keys: Option<Frames>,
    values: Option<Frames>,
    /// Keys and values have one each, because it is fastest with the schema that it has seen last.
    json_keys: Box<dyn Converter>,
    json_values: Box<dyn Converter>,
}

/// A value in a tape.
pub(crate) struct Decoded {
    pub(crate) root: usize,
    pub(crate) schema: Option<Arc<Schema>>,
}

impl Decoded {
    /// Returns the name of its record type or message. The structs that a converter makes for unions have none.
    pub(crate) fn type_name(&self) -> Option<&str> {
        let schema = self.schema.as_ref().filter(|schema| matches!(schema.kind, Type::Struct(_)))?;
        schema.name.as_deref().filter(|name| !name.starts_with("io.confluent.connect."))
    }
}

/// What stands in `_kafka_key`. A key with a schema is its JSON text.
pub(crate) struct Key<'a> {
    pub(crate) bytes: Cow<'a, [u8]>,
    pub(crate) schema: Option<Arc<Schema>>,
}

impl Decoder {
    pub(crate) fn new(
        host: &Host,
        topic: &str,
        registry: Option<&BTreeMap<String, String>>,
        late: Option<&LateSchemas>,
    ) -> Result<Decoder, TableError> {
        let frames = |part| {
            registry
                .map(|settings| Frames::new(host, settings, part, late.cloned()))
                .transpose()
                .map_err(TableError::Refused)
        };
        let settings =
            [("converter.type", "value"), ("replace.null.with.default", "false"), ("schemas.cache.size", "16")];
        let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let class = CONVERTERS
            .iter()
            .find(|class| class.name.ends_with(".JsonConverter"))
            .expect("Connect has a converter for JSON");
        let json = || (class.make)(&settings).map_err(|invalid| TableError::Refused(invalid.message));
        Ok(Decoder {
            topic: topic.to_owned(),
            keys: frames(Part::Key)?,
            values: frames(Part::Value)?,
            json_keys: json()?,
            json_values: json()?,
        })
    }

    pub(crate) fn forget_unknown_ids(&mut self) {
        self.keys.iter_mut().chain(&mut self.values).for_each(Frames::forget_unknown);
    }

    /// Returns whether the registry has the schema of a value that was just read.
    pub(super) fn knows_schema(&self, record: &Input<'_>) -> bool {
        self.values.as_ref().is_some_and(|frames| frames.knows(record))
    }

    pub(super) fn has_registry(&self) -> bool {
        self.values.is_some()
    }

    /// Returns whether a value that was just read is the plain JSON of a JSON Schema.
    pub(crate) fn is_plain_json(&self, record: &Input<'_>) -> bool {
        self.values.as_ref().is_some_and(|frames| frames.plain_json(record).is_some())
    }

    /// Adds the value of a record to a tape. Returns None for a tombstone.
    pub(crate) async fn value(
        &mut self,
        format: Format,
        record: &Input<'_>,
        tape: &mut Tape,
    ) -> Result<Option<Decoded>, Refusal> {
        let Some(bytes) = record.value else { return Ok(None) };
        match format {
            Format::Bytes => Ok(Some(Decoded { root: tape.add_bytes(b"", Primitive::Binary, bytes), schema: None })),
            Format::Json => self.json(bytes, tape).map(Some),
            Format::Registry => {
                let frames = self.values.as_mut().ok_or_else(|| Refusal::Unavailable(NO_REGISTRY.to_owned()))?;
                let data = frames.decode(&self.topic, record, bytes).await;
                // The converter would drop the fields that the schema does not name, and replace null by a default.
                if let Some(json) = frames.plain_json(record) {
                    let root = tape.add_json(json).map_err(|error| Refusal::Bad(error.to_string()))?;
                    return Ok(Some(Decoded { root, schema: data.ok().and_then(|data| data.schema) }));
                }
                let data = data?;
                Ok(Some(Decoded { root: tape.add_data(&data), schema: data.schema }))
            }
        }
    }

    fn json(&mut self, bytes: &[u8], tape: &mut Tape) -> Result<Decoded, Refusal> {
        let typed = |data: Data, tape: &mut Tape| Decoded { root: tape.add_data(&data), schema: data.schema };
        if bytes.starts_with(WITH_SCHEMA)
            && let Some(data) = with_schema(&mut *self.json_values, bytes)
        {
            return Ok(typed(data, tape));
        }
        let root = tape.add_json(bytes).map_err(|error| Refusal::Bad(error.to_string()))?;
        let pair =
            (tape.parts(root).nth(2).is_none()).then(|| tape.member(root, "schema").zip(tape.member(root, "payload")));
        Ok(match pair.flatten() {
            Some((schema, payload)) if matches!(tape.item(schema), Item::Null) => {
                Decoded { root: payload, schema: None }
            }
            Some(_) if let Some(data) = with_schema(&mut *self.json_values, bytes) => typed(data, tape),
            Some(_) | None => Decoded { root, schema: None },
        })
    }

    pub(crate) async fn key<'a>(&mut self, choice: Choice, record: &Input<'a>) -> Result<Option<Key<'a>>, Refusal> {
        let Some(bytes) = record.key else { return Ok(None) };
        let data = if choice.has_key_schema {
            let frames = self.keys.as_mut().ok_or_else(|| Refusal::Unavailable(NO_REGISTRY.to_owned()))?;
            Some(frames.decode(&self.topic, record, bytes).await.map_err(|refusal| match refusal {
                Refusal::Bad(why) => Refusal::Bad(format!("the key cannot be read: {why}")),
                Refusal::Unavailable(_) => refusal,
            })?)
        } else {
            bytes.starts_with(WITH_SCHEMA).then(|| with_schema(&mut *self.json_keys, bytes)).flatten()
        };
        let Some(data) = data else { return Ok(Some(Key { bytes: bytes.into(), schema: None })) };
        let text = data.json().map_err(|bad| Refusal::Bad(bad.0))?;
        Ok(Some(Key { bytes: text.into_bytes().into(), schema: data.schema }))
    }
}

/// Reads `{"schema": …, "payload": …}`. Other JSON may have fields of these names, so a failure is no error.
fn with_schema(converter: &mut dyn Converter, bytes: &[u8]) -> Option<Data> {
    converter.decode(&Origin::default(), Some(bytes)).ok().filter(|data| data.schema.is_some())
}
