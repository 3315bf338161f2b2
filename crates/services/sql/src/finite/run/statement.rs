//! Runs a whole statement: its subqueries, its query, and the warnings about what the result lacks.

use super::executor::{EarlyEnd, Flow, HeldMemory, LeftOut, RowExecutor, TopicRecords};
use crate::bare::{RecordDoubts, ResultSink, ResumedResult};
use crate::budget::QueryBudget;
use crate::error::Checked;
use crate::expression::{SubqueryResult, SubqueryRows, SubqueryUse};
use crate::finite::operators::{FiniteQuery, FiniteStatement, RowOperator};
use crate::finite::plan::PlannedSelect;
use crate::syntax::tree::Select;
use crate::topology::Surroundings;
use crate::types::row_bytes;
use std::cell::{Cell, RefCell};
use std::sync::Arc;

/// What a `SELECT` that ends needs beside its plan.
pub(crate) struct FiniteRun<'a> {
    pub(crate) records: &'a dyn TopicRecords,
    pub(crate) surroundings: Surroundings,
    pub(crate) budget: Arc<QueryBudget>,
    /// Whether a record that fails is left out, instead of ending the query.
    pub(crate) skips: bool,
}

impl FiniteRun<'_> {
    /// Begins anew if a record widens a column of an undeclared topic.
    pub(crate) fn select(&self, planned: PlannedSelect<'_>, select: &Select, out: &mut dyn ResultSink) -> Checked<()> {
        let PlannedSelect { planner, mut statement } = planned;
        let mut out = ResumedResult::new(out);
        loop {
            let doubts = RecordDoubts::of(planner.uses.map(RefCell::take).unwrap_or_default());
            let executor = RowExecutor {
                records: self.records,
                surroundings: &self.surroundings,
                budget: &self.budget,
                skips: self.skips,
                dialect: select.dialect,
                out: RefCell::new(&mut out),
                has_begun: Cell::new(false),
                left_out: RefCell::new(LeftOut { doubts, ..LeftOut::default() }),
                rows: Cell::new(0),
            };
            match executor.statement(&statement) {
                Err(EarlyEnd::Widened(relation)) => planner.correct(&relation),
                Err(EarlyEnd::Failed(error)) => {
                    // The statement may run again for an unknown name. Any other error may have its cause in a warning.
                    if !error.is_unknown_name() {
                        executor.left_out.take().doubts.report(&mut **executor.out.borrow_mut());
                    }
                    return Err(error);
                }
                Err(EarlyEnd::Row(why)) => unreachable!("each operator settles the rows that it makes: {why}"),
                Ok(()) | Err(EarlyEnd::Enough | EarlyEnd::Cancelled) => {
                    executor.begin(&statement.query);
                    executor.report_losses();
                    return out.check();
                }
            }
            out.begin_anew();
            statement = planner.statement(select)?;
        }
    }
}

impl RowExecutor<'_> {
    fn statement(&self, statement: &FiniteStatement) -> Flow {
        let mut held = self.memory();
        for (query, result) in &statement.subqueries {
            let rows = self.subquery(query, result, &mut held)?;
            result.rows.get_or_init(|| rows);
        }
        self.left_out.borrow_mut().doubts.uses.outer.clear();
        self.run(&statement.query.rows, &mut |row| {
            self.budget.admit(0)?;
            self.begin(&statement.query);
            if self.out.borrow_mut().row(&row).is_break() { Err(EarlyEnd::Cancelled) } else { Ok(()) }
        })
    }

    fn subquery(
        &self,
        query: &RowOperator,
        result: &SubqueryResult,
        held: &mut HeldMemory<'_>,
    ) -> Result<SubqueryRows, EarlyEnd> {
        let mut rows = SubqueryRows::default();
        let flow = self.run(query, &mut |row| {
            let bytes = row_bytes(&row);
            held.add(bytes * result.insert(&mut rows, row)?)?;
            if result.usage == SubqueryUse::Exists && result.keys == 0 { Err(EarlyEnd::Enough) } else { Ok(()) }
        });
        if matches!(flow, Err(EarlyEnd::Enough)) { Ok(rows) } else { flow.map(|()| rows) }
    }

    fn begin(&self, query: &FiniteQuery) {
        if !self.has_begun.replace(true) {
            self.out.borrow_mut().columns(query.columns.clone(), false);
        }
    }

    fn report_losses(&self) {
        let LeftOut { skipped, first_skipped, keyless, tombstones, mut doubts } = self.left_out.take();
        let mut out = self.out.borrow_mut();
        doubts.report(&mut **out);
        if let Some(first) = first_skipped {
            out.warn(&format!("Records that failed were skipped: {skipped}. The first: {first}."));
        }
        if keyless > 0 {
            out.warn(&format!("Records of a table were left out, because their key is NULL: {keyless}."));
        }
        if tombstones > 0 {
            out.warn(&format!("Records of a declared stream were left out, because they have no value: {tombstones}."));
        }
    }
}
