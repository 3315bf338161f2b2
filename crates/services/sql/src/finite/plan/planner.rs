//! What all queries of a statement share: its sources, the queries of `WITH`, and the subqueries of its expressions.

use super::bound::{BoundBlock, WaitingSubquery};
use crate::bare::ResultColumn;
use crate::catalog::Relation;
use crate::error::{Checked, SqlError};
use crate::expression::{BindingRules, ColumnScope, Expression, NameUses, Operator, SubqueryResult};
use crate::finite::operators::{FiniteQuery, FiniteStatement, RowOperator};
use crate::finite::rewrite::rewritten;
use crate::plan::QueryPlan;
use crate::settings::{NULLS, QuerySettings};
use crate::syntax::tree::{Dialect, Identifier, Select, SetOperator};
use crate::types::{NamedTypes, SqlType, TimeRules};
use ottla_connector::Value;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

/// Each use of a query of `WITH` is a copy, so queries that use each other twice double with each level.
const COPIED_PARTS_MAX: usize = 100_000;

/// What the names of a statement mean, and its settings.
pub(crate) trait QuerySources {
    fn relation(&self, name: &Identifier) -> Checked<Relation>;

    fn types(&self) -> NamedTypes;

    fn settings(&self) -> &QuerySettings;

    fn times(&self) -> TimeRules;

    /// Adds the times at which the tables of a join lack changes.
    fn with_gaps(&self, plan: QueryPlan, _: &Select) -> QueryPlan {
        plan
    }

    /// Returns a table of PostgreSQL's catalog. It may lack rows that cannot meet the condition of `select`.
    fn system_table(&self, _name: &Identifier, _select: &Select) -> Checked<Option<SystemRows>> {
        Ok(None)
    }

    /// Returns whether a topic has the changes of a stored table that the catalog does not show.
    fn is_hidden_table(&self, _topic: &str) -> bool {
        false
    }
}

/// The rows of a table that lies in no topic.
pub(crate) struct SystemRows {
    pub(crate) columns: Vec<(String, SqlType)>,
    pub(crate) rows: Vec<Vec<Value>>,
}

pub(crate) struct FinitePlanner<'a> {
    /// That of the statement which is planned.
    pub(super) dialect: Cell<Dialect>,
    pub(super) definer: Box<dyn QuerySources + 'a>,
    pub(super) types: NamedTypes,
    pub(super) now: Operator,
    /// The sources by their names and quotes. Samples are read once, however often a statement names or plans a topic.
    relations: RefCell<BTreeMap<(String, bool), Relation>>,
    /// The queries of `WITH` that are visible, the innermost last.
    named: RefCell<Vec<(String, Rc<FiniteQuery>)>>,
    pub(super) subqueries: RefCell<Vec<(RowOperator, Arc<SubqueryResult>)>>,
    pub(super) waiting: RefCell<Vec<WaitingSubquery>>,
    pub(super) subquery_count: Cell<usize>,
    copied_parts: Cell<usize>,
    rewrite: fn(RowOperator) -> RowOperator,
    /// Changes each source before its first use.
    adapt: &'a dyn Fn(Relation) -> Relation,
    pub(in crate::finite) uses: Option<&'a RefCell<NameUses>>,
}

/// The first plan of a statement, and the planner that makes another one if a record widens a column.
pub(crate) struct PlannedSelect<'a> {
    pub(crate) planner: FinitePlanner<'a>,
    pub(crate) statement: FiniteStatement,
}

impl<'a> FinitePlanner<'a> {
    pub(crate) fn planned(self, select: &Select) -> Checked<PlannedSelect<'a>> {
        Ok(PlannedSelect { statement: self.statement(select)?, planner: self })
    }

    pub(crate) fn new(definer: impl QuerySources + 'a, now_ms: i64) -> FinitePlanner<'a> {
        FinitePlanner { now: Operator::Constant(Value::Timestamp(now_ms)), ..FinitePlanner::of_view(definer) }
    }

    /// Returns a planner for which the time is an input.
    pub(crate) fn of_view(definer: impl QuerySources + 'a) -> FinitePlanner<'a> {
        FinitePlanner {
            dialect: Cell::default(),
            types: definer.types(),
            definer: Box::new(definer),
            now: Operator::Now,
            relations: RefCell::default(),
            named: RefCell::default(),
            subqueries: RefCell::default(),
            waiting: RefCell::default(),
            subquery_count: Cell::default(),
            copied_parts: Cell::default(),
            rewrite: rewritten,
            adapt: &std::convert::identity,
            uses: None,
        }
    }

    /// Lets the binder report what the statement takes from its sources.
    pub(crate) fn reporting(self, uses: &'a RefCell<NameUses>) -> FinitePlanner<'a> {
        FinitePlanner { uses: Some(uses), ..self }
    }

    pub(crate) fn adapting(self, adapt: &'a dyn Fn(Relation) -> Relation) -> FinitePlanner<'a> {
        FinitePlanner { adapt, ..self }
    }

    #[cfg(test)]
    pub(crate) fn without_rewriting(self) -> FinitePlanner<'a> {
        FinitePlanner { rewrite: |rows| rows, ..self }
    }

    pub(crate) fn statement(&self, select: &Select) -> Checked<FiniteStatement> {
        self.dialect.set(select.dialect);
        self.waiting.take();
        self.subquery_count.take();
        self.copied_parts.take();
        let query = self.query(select)?;
        let mut names = std::collections::BTreeSet::new();
        let may_repeat = select.dialect == Dialect::Postgres && self.now != Operator::Now;
        if let Some(column) = query.columns.iter().find(|column| !may_repeat && !names.insert(&column.name)) {
            return Err(select.span.error(format!("there are two columns {}; rename one with AS", column.name)));
        }
        let subqueries = self.subqueries.take().into_iter().map(|(rows, result)| ((self.rewrite)(rows), result));
        Ok(FiniteStatement {
            query: FiniteQuery { rows: (self.rewrite)(query.rows), ..query },
            subqueries: subqueries.collect(),
            times: self.definer.times(),
        })
    }

    /// Returns each name of a source so far, whether it has quotes, and what it means.
    pub(crate) fn sources(&self) -> Vec<(String, bool, Relation)> {
        self.relations.borrow().iter().map(|((typed, is_quoted), it)| (typed.clone(), *is_quoted, it.clone())).collect()
    }

    pub(super) fn copy(&self, rows: &RowOperator) -> Checked<RowOperator> {
        self.copied_parts.set(self.copied_parts.get() + rows.parts());
        if self.copied_parts.get() > COPIED_PARTS_MAX {
            return Err(SqlError::new("the statement is too large, because its queries use each other too often"));
        }
        Ok(rows.clone())
    }

    /// Gives an undeclared topic other columns in all later plans.
    pub(in crate::finite) fn correct(&self, corrected: &Relation) {
        let mut relations = self.relations.borrow_mut();
        relations
            .values_mut()
            .filter(|it| it.is_undeclared() && it.topic == corrected.topic)
            .for_each(|it| it.clone_from(corrected));
    }

    pub(super) fn rules(&self) -> BindingRules<'_> {
        let has_ksqldb_nulls = self.dialect.get() == Dialect::Ottla && self.definer.settings().is(&NULLS, "ksqldb");
        BindingRules {
            is_transient: true,
            has_wide_sums: true,
            has_ksqldb_nulls,
            admits_mixed_json: false,
            reads_topics: !self.relations.borrow().is_empty(),
            times: self.definer.times(),
            dialect: self.dialect.get(),
            now: Some(&self.now),
            finite: Some(self),
            uses: self.uses,
        }
    }

    pub(super) fn relation(&self, name: &Identifier) -> Checked<Relation> {
        let key = (name.typed.clone(), name.is_quoted);
        if let Some(known) = self.relations.borrow().get(&key) {
            return Ok(known.clone());
        }
        let mut relation = self.definer.relation(name).map_err(|error| error.or_at(name.span))?;
        if self.dialect.get() == Dialect::Postgres {
            relation = relation.with_postgres_types(|of| *of == SqlType::Double);
        }
        let relation = (self.adapt)(relation);
        self.relations.borrow_mut().insert(key, relation.clone());
        Ok(relation)
    }

    pub(super) fn named_query(&self, name: &Identifier) -> Option<Rc<FiniteQuery>> {
        let named = self.named.borrow();
        name.matches(named.iter().map(|(own, _)| own.as_str())).last().map(|at| named[*at].1.clone())
    }

    pub(super) fn query(&self, select: &Select) -> Checked<FiniteQuery> {
        self.query_of(self.bound(select, None)?)
    }

    /// Plans a query that is a source of another one.
    pub(super) fn source_query(&self, select: &Select) -> Checked<FiniteQuery> {
        self.query_of(self.bound(select, None)?.with_dated_intervals())
    }

    fn query_of(&self, block: BoundBlock) -> Checked<FiniteQuery> {
        Ok(FiniteQuery {
            columns: block.columns.clone(),
            plain_names: block.plain_names.clone(),
            rows: self.rows_of(block)?,
        })
    }

    /// Binds a query that can also use the names of `outer`.
    pub(super) fn bound(&self, select: &Select, outer: Option<&ColumnScope>) -> Checked<BoundBlock> {
        if select.emit.is_some() {
            return Err(select.span.error("a query within another one has no EMIT"));
        }
        let visible = self.named.borrow().len();
        let planned = select.with.iter().try_for_each(|named| {
            let query = self
                .source_query(&named.select)
                .map_err(|error| if outer.is_some() { error.in_subquery() } else { error })?;
            self.named.borrow_mut().push((named.name.name(), query.into()));
            Ok(())
        });
        let is_of_stream = select.window.is_some() || !select.partition_by.is_empty();
        let planned =
            planned.and_then(|()| if is_of_stream { self.windowed(select) } else { self.block(select, outer) });
        self.named.borrow_mut().truncate(visible);
        let mut query = planned?;
        if let Some(name) = select.column_names.get(query.columns.len()) {
            return Err(name.span.error(format!("the query has no column for the name {name}")));
        }
        for ((column, plain), name) in query.columns.iter_mut().zip(&mut query.plain_names).zip(&select.column_names) {
            column.name.clone_from(&name.typed);
            plain.clone_from(&name.typed);
        }
        Ok(query)
    }

    /// Plans `UNION` and its relatives. The columns have the names of the first query, and types that hold those of all.
    pub(super) fn combined(&self, first: &Select, others: &[(SetOperator, Select)]) -> Checked<FiniteQuery> {
        // The other operators would tell equal intervals apart by their days.
        let keeps_days = others.iter().all(|(operator, _)| *operator == SetOperator::UnionAll);
        let planned = |select| if keeps_days { self.source_query(select) } else { self.query(select) };
        let output = |query: &FiniteQuery, at: usize| {
            Expression::leaf(Operator::Column(at), query.columns[at].of.clone(), first.span)
        };
        let first_query = planned(first)?;
        let (mut columns, plain_names) = (first_query.columns.clone(), first_query.plain_names.clone());
        columns.iter_mut().zip(0..).for_each(|(column, at)| column.of = output(&first_query, at).undated().of);
        let mut parts = vec![(SetOperator::UnionAll, first_query)];
        for (operator, select) in others {
            let query = planned(select)?;
            if query.columns.len() != columns.len() {
                return Err(select.span.error(format!(
                    "this query has {} columns, and the first has {}",
                    query.columns.len(),
                    columns.len()
                )));
            }
            for (ResultColumn { name, of }, at) in columns.iter_mut().zip(0..) {
                let other = output(&query, at).undated();
                let misfit = || select.span.error(format!("the column {name} is {} here, and {of} before", other.of));
                // `UNION` passes the rows of both sides on, so each keeps its microseconds.
                let is_union = matches!(operator, SetOperator::Union | SetOperator::UnionAll);
                let common = if is_union { of.common(&other.of) } else { of.compared(&other.of) };
                *of = common.ok_or_else(misfit)?;
            }
            parts.push((*operator, query));
        }
        let is_dated =
            Vec::from_iter((0..columns.len()).map(|at| parts.iter().any(|(_, it)| output(it, at).is_dated())));
        let widened = |query: &FiniteQuery, at: usize| {
            let (value, of) = (output(query, at), &columns[at].of);
            if is_dated[at] { value.dated_as(of) } else { value.cast_to(of) }
        };
        let types: Arc<[SqlType]> = (0..columns.len()).map(|at| widened(&parts[0].1, at).of).collect();
        let parts = Vec::from_iter(parts.into_iter().map(|(operator, query)| {
            let values = Vec::from_iter((0..columns.len()).map(|at| widened(&query, at)));
            (operator, query.rows.with_values(values))
        }));
        columns.iter_mut().zip(types.iter()).for_each(|(column, of)| column.of = of.clone());
        let rows = RowOperator::Combine(parts, types);
        Ok(FiniteQuery { columns, plain_names, rows })
    }
}
