//! What all operators share, and those that handle one row at a time.

use crate::bare::{ColumnTimes, FetchedRecord, RecordDoubts, ResultSink};
use crate::budget::QueryBudget;
use crate::catalog::Relation;
use crate::error::{Span, SqlError};
use crate::expression::{EvaluationRules, Expression, may_meet, meets};
use crate::finite::operators::{RecordBounds, RowOperator, RowStep};
use crate::formats::CodecError;
use crate::plan::OutputColumn;
use crate::settings::TOLERANCE;
use crate::syntax::tree::{Dialect, Select, SourceRows};
use crate::topology::Surroundings;
use crate::types::{Computed, bad, failure_class, row_bytes};
use ottla_connector::Value;
use ottla_connector::data::BadRecord;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

/// The rows between two calls of [`ResultSink::pause`] while nothing is fetched.
const ROWS_PER_PAUSE: u64 = 1 << 18;

/// What a hash table needs for each entry while it grows, beyond the estimate for a row.
const GROWTH_BYTES_PER_ENTRY: usize = 80;

/// Why an operator wants no further row.
pub(crate) enum EarlyEnd {
    /// `LIMIT` has its rows.
    Enough,
    /// The sink has ended the query. No operator may take its input for complete.
    Cancelled,
    /// The row cannot be computed. The operator that has made it decides whether the query goes on.
    Row(BadRecord),
    /// A record has shown that a column of an undeclared topic needs a wider type.
    Widened(Box<Relation>),
    Failed(SqlError),
}

pub(crate) type Flow = Result<(), EarlyEnd>;

pub(super) type RowTaker<'a> = &'a mut dyn FnMut(Vec<Value>) -> Flow;

pub(crate) enum ReadEvent<'a> {
    Record(FetchedRecord<'a>),
    /// The next record may take a while. So large a share of the offsets was fetched.
    Fetching(f64),
    Warning(String),
}

/// The committed records that the topics had when a statement first read them.
pub(crate) trait TopicRecords {
    /// Reads topics in the order of `times`, or else of their records' timestamps. At the same time, an earlier topic comes first.
    fn read(
        &self,
        topics: &[&str],
        bounds: &RecordBounds,
        times: Option<&ColumnTimes>,
        take: &mut dyn FnMut(ReadEvent<'_>) -> Flow,
    ) -> Flow;

    /// Reads the last record of each key of a view's topic, in any order. Deletions are left out.
    fn read_view(&self, topic: &str, take: &mut dyn FnMut(ReadEvent<'_>) -> Flow) -> Flow;
}

/// What a result lacks.
#[derive(Default)]
pub(super) struct LeftOut {
    pub(super) skipped: u64,
    pub(super) first_skipped: Option<String>,
    pub(super) keyless: u64,
    pub(super) tombstones: u64,
    pub(super) doubts: RecordDoubts,
}

pub(super) struct RowExecutor<'a> {
    pub(super) records: &'a dyn TopicRecords,
    pub(super) surroundings: &'a Surroundings,
    pub(super) budget: &'a Arc<QueryBudget>,
    /// `errors.tolerance=all`.
    pub(super) skips: bool,
    pub(super) dialect: Dialect,
    pub(super) out: RefCell<&'a mut dyn ResultSink>,
    /// Whether the sink has got the columns.
    pub(super) has_begun: Cell<bool>,
    pub(super) left_out: RefCell<LeftOut>,
    pub(super) rows: Cell<u64>,
}

/// What an operator needs of its query if it has its rows in memory.
#[derive(Clone, Copy)]
pub(super) struct RowRules<'a> {
    pub(super) budget: &'a QueryBudget,
    /// `errors.as.null`.
    pub(super) is_lenient: bool,
}

/// Memory that an operator keeps until it drops this.
pub(super) struct HeldMemory<'a> {
    budget: &'a QueryBudget,
    bytes: usize,
}

/// An expression, with its position if it is a column that no later expression reads. Such a value needs no copy.
pub(super) type LastUse<'a> = (&'a Expression, Option<usize>);

pub(super) fn last_uses<'a>(expressions: impl DoubleEndedIterator<Item = &'a Expression>) -> Vec<LastUse<'a>> {
    let mut later = BTreeSet::new();
    let mut uses = Vec::new();
    for expression in expressions.rev() {
        uses.push((expression, expression.column().filter(|at| !later.contains(at))));
        later.extend(expression.columns());
    }
    uses.reverse();
    uses
}

impl From<SqlError> for EarlyEnd {
    fn from(error: SqlError) -> EarlyEnd {
        EarlyEnd::Failed(error)
    }
}

impl From<CodecError> for EarlyEnd {
    fn from(error: CodecError) -> EarlyEnd {
        match error {
            CodecError::Bad(why) => why.into(),
            outage @ CodecError::Unavailable(_) => SqlError::new(outage).into(),
        }
    }
}

impl From<BadRecord> for EarlyEnd {
    fn from(why: BadRecord) -> EarlyEnd {
        EarlyEnd::Row(why)
    }
}

impl<'a> RowRules<'a> {
    /// Returns the result of an aggregate, which `errors.as.null` turns into null if it fails.
    pub(super) fn tolerated(self, function: &str, result: Computed<Value>) -> Computed<Value> {
        result.or_else(|why| if self.is_lenient { Ok(Value::Null) } else { Err(bad(format!("{function}: {why}"))) })
    }

    pub(super) fn memory(self) -> HeldMemory<'a> {
        HeldMemory { budget: self.budget, bytes: 0 }
    }
}

impl HeldMemory<'_> {
    pub(super) fn add(&mut self, bytes: usize) -> Flow {
        self.bytes += bytes;
        Ok(self.budget.hold(bytes)?)
    }

    /// Charges a further entry of a hash table. A full table is copied into one of twice the size, for which there must be room.
    pub(super) fn add_entry<K, V, S>(&mut self, bytes: usize, table: &HashMap<K, V, S>) -> Flow {
        self.budget.admit(if table.len() == table.capacity() { table.len() * GROWTH_BYTES_PER_ENTRY } else { 0 })?;
        self.add(bytes)
    }

    pub(super) fn remove(&mut self, bytes: usize) {
        self.budget.release(bytes.min(self.bytes));
        self.bytes = self.bytes.saturating_sub(bytes);
    }
}

impl Drop for HeldMemory<'_> {
    fn drop(&mut self) {
        self.budget.release(self.bytes);
    }
}

impl RowExecutor<'_> {
    pub(super) fn run(&self, operator: &RowOperator, take: RowTaker<'_>) -> Flow {
        match operator {
            RowOperator::One => self.settle(take(Vec::new())),
            RowOperator::Scan(scan) if scan.needs_keys => self.scan_changes(scan, take),
            RowOperator::Scan(scan) => self.scan(scan, take),
            RowOperator::Topology(plan, select) => self.run_topology(plan, select, take),
            RowOperator::TimedJoins(plan, values) => {
                let select = Select::all_of(SourceRows::One, Span::default());
                self.run_topology(&plan.clone().with_fields(values.iter().cloned()), &select, take)
            }
            RowOperator::Join(sides, join) => self.join(sides, join, take),
            RowOperator::Combine(parts, types) => self.combine(parts, types, take),
            RowOperator::Step(input, step) => self.step(input, step, take),
        }
    }

    fn step(&self, input: &RowOperator, step: &RowStep, take: RowTaker<'_>) -> Flow {
        match step {
            RowStep::Filter(tests) => {
                self.run(input, &mut |row| if meets(tests, &row, self.rules())? { take(row) } else { Ok(()) })
            }
            RowStep::Prefilter(tests) => {
                self.run(input, &mut |row| if may_meet(tests, &row, self.rules()) { take(row) } else { Ok(()) })
            }
            RowStep::Project(outputs) => self.project(input, outputs, take),
            RowStep::Pick(positions) => {
                self.run(input, &mut |mut row| take(positions.iter().map(|at| std::mem::take(&mut row[*at])).collect()))
            }
            RowStep::Explode(arrays) => self.run(input, &mut |row| self.explode(arrays, &row, take)),
            RowStep::Limit(wanted) => self.limit(input, wanted, take),
            RowStep::Group(grouping, rollup) => self.group(input, grouping, rollup, take),
            RowStep::Over(calls) => self.over(input, calls, take),
            RowStep::Sort(orders, kept) => self.sort(input, orders, *kept, take),
            RowStep::Distinct(positions, types, wanted) => self.distinct(input, (positions, types), wanted, take),
        }
    }

    fn limit(&self, input: &RowOperator, wanted: &Range<u64>, take: RowTaker<'_>) -> Flow {
        if wanted.is_empty() {
            return Ok(());
        }
        let mut count = 0;
        let flow = self.run(input, &mut |row| {
            if count >= wanted.start {
                self.settle(take(row))?;
            }
            count += 1;
            if count == wanted.end { Err(EarlyEnd::Enough) } else { Ok(()) }
        });
        // An operator behind this one may have had enough instead.
        if count == wanted.end { Ok(()) } else { flow }
    }

    fn explode(&self, arrays: &[Expression], row: &[Value], take: RowTaker<'_>) -> Flow {
        let arrays = self.values(arrays, row)?;
        let mut held = self.memory();
        self.budget.next_row()?;
        held.add(row_bytes(&arrays))?;
        let items = |array| if let Value::Array(items) = array { items.into_iter() } else { Vec::new().into_iter() };
        let mut arrays: Vec<_> = arrays.into_iter().map(items).collect();
        for _ in 0..arrays.iter().map(ExactSizeIterator::len).max().unwrap_or(0) {
            self.budget.produce(row_bytes(row))?;
            let flow = take(
                row.iter().cloned().chain(arrays.iter_mut().map(|items| items.next().unwrap_or_default())).collect(),
            );
            self.settle_part(flow)?;
        }
        Ok(())
    }

    fn project(&self, input: &RowOperator, outputs: &[OutputColumn], take: RowTaker<'_>) -> Flow {
        let named = |name: &str, why| if name.is_empty() { why } else { bad(format!("the column {name}: {why}")) };
        let uses = last_uses(outputs.iter().map(|output| &output.value));
        let is_at_its_position = |(at, (_, moved)): (usize, &LastUse<'_>)| *moved == Some(at);
        let keeps_columns = uses.iter().enumerate().all(is_at_its_position);
        self.run(input, &mut |mut row| {
            if keeps_columns && row.len() == uses.len() {
                return take(row);
            }
            let mut values: Vec<Value> = uses.iter().map(|_| Value::Null).collect();
            for ((output, own), value) in outputs.iter().zip(&uses).zip(&mut values) {
                self.take_value(own, &mut row, value).map_err(|why| named(&output.name, why))?;
            }
            take(values)
        })
    }

    /// Replaces the content of `values`.
    pub(super) fn take_values(&self, uses: &[LastUse<'_>], row: &mut [Value], values: &mut Vec<Value>) -> Computed<()> {
        values.resize(uses.len(), Value::Null);
        uses.iter().zip(values).try_for_each(|(own, value)| self.take_value(own, row, value))
    }

    /// No later expression reads a column that is moved, so the former content of `target` may take its place.
    #[inline]
    fn take_value(&self, (expression, moved): &LastUse<'_>, row: &mut [Value], target: &mut Value) -> Computed<()> {
        match moved.and_then(|at| row.get_mut(at)) {
            Some(value) => std::mem::swap(value, target),
            None => *target = self.value(expression, row)?,
        }
        Ok(())
    }

    pub(super) fn value(&self, expression: &Expression, row: &[Value]) -> Computed<Value> {
        expression.evaluate(row, self.rules())
    }

    pub(super) fn rules(&self) -> EvaluationRules<'_> {
        EvaluationRules { is_lenient: self.surroundings.is_lenient, budget: Some(self.budget) }
    }

    pub(super) fn values(&self, all: &[Expression], row: &[Value]) -> Computed<Vec<Value>> {
        let mut values = Vec::with_capacity(all.len());
        for expression in all {
            values.push(self.value(expression, row)?);
        }
        Ok(values)
    }

    pub(super) fn row_rules(&self) -> RowRules<'_> {
        RowRules { budget: self.budget, is_lenient: self.surroundings.is_lenient }
    }

    pub(super) fn memory(&self) -> HeldMemory<'_> {
        self.row_rules().memory()
    }

    /// Ends the work on a row that an operator has made from many records.
    pub(super) fn settle(&self, flow: Flow) -> Flow {
        self.settle_of(flow, || "a row".to_owned())
    }

    /// Ends the work on one of the rows that a row has become. Skipping it spares the others, and an error names their record.
    pub(super) fn settle_part(&self, flow: Flow) -> Flow {
        if self.skips { self.settle(flow) } else { flow.and_then(|()| self.next_row()) }
    }

    /// Ends the work on a row. If it has failed, it is skipped or ends the query.
    pub(super) fn settle_of(&self, flow: Flow, origin: impl FnOnce() -> String) -> Flow {
        let Err(EarlyEnd::Row(why)) = flow else { return flow.and_then(|()| self.next_row()) };
        self.next_row()?;
        let sentence = || format!("{} fails: {why}", origin());
        if !self.skips {
            let message = match self.dialect {
                Dialect::Ottla => format!("{}. To skip such records: SET '{}'='all'", sentence(), TOLERANCE.name),
                Dialect::Postgres => sentence(),
            };
            return Err(SqlError::new(message).of_class(failure_class(&why)).into());
        }
        let mut left_out = self.left_out.borrow_mut();
        left_out.skipped += 1;
        left_out.first_skipped.get_or_insert_with(sentence);
        Ok(())
    }

    pub(super) fn next_row(&self) -> Flow {
        self.budget.next_row()?;
        self.rows.set(self.rows.get() + 1);
        if self.rows.get().is_multiple_of(ROWS_PER_PAUSE) { self.pause() } else { Ok(()) }
    }

    pub(super) fn pause(&self) -> Flow {
        if self.out.borrow_mut().pause(false).is_break() {
            return Err(EarlyEnd::Cancelled);
        }
        Ok(self.budget.check_stop()?)
    }
}
