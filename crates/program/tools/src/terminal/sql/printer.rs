//! Writes the results of statements to standard output.

use super::interrupt::Interrupt;
use crate::failure::{Failure, While};
use crate::output;
use crate::terminal::rest::printable_lines;
use ottla_search::display::with_codes;
use ottla_search::sheet::csv;
use ottla_sql::{CsvMarks, ResultColumn, ResultSink, SqlType, Value};
use std::fs::File;
use std::io::{self, ErrorKind, IsTerminal, Write, stderr, stdout};
use std::ops::ControlFlow;
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;
use std::time::{Duration, Instant};
use unicode_width::UnicodeWidthStr;

/// The output is written when it has this size, and before each wait for records. A table is aligned within such a part.
const BUFFER_BYTES: usize = 256 << 10;
/// The last column of a result from which rows can leave again.
const DELETED: &str = "__deleted";
/// A longer cell does not widen its column.
const WIDTH_MAX: usize = 60;

/// The time before a terminal first shows the progress of a scan, and between two such lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// How rows are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, clap::ValueEnum)]
pub(super) enum ResultStyle {
    /// Aligned columns.
    #[default]
    Table,
    /// An object on each line.
    Json,
    /// A line of names, and a line for each row.
    Csv,
    #[value(skip)]
    Silent,
}

pub(super) struct ResultPrinter {
    style: ResultStyle,
    pub(super) marks: CsvMarks,
    pub(super) interrupt: Interrupt,
    result: PrintedResult,
    failure: Option<io::Error>,
    /// Whether an earlier statement has printed a result.
    has_results: bool,
}

/// The result of the present statement.
#[derive(Default)]
struct PrintedResult {
    columns: Vec<ResultColumn>,
    /// The JSON before the value of each column.
    openings: Vec<String>,
    /// The lines that are not written yet, as cells of a table or as text.
    cells: Vec<Vec<String>>,
    text: String,
    bytes: usize,
    widths: Vec<usize>,
    has_rows: bool,
    is_following: bool,
    was_cut_short: bool,
    /// When the scan has begun, or its progress was last shown.
    progress_time: Option<Instant>,
    /// Whether the last line of the terminal has that progress.
    shows_progress: bool,
}

impl ResultPrinter {
    pub(super) fn new(style: ResultStyle, interrupt: Interrupt) -> ResultPrinter {
        ResultPrinter {
            style,
            marks: CsvMarks::Texts,
            interrupt,
            result: PrintedResult::default(),
            failure: None,
            has_results: false,
        }
    }

    /// Ends a statement. Returns false if Ctrl-C has ended a result that would have ended by itself.
    pub(super) fn finish(&mut self) -> Result<bool, Failure> {
        self.flush();
        let result = std::mem::take(&mut self.result);
        let failure = self.failure.take().filter(|error| error.kind() != ErrorKind::BrokenPipe);
        failure
            .map_or(Ok(!result.was_cut_short || result.is_following), Err)
            .during(|| "write to standard output".to_owned())
    }

    fn add(&mut self, row: &[Value], is_deleted: bool) -> ControlFlow<()> {
        let result = &mut self.result;
        let flag = Value::Boolean(is_deleted);
        let row = result.columns.iter().zip(row.iter().chain([&flag]));
        let before = result.text.len();
        match self.style {
            ResultStyle::Table => {
                let cell = |(column, value): (&ResultColumn, _)| {
                    column.of.cell(value).map_or("NULL".to_owned(), |it| with_codes(&it))
                };
                let cells: Vec<String> = row.map(cell).collect();
                result.bytes += cells.iter().map(|cell| cell.len() + size_of::<String>()).sum::<usize>();
                result.cells.push(cells);
            }
            ResultStyle::Json => {
                result.text.push('{');
                for ((column, value), opening) in row.zip(&result.openings) {
                    result.text += opening;
                    column.of.append_json(value, &mut result.text);
                }
                result.text += "}\n";
            }
            ResultStyle::Csv => {
                result.text +=
                    &(row.map(|(column, value)| column.of.csv(value, self.marks)).collect::<Vec<_>>().join(",")
                        + "\r\n");
            }
            ResultStyle::Silent => {}
        }
        result.bytes += result.text.len() - before;
        result.has_rows = true;
        if result.bytes >= BUFFER_BYTES {
            self.write_lines();
        }
        self.flow()
    }

    fn flow(&mut self) -> ControlFlow<()> {
        self.result.was_cut_short |= self.interrupt.is_raised();
        if self.result.was_cut_short || self.failure.is_some() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }

    /// Erases the progress and writes the waiting lines, so that a message can follow.
    fn flush(&mut self) {
        self.erase_progress();
        self.write_lines();
    }

    fn erase_progress(&mut self) {
        if std::mem::take(&mut self.result.shows_progress) {
            _ = write!(stderr(), "\r\x1b[K");
        }
    }

    fn write_lines(&mut self) {
        let text = self.result.take_lines();
        if !text.is_empty() && self.failure.is_none() {
            if self.result.shows_progress && (stdout().is_terminal() || is_piped()) {
                self.erase_progress();
            }
            self.failure = stdout().write_all(text.as_bytes()).and_then(|()| stdout().flush()).err();
        }
    }
}

/// Returns whether another process reads standard output.
fn is_piped() -> bool {
    let kind =
        stdout().as_fd().try_clone_to_owned().and_then(|own| File::from(own).metadata()).map(|it| it.file_type());
    kind.is_ok_and(|kind| kind.is_fifo() || kind.is_socket())
}

impl PrintedResult {
    fn take_lines(&mut self) -> String {
        let rows = std::mem::take(&mut self.cells);
        self.widths.resize(self.columns.len(), 0);
        for (width, cell) in
            rows.iter().flat_map(|cells| cells.iter().enumerate()).filter(|(_, it)| it.width() <= WIDTH_MAX)
        {
            self.widths[width] = self.widths[width].max(cell.width());
        }
        for cells in rows {
            let padded = cells.iter().zip(&self.columns).zip(&self.widths).map(|((cell, column), width)| {
                let gap = " ".repeat(width.saturating_sub(cell.width()));
                if column.of.is_number() { format!("{gap}{cell}  ") } else { format!("{cell}{gap}  ") }
            });
            self.text += padded.collect::<String>().trim_end();
            self.text.push('\n');
        }
        self.bytes = 0;
        std::mem::take(&mut self.text)
    }
}

impl ResultSink for ResultPrinter {
    fn columns(&mut self, mut columns: Vec<ResultColumn>, may_delete: bool) {
        columns.extend(may_delete.then(|| ResultColumn { name: DELETED.to_owned(), of: SqlType::Boolean }));
        let names = columns.iter().map(|column| column.name.as_str());
        let is_first = !std::mem::replace(&mut self.has_results, true);
        match self.style {
            ResultStyle::Table => {
                self.result.text = if is_first { "" } else { "\n" }.to_owned();
                self.result.cells.push(names.map(with_codes).collect());
            }
            ResultStyle::Csv => {
                let unmarked = |name: &str| SqlType::String.csv(&Value::String(name.to_owned()), CsvMarks::None);
                let line = match self.marks {
                    CsvMarks::None => Vec::from_iter(names.map(unmarked)).join(",") + "\r\n",
                    CsvMarks::Texts | CsvMarks::All => csv::line(names),
                };
                self.result.text = if is_first { csv::START } else { "" }.to_owned() + &line;
            }
            ResultStyle::Json => {
                let opening = |(at, name): (usize, &str)| {
                    format!("{}{}:", if at == 0 { "" } else { "," }, serde_json::Value::from(name))
                };
                self.result.openings = names.enumerate().map(opening).collect();
            }
            ResultStyle::Silent => {}
        }
        self.result.columns = columns;
    }

    fn row(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.add(row, false)
    }

    fn deletion(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.add(row, true)
    }

    fn pause(&mut self, is_waiting: bool) -> ControlFlow<()> {
        // The line of names waits for the first rows, whose widths it needs.
        if self.result.has_rows || is_waiting {
            self.write_lines();
        }
        self.result.is_following |= is_waiting;
        if is_waiting && output::is_unread() { ControlFlow::Break(()) } else { self.flow() }
    }

    fn progress(&mut self, share: f64) {
        let result = &mut self.result;
        if result.progress_time.get_or_insert_with(Instant::now).elapsed() < PROGRESS_INTERVAL {
            return;
        }
        result.progress_time = Some(Instant::now());
        // The reader of a pipe may be writing the rows to the same terminal.
        if stderr().is_terminal() && !(result.has_rows && is_piped()) {
            _ = write!(stderr(), "\r{:.0} % read\x1b[K", (100.0 * share).floor());
            result.shows_progress = true;
        }
    }

    fn done(&mut self, sentence: &str) {
        self.flush();
        match self.style {
            ResultStyle::Table => output::line(printable_lines(sentence)),
            ResultStyle::Json | ResultStyle::Csv => output::note(printable_lines(sentence)),
            ResultStyle::Silent => {}
        }
    }

    fn warn(&mut self, sentence: &str) {
        self.flush();
        output::note(printable_lines(sentence));
    }
}
