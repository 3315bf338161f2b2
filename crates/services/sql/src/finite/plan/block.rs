//! Plans the clauses from `SELECT` to `HAVING`.

use super::ordering::{ResultOrder, output_position};
use super::planner::FinitePlanner;
use crate::bare::ResultColumn;
use crate::error::{Checked, SqlError};
use crate::expression::{Binder, Expression};
use crate::finite::operators::{FiniteQuery, RowOperator, RowStep};
use crate::plan::{Grouping, OutputColumn, Projector, Purpose, check_running, check_single_row, group_keys, plan};
use crate::syntax::tree::{Identifier, Select, SelectItem, SourceRows, Term};

/// The expressions behind `FROM`, before their calls are taken out of them.
struct BlockClauses {
    filter: Option<Expression>,
    grouping: Option<Grouping>,
    having: Option<Expression>,
    /// The keys of the order, and then the outputs.
    values: Vec<OutputColumn>,
}

impl FinitePlanner<'_> {
    pub(super) fn block(&self, select: &Select) -> Checked<FiniteQuery> {
        let (from, scope) = self.from(select)?;
        if select.from.rows == SourceRows::One && select.items.iter().any(|item| matches!(item, SelectItem::All(..))) {
            return Err(select.span.error("SELECT * needs FROM"));
        }
        let mut binder = Binder::new(&scope, &self.types, self.rules());
        binder.windows = &select.named_windows;
        let mut projector = Projector::new(&scope);
        select.items.iter().try_for_each(|item| projector.add(item, &mut binder))?;
        let Projector { outputs, plain_names, .. } = projector;
        let columns = result_columns(&outputs);
        let order = ResultOrder::bind(select, &outputs, &plain_names, &mut binder)?;
        let mut clauses = BlockClauses::bind(select, &mut binder, [order.keys.clone(), outputs].concat())?;
        let (rows, width) = from.operators(&mut clauses.of_input_rows(), select.filter.is_some());
        let rows = order.apply(select, clauses.operators(select, rows, width)?, &columns);
        Ok(FiniteQuery { columns, plain_names, rows, depth: 0 })
    }

    /// Lets a topology compute the rows. A key of their order that is no output becomes a further item of its `SELECT`.
    pub(super) fn windowed(&self, select: &Select) -> Checked<FiniteQuery> {
        let mut inner =
            Select { with: Vec::new(), distinct: None, order_by: Vec::new(), limit: None, offset: 0, ..select.clone() };
        check_running(&inner)?;
        if let Some(source) = inner.sources().find(|source| self.named_query(&source.name).is_some()) {
            return Err(SqlError::needs_end(source.name.span, "a query of WITH", "group by DATE_BIN instead"));
        }
        let relations = inner.sources().map(|source| self.relation(&source.name)).collect::<Checked<Vec<_>>>()?;
        let planned =
            |inner: &Select| plan(inner, relations.clone(), &self.types, Purpose::Bare, self.definer.settings);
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
        let values = positions.iter().copied().chain(0..names.len()).map(column).collect();
        let order = ResultOrder { keys: positions.into_iter().map(column).collect() };
        let rows = RowOperator::Topology(plan.into(), inner.into()).then(RowStep::Project(values));
        Ok(FiniteQuery { rows: order.apply(select, rows, &columns), columns, plain_names: names, depth: 0 })
    }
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

impl BlockClauses {
    fn bind(select: &Select, binder: &mut Binder<'_>, values: Vec<OutputColumn>) -> Checked<BlockClauses> {
        let filter = select.filter.as_ref().map(|term| binder.condition(term)).transpose()?;
        let having = select.having.as_ref().map(|term| binder.condition(term)).transpose()?;
        let has_aggregates = values.iter().any(|it| it.value.find(&Expression::is_aggregate).is_some());
        let is_grouped = has_aggregates || having.is_some() || !select.group_by.is_empty();
        let grouping = is_grouped.then(|| group_keys(select, binder).map(Grouping::by)).transpose()?;
        filter.iter().chain(grouping.iter().flat_map(|grouping| &grouping.keys)).try_for_each(check_single_row)?;
        Ok(BlockClauses { filter, grouping, having, values })
    }

    /// Returns all expressions, which still name the columns of the sources. That of `WHERE` comes first.
    fn of_input_rows(&mut self) -> Vec<&mut Expression> {
        let keys = self.grouping.iter_mut().flat_map(|grouping| &mut grouping.keys);
        self.filter
            .iter_mut()
            .chain(keys)
            .chain(&mut self.having)
            .chain(self.values.iter_mut().map(|it| &mut it.value))
            .collect()
    }

    fn operators(mut self, select: &Select, mut rows: RowOperator, mut width: usize) -> Checked<RowOperator> {
        rows = self.filter.take().into_iter().fold(rows, |rows, filter| rows.then(RowStep::Filter(filter)));
        if let Some(mut grouping) = self.grouping.take() {
            self.of_input_rows().into_iter().try_for_each(|expression| grouping.rewrite(expression))?;
            grouping.aggregates.iter().flat_map(|call| &call.operands).try_for_each(check_single_row)?;
            width = grouping.keys.len() + grouping.aggregates.len();
            rows = rows.then(RowStep::Group(grouping, select.rollup.clone()));
        }
        if let Some(having) = self.having.take() {
            rows = check_single_row(&having).map(|()| rows.then(RowStep::Filter(having)))?;
        }
        let ranks = self.take_calls(Expression::is_over, width)?;
        let arrays = self.take_calls(Expression::makes_rows, width + ranks.len())?;
        let steps = [
            (!ranks.is_empty()).then_some(RowStep::Over(ranks)),
            (!arrays.is_empty()).then_some(RowStep::Explode(arrays)),
        ];
        Ok(steps.into_iter().flatten().fold(rows, RowOperator::then).then(RowStep::Project(self.values)))
    }

    /// Replaces some calls by the columns from `first` on, and returns the different ones.
    fn take_calls(&mut self, is_wanted: fn(&Expression) -> bool, first: usize) -> Checked<Vec<Expression>> {
        let mut calls: Vec<Expression> = Vec::new();
        for OutputColumn { value, .. } in &mut self.values {
            value.replace(&mut |part| {
                let known = is_wanted(part).then(|| calls.iter().position(|known| known == part))?;
                calls.extend(known.is_none().then(|| part.clone()));
                Some(part.as_column(first + known.unwrap_or(calls.len() - 1)))
            });
        }
        calls.iter().flat_map(|call| &call.operands).try_for_each(check_single_row).map(|()| calls)
    }
}
