//! A record as it is stored, and as it is shown.

use crate::value::record_type::RecordType;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_client::Record;
use ottla_client::data::Part;
use ottla_messages::json::quoted;
use ottla_schema::client::{PartSchemaId, SchemaId, id_header};
use ottla_schema::value::calendar;
use ottla_wire::batch::{Header, Headers};
use std::fmt::Write;

/// What stands for a masked value.
pub const MASKED: &str = "••••";

/// A record as it is stored.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RawRecord<'a> {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// In ms since 1970, or -1.
    pub(crate) timestamp: i64,
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) headers: Option<Headers<'a>>,
}

/// A record after decoding and masking. It has none of the masked bytes, so no page and no download can show them.
#[derive(Clone, Debug, PartialEq)]
pub struct Hit {
    /// The index of its partition.
    pub partition: i32,
    /// Its offset.
    pub offset: i64,
    /// In ms since 1970, or -1.
    pub timestamp: i64,
    /// Its key.
    pub key: Shown,
    /// Its value.
    pub value: Shown,
    /// Its headers, in their order.
    pub headers: Vec<(String, Body)>,
}

/// A key or a value.
#[derive(Clone, Debug, PartialEq)]
pub struct Shown {
    /// The content.
    pub body: Body,
    /// The format in which it was read.
    pub format: String,
    /// Whether it begins with the id of a schema, even if that schema cannot be used.
    pub has_schema: bool,
    /// Its stored size in bytes.
    pub size: usize,
    /// Why it was not read in the format that was chosen, or that it seems to have.
    pub remark: Option<String>,
    /// For people, what its JSON does not say about a value with a schema.
    pub record_type: Option<Box<RecordType>>,
}

/// The content of a key, a value or a header.
#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    /// The record has null there.
    Null,
    /// Valid JSON.
    Json(String),
    /// UTF-8 text.
    Text(String),
    /// Bytes of no known format.
    Bytes(Vec<u8>),
    /// A mask hides the whole content.
    Masked,
}

impl<'a> From<Record<'a>> for RawRecord<'a> {
    fn from(record: Record<'a>) -> RawRecord<'a> {
        let Record { partition, offset, timestamp, key, value, headers, .. } = record;
        RawRecord { partition, offset, timestamp, key, value, headers: Some(headers) }
    }
}

impl<'a> RawRecord<'a> {
    /// Returns the key or the value.
    pub(crate) fn part(&self, part: Part) -> Option<&'a [u8]> {
        match part {
            Part::Key => self.key,
            Part::Value => self.value,
        }
    }

    /// Returns the headers in their order.
    pub(crate) fn headers(&self) -> impl Iterator<Item = Header<'a>> + use<'a> {
        self.headers.into_iter().flat_map(|headers| headers.iter())
    }

    /// Returns the header in which newer serializers name the schema.
    pub(crate) fn schema_header(&self, part: Part) -> Option<&'a [u8]> {
        self.headers().filter(|header| header.key == id_header(part).as_bytes()).last()?.value
    }

    /// Returns the key under which the schema with an id is cached for this record.
    pub(crate) fn schema_id(&self, part: Part, id: SchemaId) -> PartSchemaId {
        PartSchemaId::new(part, id).with_headers(self.headers().map(|header| (header.key, header.value)))
    }
}

impl Hit {
    /// Returns the record as one line of JSON. Bytes that have no other format are in Base64.
    pub fn to_json(&self) -> String {
        let Hit { partition, offset, timestamp, key, value, .. } = self;
        let mut out = format!(r#"{{"partition":{partition},"offset":{offset},"timestamp":{timestamp}"#);
        for (name, shown) in [("key", key), ("value", value)] {
            let _ = write!(out, r#","{name}":{},"{name}_format":{}"#, shown.body.to_json(), quoted(&shown.format));
            if let Some(record_type) = &shown.record_type {
                let _ = write!(out, r#","{name}_type":{}"#, record_type.to_json());
            }
        }
        out + r#","headers":"# + &self.headers_json() + "}"
    }

    /// Returns the list of headers as [`Hit::to_json`] has it.
    pub fn headers_json(&self) -> String {
        let headers = self.headers.iter().map(|(name, body)| format!("{{{}}}", body.header_members(name)));
        format!("[{}]", headers.collect::<Vec<_>>().join(","))
    }

    /// Returns its time as ISO 8601 has it, or an empty text if it has none.
    pub fn time_text(&self) -> String {
        match calendar::utc_of_ms(self.timestamp) {
            _ if self.timestamp < 0 => String::new(),
            Some(at) => format!("{at:.3}Z"),
            None => self.timestamp.to_string(),
        }
    }

    /// Returns about how many bytes of memory it holds.
    pub fn weight(&self) -> usize {
        let headers = self.headers.iter().map(|(name, body)| size_of::<(String, Body)>() + name.len() + body.len());
        size_of::<Hit>() + self.key.body.len() + self.value.body.len() + headers.sum::<usize>()
    }
}

impl Body {
    /// Returns the bytes as text if they are UTF-8 and do not begin as a binary number does.
    pub(super) fn of(bytes: &[u8]) -> Body {
        match std::str::from_utf8(bytes) {
            Ok(text) if !text.starts_with('\0') => Body::Text(text.to_owned()),
            Ok(_) | Err(_) => Body::Bytes(bytes.to_vec()),
        }
    }

    fn len(&self) -> usize {
        match self {
            Body::Null | Body::Masked => 0,
            Body::Json(text) | Body::Text(text) => text.len(),
            Body::Bytes(bytes) => bytes.len(),
        }
    }

    /// Returns the members of the JSON object for a header with this content.
    pub(crate) fn header_members(&self, name: &str) -> String {
        let member = if matches!(self, Body::Bytes(_)) { "base64" } else { "value" };
        format!(r#""name":{},"{member}":{}"#, quoted(name), self.to_json())
    }

    pub(crate) fn to_json(&self) -> String {
        match self {
            Body::Null => "null".to_owned(),
            // In valid JSON, a line break can only stand between two tokens.
            Body::Json(text) => text.replace(['\n', '\r'], " "),
            Body::Text(text) => quoted(text),
            Body::Bytes(bytes) => quoted(&BASE64_STANDARD.encode(bytes)),
            Body::Masked => quoted(MASKED),
        }
    }
}

/// Returns bytes as pairs of hexadecimal digits with spaces between them.
pub fn hex(bytes: &[u8]) -> String {
    let mut out = String::with_capacity(bytes.len() * 3);
    for byte in bytes {
        let _ = write!(out, "{byte:02x} ");
    }
    out.pop();
    out
}
