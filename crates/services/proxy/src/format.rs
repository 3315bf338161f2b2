//! The formats in which a key or a value stands in JSON, and the bytes of those that need no schema.

use crate::error::RestError;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine, alphabet};
use ottla_schema::Format as SchemaFormat;
use serde_json::Value;

/// The media type of v2 where no key or value is embedded.
pub(crate) const V2_MEDIA_TYPE: &str = "application/vnd.kafka.v2+json";
const LENIENT: GeneralPurposeConfig =
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);

/// How a key or a value stands in JSON.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Format {
    /// A string in Base64.
    Binary,
    Json,
    /// A string whose UTF-8 is the bytes. Only v3 has it.
    Text,
    Registered(SchemaFormat),
}

/// Each format with its name and its media type in v2.
const FORMATS: [(Format, &str, &str); 6] = [
    (Format::Binary, "BINARY", "application/vnd.kafka.binary.v2+json"),
    (Format::Json, "JSON", "application/vnd.kafka.json.v2+json"),
    (Format::Registered(SchemaFormat::Avro), "AVRO", "application/vnd.kafka.avro.v2+json"),
    (Format::Registered(SchemaFormat::Json), "JSONSCHEMA", "application/vnd.kafka.jsonschema.v2+json"),
    (Format::Registered(SchemaFormat::Protobuf), "PROTOBUF", "application/vnd.kafka.protobuf.v2+json"),
    (Format::Text, "STRING", ""),
];

impl Format {
    /// Returns the format with this name in any letter case.
    pub(crate) fn named(name: &str) -> Option<Format> {
        FORMATS.iter().find(|row| row.1.eq_ignore_ascii_case(name)).map(|row| row.0)
    }

    pub(crate) fn of_media_type(media_type: &str) -> Option<Format> {
        FORMATS.iter().find(|row| !row.2.is_empty() && row.2.eq_ignore_ascii_case(media_type)).map(|row| row.0)
    }

    pub(crate) fn media_types() -> Vec<&'static str> {
        FORMATS.iter().map(|row| row.2).filter(|media_type| !media_type.is_empty()).collect()
    }

    pub(crate) fn name(self) -> &'static str {
        FORMATS.iter().find(|row| row.0 == self).map_or("", |row| row.1)
    }

    pub(crate) fn media_type(self) -> &'static str {
        FORMATS.iter().find(|row| row.0 == self).map_or("", |row| row.2)
    }

    /// Returns the bytes of `data` without a schema, or None for null.
    pub(crate) fn encode(self, data: &Value) -> Result<Option<Vec<u8>>, RestError> {
        let (bytes, expected) = match self {
            _ if data.is_null() => return Ok(None),
            Format::Binary => (data.as_str().and_then(from_base64), "a base64 string"),
            Format::Json => return Ok(Some(data.to_string().into_bytes())),
            Format::Text => (data.as_str().map(|text| text.as_bytes().to_vec()), "a string"),
            Format::Registered(_) => (None, "accompanied by a schema"),
        };
        bytes.map(Some).ok_or_else(|| RestError::bad(format_args!("data={:.100} is not {expected}.", data.to_string())))
    }
}

/// Reads Base64 in either alphabet, with or without padding.
pub(crate) fn from_base64(text: &str) -> Option<Vec<u8>> {
    let alphabet = if text.contains(['-', '_']) { &alphabet::URL_SAFE } else { &alphabet::STANDARD };
    GeneralPurpose::new(alphabet, LENIENT).decode(text).ok()
}
