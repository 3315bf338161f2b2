//! Reads some columns of a key or a value.

use super::connect::{convert_times, field_of, has_capitals, import};
use super::encoding::{PartEncoding, PartLayout, RecordFormat};
use super::envelope::EnvelopeReader;
use super::evolution::{ReaderSchema, renamed_by_numbers};
use super::fields::FieldMatch;
use super::objects::ObjectReader;
use super::registry::{CodecError, SchemaStore, parsed};
use super::{delimited, json, kafka};
use crate::types::{Computed, SqlType, bad};
use ottla_client::data::Part;
use ottla_connector::convert::payload::PayloadReader;
use ottla_connector::data::json::in_field;
use ottla_connector::{Data, Schema, Value};
use ottla_schema::client::{PartSchemaId, SchemaId, origin_header, read_message_path};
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

impl<'a> SchemaHeaders<'a> {
    /// Finds them among the names and values of all headers.
    pub(crate) fn of(all: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>, part: Part) -> SchemaHeaders<'a> {
        if all.size_hint().1 == Some(0) {
            return SchemaHeaders::default();
        }
        let mut prefix = None;
        let others = all.inspect(|(name, value)| {
            if *name == id_header(part).as_bytes() {
                prefix = *value;
            }
        });
        let origin = origin_header(others).and_then(|(_, topic)| topic);
        SchemaHeaders { prefix, origin }
    }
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
    /// Some Protobuf messages as they were written, and with the names of the columns' schema.
    renamed: Vec<[Arc<Schema>; 2]>,
    hidden: Vec<String>,
    /// The schema of the last record that had one.
    pub(crate) written: Option<Arc<Schema>>,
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
            has_only_ms: !read_as.contains(SqlType::has_micros),
            read_as,
            schemas: schemas.clone(),
            known: BTreeMap::new(),
            envelopes: EnvelopeReader::default(),
            objects: ObjectReader::default(),
            fields: None,
            newest: OnceCell::new(),
            renamed: Vec::new(),
            hidden,
            written: None,
        }
    }

    /// Returns the wanted columns, or None if the bytes stand for null.
    ///
    /// This and its callers are inlined, because a row that is returned through memory stalls the processor in each of them.
    #[inline(always)]
    pub(crate) fn read(&mut self, bytes: &[u8], headers: SchemaHeaders<'_>) -> Result<Option<Vec<Value>>, CodecError> {
        let PartEncoding { format, is_wrapped, case, .. } = self.layout.encoding;
        if let (RecordFormat::Json, SqlType::Struct(columns)) = (format, &self.read_as)
            && let Some(values) = self.objects.read(text(bytes)?.trim_ascii(), columns, case)
        {
            return Ok(if is_wrapped { Some(values) } else { self.columns_of(Value::Struct(values)) });
        }
        if format == RecordFormat::Kafka {
            return self.read_kafka(bytes);
        }
        self.read_any(bytes, headers)
    }

    /// The format `KAFKA` has one column at most.
    #[inline(always)]
    fn read_kafka(&self, bytes: &[u8]) -> Result<Option<Vec<Value>>, CodecError> {
        let Some(at) = self.wanted.first() else { return Ok(Some(Vec::new())) };
        Ok(Some(vec![kafka::read(bytes, &self.layout.columns[*at].1)?]))
    }

    fn read_any(&mut self, bytes: &[u8], headers: SchemaHeaders<'_>) -> Result<Option<Vec<Value>>, CodecError> {
        let whole = match self.layout.encoding.format {
            RecordFormat::None => return Ok(None),
            RecordFormat::Delimited => return Ok(Some(self.read_line(text(bytes)?)?)),
            RecordFormat::Kafka => return self.read_kafka(bytes),
            RecordFormat::Json => self.read_json(text(bytes)?.trim_ascii())?,
            RecordFormat::ConnectJson => {
                let Data { schema, value } = self.envelopes.read(text(bytes)?.trim_ascii())?;
                self.written.clone_from(&schema);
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
        Ok(self.columns_of(whole))
    }

    #[inline]
    fn columns_of(&self, whole: Value) -> Option<Vec<Value>> {
        match whole {
            Value::Null => None,
            Value::Struct(values) if self.layout.encoding.is_wrapped => Some(values),
            only => Some(if self.wanted.is_empty() { Vec::new() } else { vec![only] }),
        }
    }

    /// Returns true only if the last record was plain JSON with the names of an earlier one, and without [`json::JsonSurprises`].
    pub(crate) fn was_usual(&self) -> bool {
        self.objects.was_usual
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
    fn read_json(&self, json: &str) -> Computed<Value> {
        let value = json::read_json(json, &self.read_as, self.layout.encoding.case);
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

    /// Returns a reader that need not build the fields without a wanted column. In another version than that of the columns,
    /// any field may have an earlier name of one.
    fn payload_reader(
        &self,
        schema: ottla_schema::Schema,
        id: Option<SchemaId>,
    ) -> Result<Box<dyn PayloadReader>, CodecError> {
        let mut reader = self.layout.encoding.reading_format()?.reader(schema)?;
        let has_present_names = self.layout.encoding.schema_id.is_none_or(|own| Some(SchemaId::Number(own)) == id);
        if let (SqlType::Struct(columns), true, Ok(Some(written))) =
            (&self.read_as, has_present_names, reader.schema(None))
        {
            let is_unused =
                |name: &str| columns.iter().all(|(column, _)| column != name && !has_capitals(name, column));
            reader.leave_out(written.fields().iter().map(|field| is_unused(&field.name)).collect());
        }
        Ok(reader)
    }

    /// Returns a Protobuf message with the names that its numbers have in the schema `own_id`, if that has the message.
    fn present_message(
        &mut self,
        written: Arc<Schema>,
        own_id: PartSchemaId,
        bytes: &[u8],
    ) -> Result<Arc<Schema>, CodecError> {
        if let Some([_, known]) = self.renamed.iter().find(|[own, _]| Arc::ptr_eq(own, &written)) {
            return Ok(known.clone());
        }
        let mut payload = bytes;
        read_message_path(&mut payload).map_err(bad)?;
        let empty = match self.schemas.of_record(&self.topic, own_id) {
            Ok(file) => {
                self.layout.encoding.reading_format()?.reader(file)?.decode(&bytes[..bytes.len() - payload.len()]).ok()
            }
            Err(CodecError::Bad(_)) => None,
            Err(outage @ CodecError::Unavailable(_)) => return Err(outage),
        };
        let present = empty.and_then(|it| it.schema).filter(|present| present.name == written.name);
        let renamed =
            present.map_or(written.clone(), |present| renamed_by_numbers(&written, &present, &self.hidden).into());
        self.renamed.truncate(SCHEMAS_MAX);
        self.renamed.insert(0, [written, renamed.clone()]);
        Ok(renamed)
    }

    /// Fetches the schema that a record names, and returns its reader.
    #[cold]
    fn learn(&mut self, id: Option<&PartSchemaId>) -> Result<&mut Box<dyn PayloadReader>, CodecError> {
        let schema = match id {
            Some(id) => self.schemas.of_record(&self.topic, id.clone())?,
            None => parsed(&self.layout.definition()?)?,
        };
        if self.known.len() == SCHEMAS_MAX {
            self.known.clear();
        }
        let reader = self.payload_reader(schema, id.map(|named| named.id))?;
        Ok(self.known.entry(id.cloned()).or_insert(reader))
    }

    fn read_payload(&mut self, id: Option<PartSchemaId>, bytes: &[u8]) -> Result<Value, CodecError> {
        let Data { mut schema, mut value } = match self.known.get_mut(&id) {
            Some(reader) => reader.decode(bytes)?,
            None => self.learn(id.as_ref())?.decode(bytes)?,
        };
        if self.written.as_ref().map(Arc::as_ptr) != schema.as_ref().map(Arc::as_ptr) {
            self.written.clone_from(&schema);
        }
        let PartEncoding { format, schema_id, is_wrapped, .. } = self.layout.encoding;
        let is_other = |own: &SchemaId| id.as_ref().is_some_and(|named| named.id != *own);
        let own_id = schema_id.map(SchemaId::Number).filter(is_other);
        if let (RecordFormat::Protobuf, Some(own_id), Some(named), Some(written)) = (format, own_id, &id, &schema) {
            let mut named = named.clone();
            named.id = own_id;
            schema = Some(self.present_message(written.clone(), named, bytes)?);
        }
        let own_id = own_id.filter(|_| format == RecordFormat::Avro);
        if let Some(own_id) = own_id.filter(|_| self.newest.get().is_none())
            && let Some(mut named) = id
        {
            named.id = own_id;
            _ = self.newest.set(self.reader_schema(named)?);
        }
        let newest = self.newest.get().and_then(Option::as_ref).filter(|_| own_id.is_some());
        // A timestamp of Protobuf is a message. Unlike one of Avro, it has no integer that a column could ask for.
        if let Some(schema) = schema.as_deref().filter(|_| format.is_always_wrapped()) {
            convert_times(&mut value, schema, if self.has_only_ms { SqlType::declarable } else { SqlType::clone })?;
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

#[inline]
pub(crate) fn text(bytes: &[u8]) -> Computed<&str> {
    simdutf8::basic::from_utf8(bytes)
        .map(|text| text.trim_start_matches('\u{feff}'))
        .map_err(|_| bad("it is no text in UTF-8"))
}
