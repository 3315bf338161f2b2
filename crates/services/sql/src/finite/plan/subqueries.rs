//! Plans the subqueries of expressions. One that uses the query around it runs once for all outer rows, and is joined by keys.
//!
//! ```text
//! … FROM t WHERE t.k = o.k                 the keys are t.k, and an outer row looks for o.k
//! … FROM t WHERE t.k = o.k AND t.v < o.v   t is joined with the distinct (o.k, o.v) of the outer rows, which are the keys
//! ```
//! Its groups, `OVER`, `DISTINCT` and `LIMIT` then count within each key.

use super::bound::{BoundBlock, FromInput, FromJoin, WaitingSubquery};
use super::ordering::ResultOrder;
use super::planner::FinitePlanner;
use crate::error::{Checked, Span};
use crate::expression::{
    ColumnScope, Expression, OUTER_COLUMNS, Operator, SubqueryPlanner, SubqueryResult, SubqueryUse,
};
use crate::finite::operators::{RowOperator, RowStep};
use crate::plan::{Grouping, OutputColumn};
use crate::syntax::tree::{JoinKind, Select};
use crate::types::SqlType;
use ottla_connector::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

const SUBQUERIES_MAX: usize = 200;

impl SubqueryPlanner for FinitePlanner<'_> {
    fn subquery(
        &self,
        select: &Select,
        usage: SubqueryUse,
        wanted: Vec<Expression>,
        outer: &ColumnScope,
    ) -> Checked<Expression> {
        let span = select.span;
        if self.subquery_count.replace(self.subquery_count.get() + 1) >= SUBQUERIES_MAX {
            return Err(span.error(format!("the statement needs more than {SUBQUERIES_MAX} subqueries; write a join")));
        }
        let mut block = self.bound(select, Some(outer))?;
        if usage == SubqueryUse::Scalar {
            block = block.with_dated_intervals();
        }
        let types: Vec<SqlType> = block.columns.iter().map(|column| column.of.clone()).collect();
        let of = match (&usage, &types[..]) {
            (SubqueryUse::Any(_), _) if types.len() != wanted.len() => {
                return Err(span.error("this subquery must have one column for each value before IN"));
            }
            (SubqueryUse::Exists | SubqueryUse::Any(_), _) => SqlType::Boolean,
            (_, [of]) => of.clone(),
            _ => return Err(span.error("this subquery must have one column")),
        };
        let is_correlated = block.expressions_mut().any(|expression| uses_outer(expression));
        if is_correlated && block.grouping.as_ref().is_some_and(|grouping| grouping.keys.is_empty()) {
            return self.of_aggregates(block, &usage, wanted).map(Expression::undated);
        }
        let outputs = block.values[block.order.keys.len()..].iter().map(|output| output.value.as_column(0));
        let pairs =
            wanted.into_iter().zip(outputs).map(|(value, member)| value.compared_with(member, self.definer.times()));
        let pairs = pairs.collect::<Checked<_>>()?;
        self.lookup(block, usage, pairs, of).map(Expression::undated)
    }
}

impl FinitePlanner<'_> {
    /// Plans a subquery, unless it has to wait for the outer rows. Returns the expression that reads its result.
    /// `members` has each value before `IN` with the output that it is compared with.
    fn lookup(
        &self,
        mut block: BoundBlock,
        usage: SubqueryUse,
        members: Vec<[Expression; 2]>,
        of: SqlType,
    ) -> Checked<Expression> {
        let (wanted, mut kept): (Vec<Expression>, Vec<Expression>) = members.into_iter().map(Into::into).unzip();
        if usage == SubqueryUse::Scalar || matches!(usage, SubqueryUse::Aggregates(_)) {
            kept.push(Expression::leaf(Operator::Column(0), of.clone(), block.span));
        }
        let equalities = self.take_equalities(&mut block);
        let needs_outer_rows = equalities.is_none();
        let pairs = equalities.map_or_else(|| add_outer_rows(&mut block), Ok)?;
        let (mut operands, keys): (Vec<Expression>, Vec<Expression>) = pairs.into_iter().map(Into::into).unzip();
        operands.iter_mut().for_each(|operand| operand.move_columns(&|at| at - OUTER_COLUMNS));
        let result = SubqueryResult::new(usage, block.span, keys.len());
        block.partition_by(keys)?;
        let lookup = result.lookup([operands, wanted].concat(), of);
        let subquery = WaitingSubquery { block, kept, result };
        if needs_outer_rows {
            self.waiting.borrow_mut().push(subquery)
        } else {
            self.complete(subquery)?
        }
        Ok(lookup)
    }

    /// If only equalities of `WHERE` use the outer query, removes them and returns their outer and inner sides.
    fn take_equalities(&self, block: &mut BoundBlock) -> Option<Vec<[Expression; 2]>> {
        let is_outer = |side: &Expression| uses_outer(side) && side.is_within(&(OUTER_COLUMNS..usize::MAX));
        let sides = |test: &Expression| {
            let pair = test.equated(|outer, inner| is_outer(outer) && !uses_outer(inner));
            pair.filter(|_| !test.is_volatile() && !self.needs_outer_rows(test))
        };
        let pairs: Vec<[Expression; 2]> = block.filter.iter().filter_map(sides).collect();
        if block.expressions_mut().filter(|expression| uses_outer(expression)).count() > pairs.len() {
            return None;
        }
        block.filter.retain(|test| !uses_outer(test));
        block.filter.extend(pairs.iter().map(|[_, inner]| inner.clone().not_null()));
        Some(pairs)
    }

    /// An aggregate without `GROUP BY` has a row even for a key that no row has. So the subquery returns only the aggregates, and
    /// each outer row computes the rest from them.
    fn of_aggregates(
        &self,
        mut block: BoundBlock,
        usage: &SubqueryUse,
        wanted: Vec<Expression>,
    ) -> Checked<Expression> {
        let span = block.span;
        let outputs = block.values.drain(..).skip(block.order.keys.len()).map(|output| output.value);
        let truth = Expression::leaf(
            Operator::Constant(Value::Boolean(block.order.wanted.contains(&0))),
            SqlType::Boolean,
            span,
        );
        let has_row = all_of([truth].into_iter().chain(block.having.take()).collect(), span);
        let mut formulas: Vec<Expression> =
            outputs.chain([has_row.within(Operator::NullAsFalse, SqlType::Boolean)]).collect();
        let mut aggregates = Grouping::by(Vec::new());
        for formula in &mut formulas {
            if let Some(part) = formula.find(&|part| part.is_over() || part.makes_rows() || self.is_waiting(part)) {
                return Err(part
                    .span
                    .unsupported("this beside the aggregates of a subquery that uses the query around it"));
            }
            take_aggregates(formula, &mut aggregates)?;
        }
        let of_no_rows = aggregates.aggregators().map(|(site, aggregator)| (aggregator.result)(site, &Value::Null));
        let of_no_rows = Value::Struct(of_no_rows.collect::<Result<_, _>>().map_err(|why| span.error(why))?);
        let of = SqlType::Struct(aggregates.aggregates.iter().map(|call| (String::new(), call.of.clone())).collect());
        let value = Expression { operator: Operator::Struct, operands: aggregates.aggregates, of: of.clone(), span };
        block.values.push(OutputColumn { name: String::new(), value });
        block.order = ResultOrder::default();
        let results = self.lookup(block, SubqueryUse::Aggregates(of_no_rows), Vec::new(), of)?;
        for formula in &mut formulas {
            formula.replace(&mut |part| match part.column()? {
                at @ ..OUTER_COLUMNS => Some(results.clone().within(Operator::Field(at), part.of.clone())),
                at => Some(part.as_column(at - OUTER_COLUMNS)),
            });
        }
        let has_row = formulas.pop().expect("the condition stands behind the outputs");
        Ok(match usage {
            SubqueryUse::Exists => has_row,
            SubqueryUse::Any(comparison) => {
                let compared = |(value, member): (Expression, Expression)| {
                    let (operator, operands) =
                        (Operator::Comparison(*comparison), value.compared_with(member, self.definer.times())?.into());
                    Ok(Expression { operator, operands, of: SqlType::Boolean, span })
                };
                all_of(
                    [Ok(has_row)]
                        .into_iter()
                        .chain(wanted.into_iter().zip(formulas).map(compared))
                        .collect::<Checked<_>>()?,
                    span,
                )
            }
            SubqueryUse::Scalar | SubqueryUse::Aggregates(_) => formulas.remove(0).only_if(has_row).folded(),
        })
    }

    /// Completes the subqueries in some expressions that wait for the rows of which these are computed. Those rows meet `tests`.
    pub(super) fn plan_waiting(
        &self,
        expressions: &[&Expression],
        tests: &[Expression],
        rows: &dyn Fn() -> Checked<RowOperator>,
    ) -> Checked<()> {
        while let Some(lookup) = expressions.iter().find_map(|it| it.find(&|part| self.is_next(part))) {
            let rows = rows()?;
            if rows.any_expression(&Expression::is_volatile) {
                return Err(lookup.span.unsupported("this subquery over rows that depend on chance or on the clock"));
            }
            // The lookup is wrong for a row that is left out here, so that row must not reach a later test that can fail.
            let earlier = tests.iter().take_while(|test| !self.needs_outer_rows(test)).count();
            let is_applied = |(at, test): &(usize, &Expression)| {
                if *at < earlier { !test.is_volatile() } else { test.is_safe() && !self.needs_outer_rows(test) }
            };
            let tests = tests.iter().enumerate().filter(is_applied).map(|(_, test)| test.clone()).collect();
            let at = self.position_of_waiting(lookup).expect("this subquery has just been found");
            let mut subquery = self.waiting.borrow_mut().remove(at);
            let keys = &lookup.operands[..subquery.result.keys];
            let distinct = RowStep::Distinct(0..keys.len(), Arc::default(), 0..1);
            let outer_rows = rows.then(RowStep::Prefilter(tests)).with_values(keys.iter().cloned()).then(distinct);
            subquery.block.from.joins[0].input = FromInput::Rows(outer_rows);
            self.complete(subquery)?;
        }
        Ok(())
    }

    pub(super) fn needs_outer_rows(&self, expression: &Expression) -> bool {
        expression.find(&|part| self.is_waiting(part)).is_some()
    }

    /// A subquery among the keys of another one has to run first.
    fn is_next(&self, part: &Expression) -> bool {
        self.is_waiting(part) && !part.operands.iter().any(|operand| self.needs_outer_rows(operand))
    }

    fn is_waiting(&self, part: &Expression) -> bool {
        self.position_of_waiting(part).is_some()
    }

    fn position_of_waiting(&self, part: &Expression) -> Option<usize> {
        let Operator::Subquery(result) = &part.operator else { return None };
        self.waiting.borrow().iter().position(|subquery| Arc::ptr_eq(&subquery.result, result))
    }

    fn complete(&self, WaitingSubquery { block, kept, result }: WaitingSubquery) -> Checked<()> {
        let mut values: Vec<Expression> = block.values[block.order.keys.len()..][..result.keys]
            .iter()
            .zip(0..)
            .map(|(key, at)| key.value.as_column(at))
            .collect();
        for (mut value, at) in kept.into_iter().zip(result.keys..) {
            value.move_columns(&|_| at);
            values.push(value);
        }
        let rows = self.rows_of(block)?.with_values(values);
        self.subqueries.borrow_mut().push((rows, result));
        Ok(())
    }
}

fn uses_outer(expression: &Expression) -> bool {
    !expression.is_within(&(0..OUTER_COLUMNS))
}

fn all_of(operands: Vec<Expression>, span: Span) -> Expression {
    Expression { operator: Operator::And, operands, of: SqlType::Boolean, span }
}

/// Replaces each aggregate by the column of its result. The columns of the outer query stay.
fn take_aggregates(formula: &mut Expression, aggregates: &mut Grouping) -> Checked<()> {
    let mut outcome = Ok(());
    formula.replace(&mut |part| {
        let is_own = part.is_aggregate() || part.column().is_some_and(|at| at < OUTER_COLUMNS);
        let mut result = is_own.then(|| part.clone())?;
        outcome = outcome.clone().and_then(|()| aggregates.rewrite(&mut result));
        Some(result)
    });
    outcome
}

/// Makes room for the used values of the outer rows behind the first source. Returns each as the outer query and as the subquery see it.
fn add_outer_rows(block: &mut BoundBlock) -> Checked<Vec<[Expression; 2]>> {
    if block.from.joins.iter().any(|join| matches!(join.kind, JoinKind::Right | JoinKind::Outer)) {
        return Err(block.span.unsupported(
            "a RIGHT or FULL JOIN in a subquery that needs more than equalities with the query around it",
        ));
    }
    let mut used = BTreeMap::new();
    for expression in block.expressions_mut() {
        expression.replace(&mut |part| {
            used.extend(part.column().filter(|at| *at >= OUTER_COLUMNS).map(|at| (at, part.clone())));
            None
        });
    }
    let first = block.from.first.width();
    let position = |at: usize| match at {
        _ if at < first => at,
        ..OUTER_COLUMNS => at + used.len(),
        _ => first + used.range(..at).count(),
    };
    block.expressions_mut().for_each(|expression| expression.move_columns(&position));
    let outer_rows =
        FromJoin { kind: JoinKind::Inner, input: FromInput::Rows(RowOperator::One), conditions: Vec::new() };
    block.from.joins.insert(0, outer_rows);
    // Two spellings of one time are different keys.
    let exact = |key: Expression| if key.of.has_times() { key.cast_to(&SqlType::String) } else { key };
    Ok(used.iter().map(|(at, outer)| [outer.clone(), exact(outer.as_column(position(*at)))]).collect())
}
