//! `OVER`. The operator of a `SELECT` computes each changed partition before and after its changes.

use super::flow::{Downstream, StepEnd, ViewOperator};
use crate::budget::QueryBudget;
use crate::expression::Expression;
use crate::finite::with_ranks;
use crate::types::{Computed, bad};
use crate::view::planted::ViewBug;
use crate::view::state::{RowBag, StateMap, WeightedRow, grouped};
use ottla_connector::Done;
use std::collections::BTreeMap;

pub(in crate::view) struct OverOperator {
    /// All have the same `PARTITION BY`.
    calls: Vec<Expression>,
    partition_keys: usize,
    map: StateMap,
    keeps_order: bool,
    /// By the prefixes of their bags.
    changes: BTreeMap<Vec<u8>, Vec<WeightedRow>>,
    bytes: usize,
}

impl OverOperator {
    pub(in crate::view) fn new(
        calls: Vec<Expression>,
        partition_keys: usize,
        map: StateMap,
        keeps_order: bool,
    ) -> Self {
        OverOperator { calls, partition_keys, map, keeps_order, changes: BTreeMap::new(), bytes: 0 }
    }

    /// Returns the rows of a partition with the values of the calls. If an aggregate fails, it counts them as failed with `sign`.
    fn computed(&self, bag: &RowBag, sign: i64, out: &mut Downstream<'_>) -> Done<Vec<WeightedRow>> {
        let mut values = Vec::new();
        let mut orders = Vec::new();
        let mut bytes = 0usize;
        let mut entries = bag.rows();
        while let Some(entry) = entries.next(out.state)? {
            let copies = usize::try_from(entry.row.weight).unwrap_or(usize::MAX);
            bytes = bytes.saturating_add(entry.row.bytes().saturating_mul(copies));
            out.admit(bytes)?;
            values.extend(std::iter::repeat_n(entry.row.values, copies));
            orders.extend(std::iter::repeat_n(if self.keeps_order { entry.row.order } else { Vec::new() }, copies));
        }
        let budget = QueryBudget::new(out.rules.partition_bytes_max, None);
        match with_ranks(values, &self.calls, out.evaluation().is_lenient, &budget) {
            Ok(rows) => Ok(rows
                .into_iter()
                .zip(orders)
                .map(|(values, order)| WeightedRow { values, order, weight: 1 })
                .collect()),
            Err(_) if budget.admit(0).is_err() => out.admit(usize::MAX).map(|()| Vec::new()),
            Err(why) => out.fail(&bad(why), sign * orders.len() as i64).map(|()| Vec::new()),
        }
    }
}

impl ViewOperator for OverOperator {
    fn take(&mut self, _: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let operands = self.calls.iter().map(|call| out.values(&call.operands, &change.values));
        match operands.collect::<Computed<Vec<_>>>() {
            Ok(operands) => {
                self.bytes += change.bytes();
                let prefix = self.map.key(&[&grouped(&operands[0][..self.partition_keys])]);
                self.changes.entry(prefix).or_default().push(change);
                Ok(())
            }
            Err(why) => out.fail(&why, change.weight),
        }
    }

    fn flush(&mut self, _: StepEnd, out: &mut Downstream<'_>) -> Done {
        self.bytes = 0;
        for (prefix, changes) in std::mem::take(&mut self.changes) {
            let bag = RowBag(prefix);
            let mut old = self.computed(&bag, -1, out)?;
            old.retain(|_| !ViewBug::StaleRank.is_planted());
            for entry in changes.into_iter().map(|change| bag.entry(&[], change)) {
                entry.add(entry.row.weight, out.state)?;
            }
            let new = self.computed(&bag, 1, out)?;
            out.emit_difference(old, new)?;
        }
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.bytes
    }
}
