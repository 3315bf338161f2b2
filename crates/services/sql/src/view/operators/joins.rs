//! Joins, with the rows of both sides in the state by their keys. Each change meets the present rows of the other side.

use super::flow::{Downstream, ViewOperator};
use crate::expression::meets;
use crate::finite::HashJoin;
use crate::view::planted::ViewBug;
use crate::view::state::{BagEntry, RowBag, StateMap, WeightedRow, grouped};
use ottla_connector::{Done, Fault, Value};

pub(in crate::view) struct JoinOperator {
    pub(in crate::view) join: HashJoin,
    pub(in crate::view) map: StateMap,
    pub(in crate::view) keeps_order: bool,
}

impl ViewOperator for JoinOperator {
    fn take(&mut self, side: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let weight = change.weight;
        let key = match self.join.key(side, &change.values, out.evaluation()) {
            Ok(Some(key)) => grouped(&key),
            Ok(None) => return self.pad(side, &change, weight, out),
            Err(why) => return out.fail(&why, weight),
        };
        let bag = |side: usize| RowBag(self.map.part(side as u8).key(&[&key]));
        let mut own = bag(side).entry(&[], change);
        let mut others = bag(1 - side).rows();
        while let Some(other) = others.next(out.state)? {
            own.partners += self.meet(side, &own.row, other, out)?;
        }
        if own.partners == 0 {
            self.pad(side, &own.row, weight, out)?;
        }
        own.partners *= i64::from(self.join.keeps(side));
        own.add(weight, out.state)
    }
}

impl JoinOperator {
    /// Passes on the pairs of a change and a row of the other side. Returns the number of partners that this row stands for.
    fn meet(&self, side: usize, change: &WeightedRow, mut other: BagEntry, out: &mut Downstream<'_>) -> Done<i64> {
        let copies = other.row.weight;
        let too_many = || Fault::stuck("a join has more rows than a BIGINT counts; add a condition to it");
        let weight = change.weight.checked_mul(copies).ok_or_else(too_many)?;
        let mut rows = [Some(change), Some(&other.row)];
        rows.rotate_left(side);
        let pair = self.joined(rows, weight);
        // As in a `SELECT`, a pair that fails counts as a partner.
        let is_met = meets(&self.join.conditions, &pair.values, out.evaluation());
        if matches!(is_met, Ok(false)) {
            return Ok(0);
        }
        let is_kept = self.join.keeps(1 - side);
        if is_kept && other.partners == 0 {
            self.pad(1 - side, &other.row, -copies, out)?;
        }
        match is_met {
            Ok(_) => out.emit(pair)?,
            Err(why) => out.fail(&why, weight)?,
        }
        if is_kept {
            other.partners += change.weight;
            other.add(0, out.state)?;
        }
        if is_kept && other.partners == 0 && !ViewBug::MissingPadding.is_planted() {
            self.pad(1 - side, &other.row, copies, out)?;
        }
        Ok(copies)
    }

    /// Passes on a row without a partner, if the join keeps those of its side.
    fn pad(&self, side: usize, row: &WeightedRow, weight: i64, out: &mut Downstream<'_>) -> Done {
        let mut rows = [Some(row), None];
        rows.rotate_left(side);
        if self.join.keeps(side) { out.emit(self.joined(rows, weight)) } else { Ok(()) }
    }

    /// A `SELECT` passes the pairs on in the order of the left side, and then the right rows without a partner.
    fn joined(&self, rows: [Option<&WeightedRow>; 2], weight: i64) -> WeightedRow {
        let mut values = Vec::with_capacity(self.join.widths.iter().sum());
        let mut order = Vec::new();
        for (row, width) in rows.into_iter().zip(self.join.widths) {
            let end = values.len() + width;
            values.extend(row.iter().flat_map(|row| row.values.iter().cloned()));
            values.resize(end, Value::Null);
            order.extend(self.keeps_order.then_some(u8::from(row.is_none())));
            order.extend(row.iter().flat_map(|row| &row.order));
        }
        WeightedRow { values, order, weight }
    }
}
