//! Collects what statements return, within the limits of a page, and renders it.

use super::chart::TimeChart;
use crate::parts::number::counted;
use crate::parts::text::{lines, visible};
use maud::{Html, html};
use ottla_sql::{QueryDeadline, ResultColumn, ResultSink, SqlType, Value};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

const ROWS_MAX: usize = 500;
/// The rows that are read if the first ones make a chart.
const CHART_ROWS_MAX: usize = 5000;
/// The most characters of a cell, and the most bytes of all cells of a page.
const CELL_CHARS_MAX: usize = 2000;
const BYTES_MAX: usize = 2 << 20;
pub(super) const TIME_MAX: Duration = Duration::from_secs(10);
pub(super) const USE_COMMAND: &str = "The shell command below has no such limit.";

/// A part of the output.
pub(super) enum OutputPart {
    Rows(ResultRows),
    Done(String),
    Warning(String),
    /// With the line of the statement, and with marks under the place.
    Error(String),
}

/// The cells of a row, with None for `NULL`, and whether the row was deleted.
pub(super) type ResultRow = (Vec<Option<String>>, bool);

#[derive(Default)]
pub(super) struct ResultRows {
    pub(super) columns: Vec<ResultColumn>,
    pub(super) rows: Vec<ResultRow>,
    pub(super) may_delete: bool,
    /// Whether a limit or an error may have ended it early.
    pub(super) is_partial: bool,
}

pub(super) struct PageSink {
    pub(super) shown: Vec<OutputPart>,
    deadline: Arc<QueryDeadline>,
    bytes: usize,
}

impl PageSink {
    pub(super) fn new(deadline: Arc<QueryDeadline>) -> PageSink {
        PageSink { shown: Vec::new(), deadline, bytes: 0 }
    }

    pub(super) fn fail(&mut self, error: String) {
        self.mark_partial();
        self.shown.push(OutputPart::Error(error));
    }

    fn mark_partial(&mut self) {
        if let Some(result) = last_result(&mut self.shown) {
            result.is_partial = true;
        }
    }

    fn stop(&mut self, why: &str) -> ControlFlow<()> {
        self.mark_partial();
        self.warn(&format!("{why} {USE_COMMAND}"));
        ControlFlow::Break(())
    }

    fn add(&mut self, row: &[Value], is_deleted: bool) -> ControlFlow<()> {
        let Some(result) = last_result(&mut self.shown) else { return ControlFlow::Continue(()) };
        let count = result.rows.len();
        if (count == ROWS_MAX && result.chart().is_none()) || count == CHART_ROWS_MAX || self.bytes > BYTES_MAX {
            return self.stop("The result has more rows than this page shows.");
        }
        let cells: Vec<_> =
            result.columns.iter().zip(row).map(|(column, value)| column.of.cell(value).map(shortened)).collect();
        self.bytes += cells.iter().map(|cell| size_of_val(cell) + cell.as_ref().map_or(0, String::len)).sum::<usize>();
        result.rows.push((cells, is_deleted));
        ControlFlow::Continue(())
    }
}

fn last_result(parts: &mut [OutputPart]) -> Option<&mut ResultRows> {
    parts.iter_mut().rev().find_map(|part| if let OutputPart::Rows(result) = part { Some(result) } else { None })
}

/// SQL computes days and windows in UTC, so its times are not shown in the browser's zone.
fn has_timestamps(of: &SqlType) -> bool {
    match of {
        SqlType::Array(inner) | SqlType::Map(_, inner) => has_timestamps(inner),
        SqlType::Struct(fields) => fields.iter().any(|(_, inner)| has_timestamps(inner)),
        single => single.is_timestamp(),
    }
}

fn shortened(text: String) -> String {
    text.char_indices().nth(CELL_CHARS_MAX).map(|(end, _)| format!("{}…", &text[..end])).unwrap_or(text)
}

impl ResultSink for PageSink {
    fn columns(&mut self, columns: Vec<ResultColumn>, may_delete: bool) {
        self.shown.push(OutputPart::Rows(ResultRows { columns, may_delete, ..ResultRows::default() }));
    }

    fn row(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.add(row, false)
    }

    fn deletion(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.add(row, true)
    }

    fn pause(&mut self, is_waiting: bool) -> ControlFlow<()> {
        match (self.deadline.has_passed(), is_waiting) {
            (false, _) => ControlFlow::Continue(()),
            (true, true) => self.stop(&format!("A page follows changes for {TIME_MAX:?}.")),
            (true, false) => {
                self.stop(&format!("The query was stopped after {TIME_MAX:?}, so its result is incomplete."))
            }
        }
    }

    fn done(&mut self, sentence: &str) {
        self.shown.push(OutputPart::Done(sentence.to_owned()));
    }

    fn warn(&mut self, sentence: &str) {
        self.shown.push(OutputPart::Warning(sentence.to_owned()));
    }
}

impl OutputPart {
    pub(super) fn render(&self) -> Html {
        html! {
            @match self {
                OutputPart::Done(text) if text.contains('\n') => pre.text { (lines(text)) },
                OutputPart::Done(text) => p role="status" { (visible(text)) },
                OutputPart::Warning(text) => p.warn role="status" { (visible(text)) },
                OutputPart::Error(text) => pre.text.bad role="alert" { (lines(text)) },
                OutputPart::Rows(result) => (result.render()),
            }
        }
    }
}

impl ResultRows {
    /// The rows of `EMIT CHANGES` on a table replace each other, so they are no series.
    fn chart(&self) -> Option<TimeChart<'_>> {
        TimeChart::of(&self.columns, &self.rows).filter(|_| !self.may_delete)
    }

    fn render(&self) -> Html {
        let Some(chart) = self.chart() else { return self.table() };
        html! {
            @if chart.is_crowded() { (self.table()) }
            @if self.is_partial { p.warn { "The chart has only " (counted(self.rows.len(), "row")) " of a result that is incomplete." } }
            (chart.render())
            @if !chart.is_crowded() { (self.table()) }
        }
    }

    fn table(&self) -> Html {
        let ResultRows { columns, rows, .. } = self;
        html! {
            div.table.result tabindex="0" role="group" aria-label="Result" { table {
                thead { tr { @for column in columns { th.n[column.of.is_number()] title=(column.of) { (visible(&column.name)) @if has_timestamps(&column.of) { " " small { "UTC" } } } } } }
                tbody { @for (cells, is_deleted) in rows.iter().take(ROWS_MAX) { tr { @for (column, cell) in columns.iter().zip(cells) {
                    @let content = html! { @match cell { Some(text) => (visible(text)), None => span.quiet { "NULL" } } };
                    td.n[column.of.is_number()] { @if *is_deleted { del { (content) } } @else { (content) } }
                } } } }
            } }
            p.quiet { (counted(rows.len(), "row")) @if rows.len() > ROWS_MAX { ", of which the table shows the first " (ROWS_MAX) } }
        }
    }
}
