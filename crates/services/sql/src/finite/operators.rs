//! The tree of operators of a `SELECT` that ends.

use crate::bare::ResultColumn;
use crate::expression::{Expression, SubqueryResult};
use crate::plan::{Grouping, OutputColumn, PlannedSource, QueryPlan};
use crate::syntax::tree::{JoinKind, Select, SetOperator, SortOrder};
use crate::types::SqlType;
use std::ops::{Range, RangeInclusive};
use std::rc::Rc;
use std::sync::Arc;

/// The plan of a statement.
pub(crate) struct FiniteStatement {
    /// The subqueries of its expressions. Each stands behind those that it needs.
    pub(super) subqueries: Vec<(FiniteQuery, Arc<SubqueryResult>)>,
    pub(crate) query: FiniteQuery,
}

pub(crate) struct FiniteQuery {
    pub(crate) columns: Vec<ResultColumn>,
    /// The names by which a query around it knows its columns.
    pub(super) plain_names: Vec<String>,
    pub(super) rows: RowOperator,
    /// The levels of `rows`.
    pub(super) depth: usize,
}

pub(super) enum RowOperator {
    /// One row without values.
    One,
    Scan(Box<TopicScan>),
    /// The last results of a topology.
    Topology(Box<QueryPlan>, Box<Select>),
    /// A query of `WITH` runs once for each use.
    Query(Rc<FiniteQuery>),
    /// Runs the right side into memory, and then looks up each row of the left side.
    Join(Box<[RowOperator; 2]>, HashJoin),
    /// The first operator is not used. The rows of all parts have these types.
    Combine(Vec<(SetOperator, RowOperator)>, Arc<[SqlType]>),
    Step(Box<RowOperator>, RowStep),
}

/// Reads each record of a stream, or the last one of each key.
pub(super) struct TopicScan {
    pub(super) source: PlannedSource,
    pub(super) bounds: RecordBounds,
    /// Whether a record without a key is an error. Among the changes of a database, it may stand for `TRUNCATE`.
    pub(super) needs_keys: bool,
}

/// The records that can meet a condition. A reader may also return others.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct RecordBounds {
    pub(crate) times: RangeInclusive<i64>,
    pub(crate) partitions: RangeInclusive<i64>,
    pub(crate) offsets: RangeInclusive<i64>,
    pub(crate) key: Option<SelectedKey>,
}

/// The one key of a table that a condition allows.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct SelectedKey {
    pub(crate) table: crate::catalog::Relation,
    pub(crate) values: Vec<ottla_connector::Value>,
}

pub(super) struct HashJoin {
    pub(super) kind: JoinKind,
    /// The expressions that must be equal, each of the row of its own side.
    pub(super) keys: [Vec<Expression>; 2],
    /// The rest of `ON`, of the joined row.
    pub(super) conditions: Vec<Expression>,
    pub(super) widths: [usize; 2],
}

pub(super) enum RowStep {
    Filter(Expression),
    /// Makes a row for each position in the arrays, with their items appended.
    Explode(Vec<Expression>),
    Project(Vec<OutputColumn>),
    /// With the positions of the keys of `ROLLUP`.
    Group(Grouping, Range<usize>),
    /// Appends the value of each call with `OVER`.
    Over(Vec<Expression>),
    /// Sorts by the first values, and returns at most so many rows.
    Sort(Vec<SortOrder>, usize),
    /// Keeps the first row for each combination of the values at these positions, which have these types.
    Distinct(Range<usize>, Arc<[SqlType]>),
    /// Keeps the rows at these positions.
    Limit(Range<u64>),
    /// Removes so many values from the start.
    Strip(usize),
}

impl Default for RecordBounds {
    fn default() -> RecordBounds {
        RecordBounds { times: i64::MIN..=i64::MAX, partitions: 0..=i64::MAX, offsets: 0..=i64::MAX, key: None }
    }
}

impl RowOperator {
    pub(super) fn then(self, step: RowStep) -> RowOperator {
        RowOperator::Step(self.into(), step)
    }

    /// Returns rows with the values of these expressions.
    pub(super) fn with_values(self, values: impl IntoIterator<Item = Expression>) -> RowOperator {
        self.then(RowStep::Project(
            values.into_iter().map(|value| OutputColumn { name: String::new(), value }).collect(),
        ))
    }

    pub(super) fn depth(&self) -> usize {
        1 + match self {
            RowOperator::Query(query) => query.depth,
            _ => self.inputs().into_iter().map(RowOperator::depth).max().unwrap_or(0),
        }
    }

    fn inputs(&self) -> Vec<&RowOperator> {
        match self {
            RowOperator::One | RowOperator::Scan(_) | RowOperator::Topology(..) => Vec::new(),
            RowOperator::Query(query) => vec![&query.rows],
            RowOperator::Join(sides, _) => sides.iter().collect(),
            RowOperator::Combine(parts, _) => parts.iter().map(|(_, part)| part).collect(),
            RowOperator::Step(input, _) => vec![input],
        }
    }

    fn label(&self) -> Option<String> {
        Some(match self {
            RowOperator::Query(_) | RowOperator::Step(_, RowStep::Strip(_) | RowStep::Project(_)) => return None,
            RowOperator::One => "one row".to_owned(),
            RowOperator::Scan(scan) if scan.bounds == RecordBounds::default() => {
                format!("read {}", scan.source.relation.topic)
            }
            RowOperator::Scan(scan) => format!("seek in {}", scan.source.relation.topic),
            RowOperator::Topology(plan, _) => {
                let topics: Vec<&str> = plan.sources.iter().map(|source| &*source.relation.topic).collect();
                format!("run the operators of a stream over {}", topics.join(", "))
            }
            RowOperator::Join(_, join) if join.keys[0].is_empty() => {
                "join each pair, with the second side in memory".to_owned()
            }
            RowOperator::Join(..) => "join by equal values, with the second side in memory".to_owned(),
            RowOperator::Combine(..) => "combine".to_owned(),
            RowOperator::Step(_, RowStep::Filter(_)) => "filter".to_owned(),
            RowOperator::Step(_, RowStep::Explode(_)) => "explode".to_owned(),
            RowOperator::Step(_, RowStep::Group(..)) => "group".to_owned(),
            RowOperator::Step(_, RowStep::Over(_)) => "compute OVER, with all rows in memory".to_owned(),
            RowOperator::Step(_, RowStep::Sort(_, usize::MAX)) => "sort, with all rows in memory".to_owned(),
            RowOperator::Step(_, RowStep::Sort(_, count)) => format!("keep the first {count} in the order"),
            RowOperator::Step(_, RowStep::Distinct(..)) => "remove repeated rows".to_owned(),
            RowOperator::Step(_, RowStep::Limit(_)) => "limit".to_owned(),
        })
    }

    /// Queries of `WITH` that use each other twice would double the lines with each level.
    fn describe(&self, indent: usize, lines: &mut Vec<String>) {
        const LINES_MAX: usize = 1000;
        let label = self.label().map(|label| format!("{}{label}", "  ".repeat(indent)));
        let indent = indent + usize::from(label.is_some());
        lines.extend(label);
        for input in self.inputs() {
            if lines.len() < LINES_MAX {
                input.describe(indent, lines);
            }
        }
    }
}

impl FiniteStatement {
    /// Returns a line for each operator, with its inputs below it.
    pub(crate) fn describe(&self) -> String {
        let mut lines = Vec::new();
        for query in self.subqueries.iter().map(|(query, _)| query).chain([&self.query]) {
            query.rows.describe(0, &mut lines);
        }
        lines.join("\n")
    }
}
