//! What all queries of a statement share: its sources, the queries of `WITH`, and the subqueries of its expressions.

use crate::bare::ResultColumn;
use crate::catalog::Relation;
use crate::define::Definer;
use crate::error::Checked;
use crate::expression::{BindingRules, Expression, Operator, SubqueryPlanner, SubqueryResult};
use crate::finite::operators::{FiniteQuery, FiniteStatement, RowOperator};
use crate::plan::Purpose;
use crate::settings::NULLS;
use crate::syntax::tree::{Identifier, Select, SetOperator};
use crate::types::{NamedTypes, SqlType};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

/// The most operators within each other. A run recurses for each one.
const DEPTH_MAX: usize = 100;
/// A correlated subquery is planned twice for each aggregate, so nested ones multiply.
const SUBQUERIES_MAX: usize = 200;

pub(crate) struct FinitePlanner<'a> {
    pub(super) definer: Definer<'a>,
    pub(super) types: NamedTypes,
    now_ms: i64,
    /// The sources by their names and quotes. Samples are read once, however often a statement names or plans a topic.
    relations: RefCell<BTreeMap<(String, bool), Relation>>,
    /// The queries of `WITH` that are visible, the innermost last.
    named: RefCell<Vec<(String, Rc<FiniteQuery>)>>,
    subqueries: RefCell<Vec<(FiniteQuery, Arc<SubqueryResult>)>>,
}

impl<'a> FinitePlanner<'a> {
    pub(crate) fn new(definer: Definer<'a>, now_ms: i64) -> FinitePlanner<'a> {
        let types = definer.catalog.types();
        FinitePlanner {
            definer,
            types,
            now_ms,
            relations: RefCell::default(),
            named: RefCell::default(),
            subqueries: RefCell::default(),
        }
    }

    pub(crate) fn statement(&self, select: &Select) -> Checked<FiniteStatement> {
        let query = self.query(select)?;
        let mut names = std::collections::BTreeSet::new();
        if let Some(column) = query.columns.iter().find(|column| !names.insert(&column.name)) {
            return Err(select.span.error(format!("there are two columns {}; rename one with AS", column.name)));
        }
        Ok(FiniteStatement { query, subqueries: self.subqueries.take() })
    }

    /// Gives an undeclared topic other columns in all later plans.
    pub(in crate::finite) fn correct(&self, corrected: &Relation) {
        let mut relations = self.relations.borrow_mut();
        relations
            .values_mut()
            .filter(|it| it.is_inferred() && it.topic == corrected.topic)
            .for_each(|it| it.clone_from(corrected));
    }

    pub(super) fn rules(&self) -> BindingRules<'_> {
        let has_ksqldb_nulls = self.definer.settings.is(&NULLS, "ksqldb");
        BindingRules {
            is_transient: true,
            has_wide_sums: true,
            has_ksqldb_nulls,
            admits_mixed_json: false,
            now_ms: Some(self.now_ms),
            finite: Some(self),
        }
    }

    pub(super) fn relation(&self, name: &Identifier) -> Checked<Relation> {
        let key = (name.typed.clone(), name.is_quoted);
        if let Some(known) = self.relations.borrow().get(&key) {
            return Ok(known.clone());
        }
        let relation = self.definer.source(name, Purpose::Bare).map_err(|error| error.or_at(name.span))?;
        self.relations.borrow_mut().insert(key, relation.clone());
        Ok(relation)
    }

    pub(super) fn named_query(&self, name: &Identifier) -> Option<Rc<FiniteQuery>> {
        let named = self.named.borrow();
        name.matches(named.iter().map(|(own, _)| own.as_str())).last().map(|at| named[*at].1.clone())
    }

    pub(super) fn query(&self, select: &Select) -> Checked<FiniteQuery> {
        if select.emit.is_some() {
            return Err(select.span.error("a query within another one has no EMIT"));
        }
        let outer = self.named.borrow().len();
        let planned = select.with.iter().try_for_each(|named| {
            let query = self.query(&named.select)?;
            self.named.borrow_mut().push((named.name.name(), query.into()));
            Ok(())
        });
        let is_of_stream = select.window.is_some() || !select.partition_by.is_empty();
        let planned = planned.and_then(|()| if is_of_stream { self.windowed(select) } else { self.block(select) });
        self.named.borrow_mut().truncate(outer);
        let mut query = planned?;
        if let Some(name) = select.column_names.get(query.columns.len()) {
            return Err(name.span.error(format!("the query has no column for the name {name}")));
        }
        for ((column, plain), name) in query.columns.iter_mut().zip(&mut query.plain_names).zip(&select.column_names) {
            column.name.clone_from(&name.typed);
            plain.clone_from(&name.typed);
        }
        query.depth = query.rows.depth();
        if query.depth > DEPTH_MAX {
            return Err(select.span.error(format!("the query has more than {DEPTH_MAX} operators within each other")));
        }
        Ok(query)
    }

    /// Plans `UNION` and its relatives. The columns have the names of the first query, and types that hold those of all.
    pub(super) fn combined(&self, first: &Select, others: &[(SetOperator, Select)]) -> Checked<FiniteQuery> {
        let first_query = self.query(first)?;
        let (mut columns, plain_names) = (first_query.columns.clone(), first_query.plain_names.clone());
        let mut parts = vec![(SetOperator::UnionAll, first_query)];
        for (operator, select) in others {
            let query = self.query(select)?;
            if query.columns.len() != columns.len() {
                return Err(select.span.error(format!(
                    "this query has {} columns, and the first has {}",
                    query.columns.len(),
                    columns.len()
                )));
            }
            for (ResultColumn { name, of }, other) in columns.iter_mut().zip(&query.columns) {
                let misfit = || select.span.error(format!("the column {name} is {} here, and {of} before", other.of));
                *of = of.common(&other.of).ok_or_else(misfit)?;
            }
            parts.push((*operator, query));
        }
        let widened = |(operator, query): (SetOperator, FiniteQuery)| {
            let own = query
                .columns
                .iter()
                .enumerate()
                .map(|(at, it)| Expression::leaf(Operator::Column(at), it.of.clone(), first.span));
            (operator, query.rows.with_values(own.zip(&columns).map(|(value, column)| value.cast_to(&column.of))))
        };
        let rows = RowOperator::Combine(
            parts.into_iter().map(widened).collect(),
            columns.iter().map(|it| it.of.clone()).collect(),
        );
        Ok(FiniteQuery { columns, plain_names, depth: rows.depth(), rows })
    }
}

impl SubqueryPlanner for FinitePlanner<'_> {
    fn subquery(&self, select: &Select, result: Arc<SubqueryResult>) -> Checked<Vec<SqlType>> {
        if self.subqueries.borrow().len() >= SUBQUERIES_MAX {
            return Err(select
                .span
                .error(format!("the statement needs more than {SUBQUERIES_MAX} subqueries; write a join")));
        }
        let query = self.query(select).map_err(crate::error::SqlError::in_subquery)?;
        let types = query.columns.iter().map(|column| column.of.clone()).collect();
        self.subqueries.borrow_mut().push((query, result));
        Ok(types)
    }
}
