//! Rows as the keys of maps and in the order of `ORDER BY`.

use super::time::sortable_time;
use super::{SqlType, TimeRules, as_double, compare, compare_by_time, compare_rows, is_same};
use crate::syntax::tree::SortOrder;
use ottla_connector::Value;
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// The memory of a row in a list or a map, beside its values.
const ROW_BYTES: usize = 96;

/// Values with the order and the equality of SQL, in which two nulls are equal. All keys of a map must have the same types.
#[derive(Clone, Debug, Default)]
pub(crate) struct RowKey(pub(crate) Vec<Value>);

/// Values by which rows are collected. They are equal where `=` finds them so, and two nulls are equal.
pub(crate) struct GroupKey {
    pub(crate) values: Vec<Value>,
    /// The types of the first values. They say where all spellings of one time are equal.
    pub(crate) types: Arc<[SqlType]>,
}

/// Estimates the memory of a row that is kept.
pub(crate) fn row_bytes(row: &[Value]) -> usize {
    ROW_BYTES + row.iter().map(Value::size).sum::<usize>()
}

/// Orders two rows by as many of their first values as there are orders.
pub(crate) fn compare_sorted(left: &[Value], right: &[Value], orders: &[SortOrder]) -> Ordering {
    let by_key = |((left, right), order): ((&Value, &Value), &SortOrder)| {
        let has_null = matches!(left, Value::Null) || matches!(right, Value::Null);
        let is_reversed = if has_null { !order.has_nulls_first } else { order.is_descending };
        if is_reversed { compare(right, left) } else { compare(left, right) }
    };
    left.iter().zip(right).zip(orders).map(by_key).find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}

fn hash_value(value: &Value, state: &mut impl Hasher) {
    match value {
        Value::String(text) => text.hash(state),
        Value::Bytes(bytes) => bytes.hash(state),
        Value::Boolean(flag) => flag.hash(state),
        Value::Array(all) | Value::Struct(all) => all.iter().for_each(|item| hash_value(item, state)),
        Value::Map(entries) => entries.len().hash(state),
        // Adding 0 turns -0.0 into 0.0.
        Value::Float64(_) | Value::Decimal(_) => {
            as_double(value).filter(|number| !number.is_nan()).map(|number| (number + 0.0).to_bits()).hash(state);
        }
        other => other.as_i64().hash(state),
    }
}

impl Hash for RowKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.iter().for_each(|value| hash_value(value, state));
    }
}

impl Ord for RowKey {
    fn cmp(&self, other: &RowKey) -> Ordering {
        compare_rows(&self.0, &other.0)
    }
}

impl PartialOrd for RowKey {
    fn partial_cmp(&self, other: &RowKey) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for RowKey {
    fn eq(&self, other: &RowKey) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for RowKey {}

impl GroupKey {
    /// Returns a key of the same types.
    pub(crate) fn with_values(&self, values: Vec<Value>) -> GroupKey {
        GroupKey { values, types: self.types.clone() }
    }

    fn has_times(&self, at: usize) -> bool {
        self.types.get(at).is_some_and(SqlType::has_times)
    }
}

impl Hash for GroupKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        for (at, value) in self.values.iter().enumerate() {
            match value.as_str().filter(|_| self.has_times(at)).and_then(|text| sortable_time(text, TimeRules::Exact)) {
                Some(time) => time.hash(state),
                None => hash_value(value, state),
            }
        }
    }
}

impl PartialEq for GroupKey {
    fn eq(&self, other: &GroupKey) -> bool {
        let is_equal =
            |(at, (own, other))| is_same(own, other) || self.has_times(at) && compare_by_time(own, other).is_eq();
        self.values.len() == other.values.len() && self.values.iter().zip(&other.values).enumerate().all(is_equal)
    }
}

impl Eq for GroupKey {}
