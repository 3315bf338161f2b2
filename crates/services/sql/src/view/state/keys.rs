//! Keys whose bytes have the order and the equality of SQL. No key is the start of another one with as many values.

use crate::syntax::tree::SortOrder;
use crate::types::decimal::{self, Rounding};
use crate::types::time::sortable_time;
use crate::types::{SqlType, TimeRules, compare};
use num_bigint::Sign;
use ottla_connector::Value;
use ottla_connector::data::Decimal;
use sha2::{Digest, Sha256};

/// Longer values stand in a key as their digest.
pub(in crate::view) const INLINE_BYTES_MAX: usize = 256;

/// The first byte of each kind of value. An integer adds or subtracts the number of its bytes.
const END: u8 = 0;
const NULL: u8 = 1;
const PRESENT: u8 = 2;
const INTEGER: u8 = 0x20;
const DIGEST: u8 = 0xfd;
const NULL_LAST: u8 = 0xff;

/// An integer with more bytes is followed by their number.
const SHORT_BYTES_MAX: usize = 8;

/// The prefix of one map within the state.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(in crate::view) struct StateMap([u8; 3]);

impl StateMap {
    pub(in crate::view) const PROGRESS: StateMap = StateMap([0, 0, 0]);
    /// The records that the result topic has, unless [`StateMap::DERIVED`] is set. This map and those before it outlast a `REFRESH`.
    pub(in crate::view) const PUBLISHED: StateMap = StateMap([0, 0, 1]);
    pub(in crate::view) const FAILURES: StateMap = StateMap([0, 0, 2]);
    pub(in crate::view) const UNPUBLISHED: StateMap = StateMap([0, 0, 3]);
    pub(in crate::view) const DUPLICATES: StateMap = StateMap([0, 0, 4]);
    pub(in crate::view) const FOUND_IN_TOPIC: StateMap = StateMap([0, 0, 5]);
    /// The keys of the result whose records are too large for the topic, each with the reason under which it is counted.
    pub(in crate::view) const OVERSIZED: StateMap = StateMap([0, 0, 6]);
    /// The bare prefix is set once the operator that holds the result has passed its rows on. Its entries then stand for the published rows.
    pub(in crate::view) const DERIVED: StateMap = StateMap([0, 0, 7]);
    /// The bare prefix is set while the topic of a result that only grows has no row of an earlier computation.
    pub(in crate::view) const GROWING: StateMap = StateMap([0, 0, 8]);

    pub(super) fn of_key(key: &[u8]) -> Option<StateMap> {
        key.first_chunk().copied().map(StateMap)
    }

    /// Returns the first map of the operator at a position of the plan.
    pub(in crate::view) fn of_operator(position: u16) -> StateMap {
        let [high, low] = (position + 1).to_be_bytes();
        StateMap([high, low, 0])
    }

    /// Returns a further map of the same operator.
    pub(in crate::view) fn part(self, number: u8) -> StateMap {
        StateMap([self.0[0], self.0[1], number])
    }

    pub(in crate::view) const fn prefix(&self) -> &[u8] {
        &self.0
    }

    /// Returns the key with these parts. Each must come from [`grouped`], or have a fixed length.
    pub(in crate::view) fn key(self, parts: &[&[u8]]) -> Vec<u8> {
        let mut key =
            Vec::with_capacity(self.0.len() + parts.iter().map(|it| it.len().min(INLINE_BYTES_MAX)).sum::<usize>());
        key.extend(self.0);
        for part in parts {
            if part.len() <= INLINE_BYTES_MAX {
                key.extend(*part);
            } else {
                key.push(DIGEST);
                key.extend(digest(part));
            }
        }
        key
    }
}

/// Records choose these bytes, so a collision must be hard to find.
pub(in crate::view) fn digest(bytes: &[u8]) -> [u8; 16] {
    *Sha256::digest(bytes).first_chunk().expect("SHA-256 has 32 bytes")
}

/// Returns bytes that are equal where the values are equal.
pub(in crate::view) fn grouped(values: &[Value]) -> Vec<u8> {
    grouped_by_time(values, &[], TimeRules::Exact)
}

/// Like [`grouped`], with the equality of `GROUP BY`. `types` says where two spellings of a time are equal.
pub(in crate::view) fn grouped_by_time(values: &[Value], types: &[SqlType], rules: TimeRules) -> Vec<u8> {
    let mut out = Vec::with_capacity(16 * values.len());
    write_grouped(values, types, rules, &mut out);
    out
}

/// Appends the bytes of [`grouped_by_time`].
pub(in crate::view) fn write_grouped(values: &[Value], types: &[SqlType], rules: TimeRules, out: &mut Vec<u8>) {
    for (at, value) in values.iter().enumerate() {
        match value
            .as_str()
            .filter(|_| types.get(at).is_some_and(SqlType::has_times))
            .and_then(|text| sortable_time(text, rules))
        {
            Some(time) => write_bytes(time.as_bytes(), out),
            None => write_value(value, out),
        }
    }
}

/// Returns bytes with the order of `ORDER BY`, for as many of the first values as there are orders.
pub(in crate::view) fn sorted(values: &[Value], orders: &[SortOrder]) -> Vec<u8> {
    let mut out = Vec::with_capacity(16 * orders.len());
    for (value, order) in values.iter().zip(orders) {
        if *value == Value::Null {
            out.push(if order.has_nulls_first { END } else { NULL_LAST });
            continue;
        }
        let start = out.len();
        write_value(value, &mut out);
        if order.is_descending {
            out[start..].iter_mut().for_each(|byte| *byte = !*byte);
        }
    }
    out
}

fn write_value(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Null => out.push(NULL),
        Value::Boolean(flag) => out.push(PRESENT + u8::from(*flag)),
        Value::String(text) => write_bytes(text.as_bytes(), out),
        Value::Bytes(bytes) => write_bytes(bytes, out),
        Value::Float32(number) => write_double((*number).into(), out),
        Value::Float64(number) => write_double(*number, out),
        Value::Decimal(number) => write_decimal(number, out),
        Value::Array(items) | Value::Struct(items) => write_items(items.iter(), out),
        Value::Map(entries) => {
            let mut entries = Vec::from_iter(entries);
            entries.sort_by(|(left, _), (right, _)| compare(left, right));
            write_items(entries.into_iter().flat_map(|(key, value)| [key, value]), out);
        }
        Value::Date(days) => write_value(&Value::Int64(i64::from(*days) * crate::types::time::DAY_MS), out),
        Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) | Value::Time(_) | Value::Timestamp(_) => {
            let number = value.as_i64().unwrap_or_default();
            let magnitude = number.unsigned_abs();
            write_integer(number < 0, &magnitude.to_be_bytes()[magnitude.leading_zeros() as usize / 8..], out);
            out.push(END);
        }
    }
}

fn write_items<'a>(items: impl Iterator<Item = &'a Value>, out: &mut Vec<u8>) {
    out.push(PRESENT);
    items.for_each(|item| write_value(item, out));
    out.push(END);
}

fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    out.reserve(bytes.len() + 3);
    out.push(PRESENT);
    for part in bytes.split(|byte| *byte == END) {
        out.extend(part);
        out.extend([END, 1]);
    }
    out.pop();
    out.push(END);
}

/// Both zeros are equal, and NaN comes last.
fn write_double(number: f64, out: &mut Vec<u8>) {
    let bits = if number.is_nan() { f64::NAN.abs() } else { number + 0.0 }.to_bits();
    out.push(PRESENT);
    out.extend(if bits >> 63 == 1 { !bits } else { bits | 1 << 63 }.to_be_bytes());
}

/// A decimal is the integer below it and the digits of the rest, so it equals an integer or a time of the same value.
fn write_decimal(number: &Decimal, out: &mut Vec<u8>) {
    let whole = decimal::rescale(number, 0, Rounding::Floor).unwrap_or_else(|_| number.clone());
    let (sign, magnitude) = whole.unscaled().to_bytes_be();
    write_integer(sign == Sign::Minus, if sign == Sign::NoSign { &[] } else { &magnitude }, out);
    if let Ok(([exact, floor], scale @ 1..)) = decimal::aligned(number, &whole) {
        let digits = format!("{:0>width$}", (exact - floor).to_string(), width = scale as usize);
        out.extend(digits.trim_end_matches('0').as_bytes());
    }
    out.push(END);
}

fn write_integer(is_negative: bool, magnitude: &[u8], out: &mut Vec<u8>) {
    let length = magnitude.len().min(SHORT_BYTES_MAX + 1) as u8;
    out.push(if is_negative { INTEGER - length } else { INTEGER + length });
    let start = out.len();
    if magnitude.len() > SHORT_BYTES_MAX {
        out.extend((magnitude.len() as u32).to_be_bytes());
    }
    out.extend_from_slice(magnitude);
    if is_negative {
        out[start..].iter_mut().for_each(|byte| *byte = !*byte);
    }
}

#[cfg(test)]
mod tests {
    use super::{Decimal, SortOrder, Value, sorted};
    use crate::types::compare_sorted;
    use proptest::prelude::{Just, Strategy, any, prop, prop_oneof, proptest};

    fn exact() -> impl Strategy<Value = Value> + Clone {
        prop_oneof![
            Just(Value::Null),
            (-300..300).prop_map(Value::Int32),
            any::<i64>().prop_map(Value::Int64),
            (-3000..3000i128, -1..3).prop_map(|(digits, scale)| Decimal::new(digits, scale).into()),
            (any::<i128>(), 0..20).prop_map(|(digits, scale)| Decimal::new(digits, scale).into()),
        ]
    }

    fn pair() -> impl Strategy<Value = [Value; 2]> {
        let double = prop_oneof![any::<f64>(), Just(-0.0), Just(0.0), Just(f64::NAN), Just(f64::INFINITY)];
        prop_oneof![
            [exact(), exact()],
            prop::array::uniform2(double.prop_map(Value::Float64)),
            prop::array::uniform2(prop::collection::vec(0..3u8, 0..4).prop_map(Value::Bytes)),
            prop::array::uniform2(prop::collection::vec(exact(), 0..3).prop_map(Value::Array)),
        ]
    }

    proptest! {
        #[test]
        fn bytes_have_the_order_of_their_rows([a, b] in pair(), [c, d] in pair(), is_descending: bool, has_nulls_first: bool) {
            let orders = [SortOrder { is_descending, has_nulls_first }, SortOrder::default()];
            let [left, right] = [[a, c], [b, d]];

            assert_eq!(sorted(&left, &orders).cmp(&sorted(&right, &orders)), compare_sorted(&left, &right, &orders));
        }
    }
}
