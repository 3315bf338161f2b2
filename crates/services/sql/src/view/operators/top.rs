//! The first rows of each partition: `LIMIT`, `DISTINCT`, `DISTINCT ON` and `ROW_NUMBER() <= n`.

use super::flow::{Downstream, StepEnd, ViewOperator};
use crate::expression::Expression;
use crate::syntax::tree::SortOrder;
use crate::types::SqlType;
use crate::view::planted::ViewBug;
use crate::view::state::{BagEntry, RowBag, StateMap, WeightedRow, grouped_by_time, sorted};
use ottla_connector::{Done, Value};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;

#[derive(Default, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::view) struct TopRule {
    /// The keys of the partition, and then those of its order. Equal rows keep the order of the input.
    pub(in crate::view) keys: Vec<Expression>,
    pub(in crate::view) types: Vec<SqlType>,
    pub(in crate::view) orders: Vec<SortOrder>,
    /// The positions of the wanted rows in their partition.
    pub(in crate::view) wanted: Range<u64>,
    /// Whether each row gets its number as a further value.
    pub(in crate::view) is_numbered: bool,
    /// Whether the rows of a partition are all equal, so that any one of them will do.
    pub(in crate::view) takes_any: bool,
    /// Without retractions, the state needs only the winners.
    pub(in crate::view) retracts: bool,
    pub(in crate::view) keeps_order: bool,
}

pub(in crate::view) struct TopOperator {
    rule: TopRule,
    map: StateMap,
    /// By the prefixes of their bags.
    touched: BTreeMap<Vec<u8>, TouchedPartition>,
    bytes: usize,
}

struct TouchedPartition {
    /// The rows up to the last wanted one, as they were passed on.
    winners: Vec<BagEntry>,
    is_full: bool,
    may_have_changed: bool,
}

impl TopRule {
    fn keeps_losers(&self) -> bool {
        self.retracts && !ViewBug::DroppedLoser.is_planted()
    }

    /// Reads the first rows of a partition. If no row can be retracted, it deletes the others.
    fn first_rows(&self, bag: &RowBag, out: &mut Downstream<'_>) -> Done<TouchedPartition> {
        let mut winners = Vec::new();
        let mut missing = i64::try_from(self.wanted.end).unwrap_or(i64::MAX);
        let mut bytes = 0;
        let mut rows = bag.rows();
        while (missing > 0 || !self.keeps_losers())
            && let Some(mut entry) = rows.next(out.state)?
        {
            if missing == 0 {
                entry.add(-entry.row.weight, out.state)?;
                continue;
            }
            entry.row.weight = entry.row.weight.min(missing);
            missing -= entry.row.weight;
            bytes += entry.row.bytes();
            out.admit(bytes)?;
            winners.push(entry);
        }
        Ok(TouchedPartition { winners, is_full: missing == 0, may_have_changed: false })
    }

    fn wanted_rows(&self, winners: Vec<BagEntry>) -> Vec<WeightedRow> {
        let mut rows = Vec::new();
        let mut start = 0;
        for BagEntry { mut row, .. } in winners {
            let end = start + row.weight.cast_unsigned();
            let positions = start.max(self.wanted.start)..end;
            start = end;
            row.order.retain(|_| self.keeps_order);
            if self.is_numbered {
                rows.extend(positions.map(|at| row.with_weight(1).with_value(Value::Int64(at.cast_signed() + 1))));
            } else if !positions.is_empty() {
                rows.push(WeightedRow { weight: (positions.end - positions.start).cast_signed(), ..row });
            }
        }
        rows
    }
}

impl TopOperator {
    pub(in crate::view) fn new(rule: TopRule, map: StateMap) -> TopOperator {
        TopOperator { rule, map, touched: BTreeMap::new(), bytes: 0 }
    }
}

impl ViewOperator for TopOperator {
    fn take(&mut self, _: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let rule = &self.rule;
        let keys = match out.values(&rule.keys, &change.values) {
            Ok(keys) => keys,
            Err(why) => return out.fail(&why, change.weight),
        };
        let (partition, sort) = keys.split_at(keys.len() - rule.orders.len());
        let bag = RowBag(self.map.key(&[&grouped_by_time(partition, &rule.types, out.rules.times)]));
        let entry = bag.entry(&sorted(sort, &rule.orders), change);
        let touched = match self.touched.entry(bag.0.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let first = rule.first_rows(&bag, out)?;
                self.bytes += entry.row.bytes() + first.winners.iter().map(|it| 2 * it.row.bytes()).sum::<usize>();
                new.insert(first)
            }
        };
        let is_behind = |last: &BagEntry| match rule.retracts {
            true => entry.key > last.key,
            false => entry.key >= last.key || rule.takes_any,
        };
        let is_loser = touched.is_full && touched.winners.last().is_none_or(is_behind);
        touched.may_have_changed |= !is_loser;
        if is_loser && !rule.keeps_losers() { Ok(()) } else { entry.add(entry.row.weight, out.state) }
    }

    fn flush(&mut self, _: StepEnd, out: &mut Downstream<'_>) -> Done {
        self.bytes = 0;
        for (prefix, old) in std::mem::take(&mut self.touched).into_iter().filter(|(_, it)| it.may_have_changed) {
            let new = self.rule.first_rows(&RowBag(prefix), out)?;
            out.emit_difference(self.rule.wanted_rows(old.winners), self.rule.wanted_rows(new.winners))?;
        }
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.bytes
    }
}
