//! How decimals, times and bytes appear in records. All schemas are required and have no default.

use super::choices::choices;
use crate::connection::hex;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE, Engine};
use ottla_connector::data::{Decimal, Field, Logical, Type};
use ottla_connector::{Schema, Value};

const DAY_MICROS: i64 = 86_400_000_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Modes {
    pub(crate) decimal: DecimalMode,
    pub(crate) time: TimeMode,
    pub(crate) binary: BinaryMode,
}

choices! { DecimalMode { Precise = "precise", Double = "double", String = "string", } }
choices! { BinaryMode { Bytes = "bytes", Base64 = "base64", Base64UrlSafe = "base64-url-safe", Hex = "hex", } }
choices! { TimeMode {
    Adaptive = "adaptive",
    AdaptiveTimeMicroseconds = "adaptive_time_microseconds",
    Connect = "connect",
    IsoString = "isostring",
    Microseconds = "microseconds",
    Nanoseconds = "nanoseconds",
} }

/// The form of a time or a timestamp.
enum Unit {
    Connect,
    Millis,
    Micros,
    Nanos,
    Text,
}

/// Returns the schema of one of Debezium's semantic types.
pub(crate) fn semantic(kind: Type, name: &str) -> Schema {
    Schema { version: Some(1), ..Schema::of(kind).named(name) }
}

impl DecimalMode {
    /// Without a scale, each value has its own.
    pub(crate) fn schema(self, precision: Option<u32>, scale: Option<i32>) -> Schema {
        match (self, scale) {
            (DecimalMode::Double, _) => Schema::of(Type::Float64),
            (DecimalMode::String, _) => Schema::of(Type::String),
            (DecimalMode::Precise, Some(scale)) => {
                let mut schema = Schema::from(Logical::Decimal(scale));
                schema
                    .parameters
                    .extend(precision.map(|digits| ("connect.decimal.precision".into(), digits.to_string())));
                schema
            }
            (DecimalMode::Precise, None) => {
                let fields = [("scale", Type::Int32), ("value", Type::Bytes)];
                let kind = Type::Struct(fields.map(|(name, kind)| Field::new(name, Schema::of(kind))).into());
                let doc = Some("Variable scaled decimal".into());
                Schema { doc, ..semantic(kind, "io.debezium.data.VariableScaleDecimal") }
            }
        }
    }

    /// Converts the text of a number. Returns None if the mode cannot express it.
    pub(crate) fn value(self, text: &str, scale: Option<i32>) -> Option<Value> {
        match self {
            DecimalMode::Double => text.parse().ok().map(Value::Float64),
            DecimalMode::String => Some(Value::String(match text {
                "NaN" => "NAN".to_owned(),
                "Infinity" => "POSITIVE_INFINITY".to_owned(),
                "-Infinity" => "NEGATIVE_INFINITY".to_owned(),
                _ => text.to_owned(),
            })),
            DecimalMode::Precise => {
                let number: Decimal = text.parse().ok()?;
                Some(match scale {
                    Some(scale) if scale == number.scale() => number.into(),
                    Some(scale) => number.with_scale(scale)?.into(),
                    None => Value::Struct(vec![Value::Int32(number.scale()), Value::Bytes(number.to_bytes())]),
                })
            }
        }
    }
}

impl BinaryMode {
    pub(crate) fn schema(self) -> Schema {
        Schema::of(if self == BinaryMode::Bytes { Type::Bytes } else { Type::String })
    }

    pub(crate) fn value(self, bytes: Vec<u8>) -> Value {
        match self {
            BinaryMode::Bytes => Value::Bytes(bytes),
            BinaryMode::Base64 => Value::String(BASE64_STANDARD.encode(bytes)),
            BinaryMode::Base64UrlSafe => Value::String(BASE64_URL_SAFE.encode(bytes)),
            BinaryMode::Hex => Value::String(hex(&bytes)),
        }
    }
}

/// In all functions, `digits` is the column's number of digits behind the point of the seconds.
impl TimeMode {
    pub(crate) fn date_schema(self) -> Schema {
        match self.unit(0) {
            Unit::Connect => Logical::Date.into(),
            Unit::Text => semantic(Type::String, "io.debezium.time.IsoDate"),
            Unit::Millis | Unit::Micros | Unit::Nanos => semantic(Type::Int32, "io.debezium.time.Date"),
        }
    }

    /// Converts days since 1970.
    pub(crate) fn date(self, days: i32) -> Value {
        match self.unit(0) {
            Unit::Connect => Value::Date(days),
            Unit::Text => Value::String(iso_date(days.into()) + "Z"),
            Unit::Millis | Unit::Micros | Unit::Nanos => Value::Int32(days),
        }
    }

    pub(crate) fn time_schema(self, digits: u8) -> Schema {
        match self.time_unit(digits) {
            Unit::Connect => Logical::Time.into(),
            Unit::Millis => semantic(Type::Int32, "io.debezium.time.Time"),
            Unit::Micros => semantic(Type::Int64, "io.debezium.time.MicroTime"),
            Unit::Nanos => semantic(Type::Int64, "io.debezium.time.NanoTime"),
            Unit::Text => semantic(Type::String, "io.debezium.time.IsoTime"),
        }
    }

    /// Converts microseconds since midnight.
    pub(crate) fn time(self, micros: i64, digits: u8) -> Value {
        match self.time_unit(digits) {
            Unit::Connect => Value::Time((micros / 1000) as i32),
            Unit::Millis => Value::Int32((micros / 1000) as i32),
            Unit::Micros => Value::Int64(micros),
            Unit::Nanos => Value::Int64(micros.saturating_mul(1000)),
            Unit::Text => Value::String(iso_time(micros)),
        }
    }

    pub(crate) fn timestamp_schema(self, digits: u8) -> Schema {
        match self.unit(digits) {
            Unit::Connect => Logical::Timestamp.into(),
            Unit::Millis => semantic(Type::Int64, "io.debezium.time.Timestamp"),
            Unit::Micros => semantic(Type::Int64, "io.debezium.time.MicroTimestamp"),
            Unit::Nanos => semantic(Type::Int64, "io.debezium.time.NanoTimestamp"),
            Unit::Text => semantic(Type::String, "io.debezium.time.IsoTimestamp"),
        }
    }

    /// Converts microseconds since 1970.
    pub(crate) fn timestamp(self, micros: i64, digits: u8) -> Value {
        match self.unit(digits) {
            Unit::Connect => Value::Timestamp(micros.div_euclid(1000)),
            Unit::Millis => Value::Int64(micros.div_euclid(1000)),
            Unit::Micros => Value::Int64(micros),
            Unit::Nanos => Value::Int64(micros.saturating_mul(1000)),
            Unit::Text => Value::String(format!("{}T{}", iso_date(micros.div_euclid(DAY_MICROS)), iso_time(micros))),
        }
    }

    fn unit(self, digits: u8) -> Unit {
        match self {
            TimeMode::Adaptive | TimeMode::AdaptiveTimeMicroseconds if digits <= 3 => Unit::Millis,
            TimeMode::Adaptive | TimeMode::AdaptiveTimeMicroseconds | TimeMode::Microseconds => Unit::Micros,
            TimeMode::Connect => Unit::Connect,
            TimeMode::IsoString => Unit::Text,
            TimeMode::Nanoseconds => Unit::Nanos,
        }
    }

    fn time_unit(self, digits: u8) -> Unit {
        if self == TimeMode::AdaptiveTimeMicroseconds { Unit::Micros } else { self.unit(digits) }
    }
}

/// Writes days since 1970 as Java does. The calendar repeats every 400 years, so any year fits into the range of jiff.
fn iso_date(days: i64) -> String {
    const CYCLE_DAYS: i64 = 146_097;
    let date = jiff::civil::date(1970, 1, 1).saturating_add(jiff::Span::new().days(days.rem_euclid(CYCLE_DAYS)));
    let year = i64::from(date.year()) + days.div_euclid(CYCLE_DAYS) * 400;
    let sign = match year {
        ..0 => "-",
        10_000.. => "+",
        _ => "",
    };
    format!("{sign}{:04}-{:02}-{:02}", year.abs(), date.month(), date.day())
}

/// Writes the time of day in UTC, without zeros at the end of the fraction.
fn iso_time(micros: i64) -> String {
    let (seconds, fraction) = (micros.rem_euclid(DAY_MICROS) / 1_000_000, micros.rem_euclid(1_000_000));
    let fraction = format!(".{fraction:06}");
    let fraction = fraction.trim_end_matches(['0', '.']);
    format!("{:02}:{:02}:{:02}{fraction}Z", seconds / 3600, seconds / 60 % 60, seconds % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn iso_strings_are_javas() {
        let text = |micros| TimeMode::IsoString.timestamp(micros, 6).as_str().unwrap().to_owned();
        assert_eq!(text(1_529_507_596_945_100), "2018-06-20T15:13:16.9451Z");
        assert_eq!(text(-10_000_000), "1969-12-31T23:59:50Z");
        assert_eq!(text(253_402_300_800_000_000), "+10000-01-01T00:00:00Z");
        assert_eq!(TimeMode::IsoString.date(-719_529), Value::String("-0001-12-31Z".into()));
    }

    #[test]
    fn adaptive_units_follow_the_digits_of_the_column() {
        assert_eq!(TimeMode::Adaptive.timestamp(-1, 3), Value::Int64(-1));
        assert_eq!(TimeMode::Adaptive.time(1_500_000, 3), Value::Int32(1500));
        assert_eq!(TimeMode::AdaptiveTimeMicroseconds.time(1_500_000, 3), Value::Int64(1_500_000));
    }

    #[test]
    fn special_numbers_need_a_mode_that_has_them() {
        assert_eq!(DecimalMode::Precise.value("NaN", Some(2)), None);
        assert_eq!(DecimalMode::Precise.value("1.5", Some(2)), Some(Decimal::new(150, 2).into()));
        assert_eq!(DecimalMode::Double.value("-Infinity", None), Some(Value::Float64(f64::NEG_INFINITY)));
        assert_eq!(DecimalMode::String.value("NaN", None), Some(Value::String("NAN".into())));
    }
}
