//! `GROUP BY`. A group is read once in a step, takes all its changes in memory, and is passed on once.
//!
//! The entry of a group has its keys, the number of its rows, the results that were passed on, and its accumulators.

use super::aggregates::{Accumulator, ViewAggregate};
use super::flow::{Downstream, StepEnd, ViewOperator};
use crate::expression::Expression;
use crate::finite::{rollup_levels, subtotal_keys};
use crate::plan::Grouping;
use crate::types::{Computed, SqlType, bad, row_bytes};
use crate::view::planted::ViewBug;
use crate::view::state::{RowBag, StateMap, WeightedRow, damaged, grouped_by_time};
use foldhash::HashMap;
use ottla_connector::{Done, Value};
use std::collections::hash_map::Entry;
use std::ops::Range;

/// An estimate of the memory of an accumulator with its result.
const ACCUMULATOR_BYTES: usize = 192;

pub(in crate::view) struct GroupOperator {
    keys: Vec<Expression>,
    types: Vec<SqlType>,
    aggregates: Vec<ViewAggregate>,
    /// For each subtotal of `ROLLUP`, which keys it keeps.
    levels: Vec<Vec<bool>>,
    /// The key of the group that exists even without rows, if there is one.
    total: Option<Vec<Value>>,
    map: StateMap,
    keeps_order: bool,
    touched: HashMap<Vec<u8>, TouchedGroup>,
    bytes: usize,
    /// The keys of a change, and then the operands of its aggregates.
    operands: Vec<Value>,
}

struct TouchedGroup {
    key: Vec<Value>,
    rows: i64,
    /// A struct with the results that were passed on, or the reason for which they failed. It is null for a new group.
    shown: Value,
    accumulators: Vec<Accumulator>,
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
        let (touched, operands) = Default::default();
        GroupOperator {
            keys: grouping.keys.clone(),
            types,
            aggregates,
            levels,
            total,
            map,
            keeps_order,
            touched,
            bytes: 0,
            operands,
        }
    }

    /// Adds a change to a group. Its operands stand behind the keys.
    fn add(&mut self, key: &[Value], operands: &[Value], change: &WeightedRow, out: &mut Downstream<'_>) -> Done {
        let mut touched = match self.touched.entry(grouped_by_time(key, &self.types, out.rules.times)) {
            Entry::Occupied(known) => known,
            Entry::Vacant(new) => {
                let stored = out.state.values(&self.map.key(&[new.key()]))?;
                self.bytes +=
                    2 * row_bytes(stored.as_deref().unwrap_or(key)) + ACCUMULATOR_BYTES * self.aggregates.len();
                new.insert_entry(TouchedGroup::of(key, stored, &self.aggregates).ok_or_else(damaged)?)
            }
        };
        let mut accumulators = std::mem::take(&mut touched.get_mut().accumulators);
        let mut operands = operands;
        for (at, (aggregate, accumulator)) in self.aggregates.iter().zip(&mut accumulators).enumerate() {
            let Some(own) = operands.split_off(..aggregate.operands.len()).filter(|_| change.weight != 0) else {
                break;
            };
            aggregate.add(
                accumulator,
                own,
                change,
                |member| aggregate_key(self.map, touched.key(), at, member),
                out,
            )?;
        }
        touched.get_mut().accumulators = accumulators;
        touched.get_mut().rows += change.weight;
        Ok(())
    }

    fn results(&self, name: &[u8], group: &TouchedGroup, out: &Downstream<'_>) -> Done<Value> {
        let mut results = Vec::with_capacity(self.aggregates.len());
        let level = group.key.get(self.keys.len()).and_then(|level| self.levels.get(level.as_i64()? as usize));
        for (at, (aggregate, accumulator)) in self.aggregates.iter().zip(&group.accumulators).enumerate() {
            if let Some(mark) = level.and_then(|kept| aggregate.subtotal_mark(&self.keys, kept)) {
                results.push(mark);
                continue;
            }
            match aggregate.result(accumulator, &RowBag(aggregate_key(self.map, name, at, &[])), out)? {
                Ok(result) => results.push(result),
                Err(_) if out.evaluation().is_lenient => results.push(Value::Null),
                Err(why) => return Ok(Value::String(format!("{}: {why}", aggregate.name()))),
            }
        }
        Ok(Value::Struct(results))
    }

    fn settle(&self, name: &[u8], mut group: TouchedGroup, out: &mut Downstream<'_>) -> Done {
        let exists = group.rows > 0 || self.total.as_ref() == Some(&group.key) || ViewBug::EmptyGroup.is_planted();
        let new = if exists { self.results(name, &group, out)? } else { Value::Null };
        if new != group.shown {
            let old = std::mem::replace(&mut group.shown, new.clone());
            let order = if self.keeps_order { name } else { &[] };
            for (shown, weight) in [(old, -1), (new, 1)] {
                match shown {
                    Value::Struct(results) => {
                        let values = group.key.iter().take(self.keys.len()).cloned().chain(results).collect();
                        out.emit(WeightedRow { values, order: order.to_vec(), weight })?;
                    }
                    Value::String(why) => out.fail(&bad(why), weight)?,
                    _ => {}
                }
            }
        }
        let entry = [Value::Struct(group.key), Value::Int64(group.rows), group.shown].into_iter();
        let entry = Vec::from_iter(entry.chain(group.accumulators.into_iter().map(Accumulator::stored)));
        out.state.set_values(&self.map.key(&[name]), exists.then_some(&entry))
    }

    fn compute(&self, row: &[Value], operands: &mut Vec<Value>, out: &Downstream<'_>) -> Computed<()> {
        operands.clear();
        for operand in self.keys.iter().chain(self.aggregates.iter().flat_map(|aggregate| &aggregate.operands)) {
            operands.push(operand.evaluate(row, out.evaluation())?);
        }
        Ok(())
    }
}

/// Returns the key of a member of an aggregate in a group. Without a member, it is the prefix of that aggregate's rows.
fn aggregate_key(map: StateMap, group: &[u8], aggregate: usize, member: &[u8]) -> Vec<u8> {
    map.part(1).key(&[&(aggregate as u16).to_be_bytes(), group, member])
}

impl TouchedGroup {
    fn of(key: &[Value], stored: Option<Vec<Value>>, aggregates: &[ViewAggregate]) -> Option<TouchedGroup> {
        let mut parts = stored.unwrap_or_else(|| vec![Value::Struct(key.to_vec()), Value::Int64(0)]).into_iter();
        let (Value::Struct(key), Value::Int64(rows)) = (parts.next()?, parts.next()?) else { return None };
        let shown = parts.next().unwrap_or_default();
        let accumulators = aggregates.iter().map(|aggregate| aggregate.accumulator(parts.next().unwrap_or_default()));
        Some(TouchedGroup { key, rows, shown, accumulators: accumulators.collect::<Option<_>>()? })
    }
}

impl ViewOperator for GroupOperator {
    fn begin(&mut self, out: &mut Downstream<'_>) -> Done {
        self.total.clone().map_or(Ok(()), |key| self.add(&key, &[], &WeightedRow::default(), out))
    }

    fn take(&mut self, _: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let mut values = std::mem::take(&mut self.operands);
        if let Err(why) = self.compute(&change.values, &mut values, out) {
            return out.fail(&why, change.weight);
        }
        let (key, operands) = values.split_at(self.keys.len());
        for subtotal in Vec::from_iter(subtotal_keys(key, &self.levels)) {
            self.add(&subtotal, operands, &change, out)?;
        }
        self.add(key, operands, &change, out)?;
        self.operands = values;
        Ok(())
    }

    fn flush(&mut self, _: StepEnd, out: &mut Downstream<'_>) -> Done {
        self.bytes = 0;
        std::mem::take(&mut self.touched).into_iter().try_for_each(|(name, group)| self.settle(&name, group, out))
    }

    fn held_bytes(&self) -> usize {
        self.bytes
    }
}
