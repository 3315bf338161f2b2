//! What a record asks for: which change, of which table, with which fields.

use super::literal::{Figure, extension};
use super::meaning::Meaning;
use super::name::{SOURCE_FIELD, TableName};
use super::settings::{Class, KeyMode, Options};
use super::unavailable::{is_arrival, marked_fields};
use crate::marks::UNAVAILABLE;
use ottla_connector::data::{BadRecord, Field, Type};
use ottla_connector::{Data, Record, Schema, Value};
use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

const COORDINATES: [&str; 3] = ["__connect_topic", "__connect_partition", "__connect_offset"];
const ENVELOPE: &str = ".Envelope";
const CONNECTOR_HEADER: &str = "__debezium.context.connectorName";
const NO_SCHEMA: &str = "is no plain JSON row and has no schema. Use a converter with schemas, such as Avro or JSON with schemas.enable=true";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Operation {
    Write,
    Delete,
    Truncate,
}

/// What the placeholders in a row stand for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Gaps {
    /// A snapshot has all values, so a text like the placeholder is a value.
    None,
    /// The values that the row has.
    Unchanged,
    /// The values that the row had under its old key.
    Moved,
    /// An insert in the binlog lacks the large columns that have got their defaults.
    Defaults,
}

/// The kind of a record's writer, which decides what its types mean.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lineage {
    Plain,
    Debezium,
    /// Debezium's envelope from MySQL or MariaDB.
    Binlog,
}

/// A record that changes a table.
pub(super) struct Event<'a> {
    pub(super) operation: Operation,
    pub(super) gaps: Gaps,
    /// The id of the source's transaction. Only PostgreSQL's envelopes have it, and a snapshot's rows belong to none.
    pub(super) transaction: Option<i64>,
    /// Whether the source is PostgreSQL, whose log has the changes that cascades make.
    pub(super) has_complete_log: bool,
    pub(super) record: &'a Record,
    /// The table's name if it depends on more than the topic.
    table: Option<TableName>,
    key: Option<Cow<'a, Data>>,
    row: Option<(&'a Arc<Schema>, &'a Value)>,
    lineage: Lineage,
}

/// All that the table and the columns of an event depend on.
pub(super) struct Signature {
    topic: Arc<str>,
    table: Option<TableName>,
    key: Option<Arc<Schema>>,
    row: Option<Arc<Schema>>,
    lineage: Lineage,
}

/// A field that is written to a column.
#[derive(Clone)]
pub(super) struct Wanted {
    pub(super) name: String,
    pub(super) schema: Arc<Schema>,
    pub(super) meaning: Meaning,
    /// False for Debezium's logical types outside of its envelope and class. Confluent's connector stores their raw values.
    pub(super) is_typed: bool,
    pub(super) is_key: bool,
    /// The name of PostgreSQL's own type that the first value of a geometry had.
    pub(super) figure: Option<String>,
    origin: Origin,
}

/// A place in an event: the whole key or row, or the field at an index.
#[derive(Clone, Copy)]
enum Origin {
    Key(Option<usize>),
    Row(Option<usize>),
}

fn bad<T>(why: impl Into<String>) -> Result<T, BadRecord> {
    Err(BadRecord(why.into()))
}

fn field<'a>((schema, value): (&'a Arc<Schema>, &'a Value), name: &str) -> Option<(&'a Arc<Schema>, &'a Value)> {
    let Value::Struct(values) = value else { return None };
    let (field, value) = schema.fields().iter().zip(values).find(|(field, _)| &*field.name == name)?;
    (*value != Value::Null).then_some((&field.schema, value))
}

impl<'a> Event<'a> {
    /// Returns None for a record that the options skip.
    pub(super) fn of(options: &Options, offset: i64, record: &'a Record) -> Result<Option<Event<'a>>, BadRecord> {
        let value = record.value.schema.as_ref().map(|schema| (schema, &record.value.value));
        let name = schema_name(record);
        let code = value.filter(|_| name.ends_with(ENVELOPE)).and_then(|value| field(value, "op")?.1.as_str());
        let part = |name| value.and_then(|value| field(value, name));
        let (operation, row) = match code {
            None if record.value.is_null() => (Operation::Delete, None),
            None if name.ends_with(".SchemaChangeValue") => return Ok(None),
            None if value.is_none() => return bad(format!("the value {NO_SCHEMA}")),
            None => (Operation::Write, value),
            Some("d") => (Operation::Delete, part("before").filter(|_| options.key == KeyMode::RecordValue)),
            Some("t") if options.truncates => (Operation::Truncate, None),
            Some("t" | "m") => return Ok(None),
            Some(_) => (
                Operation::Write,
                Some(part("after").ok_or_else(|| BadRecord("the envelope has no row in `after`".into()))?),
            ),
        };
        let is_debezium = options.class == Class::Debezium || code.is_some();
        if operation == Operation::Delete && !options.deletes {
            return if options.class == Class::Debezium {
                Ok(None)
            } else {
                bad("the record deletes a row. Set delete.enabled=true")
            };
        }
        let by_source = options.name_format.contains(SOURCE_FIELD);
        if record.value.is_null() && (by_source || options.key == KeyMode::RecordValue) {
            // The delete event before a tombstone has deleted the row.
            return if is_debezium {
                Ok(None)
            } else {
                bad("a tombstone has no value that names its table and its row")
            };
        }
        let source = part("source").filter(|_| code.is_some() || by_source);
        let of_source = |name: &str| field(source?, name)?.1.as_str();
        let table = by_source.then(|| TableName::of_topic(options, &record.topic).filled(of_source)).transpose()?;
        let key = if operation == Operation::Truncate { None } else { key(options, offset, record)? };
        if operation == Operation::Delete && key.is_none() && row.is_none() {
            return bad("the delete event has no row in `before`");
        }
        let lineage = match of_source("connector") {
            Some("mysql" | "mariadb") if is_debezium => Lineage::Binlog,
            _ if is_debezium => Lineage::Debezium,
            _ => Lineage::Plain,
        };
        let transaction = source.filter(|_| code != Some("r")).and_then(|source| field(source, "txId")?.1.as_i64());
        let header = record.headers.iter().find(|(name, _)| name == CONNECTOR_HEADER);
        let has_complete_log = of_source("connector").or_else(|| header?.1.value.as_str()) == Some("postgresql");
        let gaps = gaps(record, code, lineage);
        Ok(Some(Event { operation, gaps, transaction, has_complete_log, record, table, key, row, lineage }))
    }

    pub(super) fn signature(&self) -> Signature {
        Signature {
            topic: self.record.topic.clone(),
            table: self.table.clone(),
            key: self.key_schema().cloned(),
            row: self.row.map(|(schema, _)| schema.clone()),
            lineage: self.lineage,
        }
    }

    pub(super) fn has(&self, signature: &Signature) -> bool {
        self.row.map(|(schema, _)| schema) == signature.row.as_ref()
            && self.key_schema() == signature.key.as_ref()
            && (&self.record.topic, &self.table, self.lineage)
                == (&signature.topic, &signature.table, signature.lineage)
    }

    pub(super) fn partition(&self) -> i32 {
        self.record.partition.unwrap_or(0)
    }

    fn key_schema(&self) -> Option<&Arc<Schema>> {
        self.key.as_deref()?.schema.as_ref()
    }

    pub(super) fn table(&self, options: &Options) -> TableName {
        self.table.clone().unwrap_or_else(|| TableName::of_topic(options, &self.record.topic))
    }

    /// Returns whether a header says that a field lacks its value.
    pub(super) fn is_marked(&self, wanted: &Wanted) -> bool {
        marked_fields(self.record).any(|name| name == wanted.name)
    }

    /// Returns whether the envelope of an update shows that a field has changed.
    pub(super) fn changes(&self, name: &str) -> bool {
        let envelope = self.record.value.schema.as_ref().map(|schema| (schema, &self.record.value.value));
        let rows = envelope.and_then(|envelope| field(envelope, "before").zip(field(envelope, "after")));
        rows.is_some_and(|(before, after)| field(before, name).is_some_and(|old| Some(old) != field(after, name)))
    }

    fn wanted(&self, options: &Options, field: &Field, origin: Origin) -> Wanted {
        let Field { name, schema } = field;
        let is_debezium = self.lineage != Lineage::Plain;
        let is_listed = options.timestamp_fields.iter().any(|listed| **listed == **name) && schema.logical().is_none();
        let meaning = match Meaning::of(schema, is_debezium) {
            _ if is_listed => Meaning::Instant(options.timestamp_unit),
            Meaning::Plain if self.lineage == Lineage::Binlog && schema.kind == Type::Int64 => Meaning::Unsigned,
            meaning => meaning,
        };
        let is_typed = is_debezium || is_listed || schema.logical().is_some() || !schema.fields().is_empty();
        let mut wanted = Wanted {
            name: name.to_string(),
            schema: schema.clone(),
            meaning,
            is_typed,
            is_key: false,
            figure: None,
            origin,
        };
        if meaning == Meaning::Geometry {
            let name = extension(&Data::new(schema.clone(), self.value(&wanted).clone()), "type");
            wanted.figure = name.filter(|name| Figure::named(name).is_some());
        }
        wanted
    }

    /// Returns the fields that are written, those of the key first.
    pub(super) fn fields(&self, options: &Options) -> Result<Vec<Wanted>, BadRecord> {
        let mut fields: Vec<Wanted> = self
            .key_fields(options)?
            .iter()
            .map(|(field, origin)| Wanted { is_key: true, ..self.wanted(options, field, *origin) })
            .collect();
        match self.row.map(|(schema, _)| (schema, &schema.kind)) {
            None => return Ok(fields),
            Some((schema, Type::String)) => {
                let field = Field::new(options.text_column.as_str(), schema.clone());
                fields.push(self.wanted(options, &field, Origin::Row(None)));
            }
            Some((_, Type::Struct(all))) => {
                for (at, field) in all.iter().enumerate() {
                    let name = &field.name;
                    if self.is_included(options, name) && fields.iter().all(|known| known.name != **name) {
                        fields.push(self.wanted(options, field, Origin::Row(Some(at))));
                    }
                }
            }
            Some((_, kind)) => {
                return bad(format!("the value must be a struct or a string, but its type is {}", kind.name()));
            }
        }
        if fields.is_empty() { bad("the record has no field that is written") } else { Ok(fields) }
    }

    fn key_fields(&self, options: &Options) -> Result<Vec<(Field, Origin)>, BadRecord> {
        let (schema, origin): (_, fn(Option<usize>) -> Origin) = match (self.key_schema(), self.row) {
            (Some(schema), _) => (schema, Origin::Key),
            (None, Some((schema, _))) if options.key == KeyMode::RecordValue => (schema, Origin::Row),
            (None, _) => return Ok(Vec::new()),
        };
        let (setting, names) = (options.class.words().key_fields, options.key_fields.as_slice());
        let at = |at: usize, name: &str| (Field::new(name, schema.fields()[at].schema.clone()), origin(Some(at)));
        let named = |name: &String| match schema.fields().iter().position(|field| *field.name == **name) {
            Some(index) => Ok(at(index, name)),
            None => bad(format!("the record lacks the field {name} of {setting}")),
        };
        match (schema.fields(), names) {
            ([], [name]) if options.key == KeyMode::RecordKey => {
                Ok(vec![(Field::new(name.as_str(), schema.clone()), origin(None))])
            }
            ([], _) => bad(format!("the key is no struct, so {setting} must name one column for it")),
            (fields, []) => Ok(fields.iter().enumerate().map(|(index, field)| at(index, &field.name)).collect()),
            _ if options.key == KeyMode::Kafka => {
                Ok(names.iter().enumerate().map(|(index, name)| at(index, name)).collect())
            }
            _ => names.iter().map(named).collect(),
        }
    }

    /// A list concerns only the topics that it names, or all topics if it has an entry without one.
    fn is_included(&self, options: &Options, name: &str) -> bool {
        let of_topic = |entry: &str| match entry.split_once(':') {
            Some((topic, field)) if options.class == Class::Debezium => {
                (topic == &*self.record.topic).then_some(field == name)
            }
            _ => Some(entry == name),
        };
        let lists = |list: &[String]| list.iter().filter_map(|entry| of_topic(entry)).reduce(|one, other| one || other);
        lists(&options.included).unwrap_or(true) && !lists(&options.excluded).unwrap_or(false)
    }

    pub(super) fn value(&self, wanted: &Wanted) -> &Value {
        let (whole, at) = match wanted.origin {
            Origin::Key(at) => (self.key.as_deref().map(|key| &key.value), at),
            Origin::Row(at) => (self.row.map(|(_, value)| value), at),
        };
        match (whole, at) {
            (Some(Value::Struct(values)), Some(at)) => values.get(at),
            (whole, None) => whole,
            _ => None,
        }
        .unwrap_or(&Value::Null)
    }
}

/// Returns whether a record's schema has a name of Debezium's, with or without its envelope.
pub(super) fn is_named_by_debezium(record: &Record) -> bool {
    [ENVELOPE, ".Value"].iter().any(|end| schema_name(record).ends_with(end))
}

fn schema_name(record: &Record) -> &str {
    record.value.schema.as_ref().and_then(|schema| schema.name.as_deref()).unwrap_or_default()
}

fn gaps(record: &Record, code: Option<&str>, lineage: Lineage) -> Gaps {
    match code {
        _ if is_arrival(record) => Gaps::Moved,
        Some("r") => Gaps::None,
        Some("c") if lineage == Lineage::Binlog => Gaps::Defaults,
        // A transform may have dropped the header with the old key.
        Some("c") => Gaps::Moved,
        _ => Gaps::Unchanged,
    }
}

/// Returns the key of the row, unless the row holds it or has none.
fn key<'a>(options: &Options, offset: i64, record: &'a Record) -> Result<Option<Cow<'a, Data>>, BadRecord> {
    static KAFKA: LazyLock<Arc<Schema>> = LazyLock::new(|| {
        let fields = COORDINATES.into_iter().zip([Type::String, Type::Int32, Type::Int64]);
        Schema::of(Type::Struct(fields.map(|(name, kind)| Field::new(name, Schema::of(kind))).collect())).into()
    });
    match options.key {
        KeyMode::None | KeyMode::RecordValue => Ok(None),
        KeyMode::RecordKey if record.key.is_null() => {
            bad(format!("the record has no key, which {} needs", options.class.words().key))
        }
        KeyMode::RecordKey if record.key.schema.is_none() => bad(format!("the key {NO_SCHEMA}")),
        KeyMode::RecordKey => Ok(Some(Cow::Borrowed(&record.key))),
        KeyMode::Kafka => {
            let place = [
                Value::String(record.topic.to_string()),
                Value::Int32(record.partition.unwrap_or(0)),
                Value::Int64(offset),
            ];
            Ok(Some(Cow::Owned(Data::new(KAFKA.clone(), Value::Struct(place.into())))))
        }
        KeyMode::RecordHeader if record.headers.is_empty() => {
            bad("the record has no headers, which primary.key.mode needs")
        }
        KeyMode::RecordHeader => {
            let schema = |data: &Data| data.schema.clone().unwrap_or_else(|| Schema::of(Type::String).into());
            let (fields, values) = record
                .headers
                .iter()
                .filter(|(name, _)| !name.starts_with(UNAVAILABLE))
                .map(|(name, data)| (Field::new(name.as_str(), schema(data)), data.value.clone()))
                .unzip();
            Ok(Some(Cow::Owned(Data::new(Schema::of(Type::Struct(fields)), Value::Struct(values)))))
        }
    }
}
