//! The first row of each partition of an input that never retracts: the latest event of each key, or its highest bid.
//!
//! The state has one entry for each partition, so no range of it is read. Like groups, these entries can stand for the published rows.
//! An entry has the lengths of the sort key and of the order in four bytes each, then those bytes, and then the values.

use super::flow::{Downstream, StepEnd, ViewOperator};
use super::top::TopRule;
use crate::topology::{read_values, write_values};
use crate::view::planted::ViewBug;
use crate::view::state::{StateCursor, StateMap, WeightedRow, damaged, grouped_by_time, sorted};
use ottla_connector::{Done, Value};
use std::collections::BTreeMap;

/// The memory of a key in a sorted map, beside its bytes.
const ENTRY_BYTES: usize = 96;

pub(in crate::view) struct BestRowOperator {
    rule: TopRule,
    holds_result: bool,
    map: StateMap,
    /// For each partition that the step has changed, the entry that was passed on.
    shown: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    bytes: usize,
    /// The entry of a change.
    entry: Vec<u8>,
}

struct EntryParts<'a> {
    /// The sort key, and then the order.
    rank: &'a [u8],
    order: &'a [u8],
    values: &'a [u8],
}

impl EntryParts<'_> {
    fn of(entry: &[u8]) -> Done<EntryParts<'_>> {
        let split = || {
            let (sort_bytes, rest) = entry.split_first_chunk()?;
            let (order_bytes, rest) = rest.split_first_chunk()?;
            let [sort_bytes, order_bytes] = [sort_bytes, order_bytes].map(|it| u32::from_be_bytes(*it) as usize);
            let (rank, values) = rest.split_at_checked(sort_bytes + order_bytes)?;
            Some(EntryParts { rank, order: &rank[sort_bytes..], values })
        };
        split().ok_or_else(damaged)
    }
}

impl BestRowOperator {
    pub(in crate::view) fn new(rule: TopRule, holds_result: bool, map: StateMap) -> BestRowOperator {
        BestRowOperator { rule, holds_result, map, shown: BTreeMap::new(), bytes: 0, entry: Vec::new() }
    }

    fn row(&self, entry: &[u8], weight: i64) -> Done<WeightedRow> {
        let EntryParts { order, values, .. } = EntryParts::of(entry)?;
        let mut values = read_values(values).ok_or_else(damaged)?;
        values.extend(self.rule.is_numbered.then_some(Value::Int64(1)));
        Ok(WeightedRow { values, order: if self.rule.keeps_order { order.to_vec() } else { Vec::new() }, weight })
    }

    fn emit_all(&self, weight: i64, out: &mut Downstream<'_>) -> Done {
        let mut entries = StateCursor::within(self.map.prefix());
        while let Some((_, entry)) = entries.next(out.state)? {
            out.emit(self.row(&entry, weight)?)?;
        }
        out.state.forget_order(self.map);
        Ok(())
    }
}

impl ViewOperator for BestRowOperator {
    fn take(&mut self, _: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let keys = match out.values(&self.rule.keys, &change.values) {
            Ok(keys) => keys,
            Err(why) => return out.fail(&why, change.weight),
        };
        let (partition, sort) = keys.split_at(keys.len() - self.rule.orders.len());
        let key = self.map.key(&[&grouped_by_time(partition, &self.rule.types, out.rules.times)]);
        let sort = sorted(sort, &self.rule.orders);
        self.entry.clear();
        [&sort, &change.order].iter().for_each(|part| self.entry.extend((part.len() as u32).to_be_bytes()));
        [&sort, &change.order].iter().for_each(|part| self.entry.extend_from_slice(part));
        let passes_on = !self.holds_result || out.has_derived_result()?;
        let known = out.state.get(&key)?;
        if known.map(EntryParts::of).transpose()?.is_some_and(|known| known.rank <= &self.entry[2 * size_of::<u32>()..])
        {
            return Ok(());
        }
        if passes_on && (!self.shown.contains_key(&key) || ViewBug::PassingWinner.is_planted()) {
            self.bytes += ENTRY_BYTES + key.len() + known.map_or(0, <[u8]>::len);
            self.shown.insert(key.clone(), known.map(<[u8]>::to_vec));
        }
        write_values(&change.values, &mut self.entry);
        out.state.set(&key, Some(&self.entry))
    }

    fn flush(&mut self, _: StepEnd, out: &mut Downstream<'_>) -> Done {
        self.bytes = 0;
        for (key, old) in std::mem::take(&mut self.shown) {
            let new = self.row(out.state.get(&key)?.ok_or_else(damaged)?, 1)?;
            let old = old.map(|old| self.row(&old, 1)).transpose()?;
            out.emit_difference(Vec::from_iter(old), vec![new])?;
        }
        Ok(())
    }

    fn withdraw_result(&mut self, out: &mut Downstream<'_>) -> Done {
        if self.holds_result && out.has_derived_result()? { self.emit_all(-1, out) } else { Ok(()) }
    }

    fn emit_result(&mut self, out: &mut Downstream<'_>) -> Done {
        if self.holds_result { self.emit_all(1, out) } else { Ok(()) }
    }

    fn held_bytes(&self) -> usize {
        self.bytes
    }
}
