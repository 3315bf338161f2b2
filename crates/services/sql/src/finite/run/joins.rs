//! The operators with several inputs: joins, `UNION`, `INTERSECT` and `EXCEPT`.

use super::executor::{Flow, HeldMemory, RowExecutor, RowTaker};
use crate::expression::meets;
use crate::finite::operators::{HashJoin, RowOperator};
use crate::syntax::tree::SetOperator;
use crate::types::{GroupKey, RowKey, SqlType, row_bytes};
use ottla_connector::Value;
use std::collections::HashMap;
use std::iter::repeat_n;
use std::sync::Arc;

/// The right side of a join.
#[derive(Default)]
struct JoinIndex {
    /// Each with whether it has found a partner.
    rows: Vec<(Vec<Value>, bool)>,
    /// Positions among the rows. A key with a null equals no other, and is missing here.
    by_key: HashMap<RowKey, Vec<usize>>,
}

impl RowExecutor<'_> {
    pub(super) fn join(&self, [left, right]: &[RowOperator; 2], join: &HashJoin, take: RowTaker<'_>) -> Flow {
        let mut held = self.memory();
        let mut index = JoinIndex::default();
        self.run(right, &mut |row| {
            let key = join.key(1, &row, self.rules())?;
            held.add_entry(key.as_deref().map_or(0, row_bytes) + row_bytes(&row), &index.by_key)?;
            if let Some(key) = key {
                index.by_key.entry(RowKey(key)).or_insert_with(|| Vec::with_capacity(1)).push(index.rows.len());
            }
            index.rows.push((row, false));
            Ok(())
        })?;
        self.run(left, &mut |row| self.look_up(row, join, &mut index, take))?;
        let mut alone = index.rows.into_iter().filter(|(_, has_partner)| join.keeps(1) && !has_partner);
        alone.try_for_each(|(row, _)| self.settle(take(repeat_n(Value::Null, join.widths[0]).chain(row).collect())))
    }

    fn look_up(&self, row: Vec<Value>, join: &HashJoin, index: &mut JoinIndex, take: RowTaker<'_>) -> Flow {
        let key = join.key(0, &row, self.rules())?;
        let mut has_partner = false;
        for at in key.and_then(|key| index.by_key.get(&RowKey(key))).into_iter().flatten() {
            self.next_row()?;
            let joined = [&row[..], &index.rows[*at].0].concat();
            self.budget.produce(row_bytes(&joined))?;
            // A pair that is skipped for its error counts as a partner.
            let is_met = meets(&join.conditions, &joined, self.rules());
            if !matches!(is_met, Ok(false)) {
                has_partner = true;
                index.rows[*at].1 = true;
                is_met.map_or_else(|why| self.settle_part(Err(why.into())), |_| self.settle(take(joined)))?;
            }
        }
        if has_partner || !join.keeps(0) {
            return Ok(());
        }
        take(row.into_iter().chain(repeat_n(Value::Null, join.widths[1])).collect())
    }

    /// The parts up to the last one that needs a set are collected. Those behind it are only appended.
    pub(super) fn combine(
        &self,
        parts: &[(SetOperator, RowOperator)],
        types: &Arc<[SqlType]>,
        take: RowTaker<'_>,
    ) -> Flow {
        let collected =
            parts.iter().rposition(|(operator, _)| *operator != SetOperator::UnionAll).map_or(0, |last| last + 1);
        let mut held = self.memory();
        let mut set = HashMap::new();
        let mut arrivals = 0..;
        for (operator, part) in &parts[..collected] {
            let mut shared = HashMap::new();
            self.run(part, &mut |row| {
                let row = GroupKey { values: row, types: types.clone() };
                match operator {
                    SetOperator::UnionAll | SetOperator::Union => {
                        add_member(&mut set, row, arrivals.next().unwrap_or_default(), &mut held)?
                    }
                    SetOperator::Intersect => shared.extend(set.remove_entry(&row)),
                    SetOperator::Except => _ = set.remove(&row),
                }
                Ok(())
            })?;
            if *operator == SetOperator::Intersect {
                set = shared;
            }
        }
        let mut rows = Vec::from_iter(set);
        rows.sort_unstable_by_key(|(_, arrival)| *arrival);
        rows.into_iter().try_for_each(|(row, _)| self.settle(take(row.values)))?;
        drop(held);
        parts[collected..].iter().try_for_each(|(_, part)| self.run(part, take))
    }
}

fn add_member(set: &mut HashMap<GroupKey, u64>, row: GroupKey, arrival: u64, held: &mut HeldMemory<'_>) -> Flow {
    if !set.contains_key(&row) {
        held.add_entry(row_bytes(&row.values), set)?;
        set.insert(row, arrival);
    }
    Ok(())
}
