//! The aggregates that PostgreSQL has beyond those of ksqlDB. Their states are a stored format too.

use super::FunctionBody::Aggregate;
use super::aggregates::{DEVIATION, LIST, MIN, doubles, items, within_limit};
use super::call::limited;
use super::{Aggregator, CallSite};
use crate::types::{Computed, as_double, compare};
use ottla_connector::Value;

functions! {
    "ARRAY_AGG" "T -> ARRAY<T>" "Like `COLLECT_LIST`, but null for no rows. The same limit holds for the next five functions."
        "ARRAY_AGG(x ORDER BY x)" => "[1,3,3,null]", Aggregate(&ARRAY);
    "STRING_AGG" "STRING, const STRING -> STRING" "Joins the texts with a separator." "STRING_AGG(DISTINCT x::text, '+')" => r#""3+1""#,
        Aggregate(&JOINED);
    "PERCENTILE_CONT" "DOUBLE, const DOUBLE -> DOUBLE" "Returns the value at a fraction of the sorted values, interpolated between its neighbors."
        "PERCENTILE_CONT(0.25) WITHIN GROUP (ORDER BY x)" => "2.0", Aggregate(&CONTINUOUS);
    "PERCENTILE_DISC" "C, const DOUBLE -> C" "Returns the first value at or after a fraction of the sorted values."
        "PERCENTILE_DISC(x, 0.25)" => "1", Aggregate(&DISCRETE);
    "MEDIAN" "DOUBLE -> DOUBLE" "Is `PERCENTILE_CONT` for a half." "MEDIAN(x)" => "3.0", Aggregate(&CONTINUOUS);
    "MODE" "C -> C" "Returns the most frequent value, and of several the smallest." "MODE() WITHIN GROUP (ORDER BY x)" => "3", Aggregate(&MODE);
    "BOOL_AND" "BOOLEAN -> BOOLEAN" "Returns whether all values are true." "BOOL_AND(x > 1)" => "false", Aggregate(&MIN);
    "BOOL_OR" "BOOLEAN -> BOOLEAN" "Returns whether a value is true." "BOOL_OR(x > 1)" => "true", Aggregate(&ANY);
    "MIN_BY" "T, C -> T" "Returns the first argument of the row in which the second is smallest." "MIN_BY(x * 10, x)" => "10", Aggregate(&MIN_BY);
    "MAX_BY" "T, C -> T" "Returns the first argument of the row in which the second is largest." "MAX_BY(x * 10, x)" => "30", Aggregate(&MAX_BY);
    "VAR_SAMP" "DOUBLE -> DOUBLE" "Returns the variance of a sample." "ROUND(VAR_SAMP(x), 2)" => "1.33", Aggregate(&SAMPLE_VARIANCE);
    "VAR_POP" "DOUBLE -> DOUBLE" "Returns the variance of a population." "ROUND(VAR_POP(x), 2)" => "0.89", Aggregate(&VARIANCE);
    "STDDEV_POP" "DOUBLE -> DOUBLE" "Returns the standard deviation of a population." "ROUND(STDDEV_POP(x), 2)" => "0.94",
        Aggregate(&POPULATION_DEVIATION);
    "GROUPING" "ANY... -> INT" "Has a bit for each key that a subtotal leaves out, here of `ROLLUP (x)`." "GROUPING(x)" => "0, 1, 0, 0", Aggregate(&GROUPING);
}

static ARRAY: Aggregator = Aggregator {
    result: |site, state| if items(state).is_empty() { Ok(Value::Null) } else { (LIST.result)(site, state) },
    ..LIST
};

/// The state has the values that are not null.
const JOINED: Aggregator = Aggregator {
    of_row: |_, values, _| if values[0] == Value::Null { Value::Null } else { Value::Array(values.to_vec()) },
    result: |site, state| {
        let texts: Vec<&str> = within_limit(site, items(state))?.iter().filter_map(Value::as_str).collect();
        let separator = site.literals.first().and_then(Value::as_str).unwrap_or_default();
        limited(texts.len().saturating_mul(separator.len().saturating_sub(size_of::<Value>())))?;
        Ok(if texts.is_empty() { Value::Null } else { Value::String(texts.join(separator)) })
    },
    ..LIST
};

static CONTINUOUS: Aggregator = Aggregator {
    result: |site, state| ascending(site, state).map(|all| continuous(site, all.len(), &|at| all.get(at).copied())),
    needs_order: false,
    ..JOINED
};

static DISCRETE: Aggregator = Aggregator {
    result: |site, state| ascending(site, state).map(|all| discrete(site, all.len(), &|at| all.get(at).copied())),
    needs_order: false,
    ..JOINED
};

static MODE: Aggregator = Aggregator {
    result: |site, state| {
        let all = ascending(site, state)?;
        let longest = all.chunk_by(|left, right| site.is_same(left, right)).rev().max_by_key(|run| run.len());
        Ok(longest.map_or(Value::Null, |run| run[0].clone()))
    },
    needs_order: false,
    ..JOINED
};

/// No row changes the state. The operator of `ROLLUP` sets that of a subtotal.
static GROUPING: Aggregator = Aggregator {
    of_row: |_, _, _| Value::Null,
    remove: Some(|_, _, _| {}),
    result: |_, state| Ok(if *state == Value::Null { Value::Int32(0) } else { state.clone() }),
    ..MIN
};

static ANY: Aggregator =
    Aggregator { merge: |_, any, other| *any = std::cmp::max_by(std::mem::take(any), other, compare), ..MIN };

/// The state has both arguments of the best row.
const MIN_BY: Aggregator = Aggregator {
    of_row: |_, values, _| if values[1] == Value::Null { Value::Null } else { Value::Struct(values.to_vec()) },
    merge: |_, best, other| *best = std::cmp::min_by(std::mem::take(best), other, by_second),
    remove: None,
    result: |_, state| Ok(items(state).first().cloned().unwrap_or_default()),
    needs_order: true,
};

static MAX_BY: Aggregator =
    Aggregator { merge: |_, best, other| *best = std::cmp::max_by(other, std::mem::take(best), by_second), ..MIN_BY };

static SAMPLE_VARIANCE: Aggregator = Aggregator { result: |_, state| Ok(spread(state, 1.0, |it| it)), ..DEVIATION };
static VARIANCE: Aggregator = Aggregator { result: |_, state| Ok(spread(state, 0.0, |it| it)), ..DEVIATION };
static POPULATION_DEVIATION: Aggregator =
    Aggregator { result: |_, state| Ok(spread(state, 0.0, f64::sqrt)), ..DEVIATION };

/// Returns the value at a position among those of a group in ascending order.
type SortedValues<'a, 'v> = &'a dyn Fn(usize) -> Option<&'v Value>;

/// An aggregate that chooses among the sorted values of its group.
#[derive(Clone, Copy)]
pub(crate) enum OrderStatistic {
    /// With the code that returns the result for so many values.
    Percentile(fn(&CallSite, usize, SortedValues<'_, '_>) -> Value),
    Mode,
}

impl CallSite {
    pub(crate) fn marks_subtotals(&self) -> bool {
        matches!(self.function.body, Aggregate(own) if std::ptr::eq(own, &raw const GROUPING))
    }

    pub(crate) fn order_statistic(&self) -> Option<OrderStatistic> {
        let Aggregate(own) = self.function.body else { return None };
        let all = [
            (&CONTINUOUS, OrderStatistic::Percentile(continuous)),
            (&DISCRETE, OrderStatistic::Percentile(discrete)),
            (&MODE, OrderStatistic::Mode),
        ];
        all.into_iter().find(|(aggregator, _)| std::ptr::eq(*aggregator, own)).map(|(_, statistic)| statistic)
    }
}

fn continuous(site: &CallSite, count: usize, sorted: SortedValues<'_, '_>) -> Value {
    let position = fraction(site) * count.saturating_sub(1) as f64;
    let [low, high] = [position.floor(), position.ceil()].map(|at| sorted(at as usize).and_then(as_double));
    let between = |(low, high): (f64, f64)| if low == high { low } else { low + (high - low) * position.fract() };
    low.zip(high).map(between).map_or(Value::Null, Value::Float64)
}

fn discrete(site: &CallSite, count: usize, sorted: SortedValues<'_, '_>) -> Value {
    let position = (fraction(site) * count as f64).ceil() as usize;
    sorted(position.saturating_sub(1)).cloned().unwrap_or_default()
}

fn by_second(left: &Value, right: &Value) -> std::cmp::Ordering {
    compare(items(left).last().unwrap_or(&Value::Null), items(right).last().unwrap_or(&Value::Null))
}

/// Returns a function of the variance, whose divisor is the number of values without `spent`.
fn spread(state: &Value, spent: f64, function: fn(f64) -> f64) -> Value {
    match doubles(state)[..] {
        [count, _, squares] if count > spent => Value::Float64(function(squares.max(0.0) / (count - spent))),
        _ => Value::Null,
    }
}

fn fraction(site: &CallSite) -> f64 {
    site.literals.first().and_then(as_double).unwrap_or(0.5)
}

fn ascending<'a>(site: &CallSite, state: &'a Value) -> Computed<Vec<&'a Value>> {
    let mut all: Vec<&Value> = within_limit(site, items(state))?.iter().collect();
    all.sort_by(|left, right| site.compare(left, right));
    Ok(all)
}
