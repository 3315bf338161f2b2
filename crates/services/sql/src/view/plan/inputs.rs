//! Gives rows the values of the subqueries and of the clock that their expressions read.

use super::clock::{is_parameter, watch};
use super::graph::{OperatorGraph, PlannedRows};
use super::stored::PlanOperator;
use crate::error::Checked;
use crate::expression::{Expression, Operator, SubqueryResult, SubqueryUse};
use crate::finite::RowOperator;
use crate::syntax::tree::Comparison;
use crate::types::SqlType;
use crate::view::operators::ClockWatch;
use std::sync::Arc;

/// Plans the rows of a subquery.
pub(super) type RowPlanner<'a> = fn(&mut OperatorGraph<'a>, &RowOperator, bool) -> Checked<PlannedRows>;

impl Expression {
    pub(super) fn has_subquery(&self) -> bool {
        self.find(&|part| subquery_of(part).is_some()).is_some()
    }

    /// Returns whether its value can change while its row stays the same.
    pub(super) fn needs_inputs(&self) -> bool {
        self.has_subquery() || self.reads_now()
    }
}

fn subquery_of(part: &Expression) -> Option<&Arc<SubqueryResult>> {
    if let Operator::Subquery(subquery) = &part.operator { Some(subquery) } else { None }
}

impl<'a> OperatorGraph<'a> {
    /// Returns the rows with further values, which the expressions read from then on.
    pub(super) fn with_inputs(
        &mut self,
        mut rows: PlannedRows,
        mut expressions: Vec<&mut Expression>,
        plan_rows: RowPlanner<'a>,
    ) -> Checked<PlannedRows> {
        if let Some(call) =
            expressions.iter().find_map(|it| it.find(&|part| part.operands.is_empty() && part.is_volatile()))
        {
            return Err(call
                .span
                .error("a view cannot have this function, because it returns another value at each call"));
        }
        let is_innermost =
            |part: &Expression| subquery_of(part).is_some() && !part.operands.iter().any(Expression::has_subquery);
        while let Some(lookup) = expressions.iter().find_map(|it| it.find(&is_innermost)).cloned() {
            rows = self.with_lookup(rows, &lookup, plan_rows)?;
            let outcome = Expression::leaf(Operator::Column(rows.width - 1), SqlType::Null, lookup.span);
            let is_same = |part: &Expression| {
                subquery_of(part).zip(subquery_of(&lookup)).is_some_and(|(own, other)| Arc::ptr_eq(own, other))
                    && part.operands == lookup.operands
            };
            for expression in &mut expressions {
                expression.replace(&mut |part| {
                    is_same(part).then(|| outcome.clone().within(Operator::Outcome, part.of.clone()))
                });
            }
        }
        self.with_clock(rows, expressions)
    }

    fn with_lookup(
        &mut self,
        rows: PlannedRows,
        lookup: &Expression,
        plan_rows: RowPlanner<'a>,
    ) -> Checked<PlannedRows> {
        if lookup.find(&is_parameter).is_some() {
            return Err(lookup.span.unsupported("a subquery with the parameter of a lambda in a view"));
        }
        let subquery = subquery_of(lookup).expect("the caller has found a subquery");
        let at = self.subqueries.iter().position(|(_, own, _)| Arc::ptr_eq(own, subquery));
        let at = at.expect("a statement lists its subqueries");
        let members = match self.subqueries[at].clone() {
            (_, _, Some(planned)) => planned,
            (operators, _, None) => plan_rows(self, operators, false)?,
        };
        self.subqueries[at].2 = Some(members.clone());
        let mut operands = lookup.operands.clone();
        let rows = self.with_clock(rows, operands.iter_mut().collect())?;
        let is_per_key =
            subquery.keys > 0 || matches!(subquery.usage, SubqueryUse::Any(Comparison::Equal) | SubqueryUse::Exists);
        let cost = if is_per_key { "" } else { "; each change of the subquery reads all outer rows" };
        self.keep(&rows);
        self.keep(&members);
        let operator = PlanOperator::Lookup { usage: subquery.usage.clone(), keys: subquery.keys, operands };
        let node =
            self.add(operator, &[&rows, &members], format!("look up in a subquery: keeps the rows of both{cost}"))?;
        Ok(PlannedRows { node, width: rows.width + 1, retracts: true, ..rows })
    }

    fn with_clock(&mut self, rows: PlannedRows, expressions: Vec<&mut Expression>) -> Checked<PlannedRows> {
        let mut watched = ClockWatch::default();
        expressions.iter().try_for_each(|expression| watch(expression, &mut watched))?;
        if watched.comparisons.is_empty() && watched.periods.is_empty() {
            return Ok(rows);
        }
        let replace_now = |expression: &mut Expression, at: usize| {
            expression.replace(&mut |part| (part.operator == Operator::Now).then(|| part.as_column(at)));
        };
        expressions.into_iter().chain(&mut watched.comparisons).for_each(|it| replace_now(it, rows.width));
        watched.periods.iter_mut().for_each(|period| replace_now(period, 0));
        let label = if watched.periods.is_empty() {
            "follow NOW(): keeps each row until its last change"
        } else {
            self.keep(&rows);
            "follow NOW(): keeps all rows; each new date or truncated time reads them"
        };
        let node = self.add(PlanOperator::Clock(watched), &[&rows], label)?;
        Ok(PlannedRows { node, width: rows.width + 1, retracts: true, ..rows })
    }
}
