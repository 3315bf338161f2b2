//! Plans the operators with one input.

use super::graph::{OperatorGraph, PlannedRows};
use super::groups::GroupRequest;
use super::inputs::RowPlanner;
use super::keys::{KeyColumns, UniqueKeys, column_of, primary_key, source_of};
use super::stored::PlanOperator;
use crate::error::{Checked, Span};
use crate::expression::{Expression, Operator};
use crate::finite::{RowOperator, RowStep};
use crate::functions::{FunctionBody, RankFunction};
use crate::syntax::tree::Comparison;
use crate::types::SqlType;
use crate::view::operators::{GroupRole, TopRule};

pub(super) struct StepPlanner<'g, 'a> {
    pub(super) graph: &'g mut OperatorGraph<'a>,
    pub(super) plan_rows: RowPlanner<'a>,
    /// Whether a later operator depends on the order of the rows.
    pub(super) wants_order: bool,
}

impl StepPlanner<'_, '_> {
    pub(super) fn step(&mut self, input: &RowOperator, step: &RowStep) -> Checked<PlannedRows> {
        match step {
            RowStep::Filter(tests) => {
                let rows = match numbered_rows(input, tests) {
                    Some((input, call, count)) => self.numbered(input, call.clone(), count)?,
                    None => self.input(input, self.wants_order)?,
                };
                self.filter(rows, tests, |tests| PlanOperator::Filter { tests })
            }
            RowStep::Prefilter(tests) => {
                // The same tests follow later, and a subquery would keep the rows that they spare.
                let tests = Vec::from_iter(tests.iter().filter(|test| !test.has_subquery()).cloned());
                let rows = self.input(input, self.wants_order)?;
                self.filter(rows, &tests, |tests| PlanOperator::Prefilter { tests })
            }
            RowStep::Pick(positions) => {
                let rows = self.input(input, self.wants_order)?;
                self.graph.pick(rows, positions.clone())
            }
            RowStep::Sort(..) if !self.wants_order => self.input(input, false),
            RowStep::Project(_) | RowStep::Explode(_) | RowStep::Sort(..) => self.stateless(input, step.clone()),
            RowStep::Group(grouping, rollup) => {
                let request = GroupRequest {
                    keys: grouping.keys.clone(),
                    aggregates: grouping.aggregates.clone(),
                    rollup: rollup.clone(),
                    role: GroupRole::default(),
                    keeps_order: self.wants_order,
                };
                self.graph.group(input, request, self.plan_rows)
            }
            RowStep::Over(calls) => self.over(input, calls.clone()),
            RowStep::Limit(wanted) => {
                let rows = self.input(input, true)?;
                self.top(&rows, TopRule { wanted: wanted.clone(), ..TopRule::default() })
            }
            RowStep::Distinct(positions, types, wanted) => {
                let takes_any = positions.len() == input.width() && *wanted == (0..1) && !self.wants_order;
                let rows = self.input(input, !takes_any)?;
                let column = |at| Expression::leaf(Operator::Column(at), SqlType::Null, Span::default());
                let keys = positions.clone().map(column).collect();
                let rule =
                    TopRule { keys, types: types.to_vec(), wanted: wanted.clone(), takes_any, ..TopRule::default() };
                let rows = self.top(&rows, rule)?;
                let selected: Option<KeyColumns> = positions.clone().map(|at| last_copy(input, at)).collect();
                Ok(PlannedRows { keys: rows.keys.and(selected.filter(|_| *wanted == (0..1))), ..rows })
            }
        }
    }

    fn input(&mut self, input: &RowOperator, wants_order: bool) -> Checked<PlannedRows> {
        (self.plan_rows)(self.graph, input, wants_order)
    }

    fn with_inputs(&mut self, rows: PlannedRows, expressions: Vec<&mut Expression>) -> Checked<PlannedRows> {
        self.graph.with_inputs(rows, expressions, self.plan_rows)
    }

    /// A subquery or the clock gets only the rows that have passed the tests before it.
    fn filter(
        &mut self,
        mut rows: PlannedRows,
        tests: &[Expression],
        operator: fn(Vec<Expression>) -> PlanOperator,
    ) -> Checked<PlannedRows> {
        let width = rows.width;
        for stage in tests.chunk_by(|test, next| !next.needs_inputs() || test.reads_now() && !next.has_subquery()) {
            let mut stage = stage.to_vec();
            let expires = stage.iter().any(Expression::expires);
            rows = self.with_inputs(rows, stage.iter_mut().collect())?;
            rows.node = self.graph.add(operator(stage), &[&rows], "filter")?;
            rows.growing.retain(|_| !expires);
            rows = self.graph.pick(rows, (0..width).collect())?;
        }
        Ok(rows)
    }

    fn stateless(&mut self, input: &RowOperator, mut step: RowStep) -> Checked<PlannedRows> {
        let rows = self.input(input, self.wants_order)?;
        let own = 0..rows.width;
        let rows = self.with_inputs(rows, step.expressions_mut())?;
        let (width, keys, kept, label, operator) = match step {
            RowStep::Project(outputs) => {
                let sources = Vec::from_iter(outputs.iter().map(|output| column_of(&output.value)));
                let width = outputs.len();
                let keys = rows.keys.moved(&sources).and(primary_key(input, &outputs));
                (width, keys, (0..width).collect(), "", PlanOperator::Project { outputs })
            }
            RowStep::Explode(arrays) => {
                let width = rows.width + arrays.len();
                let operator = PlanOperator::Explode { arrays, keeps_order: self.wants_order };
                (width, UniqueKeys::default(), own.chain(rows.width..width).collect(), "explode", operator)
            }
            RowStep::Sort(orders, _) => {
                (rows.width, rows.keys.clone(), own.collect(), "", PlanOperator::Sort { orders })
            }
            _ => unreachable!("the caller has chosen one of these steps"),
        };
        let node = self.graph.add(operator, &[&rows], label)?;
        self.graph.pick(PlannedRows { node, width, keys, ..rows }, kept)
    }

    fn over(&mut self, input: &RowOperator, mut calls: Vec<Expression>) -> Checked<PlannedRows> {
        let rows = self.input(input, true)?;
        let own = 0..rows.width;
        let mut rows = self.with_inputs(rows, calls.iter_mut().collect())?;
        let kept = own.chain(rows.width..rows.width + calls.len()).collect();
        let mut stages = calls.chunk_by(|call, next| partition_of(call) == partition_of(next)).peekable();
        while let Some(stage) = stages.next() {
            self.graph.keep(&rows);
            let keeps_order = self.wants_order || stages.peek().is_some();
            let operator = PlanOperator::Over {
                calls: stage.to_vec(),
                partition_keys: partition_of(&stage[0]).len(),
                keeps_order,
            };
            let label = "compute OVER: keeps all rows; each change of a partition reads its rows";
            rows.node = self.graph.add(operator, &[&rows], label)?;
            rows.width += stage.len();
            rows.retracts = true;
        }
        self.graph.pick(rows, kept)
    }

    /// Returns the first rows of each partition with their `ROW_NUMBER`.
    fn numbered(&mut self, input: &RowOperator, mut call: Expression, count: u64) -> Checked<PlannedRows> {
        let rows = self.input(input, true)?;
        let own = 0..rows.width;
        let rows = self.with_inputs(rows, vec![&mut call])?;
        let kept = own.chain([rows.width]).collect();
        let Operator::Over(_, clause) = call.operator else { unreachable!("the caller has found this call") };
        let rule = TopRule {
            keys: call.operands,
            orders: clause.order,
            wanted: 0..count,
            is_numbered: true,
            ..TopRule::default()
        };
        let rows = self.top(&rows, rule)?;
        self.graph.pick(rows, kept)
    }

    fn top(&mut self, rows: &PlannedRows, rule: TopRule) -> Checked<PlannedRows> {
        let is_endless = rule.wanted.end == u64::MAX;
        let label = match (rule.takes_any, rows.retracts) {
            _ if is_endless => "skip the first rows: keeps all rows; each change reads them".to_owned(),
            (true, _) => "remove repeated rows: keeps each different row".to_owned(),
            (false, true) => format!("keep the first {} in the order: keeps all rows", rule.wanted.end),
            (false, false) => format!("keep the first {} in the order: keeps only those", rule.wanted.end),
        };
        if is_endless || rows.retracts && !rule.takes_any {
            self.graph.keep(rows);
        }
        let partition = rule.keys[..rule.keys.len() - rule.orders.len()].iter().map(source_of);
        let is_single = rule.wanted.end.saturating_sub(rule.wanted.start) <= 1;
        let number = (rule.is_numbered && !is_single).then_some(rows.width);
        let key: Option<KeyColumns> = partition.chain(number.map(Some)).collect();
        let keys = rows.keys.and(key.filter(|_| is_single || rule.is_numbered));
        let width = rows.width + usize::from(rule.is_numbered);
        let retracts = rows.retracts || !rule.takes_any;
        let rule = TopRule { retracts: rows.retracts, keeps_order: self.wants_order, ..rule };
        let is_best_row = self.graph.is_optimizing && rule.wanted == (0..1) && !rule.retracts && !rule.takes_any;
        let operator =
            if is_best_row { PlanOperator::BestRow { rule, holds_result: false } } else { PlanOperator::Top(rule) };
        let node = self.graph.add(operator, &[rows], label)?;
        Ok(PlannedRows { node, width, retracts, growing: Default::default(), keys })
    }
}

/// `DISTINCT ON` compares hidden columns. Returns the last column whose equal values are equal in such a one too.
fn last_copy(rows: &RowOperator, at: usize) -> Option<usize> {
    match rows {
        RowOperator::Step(input, RowStep::Sort(..)) => last_copy(input, at),
        RowOperator::Step(_, RowStep::Project(outputs)) => {
            let source = source_of(&outputs[at].value)?;
            outputs.iter().rposition(|output| column_of(&output.value) == Some(source))
        }
        _ => None,
    }
}

fn partition_of(call: &Expression) -> &[Expression] {
    let Operator::Over(_, clause) = &call.operator else { unreachable!("the planner has chosen these calls") };
    &call.operands[..clause.partition_keys]
}

/// If a filter wants only the first rows by `ROW_NUMBER`, returns the input of that call, the call, and the last wanted number.
fn numbered_rows<'a>(rows: &'a RowOperator, tests: &[Expression]) -> Option<(&'a RowOperator, &'a Expression, u64)> {
    let RowOperator::Step(input, RowStep::Over(calls)) = rows else { return None };
    let [call @ Expression { operator: Operator::Over(site, _), .. }] = &calls[..] else { return None };
    let is_number = |part: &Expression| part.column() == Some(input.width());
    let bound = |test: &Expression| {
        use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual};
        match (&test.operator, &test.operands[..]) {
            (Operator::Comparison(Less | LessOrEqual | Equal), [number, bound])
            | (Operator::Comparison(Greater | GreaterOrEqual | Equal), [bound, number])
            | (Operator::Between, [number, _, bound])
                if is_number(number) =>
            {
                bound.constant()?.as_i64()
            }
            _ => None,
        }
    };
    let count = tests.iter().filter_map(bound).min()?.max(0).cast_unsigned();
    matches!(site.function.body, FunctionBody::OfRowsInOrder(RankFunction::RowNumber)).then_some((input, call, count))
}
