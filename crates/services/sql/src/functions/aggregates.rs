//! Functions of all rows of a group.
//!
//! The state of each is one value, which is null before the first row. Stores and changelog topics keep these states, so their
//! layout is a stored format. No change of a state can fail: a sum that overflows becomes a decimal, and fails only as a result.

use super::CallSite;
use super::FunctionBody::Aggregate;
use super::call::outside_calendar;
use crate::syntax::tree::Arithmetic;
use crate::types::{Computed, SqlType, as_double, calculate, cast, compare, compare_rows, is_same, time};
use ottla_connector::Value;

/// The most items of `COLLECT_LIST` and `COLLECT_SET`, and the most keys of `HISTOGRAM`, as in ksqlDB.
const COLLECTED_MAX: usize = 1000;

functions! {
    "COUNT" "[ANY] -> BIGINT" "Counts the values that are not null. `COUNT(*)` counts the rows." "COUNT(x)" => "3", Aggregate(&COUNT);
    "COUNT_DISTINCT" "T -> BIGINT" "Counts the different values that are not null. `COUNT(DISTINCT x)` is the same."
        "COUNT_DISTINCT(x)" => "2", Aggregate(&COUNT_DISTINCT);
    "SUM" "N -> N | INTERVAL -> INTERVAL" "Adds the values." "SUM(x)" => "7", Aggregate(&SUM);
    "AVG" "DOUBLE -> DOUBLE | INTERVAL -> INTERVAL" "Returns the mean." "ROUND(AVG(x), 2)" => "2.33", Aggregate(&AVG);
    "MIN" "C -> C" "Returns the smallest value." "MIN(x)" => "1", Aggregate(&MIN);
    "MAX" "C -> C" "Returns the largest value." "MAX(x)" => "3", Aggregate(&MAX);
    "STDDEV_SAMPLE" "DOUBLE -> DOUBLE" "Returns the standard deviation of a sample."
        "ROUND(STDDEV_SAMPLE(x), 2)" => "1.15", Aggregate(&DEVIATION);
    "CORRELATION" "DOUBLE, DOUBLE -> DOUBLE" "Returns Pearson's coefficient for the rows in which neither value is null."
        "ROUND(CORRELATION(x, -x), 2)" => "-1.0", Aggregate(&CORRELATION);
    "EARLIEST_BY_OFFSET" "T, [const BOOLEAN] -> T | T, const INT, [const BOOLEAN] -> ARRAY<T>"
        "Returns the first value, or the first n values. Nulls count only if the last argument is `FALSE`."
        "EARLIEST_BY_OFFSET(x, 2)" => "[3,1]", Aggregate(&EARLIEST);
    "LATEST_BY_OFFSET" "T, [const BOOLEAN] -> T | T, const INT, [const BOOLEAN] -> ARRAY<T>"
        "Like `EARLIEST_BY_OFFSET`, for the last values." "LATEST_BY_OFFSET(x, 3, FALSE)" => "[null,1,3]", Aggregate(&LATEST);
    "TOPK" "C, const INT -> ARRAY<C>" "Returns the n largest values." "TOPK(x, 2)" => "[3,3]", Aggregate(&TOP);
    "TOPKDISTINCT" "C, const INT -> ARRAY<C>" "Returns the n largest different values." "TOPKDISTINCT(x, 2)" => "[3,1]",
        Aggregate(&TOP_DISTINCT);
    "COLLECT_LIST" "T -> ARRAY<T>" "Returns the values. In a query that keeps running or has a `WINDOW`, they must be at most 1,000." "COLLECT_LIST(x)" => "[3,null,1,3]",
        Aggregate(&LIST);
    "COLLECT_SET" "T -> ARRAY<T>" "Returns the different values, which must be at most 1,000." "COLLECT_SET(x)" => "[3,null,1]",
        Aggregate(&SET);
    "HISTOGRAM" "STRING -> MAP<STRING, BIGINT>" "Counts each different text, of which there must be at most 1,000."
        "HISTOGRAM(CAST(x AS STRING))" => r#"{"1":1,"3":2}"#, Aggregate(&HISTOGRAM);
}

/// How a function computes. A row is added by merging its own state into that of its group.
pub(crate) struct Aggregator {
    /// Returns the state of one row from its arguments and its position. Null means that the row does not count.
    pub(crate) of_row: fn(&CallSite, &[Value], &Value) -> Value,
    /// Adds a later state to an earlier one. Neither is null.
    pub(crate) merge: fn(&CallSite, &mut Value, Value),
    /// Takes the state of a row out again, as the group of a table needs it.
    pub(crate) remove: Option<fn(&CallSite, &mut Value, Value)>,
    pub(crate) result: fn(&CallSite, &Value) -> Computed<Value>,
    /// Whether the result depends on the order of the rows, which then have to wait for their turn.
    pub(crate) needs_order: bool,
}

pub(crate) static COUNT: Aggregator = Aggregator {
    of_row: |_, values, _| if values.contains(&Value::Null) { Value::Null } else { Value::Int64(1) },
    ..SUM
};

/// `COUNT_DISTINCT` behind operators that keep its values. Its argument is `TRUE` for a new value, or the change of the count.
///
/// In hopping windows, argument and state are maps in the order of their keys. An entry changes the count of each window that starts
/// at its key or later. [`count_in_window`] makes a number of such a state.
pub(crate) static MEMBER_COUNT: Aggregator = Aggregator {
    of_row: |_, values, _| if values[0] == Value::Boolean(true) { Value::Int64(1) } else { values[0].clone() },
    merge: |site, state, more| match more {
        Value::Map(_) => count_each(state, more, 1, usize::MAX),
        _ => (SUM.merge)(site, state, more),
    },
    remove: None,
    ..SUM
};

/// Returns the count of the window with a start, from the entries of a state of [`MEMBER_COUNT`].
pub(crate) fn count_in_window(changes: &[(Value, Value)], start: &Value) -> Value {
    let earlier = changes.iter().take_while(|(from, _)| compare(from, start).is_le());
    Value::Int64(earlier.filter_map(|(_, change)| change.as_i64()).sum())
}

const SUM: Aggregator = Aggregator {
    of_row: |_, values, _| values[0].clone(),
    merge: |site, sum, more| *sum = widened(site, Arithmetic::Add, sum, &more),
    remove: Some(|site, sum, less| *sum = widened(site, Arithmetic::Subtract, sum, &less)),
    result: |site, sum| match (sum, &site.result) {
        (Value::Decimal(_), SqlType::Decimal { .. }) => Ok(sum.clone()),
        (Value::Null, of) => cast(&Value::Int32(0), &SqlType::Integer, of),
        (_, of) => cast(sum, &SqlType::Null, of),
    },
    needs_order: false,
};

/// The state has the number of rows, and the sum.
const AVG: Aggregator = Aggregator {
    of_row: |_, values, _| moments(values, |[x]| vec![1.0, x]),
    merge: |_, sums, more| add_each(sums, &more, 1.0),
    remove: Some(|_, sums, less| add_each(sums, &less, -1.0)),
    result: |site, sums| {
        let mean = if let [count @ (1.0..), sum] = doubles(sums)[..] { sum / count } else { 0.0 };
        if site.result != SqlType::Interval {
            return Ok(Value::Float64(mean));
        }
        time::of_micros((mean * 1000.0).round() as i128, &site.result).ok_or_else(outside_calendar)
    },
    needs_order: false,
};

/// The state has the number of rows, their mean, and the sum of the squared differences from the mean.
pub(super) const DEVIATION: Aggregator = Aggregator {
    of_row: |_, values, _| moments(values, |[x]| vec![1.0, x, 0.0]),
    merge: |_, state, more| combine_variances(state, &more, 1.0),
    remove: Some(|_, state, less| combine_variances(state, &less, -1.0)),
    result: |_, state| {
        let variance =
            if let [count @ (2.0..), _, squares] = doubles(state)[..] { squares / (count - 1.0) } else { 0.0 };
        Ok(Value::Float64(variance.max(0.0).sqrt()))
    },
    needs_order: false,
};

static CORRELATION: Aggregator = Aggregator {
    of_row: |_, values, _| moments(values, |[x, y]| vec![1.0, x, y, x * x, y * y, x * y]),
    result: |_, sums| {
        let [count, x, y, xx, yy, xy] = doubles(sums)[..] else { return Ok(Value::Float64(f64::NAN)) };
        Ok(Value::Float64((count * xy - x * y) / ((count * xx - x * x) * (count * yy - y * y)).sqrt()))
    },
    needs_order: false,
    ..AVG
};

pub(super) const MIN: Aggregator = Aggregator {
    of_row: SUM.of_row,
    merge: |_, least, other| *least = std::cmp::min_by(std::mem::take(least), other, compare),
    remove: None,
    result: |_, state| Ok(state.clone()),
    needs_order: false,
};

static MAX: Aggregator =
    Aggregator { merge: |_, most, other| *most = std::cmp::max_by(std::mem::take(most), other, compare), ..MIN };

/// The state has pairs of a position and a value. A position is a number, or an array with the stamp and the origin of a row.
/// Numbers are earlier than arrays, and equal positions keep the order in which they were added.
const EARLIEST: Aggregator = Aggregator {
    of_row: |site, values, position| match &values[0] {
        Value::Null if !site.counts_nulls() => Value::Null,
        value => Value::Array(vec![Value::Struct(vec![position.clone(), value.clone()])]),
    },
    merge: |site, state, more| by_offset(state, more).truncate(site.wanted().unwrap_or(1)),
    remove: None,
    result: |site, state| {
        let mut values = items(state).iter().filter_map(|pair| items(pair).last().cloned());
        Ok(match site.wanted() {
            Some(count) => Value::Array(values.take(count).collect()),
            None => values.next().unwrap_or_default(),
        })
    },
    needs_order: true,
};

static LATEST: Aggregator = Aggregator {
    merge: |site, state, more| {
        let pairs = by_offset(state, more);
        pairs.drain(..pairs.len().saturating_sub(site.wanted().unwrap_or(1)));
    },
    ..EARLIEST
};

const TOP: Aggregator = Aggregator {
    of_row: |_, values, _| if values[0] == Value::Null { Value::Null } else { Value::Array(values.to_vec()) },
    merge: |site, state, more| insert_descending(site, state, more, |_, _| true).truncate(site.wanted().unwrap_or(0)),
    remove: None,
    result: |site, state| Ok(Value::Array(items(state).iter().take(site.wanted().unwrap_or(0)).cloned().collect())),
    needs_order: false,
};

static TOP_DISTINCT: Aggregator =
    Aggregator { merge: |site, state, more| distinct(site, state, more).truncate(site.wanted().unwrap_or(0)), ..TOP };

/// The state is an array of all values. The operators replace it by `COUNT` where they can keep the values themselves.
static COUNT_DISTINCT: Aggregator = Aggregator {
    merge: |site, state, more| _ = distinct(site, state, more),
    result: |_, state| Ok(Value::Int64(items(state).len() as i64)),
    ..TOP
};

/// A state that is too long keeps one item more than the limit, by which its result knows that.
pub(super) const LIST: Aggregator = Aggregator {
    of_row: |_, values, _| Value::Array(values.to_vec()),
    merge: |site, state, more| appended(state, more).truncate(collected_max(site).saturating_add(1)),
    remove: Some(|_, state, less| {
        let all = appended(state, Value::Null);
        let last = all.iter().rposition(|item| is_same(item, &items(&less)[0]));
        if let Some(last) = last.filter(|_| all.len() <= COLLECTED_MAX) {
            all.remove(last);
        }
    }),
    result: |site, state| within_limit(site, items(state)).map(|all| Value::Array(all.to_vec())),
    needs_order: true,
};

static SET: Aggregator = Aggregator {
    merge: |site, state, more| {
        let all = appended(state, Value::Null);
        for item in items(&more) {
            if all.len() <= COLLECTED_MAX && !all.iter().any(|known| site.is_same(known, item)) {
                all.push(item.clone());
            }
        }
    },
    remove: None,
    result: |_, state| within_count(items(state), COLLECTED_MAX).map(|all| Value::Array(all.to_vec())),
    ..LIST
};

/// The state is a map in the order of its keys.
static HISTOGRAM: Aggregator = Aggregator {
    of_row: |_, values, _| match &values[0] {
        Value::Null => Value::Null,
        text => Value::Map(vec![(text.clone(), Value::Int64(1))]),
    },
    merge: |_, state, more| count_each(state, more, 1, COLLECTED_MAX),
    remove: Some(|_, state, less| count_each(state, less, -1, COLLECTED_MAX)),
    result: |_, state| match state {
        Value::Map(counts) => within_count(counts, COLLECTED_MAX).map(|all| Value::Map(all.to_vec())),
        _ => Ok(Value::Map(Vec::new())),
    },
    needs_order: false,
};

fn widened(site: &CallSite, operator: Arithmetic, sum: &Value, other: &Value) -> Value {
    let exact = |scale| calculate(operator, sum, other, &SqlType::decimal(0, scale)).unwrap_or_default();
    match (&site.result, sum, other) {
        (SqlType::BigInt, Value::Int64(sum), Value::Int64(more))
            if operator == Arithmetic::Add
                && let Some(sum) = sum.checked_add(*more) =>
        {
            Value::Int64(sum)
        }
        (SqlType::Decimal { scale, .. }, ..) => exact(*scale),
        (SqlType::Interval, Value::Decimal(_), _) | (SqlType::Interval, _, Value::Decimal(_)) => exact(3),
        (of @ (SqlType::Double | SqlType::Numeric | SqlType::InferredInteger), ..) => {
            calculate(operator, sum, other, of).unwrap_or_default()
        }
        (_, Value::Decimal(_), _) | (_, _, Value::Decimal(_)) => exact(0),
        _ => calculate(operator, sum, other, &SqlType::BigInt).unwrap_or_else(|_| exact(0)),
    }
}

fn collected_max(site: &CallSite) -> usize {
    if site.modifiers.is_unbounded { usize::MAX } else { COLLECTED_MAX }
}

pub(super) fn within_limit<'a>(site: &CallSite, all: &'a [Value]) -> Computed<&'a [Value]> {
    within_count(all, collected_max(site))
}

fn within_count<T>(all: &[T], count_max: usize) -> Computed<&[T]> {
    let too_many = || crate::types::bad(format!("the group has more than {count_max} values"));
    Some(all).filter(|all| all.len() <= count_max).ok_or_else(too_many)
}

pub(super) fn items(state: &Value) -> &[Value] {
    if let Value::Array(items) | Value::Struct(items) = state { items } else { &[] }
}

pub(super) fn doubles(state: &Value) -> Vec<f64> {
    items(state).iter().filter_map(as_double).collect()
}

fn of_doubles(numbers: impl IntoIterator<Item = f64>) -> Value {
    Value::Array(numbers.into_iter().map(Value::Float64).collect())
}

/// Returns numbers that are computed from the arguments, or null if an argument is null.
fn moments<const N: usize>(values: &[Value], compute: fn([f64; N]) -> Vec<f64>) -> Value {
    let present: Vec<f64> = values.iter().filter_map(as_double).collect();
    present.try_into().map_or(Value::Null, |numbers| of_doubles(compute(numbers)))
}

fn add_each(sums: &mut Value, other: &Value, sign: f64) {
    *sums = of_doubles(doubles(sums).into_iter().zip(doubles(other)).map(|(sum, other)| sum + sign * other));
}

/// Chan's formula, which does not lose the digits of a small variance beside a large mean.
fn combine_variances(state: &mut Value, other: &Value, sign: f64) {
    let [count, mean, squares, more, other_mean, other_squares] = [doubles(state), doubles(other)].concat()[..] else {
        return;
    };
    let total = count + sign * more;
    let difference = other_mean - mean;
    let shift = difference * sign * more / total;
    let squares = squares + sign * other_squares + difference * shift * count;
    *state = if total == 0.0 { Value::Null } else { of_doubles([total, mean + shift, squares]) };
}

/// Appends the items of another state, and returns all items.
fn appended(state: &mut Value, more: Value) -> &mut Vec<Value> {
    if !matches!(state, Value::Array(_)) {
        *state = Value::Array(Vec::new());
    }
    let Value::Array(all) = state else { unreachable!("the state has just become an array") };
    if let Value::Array(more) = more {
        all.extend(more);
    }
    all
}

fn by_offset(state: &mut Value, more: Value) -> &mut Vec<Value> {
    let pairs = appended(state, more);
    pairs.sort_by(|left, right| {
        let [left, right] = [left, right].map(|pair| items(pair).first().unwrap_or(&Value::Null));
        compare_rows(items(left), items(right)).then(left.as_i64().cmp(&right.as_i64()))
    });
    pairs
}

/// Inserts the items of another state that `is_new` admits beside their predecessor, and returns all items.
fn insert_descending<'a>(
    site: &CallSite,
    state: &'a mut Value,
    more: Value,
    is_new: impl Fn(&Value, &Value) -> bool,
) -> &'a mut Vec<Value> {
    let all = appended(state, Value::Null);
    for item in if let Value::Array(more) = more { more } else { Vec::new() } {
        let at = all.partition_point(|known| site.compare(known, &item).is_ge());
        if all[..at].last().is_none_or(|before| is_new(before, &item)) {
            all.insert(at, item);
        }
    }
    all
}

fn distinct<'a>(site: &CallSite, state: &'a mut Value, more: Value) -> &'a mut Vec<Value> {
    insert_descending(site, state, more, |before, item| !site.is_same(before, item))
}

fn count_each(state: &mut Value, other: Value, sign: i64, keys_max: usize) {
    let (Value::Map(counts), Value::Map(others)) = (state, other) else { return };
    for (text, count) in others {
        if counts.len() > keys_max {
            return;
        }
        let change = sign * count.as_i64().unwrap_or(0);
        match counts.binary_search_by(|(known, _)| compare(known, &text)) {
            Err(at) => counts.insert(at, (text, Value::Int64(change))),
            Ok(at) => match counts[at].1.as_i64().unwrap_or(0) + change {
                0 => drop(counts.remove(at)),
                total => counts[at].1 = Value::Int64(total),
            },
        }
    }
}

impl CallSite {
    /// Returns whether the state keeps the positions of its rows.
    pub(crate) fn keeps_positions(&self) -> bool {
        matches!(self.function.name, "EARLIEST_BY_OFFSET" | "LATEST_BY_OFFSET")
    }
}

impl Aggregator {
    /// Adds a later state to an earlier one. Either may be null.
    pub(crate) fn add(&self, site: &CallSite, state: &mut Value, more: Value) {
        match (&*state, &more) {
            (_, Value::Null) => {}
            (Value::Null, _) => *state = more,
            _ => (self.merge)(site, state, more),
        }
    }
}
