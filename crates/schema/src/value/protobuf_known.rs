//! The well-known types of Protobuf that have a JSON form of their own. Both directions go through the plain form of
//! a message, an object of its fields.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

const PACKAGE: &str = "google.protobuf.";
const WRAPPERS: [&str; 9] = [
    "DoubleValue",
    "FloatValue",
    "Int64Value",
    "UInt64Value",
    "Int32Value",
    "UInt32Value",
    "BoolValue",
    "StringValue",
    "BytesValue",
];

/// Returns the only field of a type that JSON shows as that field's value.
fn only_field(name: &str) -> Option<&'static str> {
    match name {
        "Struct" => Some("fields"),
        "ListValue" => Some("values"),
        _ => WRAPPERS.contains(&name).then_some("value"),
    }
}

/// Returns the plain form of `value`, or None if the message has no other form or `value` is not of that form.
pub(super) fn to_plain(message: &str, value: &Value) -> Option<Value> {
    let name = message.strip_prefix(PACKAGE)?;
    Some(match name {
        "Timestamp" => {
            let nanos = value.as_str()?.parse::<Timestamp>().ok()?.as_nanosecond();
            json!({"seconds": nanos.div_euclid(1_000_000_000) as i64, "nanos": nanos.rem_euclid(1_000_000_000) as i32})
        }
        "Duration" => {
            let seconds = value.as_str()?.strip_suffix('s')?;
            let (sign, digits) = seconds.strip_prefix('-').map_or(("", seconds), |digits| ("-", digits));
            let time: SignedDuration = format!("{sign}PT{digits}S").parse().ok()?;
            json!({"seconds": time.as_secs(), "nanos": time.subsec_nanos()})
        }
        "FieldMask" => {
            let paths = value.as_str()?.split(',').filter(|path| !path.is_empty());
            json!({"paths": paths.map(snake_case).collect::<Vec<_>>()})
        }
        "Value" => match value {
            Value::Null => json!({"nullValue": 0}),
            Value::Bool(_) => json!({"boolValue": value}),
            Value::Number(_) => json!({"numberValue": value}),
            Value::String(_) => json!({"stringValue": value}),
            Value::Array(_) => json!({"listValue": value}),
            Value::Object(_) => json!({"structValue": value}),
        },
        _ => json!({only_field(name)?: value}),
    })
}

/// Returns the JSON form of a message, or None if that is the plain form.
pub(super) fn from_plain(message: &str, plain: &mut Value) -> Option<Value> {
    let name = message.strip_prefix(PACKAGE)?;
    let time =
        || Some((plain["seconds"].as_str()?.parse::<i64>().ok()?, i32::try_from(plain["nanos"].as_i64()?).ok()?));
    Some(match name {
        "Timestamp" => {
            let (seconds, nanos) = time()?;
            let whole = Timestamp::from_second(seconds).ok()?.to_string();
            format!("{}{}Z", whole.trim_end_matches('Z'), fraction(nanos)).into()
        }
        "Duration" => {
            let (seconds, nanos) = time()?;
            let sign = if seconds < 0 || nanos < 0 { "-" } else { "" };
            format!("{sign}{}{}s", seconds.unsigned_abs(), fraction(nanos)).into()
        }
        "FieldMask" => {
            let paths = plain["paths"].as_array()?.iter().filter_map(Value::as_str);
            paths.map(camel_case).collect::<Vec<_>>().join(",").into()
        }
        "Value" => {
            let set = plain.as_object_mut()?.iter_mut().find(|(field, _)| *field != "nullValue");
            set.map_or(Value::Null, |(_, value)| value.take())
        }
        _ => plain.get_mut(only_field(name)?)?.take(),
    })
}

/// Returns 0, 3, 6 or 9 digits behind a point.
fn fraction(nanos: i32) -> String {
    format!(".{:09}", nanos.unsigned_abs()).trim_end_matches("000").trim_end_matches('.').to_owned()
}

fn snake_case(path: &str) -> String {
    let letters =
        path.chars().flat_map(|char| [char.is_ascii_uppercase().then_some('_'), Some(char.to_ascii_lowercase())]);
    letters.flatten().collect()
}

fn camel_case(path: &str) -> String {
    let mut words = path.split('_');
    let mut camel = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        camel.extend(letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters));
    }
    camel
}
