//! `GROUP BY`, with the states of all groups in memory.

use super::executor::{Flow, HeldMemory, RowExecutor, RowTaker, last_uses};
use crate::finite::operators::RowOperator;
use crate::functions::{Aggregator, COUNT, CallSite};
use crate::plan::Grouping;
use crate::types::{Computed, GroupKey, compare_rows, compare_sorted, row_bytes};
use foldhash::HashMap;
use ottla_connector::Value;
use std::ops::Range;

/// A state with more items is not measured anew for each row.
const MEASURED_ITEMS_MAX: usize = 16;

/// One aggregate, with its state in each group.
struct AggregateColumn<'a> {
    site: &'a CallSite,
    aggregator: &'a Aggregator,
    /// With `ORDER BY`, a state is an array of the rows so far, each with its keys before its arguments.
    states: Vec<Value>,
    /// With `DISTINCT`, the arguments so far, each with the number of its group behind them.
    seen: Option<HashMap<GroupKey, ()>>,
}

impl RowExecutor<'_> {
    /// Returns the groups in the order of their keys. Without keys outside of `ROLLUP`, there is one group even for no rows.
    pub(super) fn group(
        &self,
        input: &RowOperator,
        grouping: &Grouping,
        rollup: &Range<usize>,
        take: RowTaker<'_>,
    ) -> Flow {
        let mut held = self.memory();
        let mut columns: Vec<AggregateColumn<'_>> = grouping.aggregators().map(AggregateColumn::new).collect();
        let levels = rollup_levels(grouping, rollup);
        let nulls = vec![Value::Null; grouping.keys.len()];
        let total = subtotal_keys(&nulls, &levels).next().unwrap_or_default();
        let mut key = GroupKey { values: Vec::new(), types: grouping.keys.iter().map(|key| key.of.clone()).collect() };
        let mut numbers: HashMap<GroupKey, usize> =
            (rollup.len() == nulls.len()).then_some((key.with_values(total), 0)).into_iter().collect();
        let uses = last_uses(grouping.keys.iter().chain(grouping.aggregates.iter().flat_map(|call| &call.operands)));
        let mut add = |key: &GroupKey, mut arguments: &[Value]| -> Flow {
            let number = numbers.get(key).copied().unwrap_or(numbers.len());
            if number == numbers.len() {
                held.add_entry(row_bytes(&key.values) + columns.len() * size_of::<Value>(), &numbers)?;
                numbers.insert(key.with_values(key.values.clone()), number);
            }
            for (column, call) in columns.iter_mut().zip(&grouping.aggregates) {
                column.add(number, arguments.split_off(..call.operands.len()).unwrap_or_default(), &mut held)?;
            }
            Ok(())
        };
        let mut arguments = Vec::new();
        self.run(input, &mut |mut row| {
            // No state changes before all expressions are computed, so a row that is skipped leaves no trace.
            self.take_values(&uses[..nulls.len()], &mut row, &mut key.values)?;
            self.take_values(&uses[nulls.len()..], &mut row, &mut arguments)?;
            subtotal_keys(&key.values, &levels).try_for_each(|total| add(&key.with_values(total), &arguments))?;
            add(&key, &arguments)
        })?;
        for (column, call) in columns.iter_mut().zip(&grouping.aggregates).filter(|(it, _)| it.site.marks_subtotals()) {
            let keys = call.operands.iter().filter_map(|key| grouping.keys.iter().position(|own| own == key));
            column.mark_subtotals(&Vec::from_iter(keys), &numbers, &levels);
        }
        self.group_rows(numbers, &mut columns, nulls.len(), take)
    }

    fn group_rows(
        &self,
        numbers: HashMap<GroupKey, usize>,
        columns: &mut [AggregateColumn<'_>],
        keys: usize,
        take: RowTaker<'_>,
    ) -> Flow {
        let mut groups = Vec::from_iter(numbers);
        groups.sort_unstable_by(|(left, _), (right, _)| compare_rows(&left.values, &right.values));
        for (GroupKey { values: mut row, .. }, number) in groups {
            row.truncate(keys);
            let results = columns
                .iter_mut()
                .map(|column| self.row_rules().tolerated(column.site.function.name, column.result(number)));
            let results = results.collect::<Computed<Vec<Value>>>();
            self.settle(results.map_err(Into::into).and_then(|results| {
                row.extend(results);
                take(row)
            }))?;
        }
        Ok(())
    }
}

/// Returns for each subtotal of `ROLLUP` which keys it keeps. The first one keeps the fewest.
pub(crate) fn rollup_levels(grouping: &Grouping, rollup: &Range<usize>) -> Vec<Vec<bool>> {
    let keys = &grouping.keys;
    let level =
        |first: usize| keys.iter().map(|key| keys[..first].contains(key) || keys[rollup.end..].contains(key)).collect();
    rollup.clone().map(level).collect()
}

/// Returns the keys of the subtotals of a row. Each ends with its level, which tells it from a group whose key is null.
pub(crate) fn subtotal_keys(key: &[Value], levels: &[Vec<bool>]) -> impl Iterator<Item = Vec<Value>> {
    levels.iter().zip(0..).map(move |(kept, level)| {
        let values = key.iter().zip(kept).map(|(value, is_kept)| if *is_kept { value.clone() } else { Value::Null });
        values.chain([Value::Int32(level)]).collect()
    })
}

impl<'a> AggregateColumn<'a> {
    fn new((site, aggregator): (&'a CallSite, &'static Aggregator)) -> AggregateColumn<'a> {
        let seen = (site.counts_members() || site.modifiers.is_distinct).then(HashMap::default);
        AggregateColumn {
            site,
            aggregator: if site.counts_members() { &COUNT } else { aggregator },
            states: Vec::new(),
            seen,
        }
    }

    fn add(&mut self, group: usize, operands: &[Value], held: &mut HeldMemory<'_>) -> Flow {
        let (arguments, keys) = operands.split_at(operands.len() - self.site.modifiers.order.len());
        if let Some(seen) = &mut self.seen {
            let member = self.site.group_key([arguments, &[Value::Int64(group as i64)]].concat());
            if seen.contains_key(&member) {
                return Ok(());
            }
            held.add_entry(row_bytes(&member.values), seen)?;
            seen.insert(member, ());
        }
        if self.states.len() <= group {
            self.states.resize(group + 1, Value::Null);
        }
        let state = &mut self.states[group];
        if !keys.is_empty() {
            match state {
                Value::Array(rows) => rows.push(Value::Struct([keys, arguments].concat())),
                _ => *state = Value::Array(vec![Value::Struct([keys, arguments].concat())]),
            }
            return held.add(row_bytes(operands));
        }
        let more = (self.aggregator.of_row)(self.site, arguments, &Value::Null);
        // A number takes the memory that its group was charged for.
        if matches!(more, Value::Null | Value::Int64(_) | Value::Float64(_)) {
            self.aggregator.add(self.site, state, more);
            return Ok(());
        }
        let (items, more_bytes) = (item_count(state), more.size());
        let before = (items <= MEASURED_ITEMS_MAX).then(|| state.size());
        self.aggregator.add(self.site, state, more);
        held.remove(before.unwrap_or(0));
        held.add(before.map_or(more_bytes * usize::from(item_count(state) > items), |_| state.size()))
    }

    /// Gives each subtotal the result of `GROUPING` for the keys at some positions.
    fn mark_subtotals(&mut self, keys: &[usize], numbers: &HashMap<GroupKey, usize>, levels: &[Vec<bool>]) {
        self.states.resize(numbers.len(), Value::Null);
        for (key, number) in numbers {
            let level = levels.first().and_then(|all| key.values.get(all.len())?.as_i64());
            if let Some(kept) = level.map(|level| &levels[level as usize]) {
                self.states[*number] = Value::Int32(keys.iter().fold(0, |bits, at| 2 * bits + i32::from(!kept[*at])));
            }
        }
    }

    fn result(&mut self, group: usize) -> Computed<Value> {
        let mut state = self.states.get_mut(group).map(std::mem::take).unwrap_or_default();
        let order = &self.site.modifiers.order;
        if !order.is_empty()
            && let Value::Array(rows) = std::mem::take(&mut state)
        {
            let mut rows: Vec<_> = rows
                .into_iter()
                .filter_map(|row| if let Value::Struct(row) = row { Some(row) } else { None })
                .collect();
            rows.sort_by(|left, right| compare_sorted(left, right, order));
            for row in rows {
                self.aggregator.add(
                    self.site,
                    &mut state,
                    (self.aggregator.of_row)(self.site, &row[order.len()..], &Value::Null),
                );
            }
        }
        (self.aggregator.result)(self.site, &state)
    }
}

fn item_count(state: &Value) -> usize {
    match state {
        Value::Array(items) => items.len(),
        Value::Map(entries) => entries.len(),
        _ => 0,
    }
}
