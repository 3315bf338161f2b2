//! What a group keeps for each aggregate, so that rows can come and leave. The function of a `SELECT` computes the result from that.

use super::exact_sum::ExactSum;
use super::flow::Downstream;
use crate::expression::Expression;
use crate::functions::{Aggregator, COUNT, CallSite, FunctionBody};
use crate::syntax::tree::{Arithmetic, SortOrder};
use crate::types::{Computed, SqlType, TimeRules, as_double, calculate, decimal, row_bytes};
use crate::view::planted::ViewBug;
use crate::view::state::{RowBag, WeightedRow, damaged, grouped_by_time, sorted};
use ottla_connector::{Done, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The most winners that stand in the entry of their group.
const INLINE_WINNERS_MAX: usize = 16;

pub(in crate::view) struct ViewAggregate {
    site: Arc<CallSite>,
    aggregator: &'static Aggregator,
    /// The arguments, and then the keys of its `ORDER BY`.
    pub(super) operands: Vec<Expression>,
    types: Vec<SqlType>,
    is_distinct: bool,
    retracts: bool,
    method: AggregateMethod,
}

enum AggregateMethod {
    /// A sum of integers or decimals.
    Total,
    Moments(MomentUse),
    /// The result is that of the first rows in an order.
    FirstRows(RowRanking),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum MomentUse {
    Sum,
    Mean,
    Variance,
    Correlation,
}

struct RowRanking {
    /// The sort keys are the last operands.
    orders: Vec<SortOrder>,
    arrival: TieOrder,
    count: usize,
}

/// Which of two rows with equal sort keys comes first.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TieOrder {
    Any,
    Earlier,
    Later,
}

/// The part of an aggregate that stands in the entry of its group.
pub(super) enum Accumulator {
    Total(Value),
    /// The numbers of finite values, of NaN and of both infinities. The sums are those of x, x², y, y² and xy, as far as needed.
    Moments(Box<[i64; 4]>, Box<[ExactSum]>),
    /// The order of each is its whole sort key. There are none if the state has all rows.
    Winners(Vec<WeightedRow>),
}

fn method_of(call: &Expression, site: &CallSite, aggregator: &Aggregator) -> AggregateMethod {
    let by_last = |is_descending| vec![SortOrder { is_descending, has_nulls_first: true }];
    let (arguments, keys) = call.operands.split_at(call.operands.len() - site.modifiers.order.len());
    let count = site.wanted().unwrap_or(1);
    let is_sorted = |it: &Expression, times| keys.contains(&it.clone().sortable(times));
    let is_sorted_whole = arguments
        .iter()
        .all(|it| keys.contains(it) || is_sorted(it, TimeRules::Exact) || is_sorted(it, TimeRules::Coarse));
    let (orders, arrival, count) = match site.function.name {
        "SUM" if call.of == SqlType::Double => return AggregateMethod::Moments(MomentUse::Sum),
        "SUM" | "COUNT" | "COUNT_DISTINCT" | "GROUPING" => return AggregateMethod::Total,
        "AVG" => return AggregateMethod::Moments(MomentUse::Mean),
        "STDDEV_SAMPLE" | "STDDEV_POP" | "VAR_SAMP" | "VAR_POP" => {
            return AggregateMethod::Moments(MomentUse::Variance);
        }
        "CORRELATION" => return AggregateMethod::Moments(MomentUse::Correlation),
        _ if !keys.is_empty() => {
            (site.modifiers.order.clone(), if is_sorted_whole { TieOrder::Any } else { TieOrder::Earlier }, usize::MAX)
        }
        "MIN" | "BOOL_AND" => (by_last(false), TieOrder::Any, 1),
        "MAX" | "BOOL_OR" => (by_last(true), TieOrder::Any, 1),
        "TOPK" if !site.modifiers.is_distinct && !arguments[0].of.has_times() => (by_last(true), TieOrder::Any, count),
        "MIN_BY" => (by_last(false), TieOrder::Earlier, 1),
        "MAX_BY" => (by_last(true), TieOrder::Earlier, 1),
        "EARLIEST_BY_OFFSET" if !site.modifiers.is_distinct => (Vec::new(), TieOrder::Earlier, count),
        "LATEST_BY_OFFSET" if !site.modifiers.is_distinct => (Vec::new(), TieOrder::Later, count),
        _ => (Vec::new(), if aggregator.needs_order { TieOrder::Earlier } else { TieOrder::Any }, usize::MAX),
    };
    AggregateMethod::FirstRows(RowRanking { orders, arrival, count })
}

impl ViewAggregate {
    /// `retracts` says whether rows can leave the input.
    pub(in crate::view) fn new(call: Expression, retracts: bool) -> ViewAggregate {
        let site = call.site().expect("a grouping has only calls").clone();
        let FunctionBody::Aggregate(aggregator) = site.function.body else {
            unreachable!("these calls are aggregates")
        };
        ViewAggregate {
            method: method_of(&call, &site, aggregator),
            aggregator: if site.counts_members() { &COUNT } else { aggregator },
            is_distinct: site.counts_members() || site.modifiers.is_distinct,
            types: call.operands.iter().map(|operand| operand.of.clone()).collect(),
            operands: call.operands,
            retracts,
            site,
        }
    }

    pub(in crate::view) fn name(&self) -> &'static str {
        self.site.function.name
    }

    /// Returns the result of `GROUPING` in a subtotal that keeps some of the keys, or None for any other aggregate.
    pub(super) fn subtotal_mark(&self, keys: &[Expression], kept: &[bool]) -> Option<Value> {
        let positions = self.operands.iter().filter_map(|operand| keys.iter().position(|key| key == operand));
        self.site.marks_subtotals().then(|| Value::Int32(positions.fold(0, |bits, at| 2 * bits + i32::from(!kept[at]))))
    }

    /// Returns whether the result depends on the order of the rows.
    pub(in crate::view) fn needs_order(&self) -> bool {
        matches!(&self.method, AggregateMethod::FirstRows(ranking) if ranking.arrival != TieOrder::Any)
    }

    /// Returns whether the state has the arguments of all rows.
    pub(in crate::view) fn keeps_rows(&self) -> bool {
        let retracts = self.retracts && !ViewBug::DroppedRunnerUp.is_planted();
        matches!(&self.method, AggregateMethod::FirstRows(ranking) if retracts || ranking.count > INLINE_WINNERS_MAX)
    }

    /// Returns whether each change of a group reads all its rows.
    pub(in crate::view) fn reads_all_rows(&self) -> bool {
        matches!(self.method, AggregateMethod::FirstRows(RowRanking { count: usize::MAX, .. }))
    }

    /// Returns whether its result follows from the partial states of any division of the rows.
    pub(in crate::view) fn has_partials(&self) -> bool {
        let is_extreme = matches!(self.name(), "MIN" | "MAX" | "BOOL_AND" | "BOOL_OR");
        let is_plain = !self.is_distinct && self.site.modifiers.order.is_empty() && !self.site.marks_subtotals();
        is_plain && (is_extreme || !matches!(self.method, AggregateMethod::FirstRows(_)))
    }

    pub(super) fn accumulator(&self, stored: Value) -> Option<Accumulator> {
        let parts = match (&self.method, stored) {
            (AggregateMethod::Total, total) => return Some(Accumulator::Total(total)),
            (_, Value::Array(parts)) => parts,
            _ => Vec::new(),
        };
        if let AggregateMethod::Moments(usage) = self.method {
            let part = |at: usize| parts.get(at).unwrap_or(&Value::Null);
            let counts: [i64; 4] = std::array::from_fn(|at| part(at).as_i64().unwrap_or(0));
            let sums = (0..usage.sums()).map(|at| ExactSum::of_stored(part(counts.len() + at)));
            return Some(Accumulator::Moments(Box::new(counts), sums.collect::<Option<_>>()?));
        }
        let winner = |part| {
            let Value::Struct(mut values) = part else { return None };
            let (Value::Bytes(order), Value::Int64(weight)) = (values.pop()?, values.pop()?) else { return None };
            Some(WeightedRow { values, order, weight })
        };
        parts.into_iter().map(winner).collect::<Option<_>>().map(Accumulator::Winners)
    }

    /// Adds a change with these operands. `prefix` returns the start of the keys that the aggregate has for this group.
    pub(super) fn add(
        &self,
        accumulator: &mut Accumulator,
        operands: &[Value],
        change: &WeightedRow,
        prefix: impl FnOnce(&[u8]) -> Vec<u8>,
        out: &mut Downstream<'_>,
    ) -> Done {
        let arguments = self.arguments(operands);
        let own = (self.aggregator.of_row)(&self.site, arguments, &Value::Null);
        if own == Value::Null {
            return Ok(());
        }
        let mut weight = change.weight;
        if let (AggregateMethod::FirstRows(ranking), Accumulator::Winners(winners)) = (&self.method, &mut *accumulator)
        {
            let row = WeightedRow { values: arguments.to_vec(), order: ranking.sort_key(operands, change), weight };
            if self.keeps_rows() {
                return RowBag(prefix(&[])).entry(&[], row).add(weight, out.state);
            }
            ranking.admit(row, winners);
        } else if self.is_distinct {
            let key = prefix(&grouped_by_time(arguments, &self.types, out.rules.times));
            let is_known = !self.retracts && out.state.count(&key)? > 0;
            let before = if is_known { 1 } else { out.state.add_count(&key, weight)? };
            weight = i64::from(before + weight > 0) - i64::from(before > 0);
        }
        match accumulator {
            Accumulator::Total(total) => *total = added(total, &own, weight).ok_or_else(damaged)?,
            Accumulator::Moments(counts, sums) => add_moments(counts, sums, arguments, weight),
            Accumulator::Winners(_) => {}
        }
        Ok(())
    }

    /// Like [`ViewAggregate::add`] for the rows that a partial state stands for.
    pub(super) fn add_partial(
        &self,
        accumulator: &mut Accumulator,
        partial: &Value,
        change: &WeightedRow,
        prefix: impl FnOnce(&[u8]) -> Vec<u8>,
        out: &mut Downstream<'_>,
    ) -> Done {
        let weight = if ViewBug::UnweightedPartial.is_planted() { change.weight.signum() } else { change.weight };
        match accumulator {
            Accumulator::Total(_) if *partial == Value::Null => {}
            Accumulator::Total(total) => *total = added(total, partial, weight).ok_or_else(damaged)?,
            Accumulator::Moments(counts, sums) => {
                let Some(Accumulator::Moments(own_counts, own_sums)) = self.accumulator(partial.clone()) else {
                    return Err(damaged());
                };
                counts.iter_mut().zip(*own_counts).for_each(|(count, own)| *count += own * weight);
                sums.iter_mut().zip(&own_sums).for_each(|(sum, own)| sum.add(own, weight));
            }
            Accumulator::Winners(_) => {
                return self.add(accumulator, std::slice::from_ref(partial), change, prefix, out);
            }
        }
        Ok(())
    }

    fn arguments<'a>(&self, operands: &'a [Value]) -> &'a [Value] {
        &operands[..operands.len() - self.site.modifiers.order.len()]
    }

    pub(super) fn result(
        &self,
        accumulator: &Accumulator,
        rows: impl FnOnce() -> RowBag,
        out: &mut Downstream<'_>,
    ) -> Done<Computed<Value>> {
        let state = match (&self.method, accumulator) {
            (_, Accumulator::Total(total)) => total.clone(),
            (AggregateMethod::Moments(usage), Accumulator::Moments(counts, sums)) => usage.state(counts, sums),
            (AggregateMethod::FirstRows(ranking), Accumulator::Winners(winners)) => {
                self.state_of(self.first_rows(ranking, winners, &rows(), out)?, ranking)
            }
            _ => unreachable!("each method makes its own accumulator"),
        };
        Ok((self.aggregator.result)(&self.site, &state))
    }

    fn first_rows(
        &self,
        ranking: &RowRanking,
        winners: &[WeightedRow],
        bag: &RowBag,
        out: &mut Downstream<'_>,
    ) -> Done<Vec<WeightedRow>> {
        if !self.keeps_rows() {
            return Ok(winners.to_vec());
        }
        let mut rows = Vec::new();
        let mut seen = BTreeSet::new();
        let mut missing = ranking.count;
        let mut bytes = 0usize;
        let mut entries = bag.rows();
        while missing > 0
            && let Some(entry) = entries.next(out.state)?
        {
            let mut row = entry.row;
            if self.is_distinct {
                row.weight = seen.insert(grouped_by_time(&row.values, &self.types, out.rules.times)).into();
            }
            let copies = usize::try_from(row.weight).unwrap_or(usize::MAX).min(missing);
            missing -= copies;
            bytes = bytes.saturating_add(row_bytes(&row.values).saturating_mul(copies));
            out.admit(bytes)?;
            rows.extend((copies > 0).then_some(WeightedRow { weight: copies as i64, ..row }));
        }
        Ok(rows)
    }

    fn state_of(&self, mut rows: Vec<WeightedRow>, ranking: &RowRanking) -> Value {
        if ranking.arrival == TieOrder::Later {
            rows.reverse();
        }
        let mut state = Value::Null;
        for row in rows.iter().flat_map(|row| (0..row.weight).map(move |_| row)) {
            self.aggregator.add(
                &self.site,
                &mut state,
                (self.aggregator.of_row)(&self.site, &row.values, &Value::Null),
            );
        }
        state
    }
}

impl Accumulator {
    /// Returns its form in the state, unless it has winners.
    pub(super) fn sums(&self) -> Option<Value> {
        match self {
            Accumulator::Total(total) => Some(total.clone()),
            Accumulator::Moments(counts, sums) => Some(stored_moments(**counts, sums)),
            Accumulator::Winners(_) => None,
        }
    }

    /// Returns its form in the state. It cannot be used afterwards.
    pub(super) fn take_stored(&mut self) -> Value {
        let winner = |row: WeightedRow| {
            Value::Struct([row.values, vec![Value::Int64(row.weight), Value::Bytes(row.order)]].concat())
        };
        match self {
            Accumulator::Total(total) => std::mem::take(total),
            Accumulator::Moments(counts, sums) => stored_moments(**counts, sums),
            Accumulator::Winners(winners) => Value::Array(winners.drain(..).map(winner).collect()),
        }
    }
}

fn stored_moments(counts: [i64; 4], sums: &[ExactSum]) -> Value {
    Value::Array(counts.map(Value::Int64).into_iter().chain(sums.iter().map(ExactSum::stored)).collect())
}

impl RowRanking {
    fn sort_key(&self, operands: &[Value], change: &WeightedRow) -> Vec<u8> {
        let mut key = sorted(&operands[operands.len() - self.orders.len()..], &self.orders);
        match self.arrival {
            TieOrder::Any => {}
            TieOrder::Earlier => key.extend(&change.order),
            TieOrder::Later => key.extend(change.order.iter().map(|byte| !byte)),
        }
        key
    }

    fn admit(&self, row: WeightedRow, winners: &mut Vec<WeightedRow>) {
        winners.insert(winners.partition_point(|known| known.order <= row.order), row);
        let mut missing = self.count as i64;
        winners.retain_mut(|row| {
            row.weight = row.weight.min(missing);
            missing -= row.weight;
            row.weight > 0
        });
    }
}

/// Returns a total with so many copies of a number. A total that no `BIGINT` holds becomes a decimal.
fn added(total: &Value, number: &Value, weight: i64) -> Option<Value> {
    let total = if *total == Value::Null { &Value::Int64(0) } else { total };
    let short = total.as_i64().zip(number.as_i64()).and_then(|(total, it)| total.checked_add(it.checked_mul(weight)?));
    short.map(Value::Int64).or_else(|| {
        let scale = decimal::of_value(total)?.scale().max(decimal::of_value(number)?.scale());
        let exact = SqlType::decimal(0, scale.max(0).cast_unsigned());
        let copies = calculate(Arithmetic::Multiply, number, &Value::Int64(weight), &exact).ok()?;
        calculate(Arithmetic::Add, total, &copies, &exact).ok()
    })
}

fn add_moments(counts: &mut [i64; 4], sums: &mut [ExactSum], arguments: &[Value], weight: i64) {
    let numbers = [arguments.first(), arguments.last()].map(|value| value.and_then(as_double).unwrap_or(f64::NAN));
    if let Some(odd) = numbers.into_iter().find(|number| !number.is_finite()) {
        counts[if odd.is_nan() { 1 } else { 2 + usize::from(odd < 0.0) }] += weight;
        return;
    }
    counts[0] += weight;
    let [x, y] = numbers.map(ExactSum::of);
    for (sum, (first, second)) in
        sums.iter_mut().zip([(&x, None), (&x, Some(&x)), (&y, None), (&y, Some(&y)), (&x, Some(&y))])
    {
        sum.add(second.map(|second| first.times(second)).as_ref().unwrap_or(first), weight);
        if ViewBug::RoundedSum.is_planted() {
            *sum = ExactSum::of(sum.rounded());
        }
    }
}

impl MomentUse {
    fn sums(self) -> usize {
        match self {
            MomentUse::Sum | MomentUse::Mean => 1,
            MomentUse::Variance => 2,
            MomentUse::Correlation => 5,
        }
    }

    /// Returns the state that the function has in a `SELECT`.
    fn state(self, counts: &[i64; 4], sums: &[ExactSum]) -> Value {
        let count = counts.iter().sum::<i64>() as f64;
        let odd = counts[1..].iter().zip([f64::NAN, f64::INFINITY, f64::NEG_INFINITY]).filter(|(count, _)| **count > 0);
        let odd: f64 = odd.map(|(_, number)| number).sum();
        let sum = |at: usize| sums[at].rounded() + odd;
        let doubles = |all: &[f64]| Value::Array(all.iter().copied().map(Value::Float64).collect());
        match self {
            _ if count == 0.0 => Value::Null,
            MomentUse::Sum => Value::Float64(sum(0)),
            MomentUse::Mean => doubles(&[count, sum(0)]),
            MomentUse::Variance => {
                let mut spread = sums[1].times(&ExactSum::of(count));
                spread.add(&sums[0].times(&sums[0]), -1);
                doubles(&[count, sum(0) / count, spread.rounded() / count + odd * 0.0])
            }
            MomentUse::Correlation => doubles(&[count, sum(0), sum(2), sum(1), sum(3), sum(4)]),
        }
    }
}
