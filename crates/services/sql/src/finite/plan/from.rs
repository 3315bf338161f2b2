//! Plans `FROM`. The row of a join has the values of all sources, one behind the other.

use super::bound::{FromClause, FromInput, FromJoin};
use super::planner::{FinitePlanner, SystemRows};
use crate::bare::ResultColumn;
use crate::catalog::Relation;
use crate::error::{Checked, Span, SqlError};
use crate::expression::{Binder, BindingRules, ColumnScope, Expression, Operator, ScopeColumn};
use crate::finite::operators::{FiniteQuery, RowOperator, RowStep, TopicScan};
use crate::plan::{PlannedSource, Purpose, QueryPlan, SourceField, check_single_row};
use crate::syntax::tree::{
    Comparison, Dialect, Identifier, JoinClause, JoinKind, RelationKind, Select, SourceName, SourceRows,
};
use crate::types::SqlType;
use ottla_connector::Value;
use std::rc::Rc;

impl FinitePlanner<'_> {
    pub(super) fn from(&self, select: &Select, outer: Option<&ColumnScope>) -> Checked<(FromClause, ColumnScope)> {
        let outer = outer.cloned().map(Rc::new);
        if let Some((first, scope)) = self.joined_by_time(select)? {
            return Ok((FromClause { first, joins: Vec::new() }, ColumnScope { outer, ..scope }));
        }
        let mut scope = ColumnScope { outer, ..ColumnScope::default() };
        let mut from = match self.input(select, &select.from, &mut scope)? {
            FromInput::Rows(first) => FromClause { first, joins: Vec::new() },
            input => FromClause {
                first: RowOperator::One,
                joins: vec![FromJoin { kind: JoinKind::Inner, input, conditions: Vec::new() }],
            },
        };
        for clause in &select.joins {
            let left = scope.clone();
            let input = self.input(select, &clause.source, &mut scope)?;
            let on = Binder::new(&scope, &self.types, self.rules()).condition(&clause.on)?;
            check_single_row(&on)?;
            let mut conditions = on.tests();
            for name in clause.using.iter().rev() {
                conditions.push(self.merge_columns(name, clause.kind, &left, &mut scope)?);
            }
            let is_plain = clause.kind == JoinKind::Inner || clause.kind == JoinKind::Left && conditions.is_empty();
            if matches!(input, FromInput::Unnest(_)) && !is_plain {
                return Err(clause
                    .source
                    .name
                    .span
                    .unsupported("an outer join with UNNEST, other than LEFT JOIN … ON TRUE,"));
            }
            from.joins.push(FromJoin { kind: clause.kind, input, conditions });
        }
        Ok((from, scope))
    }

    /// Returns the joins as a topology if a stored query could have them, so that both have the same rows and columns.
    fn joined_by_time(&self, select: &Select) -> Checked<Option<(RowOperator, ColumnScope)>> {
        if select.joins.is_empty() || self.dialect.get() == Dialect::Postgres {
            return Ok(None);
        }
        let mut relations = Vec::new();
        for source in select.sources() {
            let is_topic = source.rows == SourceRows::Named && self.named_query(&source.name).is_none();
            relations.push(is_topic.then(|| self.relation(&source.name)).transpose()?);
        }
        let by_time = join_by_time(select, &relations);
        if by_time.is_none() && self.now == Operator::Now {
            return Ok(None);
        }
        let relations = relations.into_iter().collect::<Option<Vec<Relation>>>();
        let planned = relations.map(|relations| QueryPlan::of_joins(select, relations, &self.types, self.rules()));
        match (planned, by_time) {
            (Some(Ok((plan, scope))), _) if by_time.is_some() || select.sources().all(|source| !source.is_present) => {
                let mut values: Vec<Expression> =
                    scope.columns.iter().chain(&scope.fallbacks).map(|it| it.value.clone()).collect();
                values.retain(|value| value.column().is_some());
                values.sort_by_key(Expression::column);
                values.dedup_by_key(|value| value.column());
                Ok(Some((RowOperator::TimedJoins(self.definer.with_gaps(plan, select).into(), values), scope)))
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
    fn input(&self, select: &Select, source: &SourceName, scope: &mut ColumnScope) -> Checked<FromInput> {
        let is_within_subquery = scope.outer.is_some();
        let explained = |error: SqlError| if is_within_subquery { error.in_subquery() } else { error };
        Ok(FromInput::Rows(match &source.rows {
            SourceRows::One => RowOperator::One,
            SourceRows::Query(select) => of_query(self.source_query(select).map_err(explained)?, source, scope)?,
            SourceRows::Combined(first, others) => {
                of_query(self.combined(first, others).map_err(explained)?, source, scope)?
            }
            SourceRows::Unnest(term, names) => {
                let array = Binder::new(scope, &self.types, self.rules()).bind(term)?;
                return unnested(array, names, source, scope).map(FromInput::Unnest);
            }
            SourceRows::Named => match self.named_query(&source.name) {
                Some(_) if source.is_present => return Err(source.name.span.error("a query of WITH has no AS OF NOW")),
                Some(query) => {
                    let (columns, plain_names) = (query.columns.clone(), query.plain_names.clone());
                    of_query(FiniteQuery { columns, plain_names, rows: self.copy(&query.rows)? }, source, scope)?
                }
                None if let Some(table) = self.definer.system_table(&source.name, select)? => {
                    of_system_rows(table, source, scope)?
                }
                None => {
                    let relation = self.relation(&source.name)?;
                    let is_present = source.is_present || self.definer.is_hidden_table(&relation.topic);
                    of_topic(relation, &SourceName { is_present, ..source.clone() }, scope, self.rules())?
                }
            },
        }))
    }

    /// Lets a name of `USING` stand for the column of either side, and returns the condition that both are equal.
    fn merge_columns(
        &self,
        name: &Identifier,
        kind: JoinKind,
        left: &ColumnScope,
        scope: &mut ColumnScope,
    ) -> Checked<Expression> {
        let sides = [left.column(None, name)?.clone(), scope.column(Some(scope.sources.len() - 1), name)?.clone()];
        let binder = Binder::new(left, &self.types, self.rules());
        let [own, other] = sides.each_ref().map(|side| binder.used(side));
        let misfit = || name.span.error(format!("{} cannot be joined with {}", own.of, other.of));
        let common = own.of.common(&other.of).ok_or_else(misfit)?;
        let compared = own.of.compared(&other.of).ok_or_else(misfit)?;
        let operands = [&own, &other].map(|side| side.clone().cast_to(&compared).sortable(self.definer.times())).into();
        let [own, other] = [own, other].map(|side| side.cast_to(&common));
        let value = match kind {
            JoinKind::Inner | JoinKind::Left => own,
            JoinKind::Right => other,
            JoinKind::Outer => own.or_else(other),
        };
        for (side, is_listed) in sides.into_iter().rev().zip([false, true]) {
            scope.columns.retain(|column| column.source.is_some() || column.name != side.name);
            scope.columns.insert(0, ScopeColumn { source: None, name: side.name, value: value.clone(), is_listed });
        }
        let operator = Operator::Comparison(Comparison::Equal);
        Ok(Expression { operator, operands, of: SqlType::Boolean, span: name.span })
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

fn of_query(query: FiniteQuery, source: &SourceName, scope: &mut ColumnScope) -> Checked<RowOperator> {
    let own = Some(scope.add_source(source.alias.as_ref().unwrap_or(&source.name).name(), source.name.span)?);
    for (ResultColumn { name: unique, of }, plain) in query.columns.iter().zip(&query.plain_names) {
        let is_shared = query.plain_names.iter().filter(|other| *other == plain).count() > 1;
        let name = if is_shared { unique } else { plain }.clone();
        let value = scope.next_position(of.clone()).undated();
        scope.columns.push(ScopeColumn { source: own, name, value, is_listed: true });
    }
    Ok(query.rows)
}

fn of_system_rows(
    SystemRows { columns, rows }: SystemRows,
    source: &SourceName,
    scope: &mut ColumnScope,
) -> Checked<RowOperator> {
    let (of, span) = (SqlType::Struct(columns.clone()), source.name.span);
    let all = Operator::Constant(Value::Array(rows.into_iter().map(Value::Struct).collect()));
    let row = Expression::leaf(Operator::Column(0), of.clone(), span);
    let fields = columns.iter().enumerate().map(|(at, (_, of))| row.clone().within(Operator::Field(at), of.clone()));
    let query = FiniteQuery {
        rows: RowOperator::One
            .then(RowStep::Explode(vec![Expression::leaf(all, SqlType::array(of), span)]))
            .with_values(fields),
        plain_names: columns.iter().map(|(name, _)| name.clone()).collect(),
        columns: columns.into_iter().map(|(name, of)| ResultColumn { name, of }).collect(),
    };
    let name = Identifier {
        typed: source.name.typed.rsplit('.').next().unwrap_or_default().to_owned(),
        ..source.name.clone()
    };
    of_query(query, &SourceName { name, ..source.clone() }, scope)
}

/// Adds the columns of the items of an array, or of the rows that a function makes. `names` are those behind the alias.
fn unnested(
    array: Expression,
    names: &[Identifier],
    source: &SourceName,
    scope: &mut ColumnScope,
) -> Checked<Expression> {
    let function = array.site().filter(|_| array.makes_rows()).map(|site| site.function.name);
    let items = match &array.of {
        of if function.is_some() => of,
        SqlType::Array(items) => items,
        of => return Err(array.span.error(format!("UNNEST needs an array, but this is {of}"))),
    };
    let item = scope.next_position(items.clone());
    let alias = source.alias.as_ref();
    let mut columns = match items {
        SqlType::Struct(fields) if function.is_some_and(|name| name.contains("_EACH")) => {
            let field = |((name, of), at): (&(String, SqlType), _)| {
                (name.clone(), item.clone().within(Operator::Field(at), of.clone()))
            };
            fields.iter().zip(0..).map(field).collect()
        }
        _ => vec![(alias.unwrap_or(&source.name).typed.clone(), item.clone())],
    };
    if let Some(name) = names.get(columns.len()) {
        return Err(name.span.error(format!("the source has no column for the name {name}")));
    }
    columns.iter_mut().zip(names).for_each(|((name, _), given)| name.clone_from(&given.typed));
    // Without a name for its column, the alias stands for the item, so that `item.price` is a field.
    let is_item = names.is_empty() && columns.len() == 1 && function.is_none();
    let own = Some(scope.add_source(alias.filter(|_| !is_item).map(Identifier::name).unwrap_or_default(), array.span)?);
    scope.columns.extend(columns.into_iter().map(|(name, value)| ScopeColumn {
        source: own,
        name,
        value,
        is_listed: true,
    }));
    // As in PostgreSQL, the items of a JSON array are also called `value`.
    let is_json = function.is_some_and(|name| name.contains("_ELEMENTS"));
    scope.fallbacks.extend(is_json.then(|| ScopeColumn {
        source: own,
        name: "value".to_owned(),
        value: item,
        is_listed: false,
    }));
    if function.is_some() { array.operands.iter().try_for_each(check_single_row) } else { check_single_row(&array) }
        .map(|()| array)
}

/// The present table of a database's changes has the columns of `after` in its newest event.
fn of_topic(
    relation: Relation,
    source: &SourceName,
    scope: &mut ColumnScope,
    rules: BindingRules<'_>,
) -> Checked<RowOperator> {
    let after = relation.value_position("after").filter(|_| source.is_present && relation.changed_fields().is_some());
    let Some((at, whole @ SqlType::Struct(fields))) = after.map(|at| (at, &relation.value.columns[at].1)) else {
        let mut planned = PlannedSource::add(scope, source, relation, rules)?;
        planned.keep_fields(|_| true, Purpose::Bare);
        planned.needs_key = true;
        return Ok(RowOperator::Scan(TopicScan::of(planned).into()));
    };
    let row = Expression::leaf(Operator::Column(0), whole.clone(), Span::default());
    let exists = row.clone().not_null();
    let planned =
        PlannedSource { is_present: true, ..PlannedSource::of(relation.clone(), vec![SourceField::Value(at)]) };
    let scan = RowOperator::Scan(TopicScan { needs_keys: true, ..TopicScan::of(planned) }.into());
    let mut fields = Vec::from_iter(fields.iter().enumerate());
    if let Some(table) = &relation.captured {
        fields =
            table.columns.iter().filter_map(|name| fields.iter().find(|(_, own)| own.0 == *name).copied()).collect();
    }
    let rows = scan
        .filtered(vec![exists])
        .with_values(fields.iter().map(|(at, (_, of))| row.clone().within(Operator::Field(*at), of.clone())));
    let query = FiniteQuery {
        columns: fields.iter().map(|(_, (name, of))| ResultColumn { name: name.clone(), of: of.clone() }).collect(),
        plain_names: fields.iter().map(|(_, (name, _))| name.clone()).collect(),
        rows,
    };
    let last_segment =
        Identifier { typed: relation.name.rsplit('.').next().unwrap_or_default().to_owned(), ..source.name.clone() };
    of_query(query, &SourceName { name: last_segment, ..source.clone() }, scope)
}
