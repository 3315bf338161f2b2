//! One record for a caller that reads a topic itself: its filter, its decoding and its line of JSON.

use super::encoding::Encoding;
use super::part::Exported;
use super::read::{PRECISION, hash};
use crate::display::{Body, Format, Hit, RawRecord, json_tokens, may_have_secrets};
use crate::matcher::{Matcher, Pass};
use crate::value::ChosenSchema;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_client::Record;
use ottla_client::data::Part;
use ottla_schema::client::{PartSchemaId, SchemaId, TopicSchemas};
use ottla_schema::value::checked_json;
use serde::Serialize;

/// A record under the key, the filter and the formats of a query.
pub struct Inspection<'a> {
    pub(super) pass: Pass<'a>,
    pub(super) record: RawRecord<'a>,
}

impl<'a> Inspection<'a> {
    /// Decodes nothing yet. `schemas` is None if there is no registry.
    pub fn new(matcher: &'a Matcher, schemas: Option<&'a TopicSchemas>, record: Record<'a>) -> Inspection<'a> {
        Inspection { pass: matcher.pass(schemas, &|| false), record: record.into() }
    }

    /// Returns the schemas that the record names and that have to be fetched first.
    pub fn missing_schemas(&self) -> Vec<PartSchemaId> {
        self.pass.decoder.missing_schemas(&self.record)
    }

    /// Returns whether the record has the key and passes the filter, or a sentence on why that is unknown.
    pub fn is_taken(&mut self) -> Result<bool, String> {
        let is_taken = self.pass.takes(&self.record);
        self.pass.remark.take().map_or(Ok(is_taken), Err)
    }

    /// Decodes the record.
    pub fn hit(&self) -> Hit {
        self.pass.decoder.hit(&self.record)
    }

    /// Appends the line for a topic with that many `partitions`, which it names if a `topic` is given. Returns why a key or
    /// value was not decoded.
    ///
    /// The line may have stored bytes, so it is only for readers from whom no mask hides anything.
    pub fn write_line(&self, topic: Option<&str>, partitions: i32, out: &mut Vec<u8>) -> Option<String> {
        append(out, &["{\"partition\":"], &self.record.partition);
        append(out, &[",\"offset\":"], &self.record.offset);
        append(out, &[",\"timestamp\":"], &self.record.timestamp);
        let key_start = out.len();
        let of_key = self.write_part(Part::Key, "key", out);
        let value_start = out.len();
        let of_value = self.write_part(Part::Value, "value", out);
        if has_long_number(&out[key_start..value_start]) || has_long_number(&out[value_start..]) {
            extend(out, &[",\"precision\":", PRECISION]);
        }
        extend(out, &[",\"headers\":["]);
        for (at, header) in self.record.headers().enumerate() {
            let (name, body) = self.pass.decoder.shown_header(header);
            extend(out, &[if at == 0 { "{" } else { ",{" }, &body.header_members(&name)]);
            if name.as_bytes() != header.key {
                append(out, &[",\"name_base64\":"], &BASE64_STANDARD.encode(header.key));
            }
            out.push(b'}');
        }
        append(out, &["],\"partitions\":"], &partitions);
        topic.into_iter().for_each(|topic| append(out, &[",\"topic\":"], &topic));
        extend(out, &["}\n"]);
        of_value.or(of_key)
    }

    fn write_part(&self, part: Part, name: &str, out: &mut Vec<u8>) -> Option<String> {
        extend(out, &[",\"", name, "\":"]);
        if let Some(format) = self.write_literal(part, out) {
            extend(out, &[",\"", name, "_format\":\"", format, "\""]);
            return None;
        }
        let stored = self.record.part(part).unwrap_or_default();
        let mut shown = self.pass.decoder.shown(&self.record, part);
        if shown.format == Format::Json.label() && !may_have_secrets(stored) {
            // The escapes stay as they are stored, so that the text alone gives the bytes back.
            shown.body = Body::Json(String::from_utf8_lossy(stored.trim_ascii()).into_owned());
        }
        let json = shown.body.to_json();
        append(out, &[&json, ",\"", name, "_format\":"], &shown.format);
        let mut exported = Exported::new(part, &json, Some(&shown.format));
        if let Some(record_type) = shown.record_type {
            append(out, &[",\"", name, "_type\":"], &record_type);
            exported.record_type = Some(*record_type);
        }
        if self.encoded(part, &exported).as_deref() != Some(stored) {
            append(out, &[",\"", name, "_base64\":"], &BASE64_STANDARD.encode(stored));
            append(out, &[",\"", name, "_hash\":"], &hash(&json));
        }
        shown.remark
    }

    /// Writes null, plain text or one line of JSON without building a tree, and returns the name of its format.
    fn write_literal(&self, part: Part, out: &mut Vec<u8>) -> Option<&'static str> {
        let Some(bytes) = self.record.part(part) else {
            extend(out, &["null"]);
            return Some("null");
        };
        let decoder = &self.pass.decoder;
        if decoder.format(part) != Format::Detect || !decoder.is_literal(&self.record, part) {
            return None;
        }
        if !matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'[')) {
            append(out, &[], &str::from_utf8(bytes).ok()?);
            return Some(Format::Text.label());
        }
        let is_one_line = bytes.trim_ascii().len() == bytes.len() && memchr::memchr2(b'\n', b'\r', bytes).is_none();
        extend(out, &[checked_json(bytes).ok().filter(|_| is_one_line)?]);
        Some(Format::Json.label())
    }

    fn encoded(&self, part: Part, exported: &Exported<'_>) -> Option<Vec<u8>> {
        let encoding = match exported.schema_id() {
            Some(id) => {
                let codec =
                    self.pass.decoder.schemas?.get(&self.record.schema_id(part, SchemaId::Number(id)))?.clone().ok()?;
                Encoding::Schema(ChosenSchema::new(Some(id), codec))
            }
            None => Encoding::Plain(Format::Detect),
        };
        exported.bytes(&encoding).ok()?
    }
}

/// Returns whether the members of a key or value have a number that a 64-bit float would change.
fn has_long_number(members: &[u8]) -> bool {
    let is_string = memchr::memchr(b':', members).is_some_and(|at| members.get(at + 1) == Some(&b'"'));
    if is_string || members.split(|byte| !matches!(byte, b'0'..=b'9' | b'.')).all(|run| run.len() < PRECISION.len()) {
        return false;
    }
    let digits = |number: &str| {
        number.split(['e', 'E']).next().map(|it| it.replace(['-', '.'], "").trim_matches('0').to_owned())
    };
    let text = String::from_utf8_lossy(members);
    json_tokens(&text)
        .map(|at| &text[at])
        .any(|token| token.parse().is_ok_and(|float: f64| digits(&float.to_string()) != digits(token)))
}

#[inline]
fn extend(out: &mut Vec<u8>, texts: &[&str]) {
    texts.iter().for_each(|text| out.extend_from_slice(text.as_bytes()));
}

fn append(out: &mut Vec<u8>, before: &[&str], value: &impl Serialize) {
    extend(out, before);
    serde_json::to_writer(out, value).expect("a vector takes every string and integer");
}
