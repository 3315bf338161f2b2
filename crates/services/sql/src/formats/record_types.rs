//! The types of the records in a topic that has several, each with a schema of its own.

use super::connect::sql_type;
use super::encoding::{PartEncoding, RecordFormat};
use super::envelope::EnvelopeReader;
use super::inference::merged_fields;
use super::reader::{SchemaHeaders, text};
use super::registry::{CodecError, SchemaStore};
use crate::types::SqlType;
use ottla_client::data::Part;
use ottla_connector::Schema;
use ottla_connector::convert::RECURSIVE_RECORD;
use ottla_connector::data::{Field, Type};
use ottla_schema::client::{SchemaId, read_message_path};
use ottla_schema::protobuf::message_at;
use std::sync::Arc;

/// How a record names its schema.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RecordFrame {
    pub(crate) id: SchemaId,
    /// The topic from which a dead letter came. It has the schema context of the id.
    pub(crate) origin: Option<String>,
    /// The bytes that name a message, if the schema is one of Protobuf.
    pub(crate) path: Vec<u8>,
}

pub(crate) struct RecordType {
    /// Is equal for all versions of a type.
    pub(crate) name: String,
    /// The full name of a Protobuf message that is not the first of its file.
    pub(crate) message: Option<String>,
    pub(crate) of: SqlType,
}

/// Returns the types of envelopes, each only if it differs from that of the last envelope.
#[derive(Default)]
pub(crate) struct EnvelopeTypes {
    reader: EnvelopeReader,
    last: Option<Arc<Schema>>,
}

impl RecordFrame {
    pub(crate) fn of(bytes: &[u8], headers: SchemaHeaders<'_>) -> Option<RecordFrame> {
        let mut rest = headers.prefix.unwrap_or(bytes);
        let id = SchemaId::read(&mut rest).ok()?;
        let from_path = if rest.is_empty() && headers.prefix.is_some() { bytes } else { rest };
        let mut payload = from_path;
        let length = read_message_path(&mut payload).map_or(0, |_| from_path.len() - payload.len());
        let origin = headers.origin.and_then(|topic| str::from_utf8(topic).ok()).filter(|topic| !topic.is_empty());
        Some(RecordFrame { id, origin: origin.map(str::to_owned), path: from_path[..length].to_vec() })
    }

    /// Returns the type in its newest version, if that is the schema `latest` of the topic's subject. Returns None for a
    /// schema that cannot be read, because its records fail.
    pub(crate) fn record_type(
        &self,
        topic: &str,
        encoding: &PartEncoding,
        latest: Option<i32>,
        schemas: &dyn SchemaStore,
    ) -> Result<Option<RecordType>, CodecError> {
        let registered = match schemas.by_id((self.origin.as_deref().unwrap_or(topic), Part::Value), self.id) {
            Err(CodecError::Bad(_)) => return Ok(None),
            registered => registered?,
        };
        let Some((message, own)) = self.described(encoding, registered) else { return Ok(None) };
        let newest = PartEncoding { full_name: message.clone(), ..encoding.clone() };
        let newest = latest.and_then(|id| newest.described((topic, Part::Value), id, schemas).ok()?);
        // The subject of a topic has one record, whatever its versions call it. Only an Avro record must keep its name.
        let schema = newest.filter(|it| encoding.format != RecordFormat::Avro || it.name == own.name).unwrap_or(own);
        let unnamed = || if latest.is_some() { String::new() } else { format!("{:?}", self.id) };
        let name = message.clone().or(schema.name.as_deref().map(str::to_owned)).unwrap_or_else(unnamed);
        Ok(Some(RecordType { name, message, of: sql_type(&with_recursion_as_json(&schema, &[])) }))
    }

    fn described(
        &self,
        encoding: &PartEncoding,
        registered: ottla_schema::Schema,
    ) -> Option<(Option<String>, Arc<Schema>)> {
        let ottla_schema::Schema::Protobuf(file) = &registered else {
            return Some((None, encoding.reading_format().ok()?.reader(registered).ok()?.schema(None).ok()??));
        };
        let path = read_message_path(&mut &*self.path).ok()?;
        let name = message_at(&file.descriptor().ok()?, &path)?.full_name().to_owned();
        let empty = encoding.reading_format().ok()?.reader(registered).ok()?.decode(&self.path).ok()?;
        Some(((!matches!(path[..], [] | [0])).then_some(name), empty.schema?))
    }
}

/// In the schema of a Protobuf message, a message within itself is a struct without fields. `outer` has the names around it.
fn with_recursion_as_json(schema: &Schema, outer: &[&str]) -> Schema {
    let within = [outer, schema.name.as_deref().as_slice()].concat();
    let inner = |part: &Schema| Arc::new(with_recursion_as_json(part, &within));
    let kind = match &schema.kind {
        Type::Struct(fields)
            if fields.is_empty() && schema.name.as_deref().is_some_and(|name| outer.contains(&name)) =>
        {
            return Schema::of(Type::String).named(RECURSIVE_RECORD);
        }
        Type::Struct(fields) => {
            Type::Struct(fields.iter().map(|it| Field::new(&*it.name, inner(&it.schema))).collect())
        }
        Type::Array(items) => Type::Array(inner(items)),
        Type::Map(keys, values) => Type::Map(keys.clone(), inner(values)),
        plain => plain.clone(),
    };
    Schema { kind, ..schema.clone() }
}

impl EnvelopeTypes {
    /// Returns None if the bytes are no envelope with a schema.
    #[expect(clippy::option_option, reason = "the inner None is a type that was returned already")]
    pub(crate) fn next(&mut self, bytes: &[u8]) -> Option<Option<SqlType>> {
        let schema = self.reader.open(text(bytes).ok()?.trim_ascii()).ok()?.0?;
        let is_new = self.last.replace(schema.clone()).is_none_or(|last| !Arc::ptr_eq(&last, &schema));
        Some(is_new.then(|| sql_type(&schema)))
    }
}

/// Returns a type with the fields of two types of records. A field with two plain types that disagree is a text. Where one
/// of them is nested, the first type stays, and a record with the second fails.
pub(crate) fn with_fields_of(first: &SqlType, second: &SqlType) -> SqlType {
    let both = match (first, second) {
        (SqlType::Struct(first), SqlType::Struct(second)) => {
            SqlType::Struct(merged_fields(first, second, with_fields_of))
        }
        (SqlType::Array(first), SqlType::Array(second)) => SqlType::array(with_fields_of(first, second)),
        _ if first.is_nested() || second.is_nested() => first.common(second).unwrap_or_else(|| first.clone()),
        _ => first.common(second).unwrap_or(SqlType::String),
    };
    if both.is_too_large() { first.clone() } else { both }
}

/// Returns the same fields at any depth, with types that also hold the values of another record type where there are such.
pub(crate) fn with_wider_leaves(known: &[(String, SqlType)], other: &[(String, SqlType)]) -> Vec<(String, SqlType)> {
    fn wider(known: &SqlType, other: &SqlType) -> SqlType {
        match (known, other) {
            (SqlType::Struct(known), SqlType::Struct(other)) => SqlType::Struct(with_wider_leaves(known, other)),
            (SqlType::Array(known), SqlType::Array(other)) => SqlType::array(wider(known, other)),
            (SqlType::Map(keys, known), SqlType::Map(_, other)) => SqlType::map((**keys).clone(), wider(known, other)),
            _ => known.common(other).unwrap_or_else(|| known.clone()),
        }
    }
    let mut fields = merged_fields(known, other, wider);
    fields.truncate(known.len());
    fields
}
