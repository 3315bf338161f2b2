//! `NOW()`. Each row gets a further value: the time since which no watched part of an expression has changed for it.
//!
//! That time gives these parts the values that the present time gives them. The state has each row under the time of its next
//! change, so a row that can never change again takes no room.

use super::flow::{Downstream, ViewClock, ViewOperator};
use crate::expression::{EvaluationRules, Expression};
use crate::types::time::{DAY_MS, MICROS_PER_MS, micros};
use crate::view::planted::ViewBug;
use crate::view::state::{RowBag, StateMap, WeightedRow, damaged};
use ottla_connector::{Done, Value};
use std::ops::Range;

/// No change is expected after this time, which is in the year 2248.
const HORIZON_MS: i64 = 1 << 43;

/// The distance of the two times from which the change of a comparison is estimated.
const SLOPE_MS: i64 = 64 * DAY_MS;

/// Expressions over a row that ends with the time.
#[derive(Default, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::view) struct ClockWatch {
    /// Comparisons whose outcome changes at most once.
    pub(in crate::view) comparisons: Vec<Expression>,
    /// Values such as `CURRENT_DATE`, which are the same for all rows and never return.
    pub(in crate::view) periods: Vec<Expression>,
}

pub(in crate::view) struct ClockOperator {
    watch: ClockWatch,
    rows: RowBag,
    clock: ViewClock,
    /// The times in which all periods have their present values.
    period: Range<i64>,
    /// No row in the state changes before it.
    due_ms: i64,
}

fn value_at(expression: &Expression, row: &mut [Value], time_ms: i64) -> Option<Value> {
    *row.last_mut()? = Value::Timestamp(time_ms);
    expression.evaluate(row, EvaluationRules::default()).ok()
}

/// Returns the first time in a range at which `has_changed` holds. It does not hold at the start, and it holds at the end.
/// The search takes few steps if `guess` is near.
fn first_change(mut times: Range<i64>, guess: i64, mut has_changed: impl FnMut(i64) -> bool) -> i64 {
    let mut next = guess;
    let mut step = 1i64;
    while times.end - times.start > 1 {
        if next <= times.start || next >= times.end {
            next = times.start.midpoint(times.end);
        }
        if has_changed(next) {
            times.end = next;
            next = next.saturating_sub(step);
        } else {
            times.start = next;
            next = next.saturating_add(step);
        }
        step = step.saturating_mul(2);
    }
    times.end
}

/// Returns when a comparison changes for a row. That depends on nothing but the row, so a retraction finds the same time.
fn change_of(comparison: &Expression, row: &mut [Value], first_ms: i64) -> Option<i64> {
    let first = value_at(comparison, row, first_ms);
    if value_at(comparison, row, HORIZON_MS) == first {
        return None;
    }
    let mut gap = |time_ms| {
        let mut number = |side: usize| match value_at(&comparison.operands[side], row, time_ms)? {
            Value::Float64(number) => Some(number * MICROS_PER_MS as f64),
            other => micros(&other).map(|micros| micros as f64),
        };
        Some(number(0)? - number(1)?)
    };
    let gaps = gap(first_ms).zip(gap(first_ms + SLOPE_MS));
    let distance = gaps.map_or(0.0, |(now, later)| now / (now - later) * SLOPE_MS as f64);
    let guess = first_ms.saturating_add(distance.round() as i64);
    Some(first_change(first_ms..HORIZON_MS, guess, |time_ms| value_at(comparison, row, time_ms) != first))
}

impl ClockOperator {
    pub(in crate::view) fn new(watch: ClockWatch, map: StateMap, clock: ViewClock) -> ClockOperator {
        let period = watch.period_at(clock);
        ClockOperator { watch, rows: RowBag(map.key(&[])), clock, period, due_ms: clock.now_ms }
    }

    fn changes_of(&self, row: &mut Vec<Value>) -> Vec<i64> {
        row.push(Value::Null);
        let changes = self.watch.comparisons.iter().filter_map(|it| change_of(it, row, self.clock.first_ms)).collect();
        row.pop();
        changes
    }

    fn insert(&mut self, change: WeightedRow, changes: &[i64], out: &mut Downstream<'_>) -> Done {
        let times = unchanged(changes, self.clock.now_ms, &self.period);
        let entry = self.rows.entry(&times.end.to_be_bytes(), change);
        if times.end < HORIZON_MS {
            self.due_ms = self.due_ms.min(times.end);
            entry.add(entry.row.weight, out.state)?;
        }
        out.emit(entry.row.with_value(Value::Timestamp(times.start)))
    }
}

/// Returns the part of a period around a time that has none of these changes.
fn unchanged(changes: &[i64], now_ms: i64, period: &Range<i64>) -> Range<i64> {
    let late = i64::from(ViewBug::LateExpiry.is_planted());
    let changes = changes.iter().map(|time| time + late);
    let start = changes.clone().filter(|time| *time <= now_ms).fold(period.start, i64::max);
    start..changes.filter(|time| *time > now_ms).fold(period.end, i64::min)
}

impl ClockWatch {
    fn period_at(&self, ViewClock { first_ms, now_ms }: ViewClock) -> Range<i64> {
        if self.periods.is_empty() {
            return first_ms..HORIZON_MS;
        }
        let values = |time_ms| Vec::from_iter(self.periods.iter().map(|it| value_at(it, &mut [Value::Null], time_ms)));
        let present = values(now_ms);
        let start = first_change(first_ms - 1..now_ms, now_ms - 1, |time_ms| values(time_ms) == present);
        start..first_change(now_ms..HORIZON_MS, now_ms + 1, |time_ms| values(time_ms) != present)
    }
}

impl ViewOperator for ClockOperator {
    fn take(&mut self, _: usize, mut change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let changes = self.changes_of(&mut change.values);
        self.insert(change, &changes, out)
    }

    fn advance(&mut self, now_ms: i64, out: &mut Downstream<'_>) -> Done {
        let before_ms = std::mem::replace(&mut self.clock.now_ms, now_ms);
        let period_before = self.period.clone();
        if now_ms >= self.period.end {
            self.period = self.watch.period_at(self.clock);
        }
        if now_ms < self.due_ms {
            return Ok(());
        }
        self.due_ms = i64::MAX;
        let mut rows = self.rows.from(&before_ms.to_be_bytes());
        while let Some(mut entry) = rows.next(out.state)? {
            let time_ms = i64::from_be_bytes(entry.sort_key(&self.rows).try_into().map_err(|_| damaged())?);
            if time_ms > now_ms {
                self.due_ms = self.due_ms.min(time_ms);
                break;
            }
            entry.add(-entry.row.weight, out.state)?;
            let changes = self.changes_of(&mut entry.row.values);
            let since = Value::Timestamp(unchanged(&changes, before_ms, &period_before).start);
            out.emit(entry.row.with_weight(-entry.row.weight).with_value(since))?;
            self.insert(entry.row, &changes, out)?;
        }
        Ok(())
    }

    fn due_ms(&self) -> i64 {
        self.due_ms
    }
}
