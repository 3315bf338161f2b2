//! The four formats. A record becomes a row when it arrives, and the rows become a file during its upload.
//!
//! The rows of a Parquet file are Avro's, because the original derives its Parquet schema from the Avro schema.

mod columns;
mod framer;

pub(super) use framer::Framer;

use super::settings::{S3SinkSettings, SEPARATOR, simple_name};
use crate::format::avro::Codec;
use ottla_connector::convert::{AvroEncoder, CONVERTER_TYPE, CONVERTERS, ConvertError, Converter, SIMPLE_HEADER};
use ottla_connector::data::{BadRecord, Field, Type, utf8_lossy};
use ottla_connector::{Data, Done, Fault, Properties, Record, Schema, Value};
use parking_lot::Mutex;
use parquet::basic::{Compression, GzipLevel, ZstdLevel};
use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::{Arc, LazyLock};

const SCHEMAS_MAX: usize = 64;

static HEADERS: LazyLock<Arc<Schema>> = LazyLock::new(|| {
    let fields = ["key", "value"].map(|name| Field::new(name, Schema::of(Type::String)));
    Schema::of(Type::Array(Schema::of(Type::Struct(fields.into())).into())).into()
});
static ALL_HEADERS: LazyLock<Arc<Schema>> = LazyLock::new(|| envelope("RecordHeaders", "headers", HEADERS.clone()));

/// The part of the records that a file has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum View {
    Value,
    Key,
    Headers,
}

pub(super) enum Format {
    Json(Option<flate2::Compression>),
    Bytes { gzip: Option<flate2::Compression>, separator: Vec<u8> },
    Avro(Codec),
    Parquet(Compression),
}

/// One kind of files.
pub(super) struct Output {
    pub(super) view: View,
    pub(super) format: Format,
    pub(super) extension: String,
}

/// The schema of an Avro or Parquet file.
pub(super) type Shape = Option<Arc<Typed>>;

pub(super) struct Typed {
    source: Option<Arc<Schema>>,
    avro: AvroEncoder,
}

pub(super) struct Formats {
    pub(super) outputs: Vec<Arc<Output>>,
    avro: Properties,
    json: Properties,
    /// The newest comes first. The lock is a leaf.
    known: Mutex<VecDeque<Arc<Typed>>>,
}

/// The converters of one writer.
pub(super) struct Encoders {
    json: Box<dyn Converter>,
    header: Box<dyn Converter>,
}

impl Formats {
    pub(super) fn new(settings: &S3SinkSettings, given: &Properties) -> Done<Formats> {
        let views = [View::Value].into_iter().chain(settings.has_keys.then_some(View::Key));
        let views = views.chain(settings.has_headers.then_some(View::Headers));
        // The converter of the records has already decided whether a default stands for null.
        let avro = [
            ("ignore.default.for.nullables", true),
            ("enhanced.avro.schema.support", settings.is_enhanced),
            ("connect.meta.data", settings.has_metadata),
            ("allow.optional.map.keys", settings.allows_optional_keys),
        ];
        let json = [
            (CONVERTER_TYPE.name, "value"),
            ("schemas.enable", "false"),
            ("replace.null.with.default", "false"),
            ("decimal.format", &settings.decimals),
        ];
        Ok(Formats {
            outputs: views.map(|view| Output::new(view, settings, given).map(Arc::new)).collect::<Done<_>>()?,
            avro: avro.map(|(name, flag)| (name.to_owned(), flag.to_string())).into(),
            json: json.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
            known: Mutex::default(),
        })
    }

    pub(super) fn encoders(&self) -> Done<Encoders> {
        let json = CONVERTERS
            .iter()
            .find(|class| class.name.ends_with(".JsonConverter"))
            .expect("Connect has a converter for JSON");
        Ok(Encoders {
            json: (json.make)(&self.json).map_err(Fault::stuck)?,
            header: (SIMPLE_HEADER.make)(&Properties::new()).map_err(Fault::stuck)?,
        })
    }

    /// Returns the shape of a file that begins with a record.
    pub(super) fn shape(&self, output: &Output, record: &Record) -> Result<Shape, BadRecord> {
        let source = match (&output.format, output.view) {
            (Format::Json(_) | Format::Bytes { .. }, _) => return Ok(None),
            (_, View::Key) if record.key.is_null() => return Err(no_key()),
            (Format::Avro(_), View::Value) => record.value.schema.clone(),
            (Format::Avro(_), View::Key) => record.key.schema.clone(),
            (Format::Avro(_), View::Headers) => Some(HEADERS.clone()),
            (Format::Parquet(_), View::Value) => Some(row_schema(&record.value)?),
            (Format::Parquet(_), View::Key) => {
                Some(envelope("RecordKey", "key", record.key.schema.clone().ok_or_else(no_schema)?))
            }
            (Format::Parquet(_), View::Headers) => Some(ALL_HEADERS.clone()),
        };
        let known = self.known.lock().iter().find(|typed| typed.source == source).cloned();
        let typed = known.map_or_else(|| self.learn(source), Ok)?;
        if let Format::Parquet(_) = output.format {
            columns::Columns::new(&typed.avro.schema)
                .map_err(|error| BadRecord(format!("Parquet cannot hold the schema: {error}")))?;
        }
        Ok(Some(typed))
    }

    fn learn(&self, source: Option<Arc<Schema>>) -> Result<Arc<Typed>, BadRecord> {
        let typed = Arc::new(Typed { avro: AvroEncoder::new(&self.avro, source.as_deref())?, source });
        let mut known = self.known.lock();
        known.truncate(SCHEMAS_MAX - 1);
        known.push_front(typed.clone());
        Ok(typed)
    }
}

impl Output {
    fn new(view: View, settings: &S3SinkSettings, given: &Properties) -> Done<Output> {
        let (setting, class, infix) = match view {
            View::Value => ("format.class", &settings.format, ""),
            View::Key => ("keys.format.class", &settings.key_format, ".keys"),
            View::Headers => ("headers.format.class", &settings.header_format, ".headers"),
        };
        let level =
            u32::try_from(settings.level).map_or_else(|_| flate2::Compression::default(), flate2::Compression::new);
        let gzip = settings.compression.eq_ignore_ascii_case("gzip").then_some(level);
        let separator = given.get(SEPARATOR).map_or("\n", String::as_str).into();
        let refusal = |why: &str| Err(Fault::Stuck(format!("{setting} is {class}, {why}")));
        let (format, extension) = match simple_name(class) {
            "JsonFormat" => (Format::Json(gzip), ".json"),
            "ByteArrayFormat" if view == View::Headers => return refusal("which cannot hold headers; use JsonFormat"),
            "ByteArrayFormat" => (Format::Bytes { gzip, separator }, settings.extension.as_str()),
            "AvroFormat" | "ParquetFormat" if gzip.is_some() => {
                return refusal(
                    "which has its own compression; remove s3.compression.type, and set avro.codec or parquet.codec",
                );
            }
            "AvroFormat" => (Format::Avro(Codec::named(&settings.avro_codec)), ".avro"),
            "ParquetFormat" => match settings.parquet_codec.to_lowercase().as_str() {
                "snappy" => (Format::Parquet(Compression::SNAPPY), ".snappy.parquet"),
                "gzip" => (Format::Parquet(Compression::GZIP(GzipLevel::default())), ".gz.parquet"),
                "lz4" => (Format::Parquet(Compression::LZ4), ".lz4hadoop.parquet"),
                "zstd" => (Format::Parquet(Compression::ZSTD(ZstdLevel::default())), ".zstd.parquet"),
                _ => (Format::Parquet(Compression::UNCOMPRESSED), ".parquet"),
            },
            _ => return refusal("which is not built in; use JsonFormat, AvroFormat, ParquetFormat or ByteArrayFormat"),
        };
        Ok(Output { view, format, extension: format!("{infix}{extension}{}", gzip.map_or("", |_| ".gz")) })
    }
}

impl Format {
    /// Estimates the memory for making a file of so many bytes of rows.
    pub(super) fn working_bytes(&self, rows_bytes: usize) -> usize {
        match self {
            Format::Json(_) | Format::Bytes { .. } | Format::Avro(_) => 0,
            Format::Parquet(_) => rows_bytes.saturating_mul(4).min(2 * framer::GROUP_BYTES),
        }
    }
}

impl Encoders {
    /// Appends the row of a record. `value` is its value in the schema of the file.
    pub(super) fn encode(
        &mut self,
        output: &Output,
        shape: &Shape,
        record: &Record,
        value: &Data,
        out: &mut Vec<u8>,
    ) -> Result<(), BadRecord> {
        let data = match output.view {
            View::Value => Cow::Borrowed(value),
            View::Key if record.key.is_null() => return Err(no_key()),
            View::Key => Cow::Borrowed(&record.key),
            View::Headers => Cow::Owned(self.headers(record)?),
        };
        let enveloped = |schema| Data { schema, value: Value::Struct(vec![data.value.clone()]) };
        match (&output.format, shape, output.view) {
            (Format::Parquet(_), Some(typed), View::Key | View::Headers) => {
                typed.avro.encode(&enveloped(typed.source.clone()), out)
            }
            (_, Some(typed), _) => typed.avro.encode(&data, out),
            (Format::Bytes { separator, .. }, None, _) => {
                out.extend_from_slice(plain_bytes(&data.value)?);
                out.extend_from_slice(separator);
                Ok(())
            }
            (_, None, View::Headers) => self.line(&enveloped(Some(ALL_HEADERS.clone())), out),
            (_, None, View::Value | View::Key) => self.line(&data, out),
        }
    }

    fn line(&mut self, data: &Data, out: &mut Vec<u8>) -> Result<(), BadRecord> {
        _ = self.json.encode("", data, out).map_err(bad)?;
        out.push(b'\n');
        Ok(())
    }

    fn headers(&mut self, record: &Record) -> Result<Data, BadRecord> {
        if record.headers.is_empty() || record.headers.iter().any(|(_, data)| data.is_null()) {
            return Err(BadRecord(
                "the record has no headers or one without a value, and store.kafka.headers is true".into(),
            ));
        }
        let mut entries = Vec::new();
        for (name, data) in &record.headers {
            let mut text = Vec::new();
            _ = self.header.encode("", data, &mut text).map_err(bad)?;
            entries.push(Value::Struct(vec![Value::String(name.clone()), Value::String(utf8_lossy(&text))]));
        }
        Ok(Data::new(HEADERS.clone(), Value::Array(entries)))
    }
}

fn plain_bytes(value: &Value) -> Result<&[u8], BadRecord> {
    match value {
        Value::Bytes(bytes) => Ok(bytes),
        Value::String(text) => Ok(text.as_bytes()),
        other => {
            Err(BadRecord(format!("ByteArrayFormat cannot write a {}; use ByteArrayConverter", other.type_name())))
        }
    }
}

/// Returns the schema of a value as that of a row of Parquet, which is never null.
fn row_schema(value: &Data) -> Result<Arc<Schema>, BadRecord> {
    let schema = value.schema.as_ref().ok_or_else(no_schema)?;
    match schema.kind {
        Type::Struct(_) if schema.is_optional => Ok(Schema { is_optional: false, ..Schema::clone(schema) }.into()),
        Type::Struct(_) => Ok(schema.clone()),
        _ => Err(BadRecord(format!(
            "ParquetFormat needs a struct, not a {}; the transform HoistField makes one",
            schema.kind.name()
        ))),
    }
}

fn envelope(name: &str, field: &str, inner: Arc<Schema>) -> Arc<Schema> {
    Schema::of(Type::Struct(vec![Field::new(field, inner)])).named(name).into()
}

fn no_key() -> BadRecord {
    BadRecord("the record has no key, and store.kafka.keys is true".into())
}

fn no_schema() -> BadRecord {
    BadRecord("ParquetFormat needs a schema. If no record has one, use another converter or JsonFormat, because skipping them archives nothing".into())
}

fn bad(error: ConvertError) -> BadRecord {
    match error {
        ConvertError::Bad(bad) => bad,
        ConvertError::Lookup => unreachable!("the converters for JSON and for headers have no registry"),
    }
}
