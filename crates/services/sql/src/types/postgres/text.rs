//! Values as PostgreSQL writes them, with `DateStyle=ISO` and in UTC.

use super::table::{PgKind, PgType};
use crate::types::{SqlType, parse_as, time};
use data_encoding::HEXLOWER;
use ottla_connector::Value;
use ottla_connector::data::json::split::{items, members};
use std::borrow::Cow;
use std::collections::BTreeMap;

const SECOND: i128 = 1_000_000;
pub(super) const DAY: i128 = 86_400 * SECOND;
/// Deeper JSON keeps its spelling.
const JSON_DEPTH_MAX: usize = 64;

/// Returns the text of a value that is not null.
pub(crate) fn text_of<'a>(value: &'a Value, of: &SqlType, pg: PgType) -> Cow<'a, str> {
    let micros = || time::micros(value).unwrap_or(0);
    Cow::Owned(match (value, of, pg.row.kind) {
        (Value::Array(all), SqlType::Array(of), _) if pg.is_array => {
            format!("{{{}}}", Vec::from_iter(all.iter().map(|item| array_item(item, of, pg.item()))).join(","))
        }
        (.., PgKind::Jsonb) => {
            jsonb_text(&of.json_with(value, &|of, text| matches!(of, SqlType::Json { .. }).then(|| text.to_owned())))
        }
        (Value::String(text), ..) => return text.into(),
        (Value::Boolean(flag), ..) => return if *flag { "t" } else { "f" }.into(),
        (Value::Float64(number), ..) => float_text(*number),
        (Value::Bytes(bytes), ..) => format!("\\x{}", HEXLOWER.encode(bytes)),
        (.., PgKind::Time) => clock_text(micros()),
        (.., PgKind::Timestamp) => timestamp_text(micros()),
        (.., PgKind::Timestamptz) => timestamp_text(micros()) + "+00",
        (.., PgKind::Interval) => interval_text(time::interval_parts(value)),
        _ => of.text(value),
    })
}

/// Returns a value as `to_jsonb` converts it.
pub(crate) fn jsonb_of(value: &Value, of: &SqlType) -> String {
    let pg = PgType::of(of);
    let text = || text_of(value, of, pg).into_owned();
    let quoted = |text: String| serde_json::Value::from(text).to_string();
    match (value, of, pg.row.kind) {
        (Value::Null, ..) => "null".to_owned(),
        (Value::Array(all), SqlType::Array(of), _) => {
            format!("[{}]", Vec::from_iter(all.iter().map(|item| jsonb_of(item, of))).join(", "))
        }
        (Value::Boolean(flag), ..) => flag.to_string(),
        (Value::Float64(number), ..) if number.is_finite() => number.to_string(),
        (.., PgKind::Jsonb | PgKind::Int4 | PgKind::Int8 | PgKind::Numeric) => text(),
        (.., PgKind::Timestamp) => quoted(text().replace(' ', "T")),
        (.., PgKind::Timestamptz) => quoted(text().replace(' ', "T") + ":00"),
        _ => quoted(text()),
    }
}

/// Returns a text that has the nearest microsecond of a time once its further digits are cut off.
pub(crate) fn rounded_time(text: &str) -> Cow<'_, str> {
    let behind = text.split_once('.').map_or("", |(_, behind)| behind);
    let digits = behind.split(|letter: char| !letter.is_ascii_digit()).next().unwrap_or_default();
    // PostgreSQL rounds the fraction as a double.
    let rounds_up = || {
        let exact = format!("0.{digits}").parse::<f64>().ok()?;
        Some((exact * 1e6).round_ties_even() > digits[..6].parse::<f64>().ok()?)
    };
    if digits.len() <= 6 || rounds_up() != Some(true) {
        return text.into();
    }
    let next = |of: SqlType| Some(time::micros(&parse_as(text, &of).ok()?)? + 1);
    let rounded = next(SqlType::Instant).map(timestamp_text).or_else(|| next(SqlType::MicroTime).map(clock_text));
    rounded.map_or(text.into(), Cow::Owned)
}

fn array_item(value: &Value, of: &SqlType, pg: PgType) -> String {
    if *value == Value::Null {
        return "NULL".to_owned();
    }
    let text = text_of(value, of, pg);
    let is_special = |letter: char| "{},\"\\".contains(letter) || letter.is_ascii_whitespace();
    if text.is_empty() || text.eq_ignore_ascii_case("NULL") || text.contains(is_special) {
        quoted_item(&text)
    } else {
        text.into()
    }
}

pub(super) fn quoted_item(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

pub(super) fn float_text(number: f64) -> String {
    let scientific = format!("{number:e}");
    match scientific.split_once('e').and_then(|(digits, exponent)| Some((digits, exponent.parse::<i32>().ok()?))) {
        Some((_, -4..15)) => number.to_string(),
        Some((digits, exponent)) => format!("{digits}e{exponent:+03}"),
        None => scientific.replace("inf", "Infinity"),
    }
}

pub(super) fn clock_text(micros: i128) -> String {
    let seconds = micros / SECOND;
    let fraction = format!(".{:06}", micros % SECOND);
    format!(
        "{:02}:{:02}:{:02}{}",
        seconds / 3600,
        seconds / 60 % 60,
        seconds % 60,
        fraction.trim_end_matches(['0']).trim_end_matches('.')
    )
}

pub(super) fn timestamp_text(micros: i128) -> String {
    let days = i32::try_from(micros.div_euclid(DAY)).unwrap_or(i32::MAX);
    format!("{} {}", time::date_text(days), clock_text(micros.rem_euclid(DAY)))
}

fn interval_text((months, micros): (i64, i128)) -> String {
    let mut parts = Vec::new();
    let mut sign = "";
    for (count, unit) in [(i128::from(months / 12), "year"), ((months % 12).into(), "mon"), (micros / DAY, "day")] {
        if count != 0 {
            parts.push(format!(
                "{}{count} {unit}{}",
                if count > 0 { sign } else { "" },
                if count == 1 { "" } else { "s" }
            ));
            sign = if count < 0 { "+" } else { "" };
        }
    }
    if micros % DAY != 0 || parts.is_empty() {
        parts.push(format!("{}{}", if micros < 0 { "-" } else { sign }, clock_text((micros % DAY).abs())));
    }
    parts.join(" ")
}

/// Returns JSON as `jsonb` shows it: with spaces, without needless escapes, and with the shorter names first.
pub(crate) fn jsonb_text(json: &str) -> String {
    normalized(json.trim(), 0)
}

fn normalized(json: &str, depth: usize) -> String {
    if depth < JSON_DEPTH_MAX
        && let Some(all) = members(json)
    {
        let sorted = BTreeMap::from_iter(all.into_iter().map(|(name, value)| ((name.len(), name), value)));
        let member = |((_, name), value): ((usize, Cow<'_, str>), &str)| {
            format!("{}: {}", serde_json::Value::from(name), normalized(value, depth + 1))
        };
        return format!("{{{}}}", Vec::from_iter(sorted.into_iter().map(member)).join(", "));
    }
    match items(json).filter(|_| depth < JSON_DEPTH_MAX) {
        Some(all) => {
            format!("[{}]", Vec::from_iter(all.into_iter().map(|item| normalized(item, depth + 1))).join(", "))
        }
        None if json.contains('\\')
            && let Ok(text) = serde_json::from_str::<String>(json) =>
        {
            serde_json::Value::from(text).to_string()
        }
        None => json.to_owned(),
    }
}
