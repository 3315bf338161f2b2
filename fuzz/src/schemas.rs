//! The parsers of schemas, with what a registry and a reader of records do next.
//!
//! An input has parts between ` | `. Each is tried as a schema, and as a value of the first schema.

use crate::{IS_ACCEPTED, LIMIT};
use ottla_schema::value::Codec;
use ottla_schema::{Format, Policy, Schema};

const PARTS_MAX: usize = 4;
const CASES: [(&str, &str); 4] = [
    ("schema_avro", include_str!("../../crates/shared/schema/src/cases/avro.txt")),
    ("schema_json", include_str!("../../crates/shared/schema/src/cases/json.txt")),
    ("schema_json", include_str!("../../crates/shared/schema/src/cases/json-values.txt")),
    ("schema_protobuf", include_str!("../../crates/shared/schema/src/cases/protobuf.txt")),
];

/// Returns the cases of the tests of schemas as inputs for a target.
#[must_use]
pub fn case_seeds(target: &str) -> Vec<Vec<u8>> {
    let lines = CASES.iter().filter(|(name, _)| *name == target).flat_map(|(_, cases)| cases.lines());
    let whole = |line: &str| match target {
        "schema_protobuf" if !line.contains("required") => line.replace(" | ", " | syntax = \"proto3\"; "),
        _ => line.replace("@2020", r#""$schema":"https://json-schema.org/draft/2020-12/schema""#),
    };
    lines.filter(|line| !line.starts_with('#')).map(|line| whole(line).into_bytes()).collect()
}

/// Avro schemas and values.
pub fn schema_avro(data: &[u8]) {
    use_parts(Format::Avro, data);
}

/// JSON Schemas and values.
pub fn schema_json(data: &[u8]) {
    use_parts(Format::Json, data);
}

/// Protobuf files and values. Bytes that begin as a descriptor does are taken as one.
pub fn schema_protobuf(data: &[u8]) {
    match data.first() {
        Some(0x0a) => use_parts(Format::Protobuf, data_encoding::BASE64.encode(data).as_bytes()),
        _ => use_parts(Format::Protobuf, data),
    }
}

fn use_parts(format: Format, data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let parts: Vec<&str> = text.splitn(PARTS_MAX, " | ").collect();
    let mut schemas = parts.iter().filter_map(|part| Schema::parse(format, part, &[]).ok()).inspect(store);
    let Some(first) = schemas.next() else { return };
    for other in schemas {
        let _ = other.incompatibilities(&first, Policy::Strict);
        let _ = first.incompatibilities(&other, Policy::Lenient);
    }
    if let Ok(codec) = Codec::new(first) {
        parts.iter().for_each(|part| use_value(&codec, part));
    }
}

/// A registry must be able to parse the texts that it stores.
fn store(schema: &Schema) {
    let texts = [schema.canonical(), schema.normalized()];
    if schema.validate().is_err() {
        return;
    }
    IS_ACCEPTED.set(true);
    let _ = schema.formatted("serialized");
    for text in texts {
        assert_eq!(Schema::parse(schema.format(), &text, &[]).err(), None, "{text}");
    }
}

/// Writes a value, and reads its bytes whole and damaged.
fn use_value(codec: &Codec, text: &str) {
    let mut payload = Vec::new();
    if !serde_json::from_str(text).is_ok_and(|value| codec.write(&value, &mut payload).is_ok()) {
        payload = text.into();
    }
    let _ = codec.read_text(&payload, LIMIT);
    if let Some(at) = text.len().checked_rem(payload.len()) {
        payload[at] = text.bytes().fold(0, u8::wrapping_add);
        let _ = codec.read_text(&payload, LIMIT);
    }
}
