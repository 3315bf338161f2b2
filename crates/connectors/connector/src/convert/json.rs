//! Kafka's `JsonConverter`: plain JSON, or an envelope `{"schema":…,"payload":…}`.

use super::{CONVERTER_TYPE, Class, ConvertError, Converter, ConverterClass, Encoded, Invalid, Origin};
use crate::data::json::{Format, split};
use crate::data::{BadRecord, Data, Schema};
use crate::{Kind, Properties, Setting, Settings, Valid, Width, settings};
use serde::de::IgnoredAny;
use std::collections::VecDeque;
use std::sync::Arc;

pub(super) const CLASS: ConverterClass =
    Class { name: "org.apache.kafka.connect.json.JsonConverter", rows: JsonSettings::ROWS, make };

/// The most bytes of schema text in the cache, because the records decide how large a schema is.
const CACHE_BYTES_MAX: usize = 16 << 20;
const NO_ENVELOPE: &str = "JsonConverter with schemas.enable requires \"schema\" and \"payload\" fields and may not \
    contain additional fields. If you are trying to deserialize plain JSON data, set schemas.enable=false in your \
    converter configuration.";

settings! { struct JsonSettings {
    _part: String = CONVERTER_TYPE,
    has_envelope: bool = Setting::new("schemas.enable", Kind::Boolean, "true").high()
        .form("Schemas", 0, Width::Medium, "Enable Schemas").doc("Whether each record carries its schema."),
    cache_size: usize = Setting::new("schemas.cache.size", Kind::Int, "1000").high()
        .form("Schemas", 1, Width::Medium, "Schema Cache Size").doc("Number of schemas that a task remembers."),
    schema: Option<String> = Setting::new("schema.content", Kind::String, "").null().high()
        .form("Schemas", 2, Width::Medium, "Schema Content").doc("Schema by which a sink reads plain JSON."),
    decimals: String = Setting::new("decimal.format", Kind::String, "BASE64").low()
        .valid(Valid::OneOfAnyCase(&["BASE64", "NUMERIC"]))
        .form("Serialization", 0, Width::Medium, "Decimal Format").doc("How decimals are written. Both are read."),
    uses_defaults: bool = Setting::new("replace.null.with.default", Kind::Boolean, "true").low()
        .form("Serialization", 1, Width::Medium, "Replace null with default")
        .doc("Whether null becomes the default of its schema."),
} }

struct JsonConverter {
    format: Format,
    has_envelope: bool,
    /// `schema.content`.
    fixed: Option<Arc<Schema>>,
    /// The most recently used schema comes first.
    cache: VecDeque<Known>,
    cache_size: usize,
}

struct Known {
    schema: Option<Arc<Schema>>,
    /// The envelope up to its payload.
    head: Vec<u8>,
}

fn make(settings: &Properties) -> Result<Box<dyn Converter>, Invalid> {
    let JsonSettings { has_envelope, cache_size, schema, decimals, uses_defaults, .. } = JsonSettings::read(settings)?;
    let format = Format { has_numeric_decimals: decimals.eq_ignore_ascii_case("NUMERIC"), uses_defaults };
    let text = schema.as_deref().filter(|text| has_envelope && !text.is_empty()).unwrap_or("null");
    let fixed = format.read_schema(text).map_err(|why| Invalid::value("schema.content", text, why))?;
    Ok(Box::new(JsonConverter { format, has_envelope, fixed, cache: VecDeque::new(), cache_size }))
}

impl Converter for JsonConverter {
    fn encode(&mut self, _: &str, data: &Data, out: &mut Vec<u8>) -> Result<Encoded, ConvertError> {
        if data.schema.is_none() && data.is_null() {
            return Ok(Encoded::Null);
        }
        let format = self.format;
        if self.has_envelope {
            let known = self.known(|known| known.schema == data.schema, || describe(format, data.schema.clone()))?;
            out.extend_from_slice(&known.head);
        }
        format.write(data.schema.as_deref(), &data.value, out)?;
        if self.has_envelope {
            out.push(b'}');
        }
        Ok(Encoded::Bytes)
    }

    fn decode(&mut self, _: &Origin<'_>, bytes: Option<&[u8]>) -> Result<Data, ConvertError> {
        let Some(bytes) = bytes else { return Ok(Data::default()) };
        if let Some(data) = self.with_last_schema(bytes) {
            return Ok(data);
        }
        let text = str::from_utf8(bytes).map_err(|error| BadRecord(format!("the bytes are no JSON: {error}")))?;
        let text = text.trim_start_matches('\u{feff}').trim_ascii();
        if self.has_envelope && self.fixed.is_none() {
            return Ok(self.open_envelope(text)?);
        }
        let value = self.format.read(self.fixed.as_deref(), if text.is_empty() { "null" } else { text })?;
        Ok(Data { schema: self.fixed.clone(), value })
    }
}

impl JsonConverter {
    /// Reads an envelope that begins like the last one, without parsing its schema.
    fn with_last_schema(&self, bytes: &[u8]) -> Option<Data> {
        let Known { schema, head } = self.cache.front()?;
        let payload = str::from_utf8(bytes.strip_prefix(&head[..])?.strip_suffix(b"}")?).ok()?;
        Some(Data { value: self.format.read(schema.as_deref(), payload).ok()?, schema: schema.clone() })
    }

    fn open_envelope(&mut self, text: &str) -> Result<Data, BadRecord> {
        let members = split::members(text).unwrap_or_default();
        let member = |wanted| members.iter().find(|(name, _)| name == wanted).map(|(_, text)| *text);
        let (Some(schema), Some(payload), 2) = (member("schema"), member("payload"), members.len()) else {
            serde_json::from_str::<IgnoredAny>(text)?;
            return Err(BadRecord(NO_ENVELOPE.into()));
        };
        let (format, head) = (self.format, head(schema.as_bytes()));
        let parse = || Ok(Known { schema: format.read_schema(schema)?, head: head.clone() });
        let schema = self.known(|known| known.head == head, parse)?.schema.clone();
        Ok(Data { value: format.read(schema.as_deref(), payload)?, schema })
    }

    /// Finds or makes an entry of the cache, and moves it to the front.
    fn known(
        &mut self,
        is_wanted: impl Fn(&Known) -> bool,
        make: impl FnOnce() -> Result<Known, BadRecord>,
    ) -> Result<&Known, BadRecord> {
        match self.cache.iter().position(is_wanted) {
            Some(0) => {}
            Some(at) => self.cache.make_contiguous()[..=at].rotate_right(1),
            None => {
                let bytes: usize = self.cache.iter().map(|known| known.head.len()).sum();
                self.cache.truncate(if bytes > CACHE_BYTES_MAX { 0 } else { self.cache_size.saturating_sub(1) });
                self.cache.push_front(make()?);
            }
        }
        Ok(&self.cache[0])
    }
}

fn describe(format: Format, schema: Option<Arc<Schema>>) -> Result<Known, BadRecord> {
    let mut text = Vec::new();
    match &schema {
        Some(schema) => format.write_schema(schema, &mut text)?,
        None => text.extend(b"null"),
    }
    Ok(Known { schema, head: head(&text) })
}

fn head(schema: &[u8]) -> Vec<u8> {
    [b"{\"schema\":", schema, b",\"payload\":"].concat()
}
