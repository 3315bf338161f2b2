//! Equality, order and places of JSON values, as JSON Schema defines them.

use serde_json::{Number, Value};
use std::cmp::Ordering;
use std::fmt::Write;

/// Returns what tells a value from equal ones at other places of a document.
pub(crate) fn address(value: &Value) -> usize {
    std::ptr::from_ref(value).addr()
}

/// Returns the JSON pointer from `root` to the value at an address.
pub(crate) fn pointer_to(root: &Value, wanted: usize) -> Option<String> {
    match root {
        _ if address(root) == wanted => Some(String::new()),
        Value::Array(items) => {
            items.iter().enumerate().find_map(|(at, item)| pointer_to(item, wanted).map(|rest| format!("/{at}{rest}")))
        }
        Value::Object(members) => members.iter().find_map(|(name, member)| {
            pointer_to(member, wanted).map(|rest| format!("/{}{rest}", name.replace('~', "~0").replace('/', "~1")))
        }),
        _ => None,
    }
}

/// Returns a text that is the same exactly for equal values, such as 1 and 1.0, or objects in another order.
pub(crate) fn spelling(value: &Value) -> String {
    let mut text = String::new();
    spell(value, &mut text);
    text
}

fn spell(value: &Value, out: &mut String) {
    match value {
        Value::Null | Value::Bool(_) => _ = write!(out, "{value}"),
        Value::Number(number) => match whole(number) {
            Some(whole) => _ = write!(out, "{whole},"),
            None => _ = write!(out, "{number},"),
        },
        Value::String(text) => _ = write!(out, "{}:{text}", text.len()),
        Value::Array(items) => {
            out.push('[');
            items.iter().for_each(|item| spell(item, out));
            out.push(']');
        }
        Value::Object(members) => {
            let mut members = Vec::from_iter(members);
            members.sort_unstable_by_key(|(name, _)| *name);
            out.push('{');
            for (name, member) in members {
                _ = write!(out, "{}:{name}", name.len());
                spell(member, out);
            }
            out.push('}');
        }
    }
}

/// Compares two numbers without rounding those of 64 bits.
pub(crate) fn order(left: &Number, right: &Number) -> Option<Ordering> {
    match whole(left).zip(whole(right)) {
        Some((left, right)) => Some(left.cmp(&right)),
        None => left.as_f64().partial_cmp(&right.as_f64()),
    }
}

/// Returns whether a number is a multiple of another. It divides decimal digits, because 0.3 / 0.1 is not 3 in binary.
pub(crate) fn is_multiple(number: &Number, of: &Number) -> bool {
    let (digits, exponent) = decimal(number);
    let (divisor, divisor_exponent) = decimal(of);
    let shift = exponent.abs_diff(divisor_exponent);
    if digits == 0 || divisor == 0 {
        digits == 0
    } else if exponent >= divisor_exponent {
        // A divisor of 64 bits has at most 64 factors of two or five, so further zeros change nothing.
        (0..shift.min(64)).fold(digits % divisor, |rest, _| rest * 10 % divisor) == 0
    } else {
        10_u128.checked_pow(shift).and_then(|scale| scale.checked_mul(divisor)).is_some_and(|by| digits % by == 0)
    }
}

/// Returns the digits of a number without its sign, and their power of ten.
fn decimal(number: &Number) -> (u128, i32) {
    if let Some(whole) = number.as_i128() {
        return (whole.unsigned_abs(), 0);
    }
    let text = format!("{:e}", number.as_f64().unwrap_or_default().abs());
    let (digits, exponent) = text.split_once('e').unwrap_or_default();
    let digits = digits.replace('.', "");
    (digits.parse().unwrap_or_default(), exponent.parse::<i32>().unwrap_or_default() + 1 - digits.len() as i32)
}

fn whole(number: &Number) -> Option<i128> {
    let real = || number.as_f64().filter(|real| real.fract() == 0.0 && real.abs() < 1e20);
    number.as_i128().or_else(|| real().map(|real| real as i128))
}
