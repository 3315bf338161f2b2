//! The tree of operators of a `SELECT` that ends.

use crate::bare::ResultColumn;
use crate::expression::{EvaluationRules, Expression, SubqueryResult, may_meet};
use crate::plan::{Grouping, OutputColumn, PlannedSource, QueryPlan};
use crate::syntax::tree::{JoinKind, RelationKind, Select, SetOperator, SortOrder};
use crate::types::{Computed, SqlType, TimeRules};
use ottla_connector::Value;
use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

/// The plan of a statement.
pub(crate) struct FiniteStatement {
    /// The subqueries of its expressions. Each stands behind those that it needs.
    pub(crate) subqueries: Vec<(RowOperator, Arc<SubqueryResult>)>,
    pub(crate) query: FiniteQuery,
    pub(crate) times: TimeRules,
}

pub(crate) struct FiniteQuery {
    pub(crate) columns: Vec<ResultColumn>,
    /// The names by which a query around it knows its columns.
    pub(crate) plain_names: Vec<String>,
    pub(crate) rows: RowOperator,
}

#[derive(Clone)]
pub(crate) enum RowOperator {
    /// One row without values.
    One,
    Scan(Box<TopicScan>),
    /// The last results of a topology.
    Topology(Box<QueryPlan>, Box<Select>),
    /// These columns of the rows that the joins of a topology make.
    TimedJoins(Box<QueryPlan>, Vec<Expression>),
    /// Runs the right side into memory, and then looks up each row of the left side.
    Join(Box<[RowOperator; 2]>, HashJoin),
    /// The first operator is not used. The rows of all parts have these types.
    Combine(Vec<(SetOperator, RowOperator)>, Arc<[SqlType]>),
    Step(Box<RowOperator>, RowStep),
}

/// Reads each record of a stream, or the last one of each key.
#[derive(Clone)]
pub(crate) struct TopicScan {
    pub(crate) source: PlannedSource,
    pub(crate) bounds: RecordBounds,
    /// Whether the records are the change events of a database. The only value of a row is `after` then.
    pub(crate) needs_keys: bool,
    /// The positions of the fields of `after` that the query uses, once those are known.
    pub(crate) used_fields: Option<BTreeSet<usize>>,
    /// A table need not keep a row for which one of these is false or null.
    pub(crate) prefilter: Vec<Expression>,
}

/// The records that can meet a condition. A reader may also return others.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct RecordBounds {
    pub(crate) times: RangeInclusive<i64>,
    pub(crate) partitions: RangeInclusive<i64>,
    pub(crate) offsets: RangeInclusive<i64>,
    pub(crate) key: Option<SelectedKeys>,
}

/// The only keys of a table that a condition allows.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct SelectedKeys {
    pub(crate) table: crate::catalog::Relation,
    /// For each key, a value of each key column.
    pub(crate) values: Vec<Vec<Value>>,
}

#[derive(Clone, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HashJoin {
    pub(crate) kind: JoinKind,
    /// The expressions that must be equal, each of the row of its own side.
    pub(crate) keys: [Vec<Expression>; 2],
    /// The rest of `ON`, of the joined row.
    pub(crate) conditions: Vec<Expression>,
    pub(crate) widths: [usize; 2],
}

#[derive(Clone)]
pub(crate) enum RowStep {
    /// Computes its tests in their order, up to the first that is not true.
    Filter(Vec<Expression>),
    /// Like `Filter`, but a row passes a test that fails. The same test follows later, and reports that error if the row gets there.
    Prefilter(Vec<Expression>),
    /// Makes a row for each position in the arrays, with their items appended.
    Explode(Vec<Expression>),
    Project(Vec<OutputColumn>),
    /// With the positions of the keys of `ROLLUP`.
    Group(Grouping, Range<usize>),
    /// Appends the value of each call with `OVER`.
    Over(Vec<Expression>),
    /// Sorts by the first values, and returns at most so many rows.
    Sort(Vec<SortOrder>, usize),
    /// Of the rows that have the same values at these positions, with these types, keeps those that come at the last positions.
    Distinct(Range<usize>, Arc<[SqlType]>, Range<u64>),
    /// Keeps the rows at these positions.
    Limit(Range<u64>),
    /// Keeps the values at these different positions.
    Pick(Vec<usize>),
}

impl Default for RecordBounds {
    fn default() -> RecordBounds {
        RecordBounds { times: i64::MIN..=i64::MAX, partitions: 0..=i64::MAX, offsets: 0..=i64::MAX, key: None }
    }
}

impl TopicScan {
    pub(crate) fn of(source: PlannedSource) -> TopicScan {
        TopicScan {
            source,
            bounds: RecordBounds::default(),
            needs_keys: false,
            used_fields: None,
            prefilter: Vec::new(),
        }
    }

    /// Returns whether it reads a view, other than by its keys.
    pub(crate) fn is_of_whole_view(&self) -> bool {
        self.source.relation.is_view && self.bounds.key.is_none() && !self.needs_keys
    }

    pub(crate) fn is_of_table(&self) -> bool {
        self.source.is_present || self.source.relation.kind == RelationKind::Table
    }
}

impl HashJoin {
    /// Returns the positions of the left and of the right values in the joined row.
    pub(crate) fn sides(&self) -> [Range<usize>; 2] {
        [0..self.widths[0], self.widths[0]..self.widths[0] + self.widths[1]]
    }

    /// Returns whether the rows of the left (0) or the right (1) side stay without a partner.
    pub(crate) fn keeps(&self, side: usize) -> bool {
        self.kind == JoinKind::Outer || self.kind == [JoinKind::Left, JoinKind::Right][side]
    }

    /// Returns the key of a row of one side, or None if the row can have no partner. Only such a row's key may fail.
    pub(crate) fn key(&self, side: usize, row: &[Value], rules: EvaluationRules<'_>) -> Computed<Option<Vec<Value>>> {
        let mut key = Vec::with_capacity(self.keys[side].len());
        for part in &self.keys[side] {
            match part.evaluate(row, rules) {
                Err(_) if self.excludes(side, row, rules) => return Ok(None),
                value => key.push(value?),
            }
        }
        Ok(Some(key).filter(|key| !key.contains(&Value::Null)))
    }

    /// Returns whether a condition on one side alone is false for a row of that side.
    fn excludes(&self, side: usize, row: &[Value], rules: EvaluationRules<'_>) -> bool {
        let own = &self.sides()[side];
        let joined = [&vec![Value::Null; own.start], row].concat();
        let mut tests = self.conditions.iter().filter(|test| test.is_within(own));
        tests.any(|test| !may_meet(std::slice::from_ref(test), &joined, rules))
    }

    pub(crate) fn add_keys(&mut self, pair: [Expression; 2]) {
        self.keys.iter_mut().zip(pair).for_each(|(keys, key)| keys.push(key));
    }
}

impl RowStep {
    pub(crate) fn expressions(&self) -> Vec<&Expression> {
        match self {
            RowStep::Filter(all) | RowStep::Prefilter(all) | RowStep::Explode(all) | RowStep::Over(all) => {
                all.iter().collect()
            }
            RowStep::Project(outputs) => outputs.iter().map(|output| &output.value).collect(),
            RowStep::Group(grouping, _) => grouping.keys.iter().chain(&grouping.aggregates).collect(),
            RowStep::Sort(..) | RowStep::Distinct(..) | RowStep::Limit(_) | RowStep::Pick(_) => Vec::new(),
        }
    }

    pub(crate) fn expressions_mut(&mut self) -> Vec<&mut Expression> {
        match self {
            RowStep::Filter(all) | RowStep::Prefilter(all) | RowStep::Explode(all) | RowStep::Over(all) => {
                all.iter_mut().collect()
            }
            RowStep::Project(outputs) => outputs.iter_mut().map(|output| &mut output.value).collect(),
            RowStep::Group(grouping, _) => grouping.keys.iter_mut().chain(&mut grouping.aggregates).collect(),
            RowStep::Sort(..) | RowStep::Distinct(..) | RowStep::Limit(_) | RowStep::Pick(_) => Vec::new(),
        }
    }
}

impl RowOperator {
    pub(crate) fn filtered(self, tests: Vec<Expression>) -> RowOperator {
        match self {
            _ if tests.is_empty() => self,
            RowOperator::Step(input, RowStep::Filter(earlier)) => {
                input.then(RowStep::Filter([earlier, tests].concat()))
            }
            _ => self.then(RowStep::Filter(tests)),
        }
    }

    /// Returns each pair of rows.
    pub(crate) fn paired(self, right: RowOperator, kind: JoinKind) -> RowOperator {
        let widths = [self.width(), right.width()];
        RowOperator::Join(
            [self, right].into(),
            HashJoin { kind, keys: Default::default(), conditions: Vec::new(), widths },
        )
    }

    pub(crate) fn then(self, step: RowStep) -> RowOperator {
        RowOperator::Step(self.into(), step)
    }

    /// Returns rows with the values of these expressions.
    pub(crate) fn with_values(self, values: impl IntoIterator<Item = Expression>) -> RowOperator {
        self.then(RowStep::Project(
            values.into_iter().map(|value| OutputColumn { name: String::new(), value }).collect(),
        ))
    }

    /// Returns the number of values in each row.
    pub(crate) fn width(&self) -> usize {
        match self {
            RowOperator::One => 0,
            RowOperator::Scan(scan) => scan.source.fields.len(),
            RowOperator::Topology(plan, _) => plan.outputs.len(),
            RowOperator::TimedJoins(_, values) => values.len(),
            RowOperator::Join(_, join) => join.widths[0] + join.widths[1],
            RowOperator::Combine(_, types) => types.len(),
            RowOperator::Step(input, RowStep::Over(calls) | RowStep::Explode(calls)) => input.width() + calls.len(),
            RowOperator::Step(_, step @ (RowStep::Project(_) | RowStep::Group(..))) => step.expressions().len(),
            RowOperator::Step(_, RowStep::Pick(positions)) => positions.len(),
            RowOperator::Step(input, _) => input.width(),
        }
    }

    pub(crate) fn depth(&self) -> usize {
        1 + self.inputs().into_iter().map(RowOperator::depth).max().unwrap_or(0)
    }

    /// Returns a measure of the memory that a copy takes.
    pub(crate) fn parts(&self) -> usize {
        let own = if self.inputs().is_empty() {
            self.width()
        } else {
            self.expressions().into_iter().map(Expression::parts).sum()
        };
        1 + own + self.inputs().into_iter().map(RowOperator::parts).sum::<usize>()
    }

    pub(crate) fn any_expression(&self, is_wanted: &dyn Fn(&Expression) -> bool) -> bool {
        self.expressions().into_iter().any(is_wanted)
            || self.inputs().iter().any(|input| input.any_expression(is_wanted))
    }

    pub(crate) fn expressions(&self) -> Vec<&Expression> {
        match self {
            RowOperator::Topology(plan, _) => {
                plan.outputs.iter().map(|output| &output.value).chain(&plan.filter).collect()
            }
            RowOperator::Join(_, join) => join.keys.iter().flatten().chain(&join.conditions).collect(),
            RowOperator::Step(_, step) => step.expressions(),
            RowOperator::One | RowOperator::Scan(_) | RowOperator::TimedJoins(..) | RowOperator::Combine(..) => {
                Vec::new()
            }
        }
    }

    pub(crate) fn inputs(&self) -> Vec<&RowOperator> {
        match self {
            RowOperator::One | RowOperator::Scan(_) | RowOperator::Topology(..) | RowOperator::TimedJoins(..) => {
                Vec::new()
            }
            RowOperator::Join(sides, _) => sides.iter().collect(),
            RowOperator::Combine(parts, _) => parts.iter().map(|(_, part)| part).collect(),
            RowOperator::Step(input, _) => vec![input],
        }
    }

    fn label(&self) -> Option<String> {
        Some(match self {
            RowOperator::Step(_, RowStep::Pick(_) | RowStep::Project(_)) => return None,
            RowOperator::One => "one row".to_owned(),
            RowOperator::Scan(scan) if scan.bounds == RecordBounds::default() => {
                format!("read {}", scan.source.relation.topic)
            }
            RowOperator::Scan(scan) => format!("seek in {}", scan.source.relation.topic),
            RowOperator::Topology(plan, _) | RowOperator::TimedJoins(plan, _) => {
                let topics: Vec<&str> = plan.sources.iter().map(|source| &*source.relation.topic).collect();
                format!("run the operators of a stream over {}", topics.join(", "))
            }
            RowOperator::Join(_, join) if join.keys[0].is_empty() => {
                "join each pair, with the second side in memory".to_owned()
            }
            RowOperator::Join(..) => "join by equal values, with the second side in memory".to_owned(),
            RowOperator::Combine(..) => "combine".to_owned(),
            RowOperator::Step(_, RowStep::Filter(_) | RowStep::Prefilter(_)) => "filter".to_owned(),
            RowOperator::Step(_, RowStep::Explode(_)) => "explode".to_owned(),
            RowOperator::Step(_, RowStep::Group(..)) => "group".to_owned(),
            RowOperator::Step(_, RowStep::Over(_)) => "compute OVER, with all rows in memory".to_owned(),
            RowOperator::Step(_, RowStep::Sort(_, usize::MAX)) => "sort, with all rows in memory".to_owned(),
            RowOperator::Step(_, RowStep::Sort(_, count)) => format!("keep the first {count} in the order"),
            RowOperator::Step(_, RowStep::Distinct(.., Range { start: 0, end: 1 })) => {
                "remove repeated rows".to_owned()
            }
            RowOperator::Step(_, RowStep::Limit(_) | RowStep::Distinct(..)) => "limit".to_owned(),
        })
    }

    fn describe(&self, indent: usize, lines: &mut Vec<String>) {
        let label = self.label().map(|label| format!("{}{label}", "  ".repeat(indent)));
        let indent = indent + usize::from(label.is_some());
        lines.extend(label);
        self.inputs().into_iter().for_each(|input| input.describe(indent, lines));
    }
}

impl FiniteStatement {
    /// Returns the topics of which each record counts.
    pub(crate) fn histories(&self) -> BTreeSet<&str> {
        let mut topics = BTreeSet::new();
        let mut open: Vec<&RowOperator> =
            self.subqueries.iter().map(|(rows, _)| rows).chain([&self.query.rows]).collect();
        while let Some(rows) = open.pop() {
            match rows {
                RowOperator::Scan(scan) if !scan.is_of_table() => _ = topics.insert(&*scan.source.relation.topic),
                RowOperator::Topology(plan, _) | RowOperator::TimedJoins(plan, _) => {
                    topics.extend(plan.sources.iter().map(|source| &*source.relation.topic));
                }
                _ => open.extend(rows.inputs()),
            }
        }
        topics
    }

    /// Returns a line for each operator, with its inputs below it.
    pub(crate) fn describe(&self) -> String {
        let mut lines = Vec::new();
        for (rows, result) in &self.subqueries {
            lines.extend((result.keys > 0).then(|| "keep in memory, to join with the outer rows".to_owned()));
            rows.describe(usize::from(result.keys > 0), &mut lines);
        }
        self.query.rows.describe(0, &mut lines);
        lines.join("\n")
    }
}
