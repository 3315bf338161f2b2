//! How the values of a column appear in records: Debezium's schema, and the conversion from PostgreSQL's text.

use super::geometry::Figure;
use super::{literals, time};
use crate::changes::{BinaryMode, DecimalMode, Modes, choices, semantic};
use crate::connection::unhex;
use crate::marks::placeholder_uuid;
use ottla_connector::data::{Decimal, Field, Type};
use ottla_connector::{Schema, Value};

choices! { HstoreMode { Json = "json", Map = "map", } }
choices! { IntervalMode { Numeric = "numeric", String = "string", } }

/// The settings that decide about schemas and values.
#[derive(Clone, Debug)]
pub(crate) struct Styles {
    pub(crate) modes: Modes,
    pub(crate) hstore: HstoreMode,
    pub(crate) interval: IntervalMode,
    /// The digits behind the point of `money` in records, and in the server's `lc_monetary`.
    pub(crate) money_digits: u8,
    pub(crate) currency_digits: u8,
    pub(crate) includes_unknown: bool,
    /// It stands for an unchanged value that the log omits.
    pub(crate) placeholder: Vec<u8>,
}

/// The numbers of times are their digits behind the point.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Form {
    Boolean,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    /// Precision and scale, if the column has them.
    Numeric(Option<(u32, i32)>),
    Money,
    Text,
    /// Text with the name of its schema behind `io.debezium.data.`.
    Named(&'static str),
    Enum(Vec<String>),
    Bytes,
    /// More than one bit.
    Bits(u32),
    Date,
    Time(u8),
    ZonedTime,
    Timestamp(u8),
    ZonedTimestamp(u8),
    Interval,
    Hstore,
    Figure(Figure),
    Vector,
    HalfVector,
    SparseVector,
    /// The text of a type that Debezium does not know, as bytes.
    Unknown,
    Array {
        item: Box<Form>,
        has_nulls: bool,
        delimiter: char,
    },
}

impl Form {
    /// Returns the schema of a column that is NOT NULL and has no default.
    pub(crate) fn schema(&self, styles: &Styles) -> Schema {
        let Modes { decimal, time, binary } = styles.modes;
        let data = |kind, name: &str| semantic(kind, &format!("io.debezium.data.{name}"));
        let with = |schema, name: &str, value| Schema { parameters: vec![(name.to_owned(), value)], ..schema };
        let text = Schema::of(Type::String);
        match self {
            Form::Boolean => Schema::of(Type::Boolean),
            Form::Int16 => Schema::of(Type::Int16),
            Form::Int32 => Schema::of(Type::Int32),
            Form::Int64 => Schema::of(Type::Int64),
            Form::Float32 => Schema::of(Type::Float32),
            Form::Float64 => Schema::of(Type::Float64),
            Form::Numeric(size) => decimal.schema(size.unzip().0, size.unzip().1),
            Form::Money => decimal.schema(None, Some(styles.money_digits.into())),
            Form::Text => text,
            Form::Named(name) => data(Type::String, name),
            Form::Enum(labels) => with(data(Type::String, "Enum"), "allowed", labels.join(",")),
            Form::Bytes | Form::Unknown => binary.schema(),
            Form::Bits(length) => with(data(Type::Bytes, "Bits"), "length", length.to_string()),
            Form::Date => time.date_schema(),
            Form::Time(digits) => time.time_schema(*digits),
            Form::ZonedTime => semantic(Type::String, "io.debezium.time.ZonedTime"),
            Form::Timestamp(digits) => time.timestamp_schema(*digits),
            Form::ZonedTimestamp(_) => semantic(Type::String, "io.debezium.time.ZonedTimestamp"),
            Form::Interval => match styles.interval {
                IntervalMode::Numeric => semantic(Type::Int64, "io.debezium.time.MicroDuration"),
                IntervalMode::String => semantic(Type::String, "io.debezium.time.Interval"),
            },
            Form::Hstore => match styles.hstore {
                HstoreMode::Json => data(Type::String, "Json"),
                HstoreMode::Map => Schema::of(Type::Map(text.clone().into(), text.optional().into())),
            },
            Form::Figure(figure) => figure.schema(),
            Form::Vector => data(Type::Array(Schema::of(Type::Float64).into()), "DoubleVector"),
            Form::HalfVector => data(Type::Array(Schema::of(Type::Float32).into()), "FloatVector"),
            Form::SparseVector => sparse_vector_schema(),
            Form::Array { item, has_nulls, .. } => {
                let item = item.schema(styles);
                Schema::of(Type::Array(if *has_nulls { item.optional() } else { item }.into()))
            }
        }
    }

    /// Returns whether a value is an array with several dimensions. An item that begins with a brace has quotes.
    pub(crate) fn is_deep_array(&self, text: &str) -> bool {
        matches!(self, Form::Array { .. }) && text.split_once('{').is_some_and(|(_, items)| items.starts_with('{'))
    }

    /// Converts a value. Returns None if the schema cannot express it.
    pub(crate) fn value(&self, text: &str, styles: &Styles) -> Option<Value> {
        let Modes { decimal, time, binary } = styles.modes;
        Some(match self {
            Form::Boolean => Value::Boolean(matches!(text, "t" | "true" | "1")),
            Form::Int16 => Value::Int16(text.parse().ok()?),
            Form::Int32 => Value::Int32(text.parse().ok()?),
            Form::Int64 => Value::Int64(text.parse().ok()?),
            Form::Float32 => Value::Float32(text.parse().ok()?),
            Form::Float64 => Value::Float64(text.parse().ok()?),
            Form::Numeric(None) if decimal == DecimalMode::Precise && text.contains('.') => {
                decimal.value(text.trim_end_matches('0').trim_end_matches('.'), None)?
            }
            Form::Numeric(size) => decimal.value(text, size.unzip().1)?,
            Form::Money => money(literals::money(text)?, styles)?,
            Form::Text | Form::Named(_) | Form::Enum(_) => Value::String(text.to_owned()),
            Form::Bytes => binary.value(unhex(text.strip_prefix("\\x")?)?),
            Form::Unknown => binary.value(text.into()),
            Form::Bits(_) => Value::Bytes(literals::bits(text)),
            Form::Date => time.date(time::date(text)?),
            Form::Time(digits) => time.time(time::time(text)?, *digits),
            Form::ZonedTime => Value::String(time::zoned_time(text)?),
            Form::Timestamp(digits) => time::timestamp(text, time, *digits)?,
            Form::ZonedTimestamp(digits) => Value::String(time::zoned_timestamp(text, *digits)?),
            Form::Interval => match styles.interval {
                IntervalMode::Numeric => Value::Int64(time::Interval::parse(text)?.micros()?),
                IntervalMode::String => Value::String(time::Interval::parse(text)?.iso()),
            },
            Form::Hstore => hstore(literals::hstore(text)?, styles.hstore),
            Form::Figure(figure) => figure.value(text)?,
            Form::Vector => vector(text, |number| Form::Float64.value(number, styles))?,
            Form::HalfVector => vector(text, |number| Form::Float32.value(number, styles))?,
            Form::SparseVector => sparse_vector(text)?,
            Form::Array { item, has_nulls, delimiter } => {
                let items = literals::array(text, *delimiter)?.into_iter();
                let items =
                    items.map(|text| text.map_or(has_nulls.then_some(Value::Null), |text| item.value(&text, styles)));
                Value::Array(items.collect::<Option<_>>()?)
            }
        })
    }

    /// Returns what stands for an unchanged value that the log omits. For some schemas, Debezium has only null.
    pub(crate) fn placeholder(&self, styles: &Styles) -> Value {
        let (bytes, text) = (&styles.placeholder, String::from_utf8_lossy(&styles.placeholder));
        let numbers = bytes.iter().map(|byte| byte.cast_signed());
        match (self, self.schema(styles).kind) {
            (Form::Hstore, _) => hstore(vec![(text.clone(), Some(text))], styles.hstore),
            (Form::Bytes | Form::Unknown, Type::Bytes) => Value::Bytes(bytes.clone()),
            (Form::Bytes | Form::Unknown, _) if styles.modes.binary != BinaryMode::Hex => Value::Null,
            (Form::Array { has_nulls: false, .. }, _) => Value::Null,
            (Form::Array { item, .. }, Type::Array(items)) => match (&items.kind, item.placeholder(styles)) {
                _ if **item == Form::Named("Uuid") => Value::Array(vec![Value::String(placeholder_uuid(bytes))]),
                (Type::Int32, _) => Value::Array(numbers.map(|number| Value::Int32(number.into())).collect()),
                (Type::Int64, _) => Value::Array(numbers.map(|number| Value::Int64(number.into())).collect()),
                (_, Value::Null) => Value::Null,
                (_, one) => Value::Array(vec![one]),
            },
            (_, Type::String) => Value::String(text.into_owned()),
            _ => Value::Null,
        }
    }
}

fn money(amount: i128, styles: &Styles) -> Option<Value> {
    match styles.modes.decimal {
        DecimalMode::Precise => literals::rounded(amount, styles.currency_digits, styles.money_digits).map(Value::from),
        mode @ (DecimalMode::Double | DecimalMode::String) => {
            mode.value(&Decimal::new(amount, styles.currency_digits.into()).to_string(), None)
        }
    }
}

fn hstore<T: AsRef<str>>(pairs: Vec<(T, Option<T>)>, mode: HstoreMode) -> Value {
    let pairs = pairs.into_iter();
    match mode {
        HstoreMode::Json => {
            let json = |text: Option<T>| serde_json::Value::from(text.as_ref().map(T::as_ref));
            let pairs: Vec<String> = pairs.map(|(key, value)| format!("{}:{}", json(Some(key)), json(value))).collect();
            Value::String(format!("{{{}}}", pairs.join(",")))
        }
        HstoreMode::Map => {
            let text = |text: T| Value::String(text.as_ref().to_owned());
            Value::Map(pairs.map(|(key, value)| (text(key), value.map_or(Value::Null, text))).collect())
        }
    }
}

/// Reads `[1,2.5]`.
fn vector(text: &str, number: impl Fn(&str) -> Option<Value>) -> Option<Value> {
    text.strip_prefix('[')?.strip_suffix(']')?.split(',').map(number).collect::<Option<_>>().map(Value::Array)
}

fn sparse_vector_schema() -> Schema {
    let entries = Type::Map(Schema::of(Type::Int16).into(), Schema::of(Type::Float64).into());
    let fields = vec![Field::new("dimensions", Schema::of(Type::Int16)), Field::new("vector", Schema::of(entries))];
    let doc = Some("Sparse double vector".into());
    Schema { doc, ..semantic(Type::Struct(fields), "io.debezium.data.SparseDoubleVector") }
}

/// Reads `{1:0.5,3:2}/5`.
fn sparse_vector(text: &str) -> Option<Value> {
    let (entries, dimensions) = text.strip_prefix('{')?.split_once("}/")?;
    let entry = |entry: &str| {
        let (index, number) = entry.split_once(':')?;
        Some((Value::Int16(index.parse().ok()?), Value::Float64(number.parse().ok()?)))
    };
    let entries = entries.split_terminator(',').map(entry).collect::<Option<_>>()?;
    Some(Value::Struct(vec![Value::Int16(dimensions.parse().ok()?), Value::Map(entries)]))
}
