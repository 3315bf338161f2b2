//! `GROUP BY`. A group is read once in a step, takes all its changes in memory, and is passed on once.
//!
//! The entry of a group has its keys, the number of its rows, the results that were passed on, and its accumulators. Groups that
//! hold the result of the view store no results, and pass nothing on before the first publication.

use super::aggregates::{Accumulator, ViewAggregate};
use super::flow::{Downstream, StepEnd, ViewOperator, too_many_rows};
use super::partials::PartialGroup;
use super::touched::{GroupDescription, GroupTotals, LocatedGroup, TouchedGroups};
use crate::expression::Expression;
use crate::finite::{rollup_levels, subtotal_keys};
use crate::plan::Grouping;
use crate::topology::read_values;
use crate::types::{SqlType, bad, row_bytes};
use crate::view::planted::ViewBug;
use crate::view::state::{RowBag, StateCursor, StateMap, WeightedRow, damaged, write_grouped};
use ottla_connector::data::BadRecord;
use ottla_connector::{Done, Value};
use std::ops::Range;

/// Estimates of the memory of a group and of an accumulator, beside their values.
const GROUP_BYTES: usize = 96;
const ACCUMULATOR_BYTES: usize = 64;

/// What a group operator does beside `GROUP BY`. The default is nothing.
#[derive(Clone, Copy, PartialEq, Eq, Default, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::view) struct GroupRole {
    /// The column with a [`PartialGroup`], which stands for the rows and the operands of the aggregates.
    pub(in crate::view) partials_at: Option<usize>,
    pub(in crate::view) output: GroupOutput,
}

#[derive(Clone, Copy, PartialEq, Eq, Default, serde::Serialize, serde::Deserialize)]
pub(in crate::view) enum GroupOutput {
    #[default]
    Rows,
    /// Each group is passed on as its keys and a [`PartialGroup`].
    Partials,
    /// Only operators without state follow, so the result of the view can be derived from these groups.
    ViewResult,
}

pub(in crate::view) struct GroupOperator {
    rule: GroupRule,
    touched: TouchedGroups,
    bytes: usize,
    /// The keys of a change, and then the operands of its aggregates.
    operands: Vec<Value>,
    /// The bytes of the keys of a change.
    name: Vec<u8>,
    /// The accumulators of a group that is read.
    read: Vec<Accumulator>,
}

struct GroupRule {
    keys: Vec<Expression>,
    types: Vec<SqlType>,
    aggregates: Vec<ViewAggregate>,
    /// For each subtotal of `ROLLUP`, which keys it keeps.
    levels: Vec<Vec<bool>>,
    /// The key of the group that exists even without rows, if there is one.
    total: Option<Vec<Value>>,
    map: StateMap,
    keeps_order: bool,
    role: GroupRole,
}

/// What a change adds to each of its groups.
#[derive(Clone, Copy)]
struct GroupInput<'a> {
    change: &'a WeightedRow,
    rows: i64,
    /// The operands of all aggregates, or one partial state for each. There are none if the rows have failed.
    operands: Option<&'a [Value]>,
}

impl GroupRole {
    pub(in crate::view) fn gives_partials(self) -> bool {
        self.output == GroupOutput::Partials
    }

    pub(in crate::view) fn holds_result(self) -> bool {
        self.output == GroupOutput::ViewResult
    }

    pub(in crate::view) fn is_plain(&self) -> bool {
        *self == GroupRole::default()
    }
}

impl GroupOperator {
    pub(in crate::view) fn new(
        grouping: &Grouping,
        rollup: &Range<usize>,
        aggregates: Vec<ViewAggregate>,
        map: StateMap,
        keeps_order: bool,
    ) -> GroupOperator {
        let levels = rollup_levels(grouping, rollup);
        let nulls = vec![Value::Null; grouping.keys.len()];
        let total = (rollup.len() == nulls.len()).then(|| subtotal_keys(&nulls, &levels).next().unwrap_or_default());
        let types = grouping.keys.iter().map(|key| key.of.clone()).collect();
        let keys = grouping.keys.clone();
        let rule = GroupRule { keys, types, aggregates, levels, total, map, keeps_order, role: GroupRole::default() };
        let touched = TouchedGroups::default();
        GroupOperator { rule, touched, bytes: 0, operands: Vec::new(), name: Vec::new(), read: Vec::new() }
    }

    pub(in crate::view) fn with_role(mut self, role: GroupRole) -> GroupOperator {
        self.rule.total.take_if(|_| role.gives_partials());
        self.rule.role = role;
        self
    }

    fn add(&mut self, key: &[Value], input: GroupInput<'_>, out: &mut Downstream<'_>) -> Done {
        self.name.clear();
        write_grouped(key, &self.rule.types, out.rules.times, &mut self.name);
        let position = self.touched.find(&self.name).map_or_else(|| self.touch(key, input, out), Ok)?;
        self.rule.add(self.touched.totals(position, self.rule.aggregates.len()), input, out)
    }

    /// Reads the group with the present name, and returns its position.
    fn touch(&mut self, key: &[Value], input: GroupInput<'_>, out: &mut Downstream<'_>) -> Done<usize> {
        let GroupOperator { rule, touched, name, bytes, read, .. } = self;
        let (stored, handle) = out.state.values_and_handle(&rule.map.key(&[name]))?;
        *bytes += GROUP_BYTES + name.len() + ACCUMULATOR_BYTES * rule.aggregates.len();
        *bytes += stored.as_deref().map_or_else(|| row_bytes(key) + input.operands.map_or(0, row_bytes), row_bytes);
        let is_stored = stored.is_some();
        let entry = stored.unwrap_or_else(|| vec![Value::Struct(key.to_vec()), Value::Int64(0)]);
        let (mut group, mut rows) = rule.read_entry(entry, read).ok_or_else(damaged)?;
        if is_stored && rule.role.holds_result() && rule.passes_on(out)? {
            group.shown = rule.results(&group.key, &GroupTotals { name, rows: &mut rows, accumulators: read }, out)?;
            *bytes += group.shown.size();
        }
        Ok(touched.insert(name, rows, LocatedGroup { group, handle }, read))
    }

    /// Computes the keys and the operands of a change. Returns the first failure, whose value is null.
    fn compute(&self, row: &[Value], values: &mut Vec<Value>, out: &Downstream<'_>) -> Option<BadRecord> {
        let aggregates = self.rule.aggregates.iter().filter(|_| self.rule.role.partials_at.is_none());
        let mut failure = None;
        values.clear();
        for operand in self.rule.keys.iter().chain(aggregates.flat_map(|aggregate| &aggregate.operands)) {
            values.push(operand.evaluate(row, out.evaluation()).unwrap_or_else(|why| {
                failure.get_or_insert(why);
                Value::Null
            }));
        }
        failure
    }
}

impl GroupRule {
    /// Returns a group with the number of its rows, and replaces `accumulators` by its own.
    fn read_entry(&self, entry: Vec<Value>, accumulators: &mut Vec<Accumulator>) -> Option<(GroupDescription, i64)> {
        let mut parts = entry.into_iter();
        let (Value::Struct(key), Value::Int64(rows)) = (parts.next()?, parts.next()?) else { return None };
        let shown = parts.next().unwrap_or_default();
        accumulators.clear();
        for aggregate in &self.aggregates {
            accumulators.push(aggregate.accumulator(parts.next().unwrap_or_default())?);
        }
        Some((GroupDescription { key, shown }, rows))
    }

    /// Returns whether the later operators have the rows of the groups.
    fn passes_on(&self, out: &mut Downstream<'_>) -> Done<bool> {
        Ok(!self.role.holds_result() || out.has_derived_result()?)
    }

    fn add(&self, totals: GroupTotals<'_>, input: GroupInput<'_>, out: &mut Downstream<'_>) -> Done {
        let GroupTotals { name, rows, accumulators } = totals;
        *rows = rows.checked_add(input.rows).ok_or_else(too_many_rows)?;
        let Some(mut operands) = input.operands else { return Ok(()) };
        for (at, (aggregate, accumulator)) in self.aggregates.iter().zip(accumulators).enumerate() {
            let prefix = |member: &[u8]| aggregate_key(self.map, name, at, member);
            if self.role.partials_at.is_some() {
                let partial = operands.split_off_first().ok_or_else(damaged)?;
                aggregate.add_partial(accumulator, partial, input.change, prefix, out)?;
            } else {
                let own = operands.split_off(..aggregate.operands.len()).ok_or_else(damaged)?;
                aggregate.add(accumulator, own, input.change, prefix, out)?;
            }
        }
        Ok(())
    }

    fn results(&self, key: &[Value], totals: &GroupTotals<'_>, out: &mut Downstream<'_>) -> Done<Value> {
        let mut results = Vec::with_capacity(self.aggregates.len());
        let behind_keys = key.get(self.keys.len());
        let level = behind_keys.and_then(|level| self.levels.get(level.as_i64()? as usize));
        for (at, (aggregate, accumulator)) in self.aggregates.iter().zip(&*totals.accumulators).enumerate() {
            let mark = level.and_then(|kept| aggregate.subtotal_mark(&self.keys, kept));
            if let Some(known) = mark.or_else(|| self.role.gives_partials().then(|| accumulator.sums()).flatten()) {
                results.push(known);
                continue;
            }
            match aggregate.result(accumulator, || RowBag(aggregate_key(self.map, totals.name, at, &[])), out)? {
                Ok(result) => results.push(result),
                Err(_) if out.evaluation().is_lenient => results.push(Value::Null),
                Err(why) => return Ok(Value::String(format!("{}: {why}", aggregate.name()))),
            }
        }
        if self.role.gives_partials() {
            let failure = behind_keys.and_then(Value::as_str);
            results = vec![PartialGroup { rows: *totals.rows, failure, states: &results }.value()];
        }
        Ok(Value::Struct(results))
    }

    fn emit(&self, name: &[u8], key: &[Value], shown: Value, weight: i64, out: &mut Downstream<'_>) -> Done {
        match shown {
            Value::Struct(results) => {
                let values = key.iter().take(self.keys.len()).cloned().chain(results).collect();
                out.emit(WeightedRow {
                    values,
                    order: if self.keeps_order { name.to_vec() } else { Vec::new() },
                    weight,
                })
            }
            Value::String(why) => out.fail(&bad(why), weight),
            _ => Ok(()),
        }
    }

    fn settle(
        &self,
        LocatedGroup { group, handle }: LocatedGroup,
        totals: &mut GroupTotals<'_>,
        passes_on: bool,
        out: &mut Downstream<'_>,
    ) -> Done {
        let GroupDescription { key, shown } = group;
        let exists = *totals.rows > 0 || self.total.as_ref() == Some(&key) || ViewBug::EmptyGroup.is_planted();
        let new = if exists && passes_on { self.results(&key, totals, out)? } else { Value::Null };
        let stored = if self.role.holds_result() { Value::Null } else { new.clone() };
        if new != shown {
            self.emit(totals.name, &key, shown, -1, out)?;
            self.emit(totals.name, &key, new, 1, out)?;
        }
        let entry = [Value::Struct(key), Value::Int64(*totals.rows), stored].into_iter();
        let entry = Vec::from_iter(entry.chain(totals.accumulators.iter_mut().map(Accumulator::take_stored)));
        out.state.set_values_at(handle, || self.map.key(&[totals.name]), exists.then_some(&entry))
    }

    /// Passes on the row of each group in the state.
    fn emit_all(&self, weight: i64, out: &mut Downstream<'_>) -> Done {
        let mut entries = StateCursor::within(self.map.prefix());
        let accumulators = &mut Vec::new();
        while let Some((key, entry)) = entries.next(out.state)? {
            let entry = read_values(&entry).and_then(|entry| self.read_entry(entry, accumulators));
            let (group, mut rows) = entry.ok_or_else(damaged)?;
            // A long name stands in the key as its digest, as it does in the keys of the aggregates.
            let name = &key[self.map.prefix().len()..];
            let shown = self.results(&group.key, &GroupTotals { name, rows: &mut rows, accumulators }, out)?;
            self.emit(name, &group.key, shown, weight, out)?;
        }
        out.state.forget_order(self.map);
        Ok(())
    }
}

/// Returns the key of a member of an aggregate in a group. Without a member, it is the prefix of that aggregate's rows.
fn aggregate_key(map: StateMap, group: &[u8], aggregate: usize, member: &[u8]) -> Vec<u8> {
    map.part(1).key(&[&(aggregate as u16).to_be_bytes(), group, member])
}

impl ViewOperator for GroupOperator {
    fn begin(&mut self, out: &mut Downstream<'_>) -> Done {
        let input = GroupInput { change: &WeightedRow::default(), rows: 0, operands: None };
        self.rule.total.clone().map_or(Ok(()), |key| self.add(&key, input, out))
    }

    fn take(&mut self, _: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let mut values = std::mem::take(&mut self.operands);
        let mut failure = self.compute(&change.values, &mut values, out);
        let (key, operands) = values.split_at(self.rule.keys.len());
        let mut input = GroupInput { change: &change, rows: change.weight, operands: Some(operands) };
        if let Some(at) = self.rule.role.partials_at {
            let partial = change.values.get(at).and_then(PartialGroup::of).ok_or_else(damaged)?;
            input.rows = partial.rows.checked_mul(change.weight).ok_or_else(too_many_rows)?;
            input.operands = Some(partial.states);
            failure = partial.failure.map(bad).or(failure);
        }
        match failure {
            // A row fails only if it finds a partner in the join behind this operator.
            Some(why) if self.rule.role.gives_partials() => {
                self.add(&[key, &[Value::String(why.0)]].concat(), GroupInput { operands: None, ..input }, out)?;
            }
            Some(why) => out.fail(&why, input.rows)?,
            None => {
                if !self.rule.levels.is_empty() {
                    let subtotals = Vec::from_iter(subtotal_keys(key, &self.rule.levels));
                    subtotals.iter().try_for_each(|subtotal| self.add(subtotal, input, out))?;
                }
                self.add(key, input, out)?;
            }
        }
        self.operands = values;
        Ok(())
    }

    fn flush(&mut self, end: StepEnd, out: &mut Downstream<'_>) -> Done {
        self.bytes = 0;
        let passes_on = self.rule.passes_on(out)?;
        let rule = &self.rule;
        self.touched
            .drain(rule.aggregates.len(), |group, mut totals| rule.settle(group, &mut totals, passes_on, out))?;
        if end.is_caught_up {
            self.touched = TouchedGroups::default();
        }
        Ok(())
    }

    fn withdraw_result(&mut self, out: &mut Downstream<'_>) -> Done {
        let is_shown = self.rule.role.holds_result() && self.rule.passes_on(out)?;
        if is_shown && !ViewBug::RepeatedResult.is_planted() { self.rule.emit_all(-1, out) } else { Ok(()) }
    }

    fn emit_result(&mut self, out: &mut Downstream<'_>) -> Done {
        if self.rule.role.holds_result() { self.rule.emit_all(1, out) } else { Ok(()) }
    }

    fn held_bytes(&self) -> usize {
        self.bytes
    }
}
