//! Plans a join.

use super::graph::{OperatorGraph, PlannedRows};
use super::inputs::RowPlanner;
use super::keys::UniqueKeys;
use super::stored::PlanOperator;
use crate::error::Checked;
use crate::expression::Expression;
use crate::finite::{HashJoin, RowOperator, RowStep};
use crate::syntax::tree::JoinKind;
use crate::view::operators::JoinBand;

impl<'a> OperatorGraph<'a> {
    pub(super) fn join(
        &mut self,
        sides: &[RowOperator; 2],
        mut join: HashJoin,
        wants_order: bool,
        plan_rows: RowPlanner<'a>,
    ) -> Checked<PlannedRows> {
        let first_changing = join.conditions.iter().position(Expression::needs_inputs);
        if let Some(first) = first_changing.filter(|_| join.kind == JoinKind::Inner) {
            let later = join.conditions.split_off(first);
            return plan_rows(self, &RowOperator::Join(sides.clone().into(), join).filtered(later), wants_order);
        }
        let written = join.sides();
        let homes = join.conditions.iter().map(|test| home_of(test, &join)).collect::<Checked<Vec<_>>>()?;
        let mut planned = Vec::new();
        for (side, rows) in sides.iter().enumerate() {
            let is_kept = join.keeps(side);
            let tests = join.conditions.iter_mut().zip(&homes).filter(|(_, home)| **home == Some(side));
            let mut tests = Vec::from_iter(tests.map(|(test, _)| test));
            tests.iter_mut().for_each(|test| test.move_columns(&|at| at - written[side].start));
            // A row that is too old for the join can leave the state.
            let expiring = tests.iter().filter(|test| !is_kept && test.expires()).map(|test| (**test).clone());
            let rows = plan_rows(self, &rows.clone().then(RowStep::Prefilter(expiring.collect())), wants_order)?;
            planned.push(self.with_inputs(rows, tests.into_iter().chain(&mut join.keys[side]).collect(), plan_rows)?);
        }
        let [left, right] = [&planned[0], &planned[1]];
        for (test, home) in join.conditions.iter_mut().zip(homes) {
            match home {
                Some(side) => test.move_columns(&|at| at + side * left.width),
                None => {
                    test.move_columns(&|at| if at < written[1].start { at } else { at - written[1].start + left.width })
                }
            }
        }
        join.widths = [left.width, right.width];
        let rows = self.add_join([left, right], join, wants_order, plan_rows)?;
        self.pick(rows, written[0].clone().chain(left.width..left.width + written[1].len()).collect())
    }

    pub(super) fn add_join(
        &mut self,
        [left, right]: [&PlannedRows; 2],
        mut join: HashJoin,
        keeps_order: bool,
        plan_rows: RowPlanner<'a>,
    ) -> Checked<PlannedRows> {
        // None of these needs an input, so this only refuses functions that a view cannot have.
        self.with_inputs(left.clone(), join.conditions.iter_mut().collect(), plan_rows)?;
        self.keep(left);
        self.keep(right);
        let band = JoinBand::of(&join).filter(|_| self.is_optimizing);
        let label = match (join.keys[0].is_empty(), &band) {
            (true, None) => "join each pair: keeps both sides; each change reads the whole other side",
            (true, Some(_)) => {
                "join by a range: keeps both sides; each change of the confined side reads the whole other side"
            }
            (false, None) => "join by equal values: keeps both sides",
            (false, Some(_)) => "join by equal values and a range: keeps both sides",
        };
        let keys = UniqueKeys::of_join([&left.keys, &right.keys], &join);
        let retracts = left.retracts || right.retracts || join.kind != JoinKind::Inner;
        let node = self.add(PlanOperator::Join { join, band, keeps_order }, &[left, right], label)?;
        Ok(PlannedRows {
            node,
            width: left.width + right.width,
            retracts,
            growing: &left.growing | &right.growing,
            keys,
        })
    }
}

/// Returns the side whose rows get the inputs of a condition, or None if the condition needs none.
fn home_of(test: &Expression, join: &HashJoin) -> Checked<Option<usize>> {
    if !test.needs_inputs() {
        return Ok(None);
    }
    let side = join.sides().iter().position(|side| test.is_within(side));
    side.map(Some).ok_or_else(|| {
        test.span.error(
            "in a view, a condition of an outer join can have NOW() or a subquery only beside the columns of one side",
        )
    })
}
