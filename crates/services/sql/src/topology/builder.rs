//! Builds the topology of a plan, from its sources to its result.

use super::early_rows::EarlyRows;
use super::joins::{ENDLESS_MS, KeyPartitioner};
use super::null_groups::NullGroups;
use super::result::ResultEncoder;
use super::row::SqlRow;
use super::source::{ColumnMasks, RawPart, RecordReader, SourceRow};
use super::steps::{Evaluator, RowFlow, RowSink, RowStream, failure, recomputed, step};
use super::timed::{SharedReader, TimedReader};
use crate::budget::QueryBudget;
use crate::catalog::Relation;
use crate::error::{Checked, SqlError};
use crate::expression::{Expression, Operator};
use crate::formats::{CodecError, SchemaStore};
use crate::plan::{KeyPlacement, PlannedSource, QueryPlan, SourceField};
use crate::syntax::tree::RelationKind;
use crate::types::{Computed, bad, row_bytes};
use ottla_connector::Value;
use ottla_search::writing::TopicStyle;
use ottla_streams::{Failure, RawSink, Record, StreamsBuilder, Topology};
use parking_lot::Mutex;
use std::borrow::Cow;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Execution {
    /// Tasks share the partitions.
    Stored,
    /// One task gets all partitions, and goes on without end.
    Following,
    /// One task gets all partitions up to their ends, and only its last results count.
    Finite,
}

/// What a topology needs beside its plan.
#[derive(Clone)]
pub(crate) struct Surroundings {
    pub(crate) schemas: Arc<dyn SchemaStore>,
    pub(crate) masks: Option<ColumnMasks>,
    /// `errors.as.null`.
    pub(crate) is_lenient: bool,
}

/// What the task of a stored query adds to its plan.
#[derive(Default)]
pub(crate) struct TaskAdditions {
    pub(crate) result_style: TopicStyle,
    /// How long after their time rows can come from earlier queries. None if the rows have no stamps.
    pub(crate) input_delay_ms: Option<i64>,
    pub(crate) early_rows: Arc<EarlyRows>,
    pub(crate) null_groups: Arc<NullGroups>,
    /// `table.join.grace.ms`.
    pub(crate) join_grace_ms: i64,
    /// `table.join.wait.ms`.
    pub(crate) table_lead_ms: i64,
    /// The topics that other queries write.
    pub(crate) derived_topics: Vec<String>,
}

pub(super) struct QueryBuilder {
    pub(super) streams: StreamsBuilder,
    /// One for each source.
    readers: Vec<SharedReader>,
    pub(super) evaluator: Evaluator,
    pub(super) execution: Execution,
    pub(super) additions: TaskAdditions,
}

impl Surroundings {
    pub(crate) fn reader(&self, source: &PlannedSource) -> RecordReader {
        let mask = self.masks.as_ref().map(|masks| masks(&source.relation.topic)).unwrap_or_default();
        RecordReader::new(source, &self.schemas, mask)
    }
}

/// Returns the topology that writes the results of a plan to the topic of `target`.
pub(crate) fn stored_topology(
    plan: Arc<QueryPlan>,
    target: &Relation,
    surroundings: &Surroundings,
    additions: TaskAdditions,
) -> Checked<Topology> {
    let style = additions.result_style.clone();
    let builder = QueryBuilder::new(plan, Execution::Stored, surroundings, None, additions);
    // Lock order: a leaf.
    let encoder = Mutex::new(ResultEncoder::new(target.clone(), style, surroundings.schemas.clone()));
    let topic = target.topic.clone();
    let send = move |result: Record<'_, SqlRow, SqlRow>, out: &mut RawSink<'_>| {
        encoder.lock().send(result, out).map_err(|error| failure(error, &topic))
    };
    let evaluator = builder.evaluator.clone();
    let written = if evaluator.plan.kind() == RelationKind::Stream && evaluator.plan.exploded.is_empty() {
        // Without a step in between, a result borrows its key and its row.
        builder.joined().records().to_raw(&target.topic, move |record, out| match evaluator.selected(record)? {
            Some([key, row]) => send(Record { key: &*key, value: &*row, ..record }, out),
            None => Ok(()),
        })
    } else {
        builder.results().to_raw(&target.topic, send)
    };
    written.named("result");
    builder.streams.build().map_err(SqlError::new)
}

/// Returns the topology that passes the key and the row of each result to `take`, and the reader of each source. A null row
/// deletes that of its key.
pub(crate) fn bare_topology(
    plan: Arc<QueryPlan>,
    execution: Execution,
    surroundings: &Surroundings,
    budget: Arc<QueryBudget>,
    early_rows: Arc<EarlyRows>,
    take: impl Fn(&SqlRow, &SqlRow) + Send + Sync + 'static,
) -> Checked<(Topology, Vec<SharedReader>)> {
    let builder = QueryBuilder::new(
        plan,
        execution,
        surroundings,
        Some(budget),
        TaskAdditions { early_rows, ..TaskAdditions::default() },
    );
    let show = move |record: Record<'_, SqlRow, SqlRow>, _: &mut RowSink| match record.value {
        SqlRow::Failed(why) => Err(bad(why)),
        SqlRow::Null | SqlRow::Values(_) => {
            take(record.key, record.value);
            Ok(())
        }
    };
    step(&builder.results(), "show", Box::new(show));
    Ok((builder.streams.build().map_err(SqlError::new)?, builder.readers))
}

impl QueryBuilder {
    fn new(
        plan: Arc<QueryPlan>,
        execution: Execution,
        surroundings: &Surroundings,
        budget: Option<Arc<QueryBudget>>,
        additions: TaskAdditions,
    ) -> QueryBuilder {
        let readers = plan.sources.iter().map(|source| TimedReader::shared(surroundings.reader(source))).collect();
        let evaluator = Evaluator {
            plan,
            is_lenient: surroundings.is_lenient,
            has_null_groups: execution == Execution::Finite,
            null_groups: additions.null_groups.clone(),
            budget,
        };
        QueryBuilder { streams: StreamsBuilder::new(), readers, evaluator, execution, additions }
    }

    /// Returns the time that the step behind some joins adds to its grace. An outer join emits a row without a partner only when its
    /// window closes, and that row must still find its later windows open.
    pub(super) fn added_grace_ms(&self, joins: usize) -> i64 {
        let with_own = |input_ms: i64| input_ms.saturating_add(self.evaluator.plan.delay_ms(joins)).min(ENDLESS_MS);
        self.additions.input_delay_ms.map_or(0, with_own)
    }

    fn joined(&self) -> RowFlow {
        let plan = &self.evaluator.plan;
        let source = |at: usize| RowFlow::Records(self.source(&plan.sources[at], at));
        (1..plan.sources.len()).fold(source(0), |rows, at| self.join(at, rows, source(at)))
    }

    fn results(&self) -> RowStream {
        let plan = &self.evaluator.plan;
        let rows = self.joined();
        if plan.grouping.is_some() {
            return self.group(rows);
        }
        let evaluator = self.evaluator.clone();
        if plan.input_kind == RelationKind::Table && plan.filter.is_some() && self.execution == Execution::Stored {
            // Only a store knows whether a row that fails WHERE was in the result, and so has to be deleted from it.
            let compute = move |_: &SqlRow, row: &[Value]| {
                evaluator.holds(evaluator.plan.filter.as_ref(), row)?.then(|| evaluator.outputs(row)).transpose()
            };
            return RowFlow::Table(recomputed(&rows.table("rows"), compute, true)).records();
        }
        step(&rows.records(), "select", Box::new(move |record, out| evaluator.select(record, out)))
    }

    fn source(&self, source: &PlannedSource, at: usize) -> RowStream {
        let relation = &source.relation;
        let reader = self.readers[at].clone();
        let records = match relation.time {
            _ if source.is_present => self.streams.raw_stream(&relation.topic, Some(Arc::new(|_| Ok(0)))),
            None => self.streams.raw_stream(&relation.topic, None),
            Some(_) => {
                let reader = reader.clone();
                self.streams
                    .raw_stream(&relation.topic, Some(Arc::new(move |record| time_of_row(&mut reader.lock(), record))))
            }
        };
        let is_checked = source.is_placement_checked && self.execution == Execution::Stored;
        let placement = KeyPlacement::of(relation).filter(|_| is_checked).and_then(|it| KeyPartitioner::of(&it));
        let (name, topic) = (relation.name.clone(), relation.topic.clone());
        let is_present = source.is_present;
        let read = move |record: Record<'_, RawPart, RawPart>, (), out: &mut RowSink| {
            let checked = |read: SourceRow| {
                check_placement(placement.as_ref(), &read.key, record.partition, &name).map(|()| read)
            };
            match reader.lock().read(record).and_then(checked) {
                Ok(SourceRow { key, row, timestamp }) => {
                    out.forward_at(key, row, if is_present { 0 } else { timestamp })
                }
                Err(error) => out.fail(failure(error, &topic)),
            }
        };
        records.named(&format!("source-{at}")).process(&(), read).named(&format!("read-{at}")).mark_as_partitioned()
    }
}

/// An unreadable record gets the time 0, which moves no stream time, and fails when it is processed.
fn time_of_row(reader: &mut TimedReader, record: Record<'_, RawPart, RawPart>) -> Result<i64, Failure> {
    match reader.time(record) {
        Ok(timestamp) => Ok(timestamp.max(0)),
        Err(CodecError::Bad(_)) => Ok(0),
        Err(outage @ CodecError::Unavailable(_)) => Err(failure(outage, record.topic)),
    }
}

/// A key in another partition than expected would silently miss its partners.
fn check_placement(
    expected: Option<&KeyPartitioner>,
    key: &SqlRow,
    partition: i32,
    name: &str,
) -> Result<(), CodecError> {
    match expected.filter(|expected| expected.partition(key).is_some_and(|own| own != partition)) {
        None => Ok(()),
        Some(expected) => Err(bad(format!(
            "the partitioner {} puts its key into another partition, so it would miss the other rows of that key. Either the topic has got more partitions, or a producer has another partitioner; declare {name} WITH (PARTITIONER='OTHER'), and create the query anew",
            expected.partitioner.name()
        ))
        .into()),
    }
}

impl Evaluator {
    /// Applies `WHERE`, `EXPLODE`, `PARTITION BY` and the list of `SELECT` to one record.
    fn select(&self, record: Record<'_, SqlRow, SqlRow>, out: &mut RowSink) -> Computed<()> {
        let plan = &*self.plan;
        let is_table = plan.input_kind == RelationKind::Table;
        if is_table && *record.key == SqlRow::Null {
            out.count_as_dropped();
            return Ok(());
        }
        if plan.exploded.is_empty() {
            self.selected(record)?.into_iter().for_each(|[key, row]| out.forward(key.into_owned(), row.into_owned()));
            return Ok(());
        }
        let SqlRow::Values(row) = record.value else { return Ok(()) };
        if !self.holds(plan.filter.as_ref(), row)? {
            return Ok(());
        }
        let items = |array| if let Value::Array(items) = array { items } else { Vec::new() };
        let arrays: Vec<Vec<Value>> = self.values(&plan.exploded, row)?.into_iter().map(items).collect();
        let mut longer = row.clone();
        for at in 0..arrays.iter().map(Vec::len).max().unwrap_or(0) {
            longer.truncate(row.len());
            longer.extend(arrays.iter().map(|items| items.get(at).cloned().unwrap_or_default()));
            if let Some(budget) = &self.budget {
                budget.produce(row_bytes(record.key.values())).map_err(bad)?;
            }
            out.forward(self.key(record.key, row)?.into_owned(), self.outputs(&longer)?);
        }
        Ok(())
    }

    /// Returns the key and the row of a record's result, in a query without `EXPLODE`.
    #[inline(always)]
    fn selected<'r>(&self, record: Record<'r, SqlRow, SqlRow>) -> Computed<Option<[Cow<'r, SqlRow>; 2]>> {
        let plan = &*self.plan;
        let is_table = plan.input_kind == RelationKind::Table;
        let SqlRow::Values(row) = record.value else {
            let key = (is_table || plan.filter.is_none()).then(|| self.key_without_value(record.key)).transpose()?;
            return Ok(key.map(|key| [key, SqlRow::Null].map(Cow::Owned)));
        };
        if !self.holds(plan.filter.as_ref(), row)? {
            return Ok(is_table.then_some([Cow::Borrowed(record.key), Cow::Owned(SqlRow::Null)]));
        }
        let key = self.key(record.key, row)?;
        let is_whole_row = plan.outputs.len() == row.len()
            && plan.outputs.iter().enumerate().all(|(at, output)| output.value.operator == Operator::Column(at));
        // A bare query pays its budget for each value.
        let is_borrowed = is_whole_row && self.budget.is_none();
        Ok(Some([key, if is_borrowed { Cow::Borrowed(record.value) } else { Cow::Owned(self.outputs(row)?) }]))
    }

    /// Returns the key for a record that has no value. A part of a new key that needs the value is null.
    fn key_without_value(&self, old: &SqlRow) -> Computed<SqlRow> {
        let Some(new) = &self.plan.new_key else { return Ok(old.clone()) };
        let source = &self.plan.sources[0];
        let of_key: Vec<Value> = source.fields.iter().map(|field| source.field_of_key(field, old)).collect();
        let is_of_key = |at: &usize| matches!(source.fields.get(*at), Some(SourceField::Key(_)));
        let part = |it: &Expression| {
            if it.columns().iter().all(is_of_key) { self.value(it, &of_key) } else { Ok(Value::Null) }
        };
        new.iter().map(part).collect::<Computed<_>>().map(SqlRow::key)
    }

    fn key<'r>(&self, old: &'r SqlRow, row: &[Value]) -> Computed<Cow<'r, SqlRow>> {
        let Some(new) = &self.plan.new_key else { return Ok(Cow::Borrowed(old)) };
        Ok(Cow::Owned(SqlRow::key(self.values(new, row)?)))
    }
}
