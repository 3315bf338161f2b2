//! Plans `FROM`. The row of a join has the values of all sources, one behind the other.

use super::inputs::{FromClause, FromInput};
use super::planner::FinitePlanner;
use crate::bare::ResultColumn;
use crate::catalog::Relation;
use crate::error::{Checked, Span};
use crate::expression::{Binder, ColumnScope, Expression, Operator, ScopeColumn};
use crate::finite::operators::{FiniteQuery, RecordBounds, RowOperator, RowStep, TopicScan};
use crate::plan::{PlannedSource, QueryPlan, SourceField, check_single_row};
use crate::syntax::tree::{Comparison, Identifier, JoinClause, JoinKind, RelationKind, Select, SourceName, SourceRows};
use crate::types::SqlType;
use std::ops::Range;
use std::rc::Rc;

impl FinitePlanner<'_> {
    pub(super) fn from(&self, select: &Select) -> Checked<(FromClause, ColumnScope)> {
        if let Some(joined) = self.joined_by_time(select)? {
            return Ok(joined);
        }
        let mut scope = ColumnScope::default();
        if matches!(select.from.rows, SourceRows::Unnest(_)) {
            let mut from =
                FromClause { inputs: vec![(FromInput::One, 0..0)], joins: vec![(JoinKind::Inner, Vec::new())] };
            from.inputs.push(self.input(&select.from, &mut scope)?);
            return self.with_joins(from, select, scope);
        }
        let from = FromClause { inputs: vec![self.input(&select.from, &mut scope)?], joins: Vec::new() };
        self.with_joins(from, select, scope)
    }

    fn with_joins(
        &self,
        mut from: FromClause,
        select: &Select,
        mut scope: ColumnScope,
    ) -> Checked<(FromClause, ColumnScope)> {
        for clause in &select.joins {
            if matches!(clause.source.rows, SourceRows::Unnest(_)) && clause.kind != JoinKind::Inner {
                return Err(clause.source.name.span.unsupported("an outer join with UNNEST"));
            }
            let left = scope.clone();
            from.inputs.push(self.input(&clause.source, &mut scope)?);
            let on = Binder::new(&scope, &self.types, self.rules()).condition(&clause.on)?;
            check_single_row(&on)?;
            let mut conditions: Vec<Expression> = on.conjuncts().into_iter().cloned().collect();
            for name in clause.using.iter().rev() {
                conditions.push(merge_columns(name, clause.kind, &left, &mut scope)?);
            }
            from.joins.push((clause.kind, conditions));
        }
        Ok((from, scope))
    }

    /// Returns the joins as a topology if a stored query could have them, so that both have the same rows and columns.
    fn joined_by_time(&self, select: &Select) -> Checked<Option<(FromClause, ColumnScope)>> {
        if select.joins.is_empty() {
            return Ok(None);
        }
        let mut relations = Vec::new();
        for source in select.sources() {
            let is_topic = source.rows == SourceRows::Named && self.named_query(&source.name).is_none();
            relations.push(is_topic.then(|| self.relation(&source.name)).transpose()?);
        }
        let by_time = join_by_time(select, &relations);
        let relations = relations.into_iter().collect::<Option<Vec<Relation>>>();
        let planned = relations.map(|relations| QueryPlan::of_joins(select, relations, &self.types, self.rules()));
        match (planned, by_time) {
            (Some(Ok((plan, scope))), _) if by_time.is_some() || select.sources().all(|source| !source.is_present) => {
                let mut values: Vec<Expression> =
                    scope.columns.iter().chain(&scope.fallbacks).map(|it| it.value.clone()).collect();
                values.retain(|value| value.column().is_some());
                values.sort_by_key(Expression::column);
                let input = FromInput::Topology(
                    self.definer.with_gaps(plan, select).into(),
                    Select::all_of(SourceRows::One, select.span).into(),
                    values,
                );
                Ok(Some((FromClause { inputs: vec![(input, 0..scope.width)], joins: Vec::new() }, scope)))
            }
            (Some(Err(error)), Some(clause)) if clause.within.is_some() => Err(error),
            (_, Some(clause)) if clause.within.is_some() => {
                Err(clause.source.name.span.error("WITHIN joins only streams, and no queries"))
            }
            (planned, Some(clause)) => {
                let why = planned
                    .and_then(Result::err)
                    .map_or("it joins only streams and tables".to_owned(), |error| error.to_string());
                Err(clause.source.name.span.error(format!(
                    "a stream is joined with the rows that a table had at its time, and there {why}. To join the present rows, write AS OF NOW behind the table"
                )))
            }
            (_, None) => Ok(None),
        }
    }

    /// Adds the columns of a source to a scope.
    fn input(&self, source: &SourceName, scope: &mut ColumnScope) -> Checked<(FromInput, Range<usize>)> {
        let first = scope.width;
        let input = match &source.rows {
            SourceRows::One => FromInput::One,
            SourceRows::Query(select) => of_query(self.query(select)?.into(), source, scope)?,
            SourceRows::Combined(first, others) => of_query(self.combined(first, others)?.into(), source, scope)?,
            SourceRows::Unnest(term) => {
                unnested(Binder::new(scope, &self.types, self.rules()).bind(term)?, source, scope)?
            }
            SourceRows::Named => match self.named_query(&source.name) {
                Some(_) if source.is_present => return Err(source.name.span.error("a query of WITH has no AS OF NOW")),
                Some(query) => of_query(query, source, scope)?,
                None => of_topic(self.relation(&source.name)?, source, scope)?,
            },
        };
        Ok((input, first..scope.width))
    }
}

/// Returns the first join whose result depends on the times of the records.
fn join_by_time<'a>(select: &'a Select, relations: &[Option<Relation>]) -> Option<&'a JoinClause> {
    let is_of = |(source, relation): (&SourceName, &Option<Relation>), kind| {
        !source.is_present && relation.as_ref().is_some_and(|it| it.kind == kind)
    };
    let starts_with_stream = is_of((&select.from, &relations[0]), RelationKind::Stream);
    let mut joins = select.joins.iter().zip(&relations[1..]);
    joins
        .find(|(join, relation)| {
            join.within.is_some() || starts_with_stream && is_of((&join.source, relation), RelationKind::Table)
        })
        .map(|(join, _)| join)
}

fn of_query(query: Rc<FiniteQuery>, source: &SourceName, scope: &mut ColumnScope) -> Checked<FromInput> {
    let own = Some(scope.add_source(source.alias.as_ref().unwrap_or(&source.name).name(), source.name.span)?);
    let mut values = Vec::new();
    for (ResultColumn { name: unique, of }, plain) in query.columns.iter().zip(&query.plain_names) {
        let is_shared = query.plain_names.iter().filter(|other| *other == plain).count() > 1;
        let name = if is_shared { unique } else { plain }.clone();
        values.push(Expression::leaf(Operator::Column(values.len()), of.clone(), source.name.span));
        let value = scope.next_position(of.clone());
        scope.columns.push(ScopeColumn { source: own, name, value, is_listed: true });
    }
    Ok(FromInput::Query(query, values))
}

fn unnested(array: Expression, source: &SourceName, scope: &mut ColumnScope) -> Checked<FromInput> {
    let SqlType::Array(items) = &array.of else {
        return Err(array.span.error(format!("UNNEST needs an array, but this is {}", array.of)));
    };
    let names = [Some(&source.name), source.alias.as_ref()];
    let name =
        names.into_iter().flatten().map(|it| it.typed.clone()).find(|it| !it.is_empty()).unwrap_or("unnest".to_owned());
    // Without a name for its column, the alias stands for the item, so that `item.price` is a field.
    let own = source.alias.as_ref().filter(|_| !source.name.typed.is_empty()).map(Identifier::name).unwrap_or_default();
    let column = ScopeColumn {
        source: Some(scope.add_source(own, array.span)?),
        name,
        value: scope.next_position((**items).clone()),
        is_listed: true,
    };
    scope.columns.push(column);
    check_single_row(&array).map(|()| FromInput::Unnest(array))
}

/// The present table of a database's changes has the columns of `after`.
fn of_topic(relation: Relation, source: &SourceName, scope: &mut ColumnScope) -> Checked<FromInput> {
    let position = |wanted: &str| relation.value.columns.iter().position(|(name, _)| name == wanted);
    let after = position("after")
        .filter(|_| source.is_present && relation.is_undeclared() && position("before").and(position("op")).is_some());
    let Some((at, whole @ SqlType::Struct(fields))) = after.map(|at| (at, &relation.value.columns[at].1)) else {
        return PlannedSource::add(scope, source, relation).map(|planned| FromInput::Scan(planned.into()));
    };
    let row = Expression::leaf(Operator::Column(0), whole.clone(), Span::default());
    let exists = row.clone().within(Operator::IsNull, SqlType::Boolean).within(Operator::Not, SqlType::Boolean);
    let planned =
        PlannedSource { is_present: true, ..PlannedSource::of(relation.clone(), vec![SourceField::Value(at)]) };
    let scan =
        RowOperator::Scan(TopicScan { source: planned, bounds: RecordBounds::default(), needs_keys: true }.into());
    let rows = scan.then(RowStep::Filter(exists)).with_values(
        fields.iter().enumerate().map(|(at, (_, of))| row.clone().within(Operator::Field(at), of.clone())),
    );
    let query = FiniteQuery {
        columns: fields.iter().map(|(name, of)| ResultColumn { name: name.clone(), of: of.clone() }).collect(),
        plain_names: fields.iter().map(|(name, _)| name.clone()).collect(),
        depth: rows.depth(),
        rows,
    };
    let last_segment =
        Identifier { typed: relation.name.rsplit('.').next().unwrap_or_default().to_owned(), ..source.name.clone() };
    of_query(query.into(), &SourceName { name: last_segment, ..source.clone() }, scope)
}

/// Lets a name of `USING` stand for the column of either side, and returns the condition that both are equal.
fn merge_columns(
    name: &Identifier,
    kind: JoinKind,
    left: &ColumnScope,
    scope: &mut ColumnScope,
) -> Checked<Expression> {
    let sides = [left.column(None, name)?.clone(), scope.column(Some(scope.sources.len() - 1), name)?.clone()];
    let [own, other] = sides.each_ref().map(|side| &side.value.of);
    let common = own.common(other).ok_or_else(|| name.span.error(format!("{own} cannot be joined with {other}")))?;
    let [own, other] = sides.each_ref().map(|side| side.value.clone().cast_to(&common));
    let value = match kind {
        JoinKind::Inner | JoinKind::Left => own.clone(),
        JoinKind::Right => other.clone(),
        JoinKind::Outer => own.clone().or_else(other.clone()),
    };
    for (side, is_listed) in sides.into_iter().rev().zip([false, true]) {
        scope.columns.retain(|column| column.source.is_some() || column.name != side.name);
        scope.columns.insert(0, ScopeColumn { source: None, name: side.name, value: value.clone(), is_listed });
    }
    let operator = Operator::Comparison(Comparison::Equal);
    let operands = [own, other].map(Expression::sortable).into();
    Ok(Expression { operator, operands, of: SqlType::Boolean, span: name.span })
}
