//! Runs the topology of a bare `SELECT`, and turns its changes into the rows that a person sees.

use super::fetched::FetchedRecord;
use super::order::{ColumnTimes, DeferredDeletions};
use super::output::{ResultColumn, ResultSink};
use crate::budget::QueryBudget;
use crate::error::{Checked, SqlError};
use crate::plan::QueryPlan;
use crate::settings::TOLERANCE;
use crate::syntax::tree::{RelationKind, Select};
use crate::topology::{EarlyRows, Execution, SharedReader, SqlRow, Surroundings, bare_topology, record_failure};
use crate::types::{RowKey, row_bytes};
use ottla_connector::Value;
use ottla_streams::{Decision, InProcess, ProcessError, RawRecord, Record, TestSettings};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::rc::Rc;
use std::sync::Arc;

/// Records between two flushes of the caches.
const FLUSH_RECORDS: u64 = 50_000;

type Flow = Checked<ControlFlow<()>>;

/// What the operators have produced since the last look. Lock order: a leaf.
#[derive(Default)]
struct ProducedRows {
    changes: Vec<(SqlRow, SqlRow)>,
    skipped: u64,
    first_skipped: Option<String>,
}

pub(crate) struct BareQuery {
    pub(crate) plan: Arc<QueryPlan>,
    execution: Execution,
    operators: InProcess,
    /// One for each source.
    readers: Vec<SharedReader>,
    produced: Arc<Mutex<ProducedRows>>,
    /// The rows of a result that is a table.
    table: BTreeMap<RowKey, Vec<Value>>,
    table_bytes: usize,
    budget: Arc<QueryBudget>,
    early_rows: Arc<EarlyRows>,
    /// The times by which its reader has to order the records, unless those are their timestamps.
    pub(crate) times: Option<Rc<ColumnTimes>>,
    deletions: DeferredDeletions,
    /// Whether it has read all records of a finite result.
    is_finished: bool,
    /// What the budget was last charged.
    held_bytes: usize,
    pub(crate) rows_left: u64,
    /// Whether it shows no rows, because an earlier run of its statement has shown them.
    pub(crate) is_silent: bool,
    records: u64,
}

fn execution_of(select: &Select) -> Execution {
    if select.emit.is_some() { Execution::Following } else { Execution::Finite }
}

impl BareQuery {
    /// `skips` says whether a record that fails is left out, instead of ending the query.
    pub(crate) fn start(
        plan: QueryPlan,
        select: &Select,
        surroundings: &Surroundings,
        skips: bool,
        budget: Arc<QueryBudget>,
    ) -> Checked<BareQuery> {
        let plan = Arc::new(plan);
        let execution = execution_of(select);
        let early_rows = Arc::<EarlyRows>::default();
        let produced = Arc::<Mutex<ProducedRows>>::default();
        let (results, failures) = (produced.clone(), produced.clone());
        let take = move |key: &SqlRow, row: &SqlRow| results.lock().changes.push((key.clone(), row.clone()));
        let settings = TestSettings::default().on_error(move |error| {
            let mut produced = failures.lock();
            produced.skipped += 1;
            produced.first_skipped.get_or_insert_with(|| record_failure(error));
            if skips { Decision::Skip } else { Decision::Fail }
        });
        let (topology, readers) =
            bare_topology(plan.clone(), execution, surroundings, budget.clone(), early_rows.clone(), take)?;
        Ok(BareQuery {
            operators: InProcess::new(&topology, &settings),
            times: ColumnTimes::of(&plan, &readers, &budget).map(Rc::new),
            readers,
            deletions: DeferredDeletions::default(),
            plan,
            execution,
            produced,
            table: BTreeMap::new(),
            table_bytes: 0,
            budget,
            early_rows,
            is_silent: false,
            is_finished: false,
            held_bytes: 0,
            rows_left: select.limit.unwrap_or(u64::MAX),
            records: 0,
        })
    }

    pub(crate) fn begin(&self, out: &mut dyn ResultSink) {
        let columns =
            self.plan.outputs.iter().map(|it| ResultColumn { name: it.name.clone(), of: it.value.of.clone() });
        out.columns(columns.collect(), self.execution == Execution::Following && self.may_delete());
    }

    /// Only sessions that merge, `HAVING` and changes of a table take rows out of a result.
    fn may_delete(&self) -> bool {
        let plan = &self.plan;
        let has_sessions = plan.window() == Some(crate::catalog::KeyWindow::Session);
        match &plan.grouping {
            Some(grouping) => !grouping.is_final && (has_sessions || plan.having.is_some()),
            None => plan.input_kind == RelationKind::Table,
        }
    }

    /// Decodes the next record of the source at a position, if that is plain JSON with inferred columns. Returns true only if
    /// its value is like an earlier one.
    pub(crate) fn is_usual(&self, at: usize, record: FetchedRecord<'_>) -> bool {
        let source = &self.plan.sources[at];
        let mut reader = self.readers[at].lock();
        source.relation.is_inferred()
            && self.budget.admit(source.row_estimate()(*record.value)).is_ok()
            && reader.read_ahead(record).is_ok()
            && reader.reader.was_usual()
    }

    pub(crate) fn process(&mut self, record: FetchedRecord<'_>, out: &mut dyn ResultSink) -> Flow {
        self.budget.next_row()?;
        for source in self.plan.sources.iter().filter(|source| source.relation.topic == record.topic) {
            self.budget.admit(source.row_estimate()(*record.value))?;
        }
        match &self.times {
            Some(times) => self.deletions.admit(owned(record), times).into_iter().try_for_each(|due| self.pass(due))?,
            None => self.pass(owned(record))?,
        }
        self.records += 1;
        if self.records.is_multiple_of(FLUSH_RECORDS) {
            self.run(InProcess::flush)?;
        }
        Ok(self.deliver(out))
    }

    fn pass(&mut self, record: RawRecord) -> Checked<()> {
        if let Some(outage) = self.times.as_ref().and_then(|times| times.outage.get()) {
            return Err(outage.clone());
        }
        self.run(|operators| operators.process(record))
    }

    /// Runs the operators, and charges the budget for what they and the result keep.
    fn run(&mut self, work: impl FnOnce(&mut InProcess) -> Result<(), Box<ProcessError>>) -> Checked<()> {
        let budget = &self.budget;
        budget.next_row()?;
        let outcome = work(&mut self.operators);
        budget.release(self.held_bytes);
        self.held_bytes = self.table_bytes + self.deletions.bytes + self.operators.memory();
        self.held_bytes += budget.store_overhead(self.operators.stored_rows());
        budget.hold(self.held_bytes)?;
        outcome.map_err(failed)
    }

    /// Shows what has changed, before the next records are fetched.
    pub(crate) fn pause(&mut self, is_waiting: bool, out: &mut dyn ResultSink) -> Flow {
        if is_waiting {
            self.deletions.release().try_for_each(|deletion| self.pass(deletion))?;
        }
        if self.execution == Execution::Following {
            self.run(InProcess::flush)?;
        }
        Ok(if self.deliver(out).is_break() { ControlFlow::Break(()) } else { out.pause(is_waiting) })
    }

    /// Shows the rest of a finite result. The rows of a table come in the order of their keys.
    pub(crate) fn finish(&mut self, out: &mut dyn ResultSink) -> Checked<()> {
        self.deletions.release().try_for_each(|deletion| self.pass(deletion))?;
        self.run(InProcess::finish)?;
        self.is_finished = true;
        if self.deliver(out).is_continue() {
            _ = std::mem::take(&mut self.table).values().try_for_each(|row| self.show(|| out.row(row)));
        }
        Ok(())
    }

    pub(crate) fn report_losses(&mut self, out: &mut dyn ResultSink) {
        let ProducedRows { skipped, first_skipped, .. } = &*self.produced.lock();
        if let Some(first) = first_skipped {
            out.warn(&format!("Records that failed were skipped: {skipped}. The first: {first}."));
        }
        let is_cut_short = if self.execution == Execution::Following { self.rows_left == 0 } else { !self.is_finished };
        self.early_rows.warnings(is_cut_short).iter().for_each(|warning| out.warn(warning));
        if let dropped @ 1.. = self.operators.dropped().saturating_sub(*skipped) {
            out.warn(&format!(
                "Records were left out, because they came late or their key or group is NULL: {dropped}."
            ));
        }
    }

    fn deliver(&mut self, out: &mut dyn ResultSink) -> ControlFlow<()> {
        let changes = std::mem::take(&mut self.produced.lock().changes);
        let is_following = self.execution == Execution::Following;
        let is_kept = self.plan.kind() == RelationKind::Table && (!is_following || self.may_delete());
        for (key, row) in changes {
            if let (SqlRow::Values(row), true) = (&row, is_following || !is_kept) {
                self.show(|| out.row(row))?;
            }
            let is_deletion = row == SqlRow::Null;
            if let (SqlRow::Values(key), true) = (key, is_kept)
                && let Some(old) = self.replace(key, row).filter(|_| is_following && is_deletion)
            {
                self.show(|| out.deletion(&old))?;
            }
        }
        if self.rows_left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    /// Returns the row that the key had before.
    fn replace(&mut self, key: Vec<Value>, row: SqlRow) -> Option<Vec<Value>> {
        let overhead = row_bytes(&key);
        let old = match row {
            SqlRow::Values(row) => {
                self.table_bytes += overhead + row_bytes(&row);
                self.table.insert(RowKey(key), row)
            }
            SqlRow::Null | SqlRow::Failed(_) => self.table.remove(&RowKey(key)),
        };
        self.table_bytes = self.table_bytes.saturating_sub(old.as_deref().map_or(0, |old| overhead + row_bytes(old)));
        old
    }

    fn show(&mut self, show: impl FnOnce() -> ControlFlow<()>) -> ControlFlow<()> {
        if self.is_silent {
            return ControlFlow::Continue(());
        }
        let Some(left) = self.rows_left.checked_sub(1) else { return ControlFlow::Break(()) };
        self.rows_left = left;
        show()
    }
}

impl Drop for BareQuery {
    fn drop(&mut self) {
        self.budget.release(self.held_bytes);
    }
}

fn owned(record: FetchedRecord<'_>) -> RawRecord {
    let Record { topic, partition, offset, timestamp, headers, .. } = record;
    let [key, value] = [record.key, record.value].map(|bytes| bytes.map(bytes::Bytes::copy_from_slice));
    RawRecord { topic: topic.into(), partition, offset, timestamp, key, value, headers: headers.clone() }
}

#[expect(clippy::needless_pass_by_value, reason = "it is an argument of map_err")]
fn failed(error: Box<ProcessError>) -> SqlError {
    if error.cause.is_outage() {
        return SqlError::new(&error.cause);
    }
    SqlError::new(format!("{}. To skip such records: SET '{}'='all'", record_failure(&error), TOLERANCE.name))
}
