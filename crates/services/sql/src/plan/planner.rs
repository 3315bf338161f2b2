//! Puts the clauses of a `SELECT` together.

use super::gaps::HistoryGaps;
use super::grouping::{Grouping, group_keys, has_member_rows};
use super::joins::{JoinMethod, JoinedRecords, KeyPlacement, PlannedJoin};
use super::outputs::{OutputColumn, Projector};
use super::sources::{PlannedSource, Purpose};
use crate::catalog::{KeyWindow, Relation};
use crate::error::{Checked, Span, SqlError};
use crate::expression::{Binder, BindingRules, ColumnScope, Expression, Operator, ScopeColumn};
use crate::settings::{NULLS, QuerySettings, SUM_TYPE};
use crate::syntax::tree::{Emit, RelationKind, Select, TermForm, WindowShape};
use crate::types::{NamedTypes, SqlType, TimeRules};
use ottla_connector::Value;

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct QueryPlan {
    pub(crate) sources: Vec<PlannedSource>,
    /// One for each source behind the first.
    pub(crate) joins: Vec<PlannedJoin>,
    pub(crate) filter: Option<Expression>,
    /// Calls that make several rows of one. Their items are appended to the row.
    pub(crate) exploded: Vec<Expression>,
    /// `PARTITION BY`. Without expressions, the records have no key.
    pub(crate) new_key: Option<Vec<Expression>>,
    pub(crate) grouping: Option<Grouping>,
    pub(crate) having: Option<Expression>,
    /// The key columns of a stored result.
    pub(crate) keys: Vec<(String, SqlType)>,
    /// The value columns of a stored result, or all columns of a bare one.
    pub(crate) outputs: Vec<OutputColumn>,
    /// Whether the rows before `GROUP BY` are those of a stream or of a table.
    pub(crate) input_kind: RelationKind,
    /// Whether the changes of a join by a foreign key keep the stamps of their causes.
    pub(crate) has_timely_foreign_joins: bool,
    /// They are read from the cluster when the query starts.
    pub(crate) gaps: HistoryGaps,
}

/// Refuses the clauses that the operators of a stream lack.
pub(crate) fn check_running(select: &Select) -> Checked<()> {
    select.finite_clause().map_or(Ok(()), |(clause, remedy)| Err(SqlError::needs_end(select.span, clause, remedy)))
}

/// Plans a query that the operators of a stream compute. The settings complete the rules.
pub(crate) fn plan_by(
    select: &Select,
    relations: Vec<Relation>,
    types: &NamedTypes,
    rules: BindingRules<'_>,
    settings: &QuerySettings,
) -> Checked<QueryPlan> {
    let purpose = if rules.is_transient { Purpose::Bare } else { Purpose::Stored };
    let has_wide_sums = rules.is_transient || settings.is(&SUM_TYPE, "wide");
    let rules = BindingRules { has_wide_sums, has_ksqldb_nulls: settings.is(&NULLS, "ksqldb"), ..rules };
    let mut scope = ColumnScope::default();
    let (mut plan, records) = QueryPlan::of_sources(select, relations, types, rules, &mut scope)?;
    add_window_bounds(&mut scope, select);
    let mut binder = Binder::new(&scope, types, rules);
    let mut projector = Projector::new(&scope);
    select.items.iter().try_for_each(|item| projector.add(item, &mut binder))?;
    plan.filter = select.filter.as_ref().map(|term| binder.condition(term)).transpose()?;
    plan.having = select.having.as_ref().map(|term| binder.condition(term)).transpose()?;
    let has_aggregates = projector.outputs.iter().any(|it| it.value.find(&Expression::is_aggregate).is_some());
    if has_aggregates || !select.group_by.is_empty() {
        let mut grouping = grouping(select, &mut binder, purpose)?;
        grouping.has_member_rows = has_member_rows(select, purpose, settings);
        // The rows of a group are in one partition if its key includes the topic's, and if each record is where its key belongs.
        let source = &mut plan.sources[0];
        let is_keyed = matches!(&records.keys[..], [equal] if equal.iter().any(|key| grouping.keys.contains(key)));
        let is_plain =
            plan.joins.is_empty() && records.kind == RelationKind::Stream && source.relation.window.is_none();
        grouping.is_repartitioned = !(is_plain && is_keyed && KeyPlacement::of(&source.relation).is_some());
        source.is_placement_checked |= !grouping.is_repartitioned;
        plan.grouping = Some(grouping);
    }
    plan.new_key = new_key(select, &mut binder, &mut projector, &records)?;
    plan.outputs = projector.outputs;
    if purpose == Purpose::Stored {
        plan.take_keys(select, records, rules.times)?;
    }
    plan.check(select, purpose)?;
    if purpose == Purpose::Bare {
        plan.join_texts_by_time();
        plan.group_texts_by_time(&binder)?;
    }
    plan.drop_unused_fields(purpose);
    plan.extract_calls()?;
    if let Some(grouping) = &mut plan.grouping {
        if purpose == Purpose::Stored && rules.times == TimeRules::Cut {
            grouping.keys.iter_mut().for_each(cut_to_stored);
        }
        grouping.has_member_rows &=
            grouping.aggregates.iter().filter_map(Expression::site).any(|site| site.counts_members());
    }
    Ok(plan)
}

fn cut_to_stored(key: &mut Expression) {
    if key.of.contains(SqlType::has_micros) {
        *key = key.clone().cast_to(&key.of.cut());
    }
}

impl QueryPlan {
    pub(crate) fn kind(&self) -> RelationKind {
        if self.grouping.is_some() { RelationKind::Table } else { self.input_kind }
    }

    /// Returns the sources that a bare `SELECT` reads together, in the order of their records' times. Present tables are read
    /// before all others. Among those, tables come first, so that a record of a stream finds a row that has the same time.
    pub(crate) fn reading_order(&self) -> Vec<Vec<&PlannedSource>> {
        let (present, mut others): (Vec<_>, Vec<_>) = self.sources.iter().partition(|source| source.is_present);
        others.sort_by_key(|source| source.relation.kind == RelationKind::Stream);
        [present, others].into_iter().filter(|sources| !sources.is_empty()).collect()
    }

    /// Returns whether the result has the keys that the records of the only source have.
    pub(crate) fn keeps_source_key(&self) -> bool {
        self.joins.is_empty() && self.grouping.is_none() && self.new_key.is_none()
    }

    pub(crate) fn window(&self) -> Option<KeyWindow> {
        match self.grouping.as_ref().and_then(|grouping| grouping.window).map(|window| window.shape) {
            Some(WindowShape::Fixed { size_ms, .. }) => Some(KeyWindow::Fixed { size_ms }),
            Some(WindowShape::Session { .. }) => Some(KeyWindow::Session),
            None => self.sources[0].relation.window.filter(|_| self.keeps_source_key()),
        }
    }

    /// Returns how long after their time rows can leave the first joins.
    pub(crate) fn delay_ms(&self, joins: usize) -> i64 {
        self.joins.iter().take(joins).map(PlannedJoin::delay_ms).fold(0, i64::saturating_add)
    }

    /// Returns whether the query is a stream that joins only tables `AS OF NOW`.
    pub(crate) fn only_looks_up(&self) -> bool {
        self.kind() == RelationKind::Stream
            && !self.joins.is_empty()
            && self.sources[1..].iter().all(|it| it.is_present && it.relation.kind == RelationKind::Table)
    }

    /// Returns whether an output is computed from a sum.
    pub(crate) fn has_sum(&self, output: &OutputColumn) -> bool {
        self.grouping.as_ref().is_some_and(|grouping| output.value.columns().into_iter().any(|at| grouping.is_sum(at)))
    }

    /// Returns whether any clause reads the clock.
    pub(crate) fn reads_clock(self) -> bool {
        self.has_part(&|part| {
            let name = part.site().map(|site| site.function.name);
            part.operands.is_empty() && matches!(name, Some("NOW" | "UNIX_TIMESTAMP" | "UNIX_DATE"))
        })
    }

    /// Returns whether it may compute other rows under [`TimeRules::Coarse`].
    pub(crate) fn needs_exact_times(self) -> bool {
        let has_times = |(_, of): &(String, SqlType)| of.contains(SqlType::counts_ms);
        self.keys.iter().chain(self.sources.iter().flat_map(|it| &it.relation.key.columns)).any(has_times)
            || self.has_part(&|part| {
                let is_part = part.site().is_some_and(|site| site.function.name == "DATE_PART");
                part.of.contains(SqlType::has_micros) || is_part && !part.operands[1].of.is_temporal()
            })
    }

    pub(crate) fn has_part(mut self, is_wanted: &dyn Fn(&Expression) -> bool) -> bool {
        let is_in_input = self.of_input_rows().any(|expression| expression.find(is_wanted).is_some());
        let calls = self.grouping.iter().flat_map(|grouping| &grouping.aggregates).chain(&self.exploded);
        let mut others = self.outputs.iter().map(|output| &output.value).chain(&self.having).chain(calls);
        is_in_input || others.any(|expression| expression.find(is_wanted).is_some())
    }

    /// Plans only `FROM`, and returns its names. [`QueryPlan::with_fields`] completes the plan.
    pub(crate) fn of_joins(
        select: &Select,
        relations: Vec<Relation>,
        types: &NamedTypes,
        rules: BindingRules<'_>,
    ) -> Checked<(QueryPlan, ColumnScope)> {
        let mut scope = ColumnScope::default();
        let (mut plan, _) =
            QueryPlan::of_sources(select, relations, types, BindingRules { finite: None, ..rules }, &mut scope)?;
        plan.of_input_rows().try_for_each(|expression| check_single_row(expression))?;
        plan.join_texts_by_time();
        Ok((plan, scope))
    }

    /// Lets the joins return these fields.
    pub(crate) fn with_fields(mut self, fields: impl Iterator<Item = Expression>) -> QueryPlan {
        self.outputs = fields.map(|value| OutputColumn { name: String::new(), value }).collect();
        self.drop_unused_fields(Purpose::Bare);
        self
    }

    fn of_sources(
        select: &Select,
        relations: Vec<Relation>,
        types: &NamedTypes,
        rules: BindingRules<'_>,
        scope: &mut ColumnScope,
    ) -> Checked<(QueryPlan, JoinedRecords)> {
        let mut relations = relations.into_iter();
        let first =
            relations.next().ok_or_else(|| select.span.error("the query lacks the definition of its source"))?;
        let mut sources = vec![PlannedSource::add(scope, &select.from, first, rules)?];
        let mut records = JoinedRecords::of_source(&sources, 0, scope);
        let mut joins = Vec::new();
        for (clause, relation) in select.joins.iter().zip(relations) {
            if sources.iter().any(|source| source.relation.topic == relation.topic) {
                return Err(clause.source.name.span.unsupported("a join of a topic with itself"));
            }
            sources.push(PlannedSource::add(scope, &clause.source, relation, rules)?);
            joins.push(records.join(clause, &mut sources, scope, &mut Binder::new(scope, types, rules))?);
        }
        let is_stream =
            |(source, _): &(&PlannedSource, _)| source.is_present && source.relation.kind == RelationKind::Stream;
        if let Some((_, name)) = sources.iter().zip(select.sources()).find(is_stream) {
            return Err(SqlError::needs_end(
                name.name.span,
                "AS OF NOW behind a stream or a topic",
                "declare it with CREATE TABLE",
            ));
        }
        let plan = QueryPlan {
            sources,
            joins,
            filter: None,
            exploded: Vec::new(),
            has_timely_foreign_joins: false,
            gaps: HistoryGaps::default(),
            new_key: None,
            grouping: None,
            having: None,
            keys: Vec::new(),
            outputs: Vec::new(),
            input_kind: records.kind,
        };
        add_join_key(scope, &plan, &mut records);
        Ok((plan, records))
    }

    /// Moves the outputs that are the key of the result to [`QueryPlan::keys`].
    fn take_keys(&mut self, select: &Select, records: JoinedRecords, times: TimeRules) -> Checked<()> {
        let source = &self.sources[0].relation;
        if self.keeps_source_key() && source.is_key_implicit {
            self.keys = source.key.columns.clone();
            return Ok(());
        }
        let chosen = self.grouping.as_ref().map(|grouping| &grouping.keys).or(self.new_key.as_ref());
        let what = match chosen {
            _ if self.grouping.is_some() => "each expression of GROUP BY".to_owned(),
            Some(_) => "each expression of PARTITION BY".to_owned(),
            None if self.joins.is_empty() => {
                format!("the key {}", source.key.columns.iter().map(|it| &*it.0).collect::<Vec<_>>().join(", "))
            }
            None if records.keys.len() > 1 => {
                "each expression by which the last join is made, or ROWKEY, ROWKEY_1 and so on after a FULL join"
                    .to_owned()
            }
            None => {
                "a column by which the last join is made, or ROWKEY after a FULL join or one on expressions".to_owned()
            }
        };
        let mut values = Vec::new();
        for equal in chosen.map_or(records.keys, |keys| keys.iter().map(|key| vec![key.clone()]).collect()) {
            let at = equal.iter().find_map(|key| self.outputs.iter().position(|output| output.value == *key));
            let missing = || {
                select.span.error(format!("a stored query must select {what}, which becomes the key of its records"))
            };
            let OutputColumn { name, value } = self.outputs.remove(at.ok_or_else(missing)?);
            self.keys.push((name, value.of.storable()));
            values.push(value);
        }
        // With cut times, the key of a result has ms. That of a group is cut after the outputs have found it.
        let is_finer = values.iter().any(|value| value.of.contains(SqlType::has_micros));
        if is_finer && times == TimeRules::Cut && self.kind() == RelationKind::Stream {
            values.iter_mut().for_each(cut_to_stored);
            self.new_key = Some(values);
        }
        Ok(())
    }

    /// Returns the expressions that are computed from single input rows.
    fn of_input_rows(&mut self) -> impl Iterator<Item = &mut Expression> {
        let joins = self.joins.iter_mut().flat_map(|join| join.left.keys.iter_mut().chain(&mut join.right.keys));
        let groups = self.grouping.iter_mut().flat_map(|grouping| &mut grouping.keys);
        joins.chain(&mut self.filter).chain(groups).chain(self.new_key.iter_mut().flatten())
    }

    fn check(&mut self, select: &Select, purpose: Purpose) -> Checked<()> {
        let is_table = self.input_kind == RelationKind::Table;
        let is_grouped = self.grouping.is_some();
        let explodes = self.outputs.iter().any(|it| it.value.find(&Expression::makes_rows).is_some());
        let faults = [
            (select.window.is_some() && !is_grouped, "WINDOW needs GROUP BY"),
            (
                select.window.is_some() && is_table,
                "a table has no WINDOW; only the records of a stream fall into windows",
            ),
            (self.having.is_some() && !is_grouped, "HAVING needs GROUP BY"),
            (select.emit == Some(Emit::Final) && select.window.is_none(), "EMIT FINAL needs WINDOW and GROUP BY"),
            (self.new_key.is_some() && (is_grouped || is_table), "only a stream without GROUP BY has PARTITION BY"),
            (explodes && (is_grouped || is_table), "EXPLODE in a table or beside GROUP BY is not supported"),
            (select.limit.is_some() && purpose == Purpose::Stored, "LIMIT in a stored query is not supported"),
        ];
        if let Some((_, fault)) = faults.into_iter().find(|(is_faulty, _)| *is_faulty) {
            return Err(select.span.error(fault));
        }
        let mut names = std::collections::BTreeSet::new();
        if let Some(output) = self.outputs.iter().find(|output| !names.insert(&output.name)) {
            return Err(output.value.span.error(format!("there are two columns {}; rename one with AS", output.name)));
        }
        self.of_input_rows().try_for_each(|expression| check_single_row(expression))
    }

    /// Keeps only the fields that some expression uses, and numbers them anew. The others are not decoded, stored or sent.
    fn drop_unused_fields(&mut self, purpose: Purpose) {
        let mut used: Vec<usize> = self.of_input_rows().flat_map(|expression| expression.columns()).collect();
        used.extend(self.outputs.iter().map(|it| &it.value).chain(&self.having).flat_map(Expression::columns));
        used.sort_unstable();
        used.dedup();
        let position = |at: usize| used.partition_point(|other| *other < at);
        self.of_input_rows().for_each(|expression| expression.move_columns(&position));
        self.outputs
            .iter_mut()
            .map(|it| &mut it.value)
            .chain(&mut self.having)
            .for_each(|it| it.move_columns(&position));
        let carries_key = self.keeps_source_key() && purpose == Purpose::Stored;
        let mut all = 0;
        let mut first = 0;
        for (at, source) in self.sources.iter_mut().enumerate() {
            let width = source.fields.len();
            source.keep_fields(|at| used.binary_search(&(all + at)).is_ok(), purpose);
            source.needs_key |= carries_key;
            all += width;
            if let Some(join) = at.checked_sub(1).and_then(|at| self.joins.get_mut(at)) {
                join.right.keys.iter_mut().for_each(|key| key.move_columns(&|at| at - first));
            }
            first += source.fields.len();
        }
    }

    /// Replaces the calls of aggregates, and of functions that make rows, by the columns that have their results.
    fn extract_calls(&mut self) -> Checked<()> {
        let width: usize = self.sources.iter().map(|source| source.fields.len()).sum();
        for expression in self.outputs.iter_mut().map(|output| &mut output.value).chain(&mut self.having) {
            if let Some(grouping) = &mut self.grouping {
                grouping.rewrite(expression)?;
            }
            expression.replace(&mut |part| {
                self.exploded.extend(part.makes_rows().then(|| part.clone()));
                part.makes_rows().then(|| part.as_column(width + self.exploded.len() - 1))
            });
        }
        let calls = self.grouping.iter().flat_map(|grouping| &grouping.aggregates).chain(&self.exploded);
        calls.flat_map(|call| &call.operands).try_for_each(check_single_row)?;
        match (&self.grouping, self.input_kind, self.exploded.first()) {
            (Some(_), _, Some(call)) => Err(call.span.unsupported("EXPLODE beside GROUP BY")),
            (Some(grouping), RelationKind::Table, None) => grouping.check_removable(),
            _ => Ok(()),
        }
    }
}

pub(crate) fn check_single_row(expression: &Expression) -> Checked<()> {
    let is_of_window = |part: &Expression| matches!(part.operator, Operator::WindowBound(_));
    match expression.find(&|part| part.is_aggregate() || part.makes_rows() || part.is_over() || is_of_window(part)) {
        Some(part) if part.is_over() => {
            Err(part.span.error("OVER belongs into SELECT or ORDER BY; to filter by it, use a subquery"))
        }
        Some(part) if part.makes_rows() => Err(part.span.error("only the list of SELECT can make several rows of one")),
        Some(part) => Err(part
            .span
            .error("this is known only for a whole group; use it in SELECT or HAVING, outside of aggregates")),
        None => Ok(()),
    }
}

/// Only plain columns can name the single key of a join. Each part of a key that nothing names gets a column of its own.
fn add_join_key(scope: &mut ColumnScope, plan: &QueryPlan, records: &mut JoinedRecords) {
    let last = plan.joins.iter().rfind(|join| join.method != JoinMethod::ForeignKey);
    let Some(last) = last else { return };
    // A column still names the key if the join has cut its time.
    for key in records.keys.iter_mut().flatten() {
        if key.operator == Operator::Cast && key.of.is_cut() && key.operands[0].of.has_micros() {
            *key = key.operands[0].clone();
        }
    }
    if let [equal] = &mut records.keys[..] {
        equal.retain(|key| scope.columns.iter().any(|column| column.value == *key));
    }
    let unnamed = records.keys.iter_mut().enumerate().filter(|(_, equal)| equal.is_empty());
    for (position, (at, equal)) in unnamed.enumerate() {
        let is_free = |name: &String| scope.columns.iter().all(|column| !column.is_listed || column.name != *name);
        let names = ["ROWKEY".to_owned()].into_iter().chain((1..).map(|number| format!("ROWKEY_{number}")));
        let name = names.into_iter().find(is_free).unwrap_or_default();
        equal.push(last.either_key(at));
        scope.columns.insert(position, ScopeColumn { source: None, name, value: last.either_key(at), is_listed: true });
    }
}

fn add_window_bounds(scope: &mut ColumnScope, select: &Select) {
    for (bound, name) in ["WINDOWSTART", "WINDOWEND"].into_iter().enumerate().filter(|_| select.window.is_some()) {
        let value = Expression::leaf(Operator::WindowBound(bound), SqlType::BigInt, Span::default());
        scope.columns.push(ScopeColumn { source: None, name: name.to_owned(), value, is_listed: false });
    }
}

fn grouping(select: &Select, binder: &mut Binder<'_>, purpose: Purpose) -> Checked<Grouping> {
    let mut keys = group_keys(select, binder)?;
    if keys.is_empty() && purpose == Purpose::Stored {
        return Err(select
            .span
            .error("a stored aggregate needs GROUP BY; for one row, write SELECT 1 AS id, … GROUP BY 1"));
    } else if keys.is_empty() {
        keys.push(Expression::leaf(Operator::Constant(Value::Boolean(true)), SqlType::Boolean, select.span));
    }
    let grouping = Grouping { window: select.window, is_final: select.emit == Some(Emit::Final), ..Grouping::by(keys) };
    if let (Some(window), Some(grace_ms)) = (select.window, grouping.grace_ms()) {
        let (WindowShape::Fixed { size_ms: length_ms, .. } | WindowShape::Session { gap_ms: length_ms }) = window.shape;
        if window.retention_ms.is_some_and(|retention_ms| retention_ms < length_ms + grace_ms) {
            return Err(window.span.error("RETENTION must be at least the window and its GRACE PERIOD together"));
        }
    }
    Ok(grouping)
}

/// Binds `PARTITION BY`. A star then includes the new key, and has the columns of the old key last.
fn new_key(
    select: &Select,
    binder: &mut Binder<'_>,
    projector: &mut Projector<'_>,
    records: &JoinedRecords,
) -> Checked<Option<Vec<Expression>>> {
    if select.partition_by.is_empty() {
        return Ok(None);
    }
    let mut keys = Vec::new();
    for term in select.partition_by.iter().filter(|term| term.form != TermForm::Literal(Value::Null)) {
        let value = binder.bind(term)?;
        if projector.has_star && projector.outputs.iter().all(|output| output.value != value) {
            let name = projector.name_of(term, &value);
            projector.outputs.insert(0, OutputColumn { name, value: value.clone() });
        }
        keys.push(value);
    }
    if select.items.len() == 1 && projector.has_star && select.joins.is_empty() {
        projector.outputs.sort_by_key(|output| records.keys.iter().any(|equal| equal.contains(&output.value)));
    }
    Ok(Some(keys))
}
