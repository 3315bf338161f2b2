//! The operators of Jayway's filters. They convert between numbers and texts as Jayway does.

use ottla_java::pattern::Pattern;
use serde_json::Value;
use std::cmp::Ordering;

/// An operator between two values.
#[derive(Clone, Copy, Debug)]
pub(super) enum ClaimOperator {
    Equal,
    NotEqual,
    Identical,
    NotIdentical,
    Less,
    AtMost,
    Greater,
    AtLeast,
    In,
    NotIn,
    Contains,
    SubsetOf,
    AnyOf,
    NoneOf,
    Size,
    Empty,
}

impl ClaimOperator {
    /// The spellings. A spelling stands before those with which it begins.
    pub(super) const ALL: [(&str, ClaimOperator); 16] = [
        ("===", Self::Identical),
        ("!==", Self::NotIdentical),
        ("==", Self::Equal),
        ("!=", Self::NotEqual),
        ("<=", Self::AtMost),
        (">=", Self::AtLeast),
        ("<", Self::Less),
        (">", Self::Greater),
        ("in", Self::In),
        ("nin", Self::NotIn),
        ("contains", Self::Contains),
        ("subsetof", Self::SubsetOf),
        ("anyof", Self::AnyOf),
        ("noneof", Self::NoneOf),
        ("size", Self::Size),
        ("empty", Self::Empty),
    ];

    /// Compares two values. Returns None if the operator cannot take their types, which fails the whole filter.
    pub(super) fn apply(self, left: &Value, right: &Value) -> Option<bool> {
        Some(match self {
            Self::Equal => equals(left, right),
            Self::NotEqual => !equals(left, right),
            Self::Identical => is_identical(left, right),
            Self::NotIdentical => !is_identical(left, right),
            Self::Less => order(left, right).is_some_and(Ordering::is_lt),
            Self::AtMost => order(left, right).is_some_and(Ordering::is_le),
            Self::Greater => order(left, right).is_some_and(Ordering::is_gt),
            Self::AtLeast => order(left, right).is_some_and(Ordering::is_ge),
            Self::In => has(list(right)?, left),
            Self::NotIn => !has(list(right)?, left),
            Self::Contains => match (left, right) {
                (Value::String(text), Value::String(part)) => text.contains(part),
                (Value::Array(items), item) => has(items, item),
                _ => false,
            },
            Self::SubsetOf | Self::AnyOf | Self::NoneOf if right.is_object() => false,
            Self::SubsetOf | Self::AnyOf | Self::NoneOf if left.is_object() => list(right).map(|_| false)?,
            Self::SubsetOf => shared(left, right)? == list(left)?.len(),
            Self::AnyOf => shared(left, right)? > 0,
            Self::NoneOf => shared(left, right)? == 0,
            Self::Size => length(left).is_some_and(|length| right.as_f64() == Some(length as f64)),
            Self::Empty if left.is_object() => return None,
            Self::Empty => match length(left) {
                Some(length) => (length == 0) == right.as_bool()?,
                None => false,
            },
        })
    }
}

/// Returns whether the pattern matches a value, or any item of a list. Returns None if the match takes too long.
pub(super) fn matches(pattern: &Pattern, value: &Value) -> Option<bool> {
    for item in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
        let text = match item {
            Value::String(text) => text.clone(),
            Value::Number(_) | Value::Bool(_) => item.to_string(),
            Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
        };
        if pattern.matches(&text).ok()? {
            return Some(true);
        }
    }
    Some(false)
}

fn equals(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::String(text), Value::Number(number)) => *text == number.to_string(),
        (Value::Number(_), Value::String(text)) => text.parse().is_ok_and(|right| is_identical(left, &right)),
        _ => is_identical(left, right),
    }
}

fn is_identical(left: &Value, right: &Value) -> bool {
    order(left, right).map_or_else(|| left == right, Ordering::is_eq)
}

fn order(left: &Value, right: &Value) -> Option<Ordering> {
    match (left, right) {
        (Value::String(left), Value::String(right)) => Some(left.cmp(right)),
        // Long ids that differ can be equal as floats.
        (Value::Number(left), Value::Number(right)) => match left.as_i128().zip(right.as_i128()) {
            Some((left, right)) => Some(left.cmp(&right)),
            None => left.as_f64()?.partial_cmp(&right.as_f64()?),
        },
        _ => None,
    }
}

/// Returns the items of a list. An object has none.
fn list(value: &Value) -> Option<&[Value]> {
    if value.is_object() { Some(&[]) } else { value.as_array().map(Vec::as_slice) }
}

fn has(items: &[Value], wanted: &Value) -> bool {
    items.iter().any(|item| equals(wanted, item))
}

/// Counts the items of the left list that the right list has too.
fn shared(left: &Value, right: &Value) -> Option<usize> {
    let others = list(right)?;
    Some(list(left)?.iter().filter(|item| has(others, item)).count())
}

fn length(value: &Value) -> Option<usize> {
    match value {
        Value::String(text) => Some(text.encode_utf16().count()),
        Value::Array(items) => Some(items.len()),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Object(_) => None,
    }
}
