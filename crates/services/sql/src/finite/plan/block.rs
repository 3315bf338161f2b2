//! Plans the clauses from `SELECT` to `HAVING`.

use super::bound::{BoundBlock, FromClause};
use super::ordering::{ResultOrder, output_position};
use super::planner::FinitePlanner;
use crate::bare::ResultColumn;
use crate::error::{Checked, SqlError};
use crate::expression::{Binder, BindingRules, ColumnScope, Expression, OUTER_COLUMNS};
use crate::finite::operators::{RowOperator, RowStep};
use crate::plan::{Grouping, OutputColumn, Projector, check_running, check_single_row, group_keys, plan_by};
use crate::syntax::tree::{Identifier, Select, SelectItem, SourceRows, Term, TermForm};

/// The most operators within each other. A run recurses for each one.
const DEPTH_MAX: usize = 100;

impl FinitePlanner<'_> {
    pub(super) fn block(&self, select: &Select, outer: Option<&ColumnScope>) -> Checked<BoundBlock> {
        let (from, scope) = self.from(select, outer)?;
        if select.from.rows == SourceRows::One && select.items.iter().any(|item| matches!(item, SelectItem::All(..))) {
            return Err(select.span.error("SELECT * needs FROM"));
        }
        let select = &*without_all(select, &scope);
        let mut binder = Binder::new(&scope, &self.types, self.rules());
        binder.windows = &select.named_windows;
        let mut projector = Projector::new(&scope);
        select.items.iter().try_for_each(|item| projector.add(item, &mut binder))?;
        let Projector { outputs, plain_names, .. } = projector;
        let columns = result_columns(&outputs);
        let order = ResultOrder::bind(select, &outputs, &plain_names, &mut binder)?;
        let mut dated = Vec::from_iter(outputs.iter().map(|it| binder.dated(&it.value, select.distinct.is_some())));
        let mut values = [order.keys.clone(), outputs].concat();
        let mut condition = |term: &Option<Term>| term.as_ref().map(|term| binder.condition(term)).transpose();
        let filter = condition(&select.filter)?.map_or(Vec::new(), |filter| filter.tests());
        let mut having = condition(&select.having)?;
        filter.iter().chain(&having).chain(values.iter().map(|it| &it.value)).try_for_each(check_own_aggregates)?;
        let has_aggregates = values.iter().any(|it| it.value.find(&Expression::is_aggregate).is_some());
        let is_grouped = has_aggregates || having.is_some() || !select.group_by.is_empty();
        let grouping = is_grouped.then(|| self.grouping(select, &scope, &mut binder)).transpose()?;
        filter.iter().chain(grouping.iter().flat_map(|grouping| &grouping.keys)).try_for_each(check_single_row)?;
        if let Some(grouping) = &grouping {
            let mut all =
                values.iter_mut().map(|it| &mut it.value).chain(&mut having).chain(dated.iter_mut().flatten());
            all.try_for_each(|value| binder.group_days(&grouping.keys, value))?;
            dated.iter_mut().for_each(|it| drop(it.take_if(|it| grouping.clone().rewrite(&mut it.clone()).is_err())));
        }
        let (rollup, span) = (select.rollup.clone(), select.span);
        Ok(BoundBlock { columns, plain_names, from, filter, grouping, rollup, having, values, dated, order, span })
    }

    /// The alias of an output hides a column of the outer query.
    fn grouping(&self, select: &Select, scope: &ColumnScope, binder: &mut Binder<'_>) -> Checked<Grouping> {
        let own = scope.outer.is_some().then(|| ColumnScope { outer: None, ..scope.clone() });
        let keys = own.and_then(|own| group_keys(select, &mut Binder::new(&own, &self.types, self.rules())).ok());
        keys.map_or_else(|| group_keys(select, binder), Ok).map(Grouping::by)
    }

    /// Lets a topology compute the rows. A key of their order that is no output becomes a further item of its `SELECT`.
    pub(super) fn windowed(&self, select: &Select) -> Checked<BoundBlock> {
        let mut inner =
            Select { with: Vec::new(), distinct: None, order_by: Vec::new(), limit: None, offset: 0, ..select.clone() };
        check_running(&inner)?;
        if let Some(source) = inner.sources().find(|source| self.named_query(&source.name).is_some()) {
            return Err(SqlError::needs_end(source.name.span, "a query of WITH", "group by DATE_BIN instead"));
        }
        let relations = inner.sources().map(|source| self.relation(&source.name)).collect::<Checked<Vec<_>>>()?;
        let rules = BindingRules { is_transient: true, uses: self.uses, ..BindingRules::default() };
        let planned = |inner: &Select| plan_by(inner, relations.clone(), &self.types, rules, self.definer.settings());
        let columns = result_columns(&planned(&inner)?.outputs);
        let names: Vec<String> = columns.iter().map(|column| column.name.clone()).collect();
        let mut positions = Vec::new();
        for term in ResultOrder::terms(select) {
            let further = inner.items.len() - select.items.len();
            let known = output_position(term, &names, &names)?;
            positions.push(known.unwrap_or(names.len() + further));
            inner.items.extend(known.is_none().then(|| hidden_item(term, further)));
        }
        let plan = self.definer.with_gaps(planned(&inner)?, select);
        let column = |at: usize| OutputColumn { name: String::new(), value: plan.outputs[at].value.as_column(at) };
        Ok(BoundBlock {
            values: positions.iter().copied().chain(0..names.len()).map(column).collect(),
            order: ResultOrder::by(select, positions.into_iter().map(column).collect()),
            from: FromClause { first: RowOperator::Topology(plan.into(), inner.into()), joins: Vec::new() },
            columns,
            plain_names: names,
            dated: Vec::new(),
            filter: Vec::new(),
            grouping: None,
            rollup: 0..0,
            having: None,
            span: select.span,
        })
    }

    pub(super) fn rows_of(&self, block: BoundBlock) -> Checked<RowOperator> {
        let BoundBlock { from, filter, grouping, rollup, mut having, mut values, order, span, .. } = block;
        let mut rows = self.joined_rows(from, filter)?;
        if let Some(mut grouping) = grouping {
            let mut all = having.iter_mut().chain(values.iter_mut().map(|output| &mut output.value));
            all.try_for_each(|expression| grouping.rewrite(expression))?;
            grouping.aggregates.iter().flat_map(|call| &call.operands).try_for_each(check_single_row)?;
            check_subtotal_marks(&grouping)?;
            rows = self.step(rows, RowStep::Group(grouping, rollup))?;
        }
        having.iter().try_for_each(check_single_row)?;
        rows = self.filter(rows, having.iter().flat_map(Expression::tests).collect())?;
        let ranks = take_calls(&mut values, Expression::is_over, rows.width())?;
        let arrays = take_calls(&mut values, Expression::makes_rows, rows.width() + ranks.len())?;
        let last_steps = order.steps(&values);
        let steps = [
            (!ranks.is_empty()).then_some(RowStep::Over(ranks)),
            (!arrays.is_empty()).then_some(RowStep::Explode(arrays)),
            Some(RowStep::Project(values)),
        ];
        rows = steps.into_iter().flatten().chain(last_steps).try_fold(rows, |rows, step| self.step(rows, step))?;
        if rows.depth() > DEPTH_MAX {
            return Err(span.error(format!("the query has more than {DEPTH_MAX} operators within each other")));
        }
        Ok(rows)
    }
}

/// In `SELECT ALL x`, the parser cannot know whether a source has a column `ALL`.
fn without_all<'a>(select: &'a Select, scope: &ColumnScope) -> std::borrow::Cow<'a, Select> {
    let mut select = std::borrow::Cow::Borrowed(select);
    if let Some(SelectItem::One(term, Some(alias))) = select.items.first()
        && scope.is_keyword_all(term)
    {
        let mut column = Term::literal(ottla_connector::Value::Null, alias.span);
        column.form = TermForm::Column(alias.clone());
        select.to_mut().items[0] = SelectItem::One(column, None);
    }
    select
}

/// In standard SQL, such an aggregate belongs to the groups of the outer query.
fn check_own_aggregates(expression: &Expression) -> Checked<()> {
    let is_of_outer = |part: &Expression| part.is_aggregate() && part.columns().iter().min() >= Some(&OUTER_COLUMNS);
    let refusal =
        |call: &Expression| call.span.unsupported("an aggregate of only the outer query's columns within a subquery");
    expression.find(&is_of_outer).map(refusal).map_or(Ok(()), Err)
}

fn check_subtotal_marks(grouping: &Grouping) -> Checked<()> {
    let calls = grouping.aggregates.iter().filter(|call| call.site().is_some_and(|site| site.marks_subtotals()));
    let mut arguments = calls.flat_map(|call| call.operands.iter().zip(1..));
    let wrong = arguments.find(|(argument, number)| !grouping.keys.contains(argument) || *number >= i32::BITS);
    wrong.map_or(Ok(()), |(argument, _)| {
        Err(argument.span.error("GROUPING takes only keys of GROUP BY, and at most 31"))
    })
}

fn hidden_item(term: &Term, number: usize) -> SelectItem {
    SelectItem::One(
        term.clone(),
        Some(Identifier { typed: format!("sort key {number}"), is_quoted: true, span: term.span }),
    )
}

fn result_columns(outputs: &[OutputColumn]) -> Vec<ResultColumn> {
    outputs.iter().map(|it| ResultColumn { name: it.name.clone(), of: it.value.of.clone() }).collect()
}

/// Replaces some calls by the columns from `first` on, and returns the different ones.
fn take_calls(
    values: &mut [OutputColumn],
    is_wanted: fn(&Expression) -> bool,
    first: usize,
) -> Checked<Vec<Expression>> {
    let mut calls: Vec<Expression> = Vec::new();
    for OutputColumn { value, .. } in values {
        value.replace(&mut |part| {
            let known = is_wanted(part).then(|| calls.iter().position(|known| known == part))?;
            calls.extend(known.is_none().then(|| part.clone()));
            Some(part.as_column(first + known.unwrap_or(calls.len() - 1)))
        });
    }
    calls.iter().flat_map(|call| &call.operands).try_for_each(check_single_row).map(|()| calls)
}
