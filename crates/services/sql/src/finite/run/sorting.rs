//! `ORDER BY` and `DISTINCT`.

use super::executor::{Flow, RowExecutor, RowTaker};
use crate::finite::operators::RowOperator;
use crate::syntax::tree::SortOrder;
use crate::types::{GroupKey, SqlType, compare_sorted, row_bytes};
use ottla_connector::Value;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

impl RowExecutor<'_> {
    /// Keeps at most twice as many rows as it returns. Equal rows stay in the order of their arrival.
    pub(super) fn sort(&self, input: &RowOperator, orders: &[SortOrder], kept: usize, take: RowTaker<'_>) -> Flow {
        let compare = |left: &Vec<Value>, right: &Vec<Value>| compare_sorted(left, right, orders);
        let mut held = self.memory();
        let mut rows: Vec<Vec<Value>> = Vec::new();
        // Whether the first `kept` rows are in order, so that no row behind the last of them can be wanted.
        let mut is_cut = false;
        self.run(input, &mut |row| {
            if is_cut && rows[..kept].last().is_none_or(|last| compare(&row, last).is_ge()) {
                return Ok(());
            }
            held.add(row_bytes(&row))?;
            rows.push(row);
            if rows.len() / 2 >= kept {
                rows.sort_by(compare);
                rows.drain(kept..).for_each(|row| held.remove(row_bytes(&row)));
                is_cut = true;
            }
            Ok(())
        })?;
        rows.sort_by(compare);
        rows.into_iter().take(kept).try_for_each(|row| {
            held.remove(row_bytes(&row));
            self.settle(take(row))
        })
    }

    pub(super) fn distinct(
        &self,
        input: &RowOperator,
        (positions, types): (&Range<usize>, &Arc<[SqlType]>),
        wanted: &Range<u64>,
        take: RowTaker<'_>,
    ) -> Flow {
        let mut held = self.memory();
        let mut counts = HashMap::<GroupKey, u64>::new();
        self.run(input, &mut |row| {
            let key = GroupKey { values: row[positions.clone()].to_vec(), types: types.clone() };
            let earlier = match counts.get_mut(&key) {
                Some(count) => std::mem::replace(count, *count + 1),
                None => held.add_entry(row_bytes(&key.values), &counts).map(|()| counts.insert(key, 1).unwrap_or(0))?,
            };
            if wanted.contains(&earlier) { take(row) } else { Ok(()) }
        })
    }
}
