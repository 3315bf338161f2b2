//! The partitioners, and the names of objects.

use super::settings::{S3SinkSettings, simple_name};
use super::time::{self, Calendar};
use jiff::tz::TimeZone;
use ottla_connector::data::{BadRecord, Schema};
use ottla_connector::{Data, Done, Fault, Record, TopicPartition, Value};
use ottla_objects::Key;
use std::fmt::Write;

/// Other servers than Amazon's keep objects as files, and refuse a name with a longer part.
const PART_BYTES_MAX: usize = 255;
const HOUR_MS: i64 = 3_600_000;

pub(super) struct Names {
    /// `topics.dir` with its delimiter.
    top: String,
    delimiter: String,
    file_delimiter: String,
    digits: usize,
    has_short_parts: bool,
    partitioner: Partitioner,
    affix: Affix,
    tombstones: String,
}

enum Partitioner {
    Default,
    Fields(Vec<String>),
    Time(Calendar, Extractor),
}

enum Extractor {
    Wallclock,
    Record,
    Field(String),
}

/// The place of the schema's name in a directory.
#[derive(PartialEq)]
enum Affix {
    None,
    Prefix,
    Suffix,
}

/// Where a record goes. One value serves all records of a partition, which saves allocations.
#[derive(Default)]
pub(super) struct Place {
    /// The path from the topic on.
    pub(super) directory: String,
    /// The time that has chosen the directory, or a tombstone's own, if the partitioner goes by time.
    pub(super) time: Option<i64>,
    /// The last period of the calendar, and its text.
    period: Option<i64>,
    period_text: String,
}

impl Names {
    pub(super) fn new(settings: &S3SinkSettings, zone: TimeZone) -> Done<Names> {
        let delimiter = settings.directory_delimiter.clone();
        let affix = match settings.affix.to_uppercase().as_str() {
            "PREFIX" => Affix::Prefix,
            "SUFFIX" => Affix::Suffix,
            _ => Affix::None,
        };
        Ok(Names {
            top: if settings.top.is_empty() { String::new() } else { format!("{}{delimiter}", settings.top) },
            delimiter,
            file_delimiter: settings.file_delimiter.clone(),
            digits: settings.digits,
            has_short_parts: settings
                .endpoint
                .as_ref()
                .is_some_and(|url| !url.is_empty() && !url.contains(".amazonaws.com")),
            partitioner: Partitioner::new(settings, zone)?,
            affix,
            tombstones: settings.tombstone_directory.clone(),
        })
    }

    /// Fails if the settings give no record a usable name.
    pub(super) fn check(&self, extension: &str) -> Done {
        let sample = match &self.partitioner {
            Partitioner::Default => String::new(),
            Partitioner::Fields(fields) => fields.join("="),
            Partitioner::Time(calendar, _) => calendar.directory(0).unwrap_or_default(),
        };
        let parts = [
            ("topics.dir", format!("{}x", self.top)),
            ("directory.delim", format!("x{}x", self.delimiter)),
            ("file.delim", format!("x{}x", self.file_delimiter)),
            ("tombstone.encoded.partition", format!("x{0}{1}{0}x", self.delimiter, self.tombstones)),
            ("format.bytearray.extension", format!("x{extension}")),
            (if self.is_timed() { "path.format" } else { "partition.field.name" }, sample),
        ];
        match parts.iter().find(|(_, text)| !text.is_empty() && Key::new(text).is_none()) {
            Some((setting, _)) => Err(Fault::Stuck(format!(
                "{setting} gives an unusable object name; remove slashes at its ends, double slashes, the parts . and .., and control characters. \
                 New objects then get another prefix than those that the original has written"
            ))),
            None => Ok(()),
        }
    }

    pub(super) fn is_timed(&self) -> bool {
        matches!(self.partitioner, Partitioner::Time(..))
    }

    /// Returns whether the clock chooses the directories, and has different ones at two times.
    pub(super) fn has_clock_moved(&self, then: i64, now: i64) -> bool {
        let Partitioner::Time(calendar, Extractor::Wallclock) = &self.partitioner else { return false };
        let [before, after] = [then, now].map(|ms| calendar.period(ms));
        before != after && before.and_then(|it| calendar.directory(it)) != after.and_then(|it| calendar.directory(it))
    }

    pub(super) fn is_clocked(&self) -> bool {
        matches!(self.partitioner, Partitioner::Time(_, Extractor::Wallclock))
    }

    /// Finds the place of a record. `clock` stands for the current time.
    pub(super) fn locate(
        &self,
        record: &Record,
        partition: i32,
        clock: i64,
        place: &mut Place,
    ) -> Result<(), BadRecord> {
        place.directory.clear();
        // A transform may put slashes into the topic. `Key` refuses those that would leave `topics.dir`.
        place.directory.push_str(&record.topic);
        place.directory.push_str(&self.delimiter);
        if record.value.is_null() {
            place.time = record.timestamp.filter(|_| self.is_timed());
            place.directory.push_str(&self.tombstones);
            return Ok(());
        }
        if self.affix == Affix::Prefix {
            schema_name(&record.value, &mut place.directory);
            place.directory.push_str(&self.delimiter);
        }
        match &self.partitioner {
            Partitioner::Default => _ = write!(place.directory, "partition={partition}"),
            Partitioner::Fields(fields) => self.by_fields(fields, &record.value, &mut place.directory)?,
            Partitioner::Time(calendar, extractor) => place.by_time(calendar, extractor.time(record, clock)?)?,
        }
        if self.affix == Affix::Suffix {
            place.directory.push_str(&self.delimiter);
            schema_name(&record.value, &mut place.directory);
        }
        Ok(())
    }

    fn by_fields(&self, fields: &[String], data: &Data, out: &mut String) -> Result<(), BadRecord> {
        for (at, name) in fields.iter().enumerate() {
            let _ = write!(out, "{}{name}=", if at > 0 { &self.delimiter } else { "" });
            match nested(data, name, "partition.field.name")? {
                Value::Null => out.push_str("null"),
                Value::String(text) => escape(text, out),
                Value::Boolean(flag) => _ = write!(out, "{flag}"),
                value @ (Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_)) => {
                    out.extend(value.as_i64().map(|number| number.to_string()));
                }
                other => {
                    return Err(BadRecord(format!(
                        "the field {name} of partition.field.name is a {}, and must be a string, an integer or a boolean",
                        other.type_name()
                    )));
                }
            }
        }
        Ok(())
    }

    /// The last part names the consumed topic, so topics that a transform gives one name cannot replace each other's objects.
    pub(super) fn key(
        &self,
        directory: &str,
        source: &TopicPartition,
        offset: i64,
        extension: &str,
    ) -> Result<Key, BadRecord> {
        let Names { top, delimiter, file_delimiter: between, digits, .. } = self;
        let TopicPartition { topic, partition } = source;
        let name =
            format!("{top}{directory}{delimiter}{topic}{between}{partition}{between}{offset:0digits$}{extension}");
        if self.has_short_parts && name.split('/').any(|part| part.len() > PART_BYTES_MAX) {
            return Err(BadRecord(format!("the name of its object has a part of over {PART_BYTES_MAX} bytes")));
        }
        Key::new(name)
            .ok_or_else(|| BadRecord("the name of its object has over 1,024 bytes, or an unusable topic".into()))
    }
}

impl Place {
    fn by_time(&mut self, calendar: &Calendar, ms: i64) -> Result<(), BadRecord> {
        let beyond = || BadRecord(format!("its time of {ms} ms since 1970 lies beyond the year 9999"));
        let period = calendar.period(ms).ok_or_else(beyond)?;
        if self.period != Some(period) {
            self.period_text = calendar.directory(period).ok_or_else(beyond)?;
            self.period = Some(period);
        }
        self.time = Some(ms);
        self.directory.push_str(&self.period_text);
        Ok(())
    }
}

impl Partitioner {
    fn new(settings: &S3SinkSettings, zone: TimeZone) -> Done<Partitioner> {
        let delimiter = &settings.directory_delimiter;
        let quoted = format!("'{}'", delimiter.replace('\'', "''"));
        let between = if delimiter.contains(|letter: char| letter.is_ascii_alphabetic()) { &quoted } else { delimiter };
        let daily = ["'year'=YYYY", "'month'=MM", "'day'=dd"].join(between);
        let timed = |pattern: &str, duration_ms| {
            let calendar = Calendar::new(pattern, duration_ms, zone, &settings.locale)?;
            Ok(Partitioner::Time(calendar, Extractor::new(settings)?))
        };
        let pattern = settings.path_format.strip_suffix(delimiter).unwrap_or(&settings.path_format);
        match simple_name(&settings.partitioner) {
            "DefaultPartitioner" => Ok(Partitioner::Default),
            "FieldPartitioner" if settings.fields.is_empty() => {
                Err(Fault::stuck("partition.field.name must be set for FieldPartitioner"))
            }
            "FieldPartitioner" => Ok(Partitioner::Fields(settings.fields.clone())),
            "DailyPartitioner" => timed(&daily, 24 * HOUR_MS),
            "HourlyPartitioner" => timed(&format!("{daily}{between}'hour'=HH"), HOUR_MS),
            "TimeBasedPartitioner" if settings.duration_ms <= 0 => {
                Err(Fault::stuck("partition.duration.ms must be positive for TimeBasedPartitioner, such as 3600000"))
            }
            "TimeBasedPartitioner" if pattern.replace('\'', "").is_empty() => Err(Fault::stuck(
                "path.format must be set for TimeBasedPartitioner, such as 'year'=YYYY/'month'=MM/'day'=dd",
            )),
            "TimeBasedPartitioner" => timed(pattern, settings.duration_ms),
            other => Err(Fault::Stuck(format!(
                "partitioner.class is {other}, which is not built in; use DefaultPartitioner, FieldPartitioner, \
                 TimeBasedPartitioner, DailyPartitioner or HourlyPartitioner"
            ))),
        }
    }
}

impl Extractor {
    fn new(settings: &S3SinkSettings) -> Done<Extractor> {
        match simple_name(&settings.extractor).trim_end_matches("TimestampExtractor") {
            "Wallclock" => Ok(Extractor::Wallclock),
            "Record" => Ok(Extractor::Record),
            "RecordField" => Ok(Extractor::Field(settings.time_field.clone())),
            other => Err(Fault::Stuck(format!("timestamp.extractor is {other}; use Wallclock, Record or RecordField"))),
        }
    }

    fn time(&self, record: &Record, clock: i64) -> Result<i64, BadRecord> {
        let name = match self {
            Extractor::Wallclock => return Ok(clock),
            Extractor::Record => {
                return record.timestamp.ok_or_else(|| BadRecord("the record has no timestamp".into()));
            }
            Extractor::Field(name) => name,
        };
        let value = nested(&record.value, name, "timestamp.field")?;
        let time = match value {
            Value::Null => return Err(BadRecord(format!("the field {name} of timestamp.field is missing or null"))),
            Value::String(text) => time::parse(text),
            Value::Float64(number) if number.is_finite() => Some(*number as i64),
            Value::Date(days) => Some(i64::from(*days) * 24 * HOUR_MS),
            Value::Int32(_) | Value::Int64(_) | Value::Timestamp(_) => value.as_i64(),
            _ => None,
        };
        time.ok_or_else(|| {
            BadRecord(format!(
                "the field {name} of timestamp.field has a value of the type {} that is neither ms since 1970 nor a time of ISO 8601",
                value.type_name()
            ))
        })
    }
}

/// Returns the value at a path with dots. It is null if a map lacks it, or if a struct on the way is null.
fn nested<'a>(data: &'a Data, path: &str, setting: &str) -> Result<&'a Value, BadRecord> {
    let mut schema: Option<&Schema> = data.schema.as_deref();
    let mut value = &data.value;
    for name in path.split('.') {
        let field =
            schema.and_then(|schema| schema.fields().iter().enumerate().find(|(_, field)| &*field.name == name));
        match (value, field) {
            (Value::Null, _) => break,
            (Value::Map(entries), _) => {
                value =
                    entries.iter().find(|(key, _)| key.as_str() == Some(name)).map_or(&Value::Null, |(_, value)| value);
                schema = schema.and_then(Schema::items).map(AsRef::as_ref);
            }
            (Value::Struct(values), Some((at, field))) => {
                value = values
                    .get(at)
                    .filter(|value| **value != Value::Null || field.schema.is_optional)
                    .unwrap_or(&field.schema.default);
                schema = Some(&field.schema);
            }
            _ => {
                return Err(BadRecord(format!("the {} has no field {name}, which {setting} names", value.type_name())));
            }
        }
    }
    Ok(value)
}

fn schema_name(data: &Data, out: &mut String) {
    out.push_str("schema_name=");
    escape(data.schema.as_ref().and_then(|schema| schema.name.as_deref()).unwrap_or("null"), out);
}

/// Appends a text of a record, so that it stays within one directory. Hive, Spark and DuckDB decode these escapes.
fn escape(text: &str, out: &mut String) {
    for letter in text.chars() {
        if matches!(letter, '/' | '\\' | '%') || letter.is_control() {
            letter.encode_utf8(&mut [0; 4]).bytes().for_each(|byte| _ = write!(out, "%{byte:02X}"));
        } else {
            out.push(letter);
        }
    }
}
