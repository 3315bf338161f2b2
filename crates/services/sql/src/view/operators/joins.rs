//! Joins, with the rows of both sides in the state by their keys. Each change meets the present rows of the other side.
//!
//! The rows that a change has met stay decoded until the step ends or their own side changes, so a frequent key is read once.

use super::bands::JoinBand;
use super::flow::{Downstream, StepEnd, ViewOperator, too_many_rows};
use crate::expression::meets;
use crate::finite::HashJoin;
use crate::types::Computed;
use crate::view::planted::ViewBug;
use crate::view::state::{BagEntry, RowBag, StateMap, WeightedRow, grouped};
use foldhash::HashMap;
use ottla_connector::{Done, Value};

/// The memory of a key in a hash table, and of a decoded row, beside their bytes.
const ENTRY_BYTES: usize = 128;

pub(in crate::view) struct JoinOperator {
    rule: JoinRule,
    /// For each side, all rows of some keys.
    decoded: [HashMap<Vec<u8>, Vec<BagEntry>>; 2],
    bytes: usize,
}

struct JoinRule {
    join: HashJoin,
    band: Option<JoinBand>,
    map: StateMap,
    keeps_order: bool,
}

/// A change that meets the rows of the other side.
struct JoinProbe {
    side: usize,
    own: BagEntry,
    /// Its values at their place in a joined row. Each partner lends its own values to that row while the conditions are tested.
    pair: Vec<Value>,
}

impl JoinOperator {
    pub(in crate::view) fn new(
        join: HashJoin,
        band: Option<JoinBand>,
        map: StateMap,
        keeps_order: bool,
    ) -> JoinOperator {
        JoinOperator { rule: JoinRule { join, band, map, keeps_order }, decoded: Default::default(), bytes: 0 }
    }

    /// Has a change meet the rows in the state, and keeps those unless they are too many.
    fn meet_stored(&mut self, key: Vec<u8>, probe: &mut JoinProbe, out: &mut Downstream<'_>) -> Done {
        let mut kept = Some(Vec::new());
        let mut bytes = ENTRY_BYTES + key.len();
        let mut others = self.rule.bag(1 - probe.side, &key).rows();
        while let Some(mut other) = others.next(out.state)? {
            self.rule.meet(probe, &mut other, out)?;
            bytes += ENTRY_BYTES + 2 * other.row.bytes();
            kept.take_if(|_| bytes > out.state.held_bytes_max() / 2);
            if let Some(kept) = &mut kept {
                kept.push(other);
            }
        }
        if let Some(kept) = kept {
            self.bytes += bytes;
            self.decoded[1 - probe.side].insert(key, kept);
        }
        Ok(())
    }
}

impl ViewOperator for JoinOperator {
    fn take(&mut self, side: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let weight = change.weight;
        let key = match self.rule.join.key(side, &change.values, out.evaluation()) {
            Ok(Some(key)) => grouped(&key),
            Ok(None) => return self.rule.pad(side, &change, weight, out),
            Err(why) => return out.fail(&why, weight),
        };
        if !ViewBug::StalePartners.is_planted() {
            self.decoded[side].remove(&key);
        }
        let (sort, range) = match &self.rule.band {
            Some(band) if band.side == side => (band.sort_key(&change.values, out)?, None),
            Some(band) => (Vec::new(), band.range(&change.values, out)),
            None => (Vec::new(), None),
        };
        let mut probe = JoinProbe { side, own: self.rule.bag(side, &key).entry(&sort, change), pair: Vec::new() };
        match (self.decoded[1 - side].get_mut(&key), range) {
            (Some(others), _) => others.iter_mut().try_for_each(|other| self.rule.meet(&mut probe, other, out))?,
            (None, Some(range)) => self.rule.meet_between(&key, &range, &mut probe, out)?,
            (None, None) => self.meet_stored(key, &mut probe, out)?,
        }
        let mut own = probe.own;
        if own.partners == 0 {
            self.rule.pad(side, &own.row, weight, out)?;
        }
        own.partners *= i64::from(self.rule.join.keeps(side));
        own.add(weight, out.state)
    }

    fn flush(&mut self, _: StepEnd, _: &mut Downstream<'_>) -> Done {
        self.decoded = Default::default();
        self.bytes = 0;
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.bytes
    }
}

impl JoinRule {
    fn bag(&self, side: usize, key: &[u8]) -> RowBag {
        RowBag(self.map.part(side as u8).key(&[key]))
    }

    fn meet_between(
        &self,
        key: &[u8],
        [lower, upper]: &[Vec<u8>; 2],
        probe: &mut JoinProbe,
        out: &mut Downstream<'_>,
    ) -> Done {
        let bag = self.bag(1 - probe.side, key);
        let mut others = bag.from(lower);
        let is_within = |other: &BagEntry| {
            other.sort_key(&bag) <= upper.as_slice()
                && !(ViewBug::OpenBand.is_planted() && other.sort_key(&bag) == upper)
        };
        while let Some(mut other) = others.next(out.state)?.filter(is_within) {
            self.meet(probe, &mut other, out)?;
        }
        Ok(())
    }

    fn meets(&self, probe: &mut JoinProbe, other: &mut WeightedRow, out: &Downstream<'_>) -> Computed<bool> {
        if self.join.conditions.is_empty() {
            return Ok(true);
        }
        if probe.pair.is_empty() {
            let mut rows = [Some(&probe.own.row), None];
            rows.rotate_left(probe.side);
            probe.pair = self.joined(rows, 0).values;
        }
        let lent = self.join.sides()[1 - probe.side].clone();
        let mut swap =
            |pair: &mut [Value]| pair.iter_mut().zip(&mut other.values).for_each(|(a, b)| std::mem::swap(a, b));
        swap(&mut probe.pair[lent.clone()]);
        let is_met = meets(&self.join.conditions, &probe.pair, out.evaluation());
        swap(&mut probe.pair[lent]);
        is_met
    }

    /// Passes on the pairs of a change and a row of the other side, and counts the partners of both.
    fn meet(&self, probe: &mut JoinProbe, other: &mut BagEntry, out: &mut Downstream<'_>) -> Done {
        out.state.store.check_stop()?;
        // As in a `SELECT`, a pair that fails counts as a partner.
        let is_met = self.meets(probe, &mut other.row, out);
        if matches!(is_met, Ok(false)) {
            return Ok(());
        }
        let JoinProbe { side, own, .. } = probe;
        let copies = other.row.weight;
        let weight = own.row.weight.checked_mul(copies).ok_or_else(too_many_rows)?;
        let is_kept = self.join.keeps(1 - *side);
        if is_kept && other.partners == 0 {
            self.pad(1 - *side, &other.row, -copies, out)?;
        }
        let mut rows = [Some(&own.row), Some(&other.row)];
        rows.rotate_left(*side);
        match is_met {
            Ok(_) => out.emit(self.joined(rows, weight))?,
            Err(why) => out.fail(&why, weight)?,
        }
        if is_kept {
            other.partners += own.row.weight;
            other.add(0, out.state)?;
        }
        if is_kept && other.partners == 0 && !ViewBug::MissingPadding.is_planted() {
            self.pad(1 - *side, &other.row, copies, out)?;
        }
        own.partners += copies;
        Ok(())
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
            values.extend_from_slice(row.map_or(&[], |row| &row.values));
            values.resize(end, Value::Null);
            order.extend(self.keeps_order.then_some(u8::from(row.is_none())));
            order.extend_from_slice(row.map_or(&[], |row| &row.order));
        }
        WeightedRow { values, order, weight }
    }
}
