//! Which format a key or a value has, and which columns it can hold.

use super::connect::{connect_schema, has_capitals, numeric_struct};
use super::registry::{CodecError, SchemaStore};
use crate::types::{SqlType, bad};
use ottla_client::data::Part;
use ottla_connector::convert::EXACT_TYPES;
use ottla_connector::convert::payload::{self, PayloadFormat};
use ottla_connector::{Properties, Schema};
use ottla_schema::Format;
use ottla_schema::client::{Definition, SchemaId};
use std::sync::Arc;

/// The name that ksqlDB gives to Avro records. A subject that ksqlDB has written accepts no other name.
const AVRO_NAME: &str = "io.confluent.ksql.avro_schemas.KsqlDataSourceSchema";

#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum RecordFormat {
    Json,
    /// JSON in an envelope with its schema.
    ConnectJson,
    Avro,
    Protobuf,
    /// Protobuf without a registry, whose fields are numbered in the order of the columns.
    PlainProtobuf,
    JsonSchema,
    Delimited,
    /// The bytes of Kafka's serializers for one number or text.
    Kafka,
    /// A key that is ignored.
    None,
}

/// How a Protobuf schema tells null from 0.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum ProtobufNulls {
    Optional,
    Wrapper,
}

/// Which members of plain JSON a column reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum NameCase {
    /// The column was inferred, so it has the name of its member.
    Exact,
    /// The column was declared, so it may have the capitals of that name.
    Capitals,
}

impl NameCase {
    /// Returns whether a column reads a member with another name, if no member has its own.
    pub(super) fn admits(self, member: &str, column: &str) -> bool {
        self == NameCase::Capitals && has_capitals(member, column)
    }
}

#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct PartEncoding {
    pub(crate) format: RecordFormat,
    /// Whether the columns are the fields of a record. Otherwise the only column is the whole key or value.
    pub(crate) is_wrapped: bool,
    pub(crate) delimiter: char,
    /// The schema with which records are written. Each record names the one with which it is read.
    pub(crate) schema_id: Option<i32>,
    /// The name of the Avro record or the Protobuf message.
    pub(crate) full_name: Option<String>,
    pub(crate) nulls: Option<ProtobufNulls>,
    pub(crate) case: NameCase,
}

/// The columns of a key or a value, with their encoding.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct PartLayout {
    pub(crate) encoding: PartEncoding,
    pub(crate) columns: Vec<(String, SqlType)>,
}

impl RecordFormat {
    pub(crate) const NAMES: [(&str, RecordFormat); 9] = [
        ("JSON", RecordFormat::Json),
        ("CONNECT_JSON", RecordFormat::ConnectJson),
        ("AVRO", RecordFormat::Avro),
        ("PROTOBUF", RecordFormat::Protobuf),
        ("PROTOBUF_NOSR", RecordFormat::PlainProtobuf),
        ("JSON_SR", RecordFormat::JsonSchema),
        ("DELIMITED", RecordFormat::Delimited),
        ("KAFKA", RecordFormat::Kafka),
        ("NONE", RecordFormat::None),
    ];

    pub(crate) fn name(self) -> &'static str {
        RecordFormat::NAMES.iter().find(|(_, format)| *format == self).map_or("", |(name, _)| name)
    }

    pub(crate) fn of_language(language: Format) -> RecordFormat {
        match language {
            Format::Avro => RecordFormat::Avro,
            Format::Json => RecordFormat::JsonSchema,
            Format::Protobuf => RecordFormat::Protobuf,
        }
    }

    fn language(self) -> Option<Format> {
        match self {
            RecordFormat::Avro => Some(Format::Avro),
            RecordFormat::JsonSchema => Some(Format::Json),
            RecordFormat::Protobuf | RecordFormat::PlainProtobuf => Some(Format::Protobuf),
            RecordFormat::Json
            | RecordFormat::ConnectJson
            | RecordFormat::Delimited
            | RecordFormat::Kafka
            | RecordFormat::None => None,
        }
    }

    pub(crate) fn has_registry(self) -> bool {
        self.language().is_some() && self != RecordFormat::PlainProtobuf
    }

    /// Returns whether its records name their fields, so that a column cannot read another field than the one of its name.
    pub(crate) fn has_names(self) -> bool {
        self.has_registry() || matches!(self, RecordFormat::Json | RecordFormat::ConnectJson)
    }

    /// Returns whether a number of ms can have a fraction. ksqlDB drops that in JSON, but fails on it in a cell of `DELIMITED`.
    pub(crate) fn has_fractions(self) -> bool {
        self == RecordFormat::Json
    }

    /// Returns whether its schemas can name Debezium's types, such as a time in microseconds.
    pub(crate) fn has_named_types(self) -> bool {
        matches!(self, RecordFormat::Avro | RecordFormat::ConnectJson)
    }

    pub(crate) fn is_always_wrapped(self) -> bool {
        self.language() == Some(Format::Protobuf)
    }
}

impl PartEncoding {
    pub(crate) fn of(format: RecordFormat) -> PartEncoding {
        PartEncoding {
            format,
            is_wrapped: true,
            delimiter: ',',
            schema_id: None,
            full_name: None,
            nulls: None,
            case: NameCase::Capitals,
        }
    }

    /// Returns the code that reads a format with schemas, with the types that the lake sees too.
    pub(super) fn reading_format(&self) -> Result<Box<dyn PayloadFormat>, CodecError> {
        self.payload_format(true)
    }

    /// Protobuf's messages for times are written from Connect's types. Avro's finer times are integers, whose names give their unit.
    pub(super) fn writing_format(&self) -> Result<Box<dyn PayloadFormat>, CodecError> {
        self.payload_format(self.format == RecordFormat::Avro)
    }

    fn payload_format(&self, is_exact: bool) -> Result<Box<dyn PayloadFormat>, CodecError> {
        let language = self.format.language().ok_or_else(|| bad(format!("{} has no schemas", self.format.name())))?;
        let flags = [
            ("ignore.default.for.nullables", true),
            (EXACT_TYPES.name, is_exact),
            ("use.optional.for.nonrequired", true),
            ("optional.for.nullables", self.nulls == Some(ProtobufNulls::Optional)),
            ("wrapper.for.nullables", self.nulls == Some(ProtobufNulls::Wrapper)),
        ];
        let mut settings = Properties::from(flags.map(|(name, flag)| (name.to_owned(), flag.to_string())));
        settings.insert("decimal.format".to_owned(), "NUMERIC".to_owned());
        Ok(payload::format(language, &settings).map_err(bad)?)
    }

    /// Returns the schema of Connect for a registered one, or None if that allows any value.
    pub(crate) fn described(
        &self,
        at: (&str, Part),
        id: i32,
        schemas: &dyn SchemaStore,
    ) -> Result<Option<Arc<Schema>>, CodecError> {
        let mut reader = self.reading_format()?.reader(schemas.by_id(at, SchemaId::Number(id))?)?;
        Ok(reader.schema(self.full_name.as_deref())?)
    }
}

impl PartLayout {
    /// Returns the type of the whole key or value.
    pub(super) fn whole_type(&self) -> SqlType {
        match &self.columns[..] {
            [(_, only)] if !self.encoding.is_wrapped => only.clone(),
            columns => SqlType::Struct(columns.to_vec()),
        }
    }

    pub(crate) fn map_types(&mut self, new_type: impl Fn(&SqlType) -> SqlType) {
        self.columns.iter_mut().for_each(|(_, of)| *of = new_type(of));
    }

    /// Gives the columns of a schema the types that a statement can declare.
    pub(crate) fn make_declarable(&mut self) {
        self.make_storable();
        self.map_types(SqlType::declarable);
    }

    /// Like [`Self::make_declarable`], with [`SqlType::storable`].
    pub(crate) fn make_storable(&mut self) {
        let is_protobuf = self.encoding.format == RecordFormat::Protobuf;
        let storable = |of: &SqlType| match of {
            // A `STRING` cannot read the Protobuf message that JSON stands for, and no `DECIMAL` holds each numeric.
            _ if is_protobuf && of.has_json() => SqlType::Struct(Vec::new()),
            SqlType::Numeric => numeric_struct(),
            _ => of.storable(),
        };
        self.map_types(|of| of.with_leaves(&storable));
    }

    /// Returns the layout in which it is written. Where no schema can name a type of Debezium, its values need a text.
    pub(super) fn written(&self) -> PartLayout {
        let format = self.encoding.format;
        let is_named = |of: &SqlType| of.counts_micros() || *of == SqlType::Numeric && !format.has_fractions();
        let leaf = |of: &SqlType| if is_named(of) && !format.has_named_types() { SqlType::String } else { of.clone() };
        let mut written = self.clone();
        written.map_types(|of| of.with_leaves(&leaf));
        written
    }

    /// Returns the schema that holds exactly these columns.
    pub(crate) fn definition(&self) -> Result<Definition, CodecError> {
        let PartEncoding { format, full_name, .. } = &self.encoding;
        let is_avro = *format == RecordFormat::Avro;
        let mut schema =
            connect_schema(&self.written().whole_type(), is_avro.then(|| full_name.as_deref().unwrap_or(AVRO_NAME)));
        schema.is_optional = false;
        schema.name = schema.name.or(full_name.as_deref().filter(|_| self.encoding.is_wrapped).map(Arc::from));
        Ok(self.encoding.payload_format(false)?.define(&schema)?)
    }

    /// Returns why the format cannot hold these columns.
    pub(crate) fn misfit(&self, part: Part) -> Option<String> {
        let PartEncoding { format, is_wrapped, .. } = self.encoding;
        let has = |is_wanted| self.columns.iter().find(|(_, of)| of.contains(is_wanted)).map(|(name, _)| name);
        let unheld = match format {
            RecordFormat::Kafka => has(|of| of.is_nested() || matches!(of, SqlType::Boolean | SqlType::Decimal { .. })),
            RecordFormat::Delimited => has(SqlType::is_nested),
            RecordFormat::None => has(|_| true),
            _ => None,
        };
        let name = format.name();
        Some(match (unheld, has(|of| matches!(of, SqlType::Map(..)))) {
            (Some(column), _) => format!("the {part} format {name} cannot hold the column {column}"),
            (_, Some(column)) if part == Part::Key => format!("a map in the key column {column} is not supported"),
            _ if self.columns.len() > 1 && format == RecordFormat::Kafka => {
                format!("the {part} format KAFKA holds only one column; use another, such as JSON")
            }
            _ if !is_wrapped && self.columns.len() != 1 => {
                "WRAP_SINGLE_VALUE=false needs exactly one column".to_owned()
            }
            _ if !is_wrapped && format.is_always_wrapped() => {
                format!("{name} does not support WRAP_SINGLE_VALUE=false")
            }
            _ => return None,
        })
    }
}
