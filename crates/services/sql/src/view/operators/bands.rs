//! A condition of a join such as `a.placed BETWEEN b.opened AND b.expires`. Its fields are a stored format.
//!
//! The state keeps the rows of one side in the order of the confined value. A change of the other side then reads only the rows
//! between its bounds. The join still tests each pair with all its conditions, so a band only leaves out pairs that fail them.

use super::flow::Downstream;
use crate::expression::{Expression, Operator};
use crate::finite::HashJoin;
use crate::syntax::tree::{Comparison, SortOrder};
use crate::types::SqlType;
use crate::view::state::{INLINE_BYTES_MAX, damaged, sorted};
use ottla_connector::{Done, Value};

#[derive(serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::view) struct JoinBand {
    /// The side whose rows are sorted.
    pub(super) side: usize,
    /// It is computed from a row of that side, and never fails.
    value: Expression,
    /// The lower and the upper bound, from a row of the other side.
    bounds: [Expression; 2],
}

/// Returns the pairs of expressions of which a condition demands that the first is at most the second.
fn ordered_pairs(test: &Expression) -> Vec<[&Expression; 2]> {
    match (&test.operator, &test.operands[..]) {
        (Operator::NullAsFalse, [inner]) => ordered_pairs(inner),
        (Operator::Between, [value, lower, upper]) => vec![[lower, value], [value, upper]],
        (Operator::Comparison(Comparison::Less | Comparison::LessOrEqual), [left, right]) => vec![[left, right]],
        (Operator::Comparison(Comparison::Greater | Comparison::GreaterOrEqual), [left, right]) => vec![[right, left]],
        _ => Vec::new(),
    }
}

/// Returns whether the keys of the state order the values of these types as a comparison does.
fn are_sorted_alike(types: [&SqlType; 3]) -> bool {
    let is_exact = |of: &SqlType| of.is_number() && *of != SqlType::Double;
    let kinds: [&dyn Fn(&SqlType) -> bool; 3] = [&is_exact, &SqlType::is_temporal, &SqlType::is_text];
    kinds.iter().any(|is_of_kind| types.into_iter().all(is_of_kind))
}

impl JoinBand {
    pub(in crate::view) fn of(join: &HashJoin) -> Option<JoinBand> {
        let pairs = Vec::from_iter(join.conditions.iter().flat_map(ordered_pairs));
        let chains = pairs.iter().flat_map(|[lower, value]| {
            pairs.iter().filter(move |[own, _]| own == value).map(move |[_, upper]| [*lower, *value, *upper])
        });
        let columns = join.sides();
        let side_of = |[lower, value, upper]: [&Expression; 3]| {
            let side = columns.iter().position(|own| value.is_within(own) && !value.columns().is_empty())?;
            let is_bounded = lower.is_within(&columns[1 - side]) && upper.is_within(&columns[1 - side]);
            (is_bounded && value.is_safe() && are_sorted_alike([&lower.of, &value.of, &upper.of])).then_some(side)
        };
        let (side, [lower, value, upper]) = chains.filter_map(|chain| Some((side_of(chain)?, chain))).next()?;
        let of_row = |expression: &Expression, side: usize| {
            let mut own = expression.clone();
            own.move_columns(&|at| at - columns[side].start);
            own
        };
        Some(JoinBand { side, value: of_row(value, side), bounds: [lower, upper].map(|it| of_row(it, 1 - side)) })
    }

    pub(super) fn sort_key(&self, row: &[Value], out: &Downstream<'_>) -> Done<Vec<u8>> {
        let value = self.value.evaluate(row, out.evaluation()).map_err(|_| damaged())?;
        Ok(sorted(&[value], &[SortOrder::default()]))
    }

    /// Returns the sort keys of the bounds, or None if all rows have to be tested. A bound that fails makes pairs fail.
    pub(super) fn range(&self, row: &[Value], out: &Downstream<'_>) -> Option<[Vec<u8>; 2]> {
        let [lower, upper] = self.bounds.each_ref().map(|bound| {
            let value = bound.evaluate(row, out.evaluation()).ok().filter(|value| *value != Value::Null)?;
            Some(sorted(&[value], &[SortOrder::default()])).filter(|key| key.len() <= INLINE_BYTES_MAX)
        });
        Some([lower?, upper?])
    }
}
