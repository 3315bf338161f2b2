//! `CAST`, and the same conversions where an expression needs a wider type.

use super::decimal::{self, Rounding};
use super::{Computed, SqlType, as_double, bad, time};
use crate::syntax::read_interval;
use ottla_connector::Value;
use ottla_connector::data::{Decimal, Logical, date};

pub(super) const NUMBER_MISFIT: &str = "the number does not fit";
pub(super) const TEXT_MISFIT: &str = "the text is no";

pub(crate) fn can_cast(from: &SqlType, to: &SqlType) -> bool {
    use SqlType::{Array, Bytes, Date, Map, Null, String, Struct, Time, Timestamp};
    match (&from.declarable(), &to.declarable()) {
        (from, to) if from == to || from.is_number() && to.is_number() => true,
        (Null, _) | (Timestamp, Date | Time) | (Date, Timestamp) => true,
        (SqlType::Boolean, SqlType::Integer | SqlType::BigInt) => true,
        (Bytes, _) | (_, Bytes | Null) => false,
        (_, String) => true,
        (String, _) => !to.is_nested(),
        (Array(from), Array(to)) => can_cast(from, to),
        (Map(keys, values), Map(to_keys, to_values)) => can_cast(keys, to_keys) && can_cast(values, to_values),
        (Struct(from), Struct(to)) => {
            to.iter().all(|(name, of)| field_named(from, name, to).is_none_or(|at| can_cast(&from[at].1, of)))
        }
        _ => false,
    }
}

/// Converts a value between two types for which [`can_cast`] holds. Structs are converted by the names of their fields.
pub(crate) fn cast(value: &Value, from: &SqlType, to: &SqlType) -> Computed<Value> {
    Ok(match (value, from, to) {
        _ if from == to || *value == Value::Null => value.clone(),
        _ if to.is_text() => Value::String(from.text(value)),
        (Value::String(text), ..) => parse_as(text, to)?,
        (Value::Array(items), SqlType::Array(from), SqlType::Array(to)) => {
            Value::Array(items.iter().map(|item| cast(item, from, to)).collect::<Computed<_>>()?)
        }
        (Value::Map(entries), SqlType::Map(keys, values), SqlType::Map(to_keys, to_values)) => {
            let entry = |(key, value): &(_, _)| Ok((cast(key, keys, to_keys)?, cast(value, values, to_values)?));
            Value::Map(entries.iter().map(entry).collect::<Computed<_>>()?)
        }
        (Value::Struct(values), SqlType::Struct(from), SqlType::Struct(to)) => {
            let field = |(name, of): &(String, _)| {
                field_named(from, name, to).map_or(Ok(Value::Null), |at| cast(&values[at], &from[at].1, of))
            };
            Value::Struct(to.iter().map(field).collect::<Computed<_>>()?)
        }
        (_, SqlType::CalendarInterval, _) => {
            time::of_micros(time::interval_length(value), to).ok_or_else(|| bad("the interval is too long"))?
        }
        (_, _, SqlType::CalendarInterval) => Value::Struct(vec![Value::Int32(0), value.clone()]),
        (Value::Decimal(_), _, SqlType::Interval) => with_micros(value, to)?,
        _ if to.is_timestamp() || to.is_time_of_day() => with_micros(value, to)?,
        (Value::Boolean(flag), ..) => number_as(&Value::Int32((*flag).into()), to)?,
        (_, _, SqlType::Date) => date_of(value)?,
        _ => number_as(value, to)?,
    })
}

/// Reads a text as a value of a type that is not nested. An error does not show the text, which may be private.
pub(crate) fn parse_as(text: &str, to: &SqlType) -> Computed<Value> {
    let trimmed = text.trim();
    let begins = |word: &str| !trimmed.is_empty() && word.starts_with(&trimmed.to_lowercase());
    let parsed = match to {
        SqlType::String | SqlType::TimeText | SqlType::Json { .. } | SqlType::JsonOrText { .. } => {
            Some(Value::String(text.to_owned()))
        }
        SqlType::Boolean if begins("true") || begins("yes") => Some(Value::Boolean(true)),
        SqlType::Boolean => (begins("false") || begins("no")).then_some(Value::Boolean(false)),
        SqlType::Integer => trimmed.parse().ok().map(Value::Int32),
        SqlType::BigInt => trimmed.parse().ok().map(Value::Int64),
        SqlType::Double => trimmed.parse().ok().map(Value::Float64),
        SqlType::Decimal { precision, scale } => {
            trimmed.parse::<Decimal>().ok().map(|it| decimal::fit(&it, *precision, *scale)).transpose()?
        }
        SqlType::Numeric | SqlType::InferredInteger => {
            trimmed.parse().ok().map(|it| decimal::shortest(&it)).transpose()?
        }
        SqlType::Date => time::parse_date(trimmed).map(Value::Date),
        SqlType::Time | SqlType::MicroTime | SqlType::CutTime | SqlType::FractionalTime => {
            time::parse_time(trimmed).and_then(|micros| time::of_micros(micros, to))
        }
        SqlType::Timestamp
        | SqlType::Instant
        | SqlType::LocalTimestamp
        | SqlType::CutTimestamp
        | SqlType::FractionalTimestamp => time::parse_micros(trimmed).and_then(|micros| time::of_micros(micros, to)),
        SqlType::Interval => read_interval(trimmed).filter(|it| it.months == 0).map(|it| Value::Int64(it.ms)),
        SqlType::Null
        | SqlType::CalendarInterval
        | SqlType::Bytes
        | SqlType::Array(_)
        | SqlType::Map(..)
        | SqlType::Struct(_) => None,
    };
    parsed.ok_or_else(|| bad(format!("{TEXT_MISFIT} {to}")))
}

/// A field in another case counts if the struct has none in this case, and if no field of the target has its own spelling.
fn field_named(fields: &[(String, SqlType)], name: &str, target: &[(String, SqlType)]) -> Option<usize> {
    let is_free = |own: &str| own.eq_ignore_ascii_case(name) && target.iter().all(|(other, _)| other != own);
    fields.iter().position(|(own, _)| own == name).or_else(|| fields.iter().position(|(own, _)| is_free(own)))
}

fn date_of(value: &Value) -> Computed<Value> {
    time::whole_ms(value)
        .and_then(|ms| date::at(ms, Logical::Date))
        .ok_or_else(|| bad("the time is outside of the calendar"))
}

fn with_micros(value: &Value, to: &SqlType) -> Computed<Value> {
    time::micros(value).and_then(|it| time::of_micros(it, to)).ok_or_else(|| bad(format!("{NUMBER_MISFIT} {to}")))
}

fn number_as(value: &Value, to: &SqlType) -> Computed<Value> {
    let misfit = || bad(format!("{NUMBER_MISFIT} {to}"));
    let exact = || decimal::of_value(value).ok_or_else(misfit);
    let whole = || match value.as_i64() {
        Some(number) => Ok(number),
        None => i64::try_from(decimal::rescale(&exact()?, 0, Rounding::TowardZero)?.unscaled()).map_err(|_| misfit()),
    };
    match to {
        SqlType::Integer => i32::try_from(whole()?).map(Value::Int32).map_err(|_| misfit()),
        SqlType::BigInt | SqlType::Interval => whole().map(Value::Int64),
        SqlType::Decimal { precision, scale } => decimal::fit(&exact()?, *precision, *scale),
        _ if to.has_any_scale() => {
            value.as_i64().map_or_else(|| decimal::shortest(&exact()?), |it| Ok(Value::Int64(it)))
        }
        _ => as_double(value).map(Value::Float64).ok_or_else(misfit),
    }
}
