//! What a format has to provide, and the rules that all three share.

use crate::data::{BadRecord, Data, Logical, Schema, Type, Value};
use crate::{Kind, Setting, Settings};
use ottla_schema::Schema as Registered;
use ottla_schema::client::Definition;
use serde_json::{Map, Value as Json};
use std::fmt::Display;
use std::sync::Arc;

/// The deepest nesting of a schema that is read. A type that contains itself reaches it, too.
const DEPTH_MAX: usize = 64;
/// The most parts of a schema that is read. A named type counts at each use.
const PARTS_MAX: usize = 100_000;
/// The most bytes of names, descriptions and defaults that such a schema copies.
const TEXT_BYTES_MAX: usize = 64 << 20;

/// The parameter of a decimal that holds its number of digits.
pub const PRECISION: &str = "connect.decimal.precision";
/// The remedy for a setting that selects a mapping which these converters lack.
pub(super) const DEFAULT_ONLY: &str = "remove it; only the default mapping is built in";

pub(super) const KEEPS_NULLS: Setting = Setting::new("ignore.default.for.nullables", Kind::Boolean, "false")
    .doc("Whether null stays null in an optional field that has a default.");
pub(super) const SCRUBS: Setting = Setting::new("scrub.invalid.names", Kind::Boolean, "false")
    .doc("Whether characters that the format forbids in names are replaced.");
pub(super) const SUM_TYPES: Setting =
    Setting::new("generalized.sum.type.support", Kind::Boolean, "false").refused(DEFAULT_ONLY);
pub(super) const CACHE: Setting =
    Setting::new("schemas.cache.config", Kind::Int, "1000").without_effect("a task keeps 1,000 schemas");

pub(super) type Mapped<T> = Result<T, BadRecord>;

/// The settings of a format, which translates between Connect's data and its own. It never reaches outside.
pub(super) trait Mapping: Settings + Send + 'static {
    /// What is kept of a registered schema for writing.
    type Writer: Send;
    /// What is kept of a registered schema for reading.
    type Reader: Send;

    /// Returns the format's schema for data of `schema`.
    fn define(&self, schema: Option<&Schema>) -> Mapped<Definition>;
    /// Returns `own` in the spelling of the subject's `latest` version, if that is another one.
    ///
    /// Another spelling would get another id. The id is a part of each key, so equal keys would move to other partitions.
    fn respell(&self, _schema: Option<&Schema>, _own: &Definition, _latest: &Registered) -> Option<Definition> {
        None
    }
    /// Prepares the schema that the registry has chosen for `own`.
    fn writer(&self, registered: Registered, own: &Definition) -> Mapped<Self::Writer>;
    /// Appends all that follows the id of the schema.
    fn encode(&self, writer: &Self::Writer, data: &Data, out: &mut Vec<u8>) -> Mapped<()>;
    fn reader(&self, registered: Registered) -> Mapped<Self::Reader>;
    /// Estimates the bytes that a reader takes beside its registered schema.
    fn memory(_reader: &Self::Reader) -> usize {
        0
    }
    /// Returns the schema of the data that a reader returns, or None if the data has none. `message` names one of a Protobuf file.
    fn schema(&self, reader: &mut Self::Reader, message: Option<&str>) -> Mapped<Option<Arc<Schema>>>;

    /// Lets a reader return null for the fields of its data that have `true` at their position.
    fn leave_out(_reader: &mut Self::Reader, _fields: Vec<bool>) {}

    /// Reads all that follows the id of the schema.
    fn decode(&self, reader: &mut Self::Reader, bytes: &[u8]) -> Mapped<Data>;
}

/// The limits for a schema from the registry, which becomes a tree in Connect.
#[derive(Default)]
pub(super) struct Budget {
    depth: usize,
    parts: usize,
    text_bytes: usize,
    /// The addresses of the definitions that are being built.
    open: Vec<usize>,
}

impl Budget {
    /// Builds one part, one level deeper.
    pub(super) fn part(&mut self, build: impl FnOnce(&mut Budget) -> Mapped<Schema>) -> Mapped<Schema> {
        (self.depth, self.parts) = (self.depth + 1, self.parts + 1);
        if self.depth > DEPTH_MAX || self.parts > PARTS_MAX || self.text_bytes > TEXT_BYTES_MAX {
            return Err(bad(format!(
                "the schema contains itself, or has over {DEPTH_MAX} levels or {PARTS_MAX} parts; ByteArrayConverter passes such records on"
            )));
        }
        let schema = build(self)?;
        let texts = schema.name.iter().chain(&schema.doc).map(|text| text.len());
        let fields = schema.fields().iter().map(|field| field.name.len() + field.schema.default.size());
        let parameters = schema.parameters.iter().map(|(name, value)| name.len() + value.len());
        self.text_bytes += texts.chain(fields).chain(parameters).sum::<usize>();
        self.depth -= 1;
        Ok(schema)
    }

    /// Like [`Budget::part`]. Returns None if the part stands within one of the same definition.
    pub(super) fn part_once<T>(
        &mut self,
        definition: &T,
        build: impl FnOnce(&mut Budget) -> Mapped<Schema>,
    ) -> Mapped<Option<Schema>> {
        let address = std::ptr::from_ref(definition).addr();
        if self.open.contains(&address) {
            return Ok(None);
        }
        self.open.push(address);
        let schema = self.part(build);
        self.open.pop();
        schema.map(Some)
    }

    /// Counts memory or work that the texts of a part do not show. Returns None beyond the limit.
    pub(super) fn spend(&mut self, bytes: usize) -> Option<()> {
        self.text_bytes += bytes;
        (self.text_bytes <= TEXT_BYTES_MAX).then_some(())
    }

    /// Estimates the bytes of all that was built.
    pub(super) fn memory(&self) -> usize {
        self.parts * 2 * size_of::<Schema>() + self.text_bytes
    }
}

/// Numbers the structs without a name: `ConnectDefault`, `ConnectDefault2` and so on.
#[derive(Default)]
pub(super) struct Unnamed(usize);

impl Unnamed {
    pub(super) fn next(&mut self) -> String {
        self.0 += 1;
        if self.0 == 1 { "ConnectDefault".to_owned() } else { format!("ConnectDefault{}", self.0) }
    }
}

pub(super) fn bad(why: impl Display) -> BadRecord {
    BadRecord(why.to_string())
}

pub(super) fn other_format(registered: &Registered) -> BadRecord {
    bad(format!("the schema is of the type {}, which needs another converter", registered.format().name()))
}

pub(super) fn needed(schema: Option<&Schema>) -> Mapped<&Schema> {
    schema.ok_or_else(|| bad("the data has no schema; write it with JsonSchemaConverter or JsonConverter"))
}

pub(super) fn parameter<'a>(schema: &'a Schema, name: &str) -> Option<&'a str> {
    schema.parameters.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
}

/// Takes over `connect.version` and `connect.parameters`.
pub(super) fn annotate(schema: &mut Schema, properties: &Map<String, Json>) {
    let version = properties.get("connect.version").and_then(|version| version.as_i64()?.try_into().ok());
    schema.version = version.or(schema.version);
    if let Some(given) = properties.get("connect.parameters").and_then(Json::as_object) {
        schema.parameters.retain(|(name, _)| !given.contains_key(name));
        schema
            .parameters
            .extend(given.iter().filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))));
    }
}

/// Returns the struct for a union, in which only the branch at `at` has a value.
pub(super) fn only(at: usize, value: Value, union: &Schema) -> Value {
    let mut values = vec![Value::Null; union.fields().len()];
    values[at] = value;
    Value::Struct(values)
}

/// Returns the branch of a union's struct that has a value.
pub(super) fn chosen<'a>(union: &'a Schema, values: &'a [Value]) -> Option<(&'a Schema, &'a Value)> {
    union.fields().iter().map(|field| &*field.schema).zip(values).find(|(_, value)| **value != Value::Null)
}

/// Returns the position of the field that is written as `name`. It is at `likely`, unless another schema was chosen.
pub(super) fn position(schema: &Schema, name: &str, likely: usize) -> Option<usize> {
    let fields = schema.fields();
    let find = |is_it: &dyn Fn(&str) -> bool| {
        fields
            .get(likely)
            .filter(|field| is_it(&field.name))
            .map(|_| likely)
            .or_else(|| fields.iter().position(|field| is_it(&field.name)))
    };
    find(&|own| own == name).or_else(|| find(&|own| scrubbed(own) == name))
}

/// Returns a name of letters, digits and underscores. Other bytes are encoded as in a URL, with `_` for its signs.
pub(super) fn scrubbed(name: &str) -> String {
    let is_start = name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
    let mut clean = String::from(if is_start { "" } else { "x" });
    for byte in name.bytes() {
        match byte {
            b' ' | b'.' | b'-' | b'*' | b'_' => clean.push('_'),
            _ if byte.is_ascii_alphanumeric() => clean.push(byte.into()),
            _ => clean += &format!("_{byte:02X}"),
        }
    }
    clean
}

/// Returns a number as the value of an integer schema, if it is in its range.
#[inline]
pub(super) fn integer(schema: &Schema, number: i64) -> Option<Value> {
    Some(match (schema.logical(), &schema.kind) {
        (Some(Logical::Date), _) => Value::Date(number.try_into().ok()?),
        (Some(Logical::Time), _) => Value::Time(number.try_into().ok()?),
        (Some(Logical::Timestamp), _) => Value::Timestamp(number),
        (_, Type::Int8) => Value::Int8(number.try_into().ok()?),
        (_, Type::Int16) => Value::Int16(number.try_into().ok()?),
        (_, Type::Int32) => Value::Int32(number.try_into().ok()?),
        _ => Value::Int64(number),
    })
}
