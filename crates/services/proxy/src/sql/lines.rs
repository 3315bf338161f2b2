//! Writes a result as JSON lines or CSV, in the thread of its query.

use crate::error::RestError;
use ottla_client::Wait;
use ottla_host::{Host, Monotonic};
use ottla_search::sheet::csv;
use ottla_sql::{CsvMarks, QueryDeadline, ResultColumn, ResultSink, SqlType, Value};
use serde_json::json;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// The time after which a query without news writes a line, which detects a client that has left.
const SILENCE_MAX: Duration = Duration::from_secs(3);
const PIECE_BYTES: usize = 64 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LineFormat {
    Json,
    Csv,
}

pub(super) enum ResultPiece {
    Part(String),
    /// With the warnings, for which CSV has no line.
    Last(String, Vec<String>),
    /// The lines that were not sent yet, and why no more follow.
    Failure(String, RestError),
}

pub(super) struct ResultLines {
    host: Host,
    format: LineFormat,
    pieces: mpsc::Sender<ResultPiece>,
    pub(super) is_following: bool,
    deadline: Arc<QueryDeadline>,
    last_sent: Monotonic,
    columns: Vec<ResultColumn>,
    text: String,
    warnings: Vec<String>,
    rows: u64,
}

impl LineFormat {
    pub(super) fn media_type(self) -> &'static str {
        match self {
            LineFormat::Json => "application/x-ndjson",
            LineFormat::Csv => "text/csv; charset=utf-8",
        }
    }

    /// Returns the last line of a result that has failed.
    pub(super) fn failure(self, error: &RestError) -> String {
        self.event("error", &error.to_json())
    }

    fn event(self, name: &str, content: &serde_json::Value) -> String {
        match self {
            LineFormat::Json => format!("{}\n", json!({ name: content })),
            LineFormat::Csv => String::new(),
        }
    }
}

impl ResultLines {
    pub(super) fn new(
        host: Host,
        format: LineFormat,
        pieces: mpsc::Sender<ResultPiece>,
        deadline: Arc<QueryDeadline>,
    ) -> ResultLines {
        let now = host.clock.monotonic();
        ResultLines {
            host,
            format,
            pieces,
            is_following: false,
            deadline,
            last_sent: now,
            columns: Vec::new(),
            text: String::new(),
            warnings: Vec::new(),
            rows: 0,
        }
    }

    pub(super) fn end(self, outcome: Result<(), RestError>) {
        let last = match outcome {
            Ok(()) => {
                ResultPiece::Last(self.text + &self.format.event("end", &json!({ "rows": self.rows })), self.warnings)
            }
            Err(error) => ResultPiece::Failure(self.text, error),
        };
        _ = self.pieces.send(last).wait();
    }

    fn add(&mut self, event: &str, row: &[Value]) -> ControlFlow<()> {
        let cells = self.columns.iter().zip(row);
        self.text += &match self.format {
            LineFormat::Json => {
                let members = Vec::from_iter(
                    cells.map(|(column, value)| format!("{}:{}", json!(column.name), column.of.json(value))),
                );
                format!("{{\"{event}\":{{{}}}}}\n", members.join(","))
            }
            // An empty line is the sign of life, and readers skip it.
            LineFormat::Csv if self.columns.len() == 1 && row == [Value::Null] => "null\r\n".to_owned(),
            LineFormat::Csv => {
                let flag = Value::Boolean(event == "deleted");
                let cells = self.columns.iter().zip(row.iter().chain([&flag]));
                Vec::from_iter(cells.map(|(column, value)| column.of.csv(value, CsvMarks::Texts))).join(",") + "\r\n"
            }
        };
        self.rows += 1;
        if self.text.len() >= PIECE_BYTES { self.send() } else { ControlFlow::Continue(()) }
    }

    fn send(&mut self) -> ControlFlow<()> {
        _ = self.pieces.send(ResultPiece::Part(std::mem::take(&mut self.text))).wait();
        self.last_sent = self.host.clock.monotonic();
        self.flow()
    }

    fn flow(&self) -> ControlFlow<()> {
        if self.is_following {
            self.deadline.renew();
        }
        if self.pieces.is_closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

impl ResultSink for ResultLines {
    fn columns(&mut self, mut columns: Vec<ResultColumn>, may_delete: bool) {
        self.text += &match self.format {
            LineFormat::Json => {
                let described =
                    columns.iter().map(|column| json!({ "name": column.name, "type": column.of.to_string() }));
                self.format.event("columns", &described.collect())
            }
            LineFormat::Csv => {
                columns.extend(may_delete.then(|| ResultColumn { name: "__deleted".to_owned(), of: SqlType::Boolean }));
                csv::line(columns.iter().map(|column| column.name.as_str()))
            }
        };
        self.columns = columns;
    }

    fn row(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.add("row", row)
    }

    fn deletion(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.add("deleted", row)
    }

    fn pause(&mut self, _: bool) -> ControlFlow<()> {
        if self.is_following && self.text.is_empty() && self.host.clock.monotonic() >= self.last_sent + SILENCE_MAX {
            self.text = if self.format == LineFormat::Csv {
                "\r\n".to_owned()
            } else {
                self.format.event("waiting", &json!(true))
            };
        }
        if self.is_following && !self.text.is_empty() { self.send() } else { self.flow() }
    }

    fn done(&mut self, _: &str) {}

    fn warn(&mut self, sentence: &str) {
        self.text += &self.format.event("warning", &json!(sentence));
        self.warnings.extend((self.format == LineFormat::Csv).then(|| sentence.to_owned()));
    }
}
