//! The order and the equality of values, also of numbers and times with different types.

use super::time::{micros, sortable_time};
use super::{TimeRules, as_double, decimal};
use ottla_connector::Value;
use ottla_connector::data::date::instant;
use std::cmp::Ordering;

/// Orders two values that can be compared. Null comes first, NaN comes last, and the order of a map's entries means nothing.
pub(crate) fn compare(left: &Value, right: &Value) -> Ordering {
    match (left, right) {
        (Value::Null, _) | (_, Value::Null) => matches!(right, Value::Null).cmp(&matches!(left, Value::Null)),
        (Value::String(left), Value::String(right)) => left.cmp(right),
        (Value::Int64(left), Value::Int64(right)) | (Value::Timestamp(left), Value::Timestamp(right)) => {
            left.cmp(right)
        }
        (Value::Int64(left), Value::Int32(right)) => left.cmp(&i64::from(*right)),
        (Value::Bytes(left), Value::Bytes(right)) => left.cmp(right),
        (Value::Boolean(left), Value::Boolean(right)) => left.cmp(right),
        (Value::Array(left), Value::Array(right)) | (Value::Struct(left), Value::Struct(right)) => {
            compare_rows(left, right)
        }
        (Value::Map(left), Value::Map(right)) => compare_rows(&sorted(left), &sorted(right)),
        (Value::Float64(_), _) | (_, Value::Float64(_)) => {
            let [left, right] = [left, right].map(|number| as_double(number).unwrap_or(f64::NAN));
            left.partial_cmp(&right).unwrap_or_else(|| left.is_nan().cmp(&right.is_nan()))
        }
        (Value::Decimal(_), Value::Date(_)) | (Value::Date(_), Value::Decimal(_)) => micros(left).cmp(&micros(right)),
        (Value::Decimal(_), _) | (_, Value::Decimal(_)) => decimal::compare(left, right),
        _ => instant(left).or(left.as_i64()).cmp(&instant(right).or(right.as_i64())),
    }
}

pub(crate) fn compare_rows(left: &[Value], right: &[Value]) -> Ordering {
    let first_difference = left.iter().zip(right).map(|(left, right)| compare(left, right)).find(|it| it.is_ne());
    first_difference.unwrap_or(left.len().cmp(&right.len()))
}

/// Returns whether two values are equal, or both are null.
pub(crate) fn is_same(left: &Value, right: &Value) -> bool {
    compare(left, right).is_eq()
}

fn sorted(entries: &[(Value, Value)]) -> Vec<Value> {
    let mut entries = entries.to_vec();
    entries.sort_by(|(left, _), (right, _)| compare(left, right));
    entries.into_iter().flat_map(<[Value; 2]>::from).collect()
}

/// Like [`compare`], but texts that are times of ISO 8601 have the order of those times.
pub(crate) fn compare_by_time(left: &Value, right: &Value) -> Ordering {
    let (Value::String(left), Value::String(right)) = (left, right) else { return compare(left, right) };
    let [own, other] = [left, right].map(|text| sortable_time(text, TimeRules::Exact));
    own.as_ref().unwrap_or(left).cmp(other.as_ref().unwrap_or(right))
}
