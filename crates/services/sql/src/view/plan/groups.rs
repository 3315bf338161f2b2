//! Plans `GROUP BY`.
//!
//! A join keeps each row of both sides. If the aggregates above it read only one side, that side is grouped first, by the keys of
//! the join and its own keys of the group. The join then keeps one row for each of those partial groups, and a change of the
//! other side meets few rows. Yan and Larson call this eager aggregation (VLDB 1995).

use super::graph::{OperatorGraph, PlannedRows};
use super::inputs::RowPlanner;
use super::keys::{KeyColumns, UniqueKeys, column_of};
use super::stored::PlanOperator;
use crate::error::Checked;
use crate::expression::Expression;
use crate::finite::{HashJoin, RowOperator, RowStep};
use crate::view::operators::{GroupOutput, GroupRole, ViewAggregate};
use std::ops::Range;

#[derive(Clone, Default)]
pub(super) struct GroupRequest {
    pub(super) keys: Vec<Expression>,
    pub(super) aggregates: Vec<Expression>,
    pub(super) rollup: Range<usize>,
    pub(super) role: GroupRole,
    pub(super) keeps_order: bool,
}

/// A join with one side to group first, and the groups above it. Their expressions read the columns of the join.
struct EagerJoin<'r> {
    sides: &'r [RowOperator; 2],
    join: HashJoin,
    side: usize,
    above: GroupRequest,
}

impl GroupRequest {
    fn expressions(&mut self) -> impl Iterator<Item = &mut Expression> {
        self.keys.iter_mut().chain(&mut self.aggregates)
    }
}

impl<'a> OperatorGraph<'a> {
    pub(super) fn group(
        &mut self,
        input: &RowOperator,
        mut request: GroupRequest,
        plan_rows: RowPlanner<'a>,
    ) -> Checked<PlannedRows> {
        if let Some(eager) = self.eager_join(input, request.clone(), plan_rows) {
            return self.group_eagerly(eager, plan_rows);
        }
        let needs_order = request.aggregates.iter().any(|call| ViewAggregate::new(call.clone(), true).needs_order());
        let rows = plan_rows(self, input, needs_order)?;
        let rows = self.with_inputs(rows, request.expressions().collect(), plan_rows)?;
        self.add_group(&rows, request)
    }

    fn add_group(&mut self, rows: &PlannedRows, request: GroupRequest) -> Checked<PlannedRows> {
        let GroupRequest { keys, aggregates, rollup, role, keeps_order } = request;
        let mut label = if role.gives_partials() { "group before the join" } else { "group" }.to_owned();
        label += ": keeps each group";
        let planned = aggregates.iter().map(|call| ViewAggregate::new(call.clone(), rows.retracts));
        for aggregate in planned.filter(ViewAggregate::keeps_rows) {
            let cost = if aggregate.reads_all_rows() { ", and each change of a group reads its rows" } else { "" };
            label += &format!("; {} keeps the value of each row{cost}", aggregate.name());
            self.keep(rows);
        }
        let sources = Vec::from_iter(keys.iter().map(column_of));
        // Failed rows are a further partial group with the same keys.
        let unique = if rollup.is_empty() && !role.gives_partials() {
            rows.keys.moved(&sources).and(Some((0..keys.len()).collect()))
        } else {
            UniqueKeys::default()
        };
        let width = keys.len() + if role.gives_partials() { 1 } else { aggregates.len() };
        let operator = PlanOperator::Group { keys, aggregates, rollup, retracts: rows.retracts, keeps_order, role };
        let node = self.add(operator, &[rows], label)?;
        Ok(PlannedRows { node, width, retracts: true, growing: Default::default(), keys: unique })
    }

    fn eager_join<'r>(
        &self,
        input: &'r RowOperator,
        mut above: GroupRequest,
        plan_rows: RowPlanner<'a>,
    ) -> Option<EagerJoin<'r>> {
        let (sides, join) = match input {
            _ if !self.is_optimizing || !above.rollup.is_empty() => return None,
            RowOperator::Step(input, RowStep::Pick(positions)) => {
                above.expressions().for_each(|expression| expression.move_columns(&|at| positions[at]));
                return self.eager_join(input, above, plan_rows);
            }
            RowOperator::Join(sides, join) => (sides, join),
            _ => return None,
        };
        let all = above.keys.iter().chain(&above.aggregates).chain(join.keys.iter().flatten()).chain(&join.conditions);
        let has_partials = above.aggregates.iter().all(|call| ViewAggregate::new(call.clone(), true).has_partials());
        if !has_partials || all.into_iter().any(Expression::needs_inputs) {
            return None;
        }
        let side = [0, 1].into_iter().find(|side| {
            let columns = eager_columns(join, *side, &above);
            columns.is_some_and(|columns| !self.is_unique(&sides[*side], &columns, plan_rows))
        })?;
        Some(EagerJoin { sides, join: join.clone(), side, above })
    }

    /// Returns whether each partial group would have a single row.
    fn is_unique(&self, rows: &RowOperator, columns: &KeyColumns, plan_rows: RowPlanner<'a>) -> bool {
        plan_rows(&mut self.for_trial(), rows, false).is_ok_and(|rows| rows.keys.is_within(columns))
    }

    fn group_eagerly(&mut self, eager: EagerJoin<'_>, plan_rows: RowPlanner<'a>) -> Checked<PlannedRows> {
        let EagerJoin { sides, mut join, side, mut above } = eager;
        let (own, other) = (join.sides()[side].clone(), join.sides()[1 - side].clone());
        let is_own = |key: &Expression| !key.is_within(&other);
        let mut below =
            GroupRequest { role: GroupRole { output: GroupOutput::Partials, ..GroupRole::default() }, ..above.clone() };
        below.keeps_order = false;
        below.keys.retain(is_own);
        below.expressions().for_each(|expression| expression.move_columns(&|at| at - own.start));
        for key in &mut join.keys[side] {
            below.keys.extend(key.find(&|part| part.column().is_some()).cloned());
            key.move_columns(&|_| below.keys.len() - 1);
        }
        let partials = self.group(&sides[side], below, plan_rows)?;
        let partners = plan_rows(self, &sides[1 - side], false)?;
        let partners = self.with_inputs(partners, join.keys[1 - side].iter_mut().collect(), plan_rows)?;
        join.widths[side] = partials.width;
        let (own_start, other_start) = (join.sides()[side].start, join.sides()[1 - side].start);
        let mut pushed = own_start..;
        for expression in above.keys.iter_mut().chain(&mut join.conditions) {
            match is_own(expression).then(|| pushed.next()).flatten() {
                Some(at) => *expression = expression.as_column(at),
                None => expression.move_columns(&|at| at - other.start + other_start),
            }
        }
        above.role.partials_at = Some(own_start + partials.width - 1);
        let mut planned = [&partials, &partners];
        planned.rotate_left(side);
        let rows = self.add_join(planned, join, false, plan_rows)?;
        let rows = self.with_inputs(rows, above.keys.iter_mut().collect(), plan_rows)?;
        self.add_group(&rows, above)
    }
}

/// Returns the plain columns by which a side of a join would be grouped first, or None if that would change the result.
fn eager_columns(join: &HashJoin, side: usize, above: &GroupRequest) -> Option<KeyColumns> {
    let (own, other) = (&join.sides()[side], &join.sides()[1 - side]);
    // A group takes two spellings of a time for equal, and a join does not.
    let has_exact_keys = join.keys[side].iter().all(|key| key.find(&|part| part.of.has_times()).is_none());
    let is_separable = above.aggregates.iter().all(|call| call.is_within(own))
        && above.keys.iter().all(|key| key.is_within(own) || key.is_within(other))
        // A condition that fails would count a partial group as one failed row.
        && join.conditions.iter().all(|test| test.is_within(other) && test.is_safe());
    // A row of nulls in place of a partner would have no partial group.
    if join.keeps(1 - side) || !has_exact_keys || !is_separable {
        return None;
    }
    let grouped = above.keys.iter().filter_map(column_of).filter(|at| own.contains(at)).map(|at| Some(at - own.start));
    join.keys[side].iter().map(column_of).chain(grouped).collect()
}
