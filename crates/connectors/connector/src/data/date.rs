//! Dates, times and timestamps as instants and as texts.

use super::{Logical, Value};
use ottla_java::date::DateFormat;
use std::sync::LazyLock;

const DAY_MS: i64 = 86_400_000;

pub(super) static JAVA: LazyLock<DateFormat> = LazyLock::new(|| fixed("EEE MMM dd HH:mm:ss zzz yyyy"));
pub(super) static ISO_DATE: LazyLock<DateFormat> = LazyLock::new(|| fixed("yyyy-MM-dd"));
pub(super) static ISO_TIME: LazyLock<DateFormat> = LazyLock::new(|| fixed("HH:mm:ss.SSS'Z'"));
pub(super) static ISO_TIMESTAMP: LazyLock<DateFormat> = LazyLock::new(|| fixed("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'"));

fn fixed(pattern: &str) -> DateFormat {
    DateFormat::new(pattern).expect("the built-in patterns are valid")
}

/// Returns the ms since 1970 of a date, a time or a timestamp.
pub fn instant(value: &Value) -> Option<i64> {
    match *value {
        Value::Date(days) => Some(i64::from(days) * DAY_MS),
        Value::Time(ms) => Some(ms.into()),
        Value::Timestamp(ms) => Some(ms),
        _ => None,
    }
}

/// Returns the date, the time or the timestamp of an instant.
pub fn at(ms: i64, logical: Logical) -> Option<Value> {
    match logical {
        Logical::Date => ms.div_euclid(DAY_MS).try_into().ok().map(Value::Date),
        Logical::Time => ms.rem_euclid(DAY_MS).try_into().ok().map(Value::Time),
        Logical::Timestamp => Some(Value::Timestamp(ms)),
        Logical::Decimal(_) => None,
    }
}

/// Formats a date, a time or a timestamp. One beyond the calendar is shown as its ms since 1970.
pub(super) fn show(format: &DateFormat, value: &Value) -> String {
    let ms = instant(value).unwrap_or_default();
    format.format(ms).unwrap_or_else(|| ms.to_string())
}
