//! Joins the sources of a query in their written order.

use super::bound::{FromClause, FromInput, FromJoin};
use super::planner::FinitePlanner;
use crate::error::Checked;
use crate::expression::{Expression, Operator};
use crate::finite::operators::{RowOperator, RowStep};
use crate::syntax::tree::JoinKind;
use crate::types::SqlType;
use ottla_connector::Value;

impl FinitePlanner<'_> {
    /// Returns the joined rows that meet the conditions of `WHERE`.
    pub(super) fn joined_rows(&self, from: FromClause, filter: Vec<Expression>) -> Checked<RowOperator> {
        let is_inner = from.joins.iter().all(|join| join.kind == JoinKind::Inner);
        let mut rows = from.first;
        for FromJoin { kind, input, conditions } in from.joins {
            rows = match input {
                // The shorter array is filled up with nulls, so one with a single item keeps each row.
                FromInput::Unnest(array) if kind == JoinKind::Left => {
                    let single = Value::Array(vec![Value::Null]);
                    let single =
                        Expression::leaf(Operator::Constant(single), SqlType::array(SqlType::Null), array.span);
                    let used = (0..=rows.width()).collect();
                    self.step(rows, RowStep::Explode(vec![array, single]))?.then(RowStep::Pick(used))
                }
                FromInput::Unnest(array) => self.filter(self.step(rows, RowStep::Explode(vec![array]))?, conditions)?,
                FromInput::Rows(right) => {
                    self.join([rows, right], kind, conditions, if is_inner { &filter } else { &[] })?
                }
            };
        }
        self.filter(rows, filter)
    }

    /// The sides of an equality are computed for each row of their own side, also if they can fail. No rewrite may decide that,
    /// so such keys are chosen here.
    fn join(
        &self,
        [left, right]: [RowOperator; 2],
        kind: JoinKind,
        mut conditions: Vec<Expression>,
        filter: &[Expression],
    ) -> Checked<RowOperator> {
        let pairs = || Ok(self.copy(&left)?.paired(self.copy(&right)?, JoinKind::Inner));
        self.plan_waiting(&Vec::from_iter(&conditions), &conditions, &pairs)?;
        conditions.sort_by_key(|test| !test.is_safe());
        let mut rows = left.paired(right, kind);
        let RowOperator::Join(_, join) = &mut rows else { unreachable!("these rows have just been joined") };
        let sides = join.sides();
        let keys = |test: &Expression| {
            test.key_pair(&sides).filter(|pair| !pair.iter().all(Expression::is_safe) && !self.needs_outer_rows(test))
        };
        filter.iter().filter_map(keys).for_each(|pair| join.add_keys(pair));
        for test in conditions {
            match keys(&test) {
                Some(pair) => join.add_keys(pair),
                None => join.conditions.push(test),
            }
        }
        Ok(rows)
    }

    pub(super) fn filter(&self, rows: RowOperator, tests: Vec<Expression>) -> Checked<RowOperator> {
        self.plan_waiting(&Vec::from_iter(&tests), &tests, &|| self.copy(&rows))?;
        Ok(rows.filtered(tests))
    }

    pub(super) fn step(&self, rows: RowOperator, step: RowStep) -> Checked<RowOperator> {
        self.plan_waiting(&step.expressions(), &[], &|| self.copy(&rows))?;
        Ok(rows.then(step))
    }
}
