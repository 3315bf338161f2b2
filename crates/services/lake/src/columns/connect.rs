//! Reads the values of Connect into a tape, with the meaning that Debezium's schema names give them.

use super::conform::is_open;
use super::convert::{instant, unscaled};
use super::tape::{DEPTH_MAX, Item, Tape};
use crate::format::fields::{DIGITS_MAX, Primitive};
use ottla_connector::convert::{MICRO_INSTANT, NANO_INSTANT};
use ottla_connector::data::{Data, Decimal, Logical, Schema, Type, Value};

/// The most values of a sample. A schema that reuses its types can describe billions.
const SAMPLE_VALUES_MAX: usize = 10_000;
/// The member of a struct whose type has no fields. Parquet has no empty groups, and such a value differs from null.
const PRESENT: &[u8] = b"_present";
/// From this number on, a time in milliseconds stands for infinity, as it does for PostgreSQL's driver.
const INFINITE_MS: u64 = 9_223_372_036_825_200_000;

/// What the name of a schema says about its values.
#[derive(Clone, Copy)]
enum Meaning {
    Plain,
    /// A number that becomes this type when it is multiplied and divided.
    Scaled {
        primitive: Primitive,
        times: i64,
        by: i64,
    },
    ZonedTimestamp,
    Uuid,
    VariableDecimal,
}

impl Tape {
    /// Adds a value, and returns its index.
    pub(crate) fn add_data(&mut self, data: &Data) -> usize {
        let at = self.nodes.len();
        self.add_value(b"", data.schema.as_deref(), &data.value, 0);
        at
    }

    /// Adds a value of a schema in which nothing is null or empty, so that each field gets its column.
    pub(crate) fn add_sample(&mut self, schema: &Schema) -> usize {
        let at = self.nodes.len();
        let mut values_left = SAMPLE_VALUES_MAX;
        self.add_value(b"", Some(schema), &sample(schema, &mut Vec::new(), &mut values_left), 0);
        at
    }

    fn add_value(&mut self, name: &[u8], schema: Option<&Schema>, value: &Value, depth: usize) {
        let item = match (schema.map_or(Meaning::Plain, meaning), value) {
            (Meaning::Scaled { primitive, times, by }, _) => {
                let scaled = value.as_i64().and_then(|number| multiplied(number, times));
                scaled.map(|number| Item::Whole(primitive, number.div_euclid(by)))
            }
            (Meaning::ZonedTimestamp, Value::String(text)) => {
                instant(text).map(|micros| Item::Whole(Primitive::TimestampTz, micros))
            }
            (Meaning::Uuid, Value::String(text)) => {
                uuid(text).map(|bytes| Item::Bytes(Primitive::Uuid, self.keep(&bytes)))
            }
            (Meaning::VariableDecimal, Value::Struct(parts)) => {
                variable_decimal(parts).map(|number| self.digits(&number))
            }
            _ => None,
        };
        let item = item.unwrap_or_else(|| self.plain(schema, value, depth));
        let at = self.add(name, item);
        if matches!(item, Item::Struct | Item::List | Item::Map) {
            self.add_parts(item, schema, value, depth + 1);
            self.close(at);
        }
    }

    fn plain(&mut self, schema: Option<&Schema>, value: &Value, depth: usize) -> Item {
        match value {
            Value::Null => Item::Null,
            Value::Boolean(flag) => Item::Whole(Primitive::Boolean, (*flag).into()),
            Value::Int8(_) | Value::Int16(_) | Value::Int32(_) => {
                Item::Whole(Primitive::Int, value.as_i64().unwrap_or(0))
            }
            Value::Int64(number) if schema.is_none() => Item::Integer(*number),
            Value::Int64(number) => Item::Whole(Primitive::Long, *number),
            Value::Float32(real) => Item::Real(Primitive::Float, (*real).into()),
            Value::Float64(real) => Item::Real(Primitive::Double, *real),
            Value::String(text) => Item::Bytes(Primitive::String, self.keep(text.as_bytes())),
            Value::Bytes(bytes) => Item::Bytes(Primitive::Binary, self.keep(bytes)),
            Value::Decimal(number) => self.decimal(schema, number),
            Value::Date(days) => Item::Whole(Primitive::Date, (*days).into()),
            Value::Time(millis) => Item::Whole(Primitive::Long, i64::from(*millis) * 1000),
            Value::Timestamp(millis) => match multiplied(*millis, 1000) {
                Some(micros) => Item::Whole(Primitive::TimestampTz, micros),
                None => Item::Whole(Primitive::Long, *millis),
            },
            Value::Array(_) | Value::Map(_) | Value::Struct(_) if depth > DEPTH_MAX => {
                let data = Data { schema: schema.map(|schema| schema.clone().into()), value: value.clone() };
                let text = data.json().unwrap_or_else(|_| serde_json::Value::from(data.to_string()).to_string());
                Item::Raw(self.keep(text.as_bytes()))
            }
            Value::Array(_) => Item::List,
            Value::Struct(_) => Item::Struct,
            Value::Map(entries) => match schema.and_then(Schema::keys).map(|keys| &keys.kind) {
                None if entries.iter().all(|(key, _)| key.as_str().is_some()) => Item::Struct,
                None | Some(Type::Struct(_) | Type::Array(_) | Type::Map(..)) => Item::List,
                Some(_) => Item::Map,
            },
        }
    }

    /// Adds the parts of a value. A map whose keys have parts is a list of keys and values.
    fn add_parts(&mut self, item: Item, schema: Option<&Schema>, value: &Value, depth: usize) {
        let items = schema.and_then(Schema::items).map(|items| &**items);
        match value {
            Value::Array(values) => values.iter().for_each(|value| self.add_value(b"", items, value, depth)),
            Value::Struct(values) if values.is_empty() => _ = self.add(PRESENT, Item::Whole(Primitive::Boolean, 1)),
            Value::Struct(values) => {
                for (field, value) in schema.map_or(&[][..], Schema::fields).iter().zip(values) {
                    self.add_value(field.name.as_bytes(), Some(&field.schema), value, depth);
                }
            }
            Value::Map(entries) if matches!(item, Item::Struct) => {
                for (key, value) in entries {
                    self.add_value(key.as_str().unwrap_or_default().as_bytes(), items, value, depth);
                }
            }
            Value::Map(entries) => {
                for (key, value) in entries {
                    let entry = matches!(item, Item::List).then(|| self.add(b"", Item::Struct));
                    self.add_value(b"key", schema.and_then(Schema::keys), key, depth);
                    self.add_value(b"value", items, value, depth);
                    entry.into_iter().for_each(|entry| self.close(entry));
                }
            }
            _ => {}
        }
    }

    fn digits(&mut self, number: &Decimal) -> Item {
        Item::Digits(self.keep(number.to_string().as_bytes()))
    }

    fn decimal(&mut self, schema: Option<&Schema>, number: &Decimal) -> Item {
        let fixed = || {
            let Logical::Decimal(scale) = schema?.logical()? else { return None };
            let declared = schema?.parameters.iter().find(|(name, _)| name == "connect.decimal.precision");
            let declared = declared.map_or(Some(DIGITS_MAX), |(_, digits)| digits.parse().ok())?;
            let wide = unscaled(number, scale)?;
            let digits = wide.unsigned_abs().checked_ilog10().unwrap_or(0) as u8 + 1;
            let scale = u8::try_from(scale).ok()?;
            let precision = Some(declared.max(digits).max(scale)).filter(|digits| *digits <= DIGITS_MAX)?;
            Some((Primitive::Decimal { precision, scale }, wide.to_be_bytes()))
        };
        match fixed() {
            Some((primitive, bytes)) => Item::Bytes(primitive, self.keep(&bytes)),
            None => self.digits(number),
        }
    }
}

fn meaning(schema: &Schema) -> Meaning {
    let scaled = |primitive, times, by| Meaning::Scaled { primitive, times, by };
    let name = schema.name.as_deref();
    match (name.and_then(|name| name.strip_prefix("io.debezium.")), &schema.kind) {
        _ if name == Some(MICRO_INSTANT) => scaled(Primitive::TimestampTz, 1, 1),
        _ if name == Some(NANO_INSTANT) => scaled(Primitive::TimestampTz, 1, 1000),
        (Some("time.Date"), Type::Int32) => scaled(Primitive::Date, 1, 1),
        (Some("time.Timestamp"), _) => scaled(Primitive::Timestamp, 1000, 1),
        (Some("time.MicroTimestamp"), _) => scaled(Primitive::Timestamp, 1, 1),
        (Some("time.NanoTimestamp"), _) => scaled(Primitive::Timestamp, 1, 1000),
        (Some("time.Time"), _) => scaled(Primitive::Long, 1000, 1),
        (Some("time.NanoTime" | "time.NanoDuration"), _) => scaled(Primitive::Long, 1, 1000),
        (Some("time.ZonedTimestamp"), _) => Meaning::ZonedTimestamp,
        (Some("data.Uuid"), _) => Meaning::Uuid,
        (Some("data.VariableScaleDecimal"), _) => Meaning::VariableDecimal,
        _ => Meaning::Plain,
    }
}

fn multiplied(time: i64, factor: i64) -> Option<i64> {
    time.checked_mul(factor).or_else(|| (time.unsigned_abs() >= INFINITE_MS).then_some(time.signum() * i64::MAX))
}

fn uuid(text: &str) -> Option<[u8; 16]> {
    let digits = Some(text.replace('-', "")).filter(|digits| digits.len() == 32 && !digits.starts_with('+'))?;
    u128::from_str_radix(&digits, 16).ok().map(u128::to_be_bytes)
}

fn variable_decimal(parts: &[Value]) -> Option<Decimal> {
    let [Value::Int32(scale), Value::Bytes(bytes)] = parts else { return None };
    Decimal::from_bytes(bytes, *scale).ok()
}

/// `open` has the schemas around this one.
fn sample<'a>(schema: &'a Schema, open: &mut Vec<&'a Schema>, values_left: &mut usize) -> Value {
    // The converter ends a recursive message with a struct that has no fields.
    let ends_recursion =
        schema.fields().is_empty() && schema.name.is_some() && open.iter().any(|outer| outer.name == schema.name);
    if open.len() > DEPTH_MAX || *values_left == 0 || ends_recursion || is_open(schema) {
        return Value::Null;
    }
    *values_left -= 1;
    open.push(schema);
    let mut part = |schema: &'a Schema| sample(schema, open, values_left);
    let value = match (schema.logical(), &schema.kind) {
        (Some(Logical::Decimal(scale)), _) => Decimal::new(0, scale).into(),
        (Some(Logical::Date), _) => Value::Date(0),
        (Some(Logical::Time), _) => Value::Time(0),
        (Some(Logical::Timestamp), _) => Value::Timestamp(0),
        (None, Type::Boolean) => Value::Boolean(false),
        (None, Type::Int8 | Type::Int16 | Type::Int32) => Value::Int32(0),
        (None, Type::Int64) => Value::Int64(0),
        (None, Type::Float32) => Value::Float32(0.0),
        (None, Type::Float64) => Value::Float64(0.0),
        (None, Type::Bytes) => Value::Bytes(vec![0]),
        (None, Type::String) if matches!(meaning(schema), Meaning::Uuid) => Value::String("0".repeat(32)),
        (None, Type::String) => Value::String("1970-01-01T00:00:00Z".to_owned()),
        (None, Type::Array(items)) => Value::Array(vec![part(items)]),
        (None, Type::Map(keys, values)) => Value::Map(vec![(part(keys), part(values))]),
        (None, Type::Struct(fields)) => Value::Struct(fields.iter().map(|field| part(&field.schema)).collect()),
    };
    open.pop();
    value
}
