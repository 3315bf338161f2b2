//! The format KAFKA: one value as Kafka's own serializers write it.

use super::connect::of_integer;
use crate::types::{Computed, SqlType, bad};
use ottla_connector::Value;

#[inline]
pub(super) fn read(bytes: &[u8], to: &SqlType) -> Computed<Value> {
    let value = match to {
        _ if to.is_text() => str::from_utf8(bytes).ok().map(|text| Value::String(text.to_owned())),
        SqlType::Bytes => Some(Value::Bytes(bytes.to_vec())),
        SqlType::Double => bytes.try_into().ok().map(|bytes| Value::Float64(f64::from_be_bytes(bytes))),
        SqlType::BigInt | SqlType::Timestamp => {
            bytes.try_into().ok().and_then(|it| of_integer(i64::from_be_bytes(it), to))
        }
        _ => bytes.try_into().ok().and_then(|bytes| of_integer(i32::from_be_bytes(bytes).into(), to)),
    };
    value.ok_or_else(|| {
        bad(format!(
            "its {} bytes are no {to} of the format KAFKA, which has binary numbers; digits need the format JSON",
            bytes.len()
        ))
    })
}

pub(super) fn write(value: &Value, out: &mut Vec<u8>) -> Computed<()> {
    match value {
        Value::String(text) => out.extend_from_slice(text.as_bytes()),
        Value::Bytes(bytes) => out.extend_from_slice(bytes),
        Value::Float64(number) => out.extend_from_slice(&number.to_be_bytes()),
        Value::Int64(number) | Value::Timestamp(number) => out.extend_from_slice(&number.to_be_bytes()),
        Value::Int32(number) | Value::Date(number) | Value::Time(number) => {
            out.extend_from_slice(&number.to_be_bytes())
        }
        other => return Err(bad(format!("the format KAFKA cannot hold a {}", other.type_name()))),
    }
    Ok(())
}
