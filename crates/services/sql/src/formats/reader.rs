//! Reads some columns of a key or a value.

use super::connect::{convert_times, field_of, import};
use super::encoding::{PartEncoding, PartLayout, RecordFormat};
use super::envelope::EnvelopeReader;
use super::evolution::ReaderSchema;
use super::fields::FieldMatch;
use super::objects::ObjectReader;
use super::registry::{CodecError, SchemaStore, parsed};
use super::{delimited, json, kafka};
use crate::types::{Computed, SqlType, bad};
use ottla_client::data::Part;
use ottla_connector::convert::payload::PayloadReader;
use ottla_connector::data::json::in_field;
use ottla_connector::{Data, Value};
use ottla_schema::client::{PartSchemaId, SchemaId};
use serde::de::IgnoredAny;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most schemas that a reader keeps.
const SCHEMAS_MAX: usize = 100;

/// Returns the name of the header that may hold the bytes which otherwise stand before the payload.
pub(crate) fn id_header(part: Part) -> &'static str {
    match part {
        Part::Key => "__key_schema_id",
        Part::Value => "__value_schema_id",
    }
}

/// What the headers of a record say about the schema of its key or value.
#[derive(Clone, Copy, Default)]
pub(crate) struct SchemaHeaders<'a> {
    /// The value of [`id_header`].
    pub(crate) prefix: Option<&'a [u8]>,
    /// The topic from which a dead letter came.
    pub(crate) origin: Option<&'a [u8]>,
}

pub(crate) struct PartReader {
    topic: String,
    part: Part,
    layout: PartLayout,
    /// Positions among the columns.
    wanted: Vec<usize>,
    /// The type of the whole key or value, with only the wanted columns.
    read_as: SqlType,
    /// Whether no wanted column keeps microseconds.
    has_only_ms: bool,
    schemas: Arc<dyn SchemaStore>,
    /// The key is None for a format whose records name no schema.
    known: BTreeMap<Option<PartSchemaId>, Box<dyn PayloadReader>>,
    envelopes: EnvelopeReader,
    objects: ObjectReader,
    /// That of the last record's schema.
    fields: Option<FieldMatch>,
    /// The Avro schema of the columns. It is fetched for the first record that has another one.
    newest: OnceCell<Option<ReaderSchema>>,
    hidden: Vec<String>,
}

impl PartReader {
    /// `hidden` has the names within masked paths.
    pub(crate) fn new(
        (topic, part): (&str, Part),
        layout: &PartLayout,
        wanted: Vec<usize>,
        schemas: &Arc<dyn SchemaStore>,
        hidden: Vec<String>,
    ) -> PartReader {
        let read_as = match layout.encoding.is_wrapped {
            true => SqlType::Struct(wanted.iter().map(|at| layout.columns[*at].clone()).collect()),
            false => layout.whole_type(),
        };
        PartReader {
            topic: topic.to_owned(),
            part,
            layout: layout.clone(),
            wanted,
            has_only_ms: !read_as.contains(|of| matches!(of, SqlType::Instant | SqlType::LocalTimestamp)),
            read_as,
            schemas: schemas.clone(),
            known: BTreeMap::new(),
            envelopes: EnvelopeReader::default(),
            objects: ObjectReader::default(),
            fields: None,
            newest: OnceCell::new(),
            hidden,
        }
    }

    /// Returns the wanted columns, or None if the bytes stand for null.
    pub(crate) fn read(&mut self, bytes: &[u8], headers: SchemaHeaders<'_>) -> Result<Option<Vec<Value>>, CodecError> {
        let whole = match self.layout.encoding.format {
            RecordFormat::None => return Ok(None),
            RecordFormat::Delimited => return Ok(Some(self.read_line(text(bytes)?)?)),
            RecordFormat::Kafka => {
                let column = |at: &usize| kafka::read(bytes, &self.layout.columns[*at].1);
                return Ok(Some(self.wanted.iter().map(column).collect::<Computed<_>>()?));
            }
            RecordFormat::Json => self.read_json(text(bytes)?.trim_ascii())?,
            RecordFormat::ConnectJson => {
                let Data { schema, value } = self.envelopes.read(text(bytes)?.trim_ascii())?;
                import(value, schema.as_deref(), &self.read_as)?
            }
            // The first byte selects the first message of the file.
            RecordFormat::PlainProtobuf => self.read_payload(None, &[&[0], bytes].concat())?,
            RecordFormat::Avro | RecordFormat::Protobuf | RecordFormat::JsonSchema => {
                let joined = headers.prefix.map(|prefix| [prefix, bytes].concat());
                let mut bytes = joined.as_deref().unwrap_or(bytes);
                let id = SchemaId::read(&mut bytes).map_err(|_| bad("it does not begin with the id of a schema"))?;
                self.read_payload(Some(PartSchemaId::new(self.part, id).with_origin(headers.origin)), bytes)?
            }
        };
        Ok(match whole {
            Value::Null => None,
            Value::Struct(values) if self.layout.encoding.is_wrapped => Some(values),
            only => Some(if self.wanted.is_empty() { Vec::new() } else { vec![only] }),
        })
    }

    fn read_line(&self, line: &str) -> Computed<Vec<Value>> {
        let PartLayout { columns, encoding } = &self.layout;
        let cells = delimited::cells(line, encoding.delimiter)?;
        if cells.len() != columns.len() {
            return Err(bad(format!("it has {} cells instead of {}", cells.len(), columns.len())));
        }
        let read = |at: &usize| {
            delimited::read_cell(&cells[*at], &columns[*at].1).map_err(|it| in_field(&columns[*at].0, &it))
        };
        self.wanted.iter().map(read).collect()
    }

    /// An object or an array is checked while it is split. The whole text is checked only if that has not happened.
    fn read_json(&mut self, json: &str) -> Computed<Value> {
        if let SqlType::Struct(columns) = &self.read_as
            && let Some(values) = self.objects.read(json, columns)
        {
            return Ok(Value::Struct(values));
        }
        let value = json::read_json(json, &self.read_as);
        if (value.is_err() || !self.read_as.is_nested()) && serde_json::from_str::<IgnoredAny>(json).is_err() {
            return Err(bad("it is no JSON"));
        }
        value
    }

    /// Returns None if the registry has deleted the schema. Records are then read by the names of their fields alone.
    fn reader_schema(&self, id: PartSchemaId) -> Result<Option<ReaderSchema>, CodecError> {
        match self.schemas.of_record(&self.topic, id) {
            Ok(ottla_schema::Schema::Avro(avro)) => Ok(Some(ReaderSchema { avro, hidden: self.hidden.clone() })),
            Ok(_) | Err(CodecError::Bad(_)) => Ok(None),
            Err(outage @ CodecError::Unavailable(_)) => Err(outage),
        }
    }

    fn read_payload(&mut self, id: Option<PartSchemaId>, bytes: &[u8]) -> Result<Value, CodecError> {
        if !self.known.contains_key(&id) {
            let schema = id
                .clone()
                .map_or_else(|| parsed(&self.layout.definition()?), |id| self.schemas.of_record(&self.topic, id))?;
            if self.known.len() == SCHEMAS_MAX {
                self.known.clear();
            }
            self.known.insert(id.clone(), self.layout.encoding.reading_format()?.reader(schema)?);
        }
        let Data { schema, mut value } = self.known.get_mut(&id).expect("the reader is known now").decode(bytes)?;
        let PartEncoding { format, schema_id, is_wrapped, .. } = self.layout.encoding;
        let is_other = |own: &SchemaId| id.as_ref().is_some_and(|named| named.id != *own);
        let own_id = schema_id.map(SchemaId::Number).filter(|own| format == RecordFormat::Avro && is_other(own));
        if let Some((own_id, mut named)) = own_id.filter(|_| self.newest.get().is_none()).zip(id) {
            named.id = own_id;
            _ = self.newest.set(self.reader_schema(named)?);
        }
        let newest = self.newest.get().and_then(Option::as_ref).filter(|_| own_id.is_some());
        // A timestamp of Protobuf is a message. Unlike one of Avro, it has no integer that a column could ask for.
        if let Some(schema) = schema.as_deref().filter(|_| format.is_always_wrapped() && self.has_only_ms) {
            convert_times(&mut value, schema)?;
        }
        if let (None, Some(schema), SqlType::Struct(columns), Value::Struct(values)) =
            (newest, &schema, &self.read_as, &mut value)
        {
            self.fields = self.fields.take().filter(|it| it.is_of(schema)).or_else(|| FieldMatch::of(schema, columns));
            if let Some(fields) = &self.fields {
                return Ok(Value::Struct(fields.import(values, columns)?));
            }
        }
        let names = schema.iter().flat_map(|schema| schema.fields()).map(|field| &*field.name);
        let is_foreign = self.layout.columns.iter().all(|(column, _)| field_of(column, names.clone()).is_none());
        let is_renamed = || newest.is_some_and(|newest| names.clone().any(|name| newest.has_alias(name)));
        if is_foreign && is_wrapped && matches!(value, Value::Struct(_)) && !is_renamed() {
            return Err(bad("its schema has none of the columns").into());
        }
        Ok(match newest.zip(schema.as_deref()) {
            Some((newest, written)) => newest.import(value, written, newest.avro.root(), &self.read_as)?,
            None => import(value, schema.as_deref(), &self.read_as)?,
        })
    }
}

fn text(bytes: &[u8]) -> Computed<&str> {
    str::from_utf8(bytes).map(|text| text.trim_start_matches('\u{feff}')).map_err(|_| bad("it is no text in UTF-8"))
}
