//! Where the results of statements go.

use crate::types::SqlType;
use ottla_connector::Value;
use ottla_search::sheet::csv;
use std::ops::ControlFlow;

/// A column of a result.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub struct ResultColumn {
    /// Its name.
    pub name: String,
    /// Its type, which also turns its values into text.
    pub of: SqlType,
}

/// Takes the results of statements. A call that breaks ends the query without an error.
pub trait ResultSink {
    /// Begins a result. `may_delete` says whether [`ResultSink::deletion`] may follow.
    fn columns(&mut self, columns: Vec<ResultColumn>, may_delete: bool);

    /// Takes a row.
    fn row(&mut self, row: &[Value]) -> ControlFlow<()>;

    /// Takes a row that `EMIT CHANGES` has shown before, and that has left its table.
    fn deletion(&mut self, row: &[Value]) -> ControlFlow<()>;

    /// Is called before each fetch. `is_waiting` says whether all records that the topics had were read.
    fn pause(&mut self, is_waiting: bool) -> ControlFlow<()>;

    /// Takes the share of its input that a `SELECT` has read, from 0 to 1.
    fn progress(&mut self, _share: f64) {}

    /// Takes a sentence that says what a statement has done.
    fn done(&mut self, sentence: &str);

    /// Takes a sentence about something that the result lacks.
    fn warn(&mut self, sentence: &str);

    /// Like [`ResultSink::warn`], if the result is known to be wrong or incomplete.
    fn warn_of_flaw(&mut self, sentence: &str) {
        self.warn(sentence);
    }
}

/// Which cells of CSV get an apostrophe if a spreadsheet would run or convert them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CsvMarks {
    /// Also dates and long numbers, as in `ottla consume`.
    All,
    /// Only texts and bytes, because a record chooses their characters.
    Texts,
    /// No cell.
    None,
}

impl SqlType {
    /// Returns the cell of CSV for a value of this type.
    pub fn csv(&self, value: &Value, marks: CsvMarks) -> String {
        let is_marked =
            marks == CsvMarks::All || marks == CsvMarks::Texts && (self.is_text() || *self == SqlType::Bytes);
        match self.json(value) {
            _ if *value == Value::Null => String::new(),
            json if json.starts_with('"') && is_marked => csv::text_cell(&self.text(value)),
            json if json.starts_with('"') => format!("\"{}\"", self.text(value).replace('"', "\"\"")),
            json if is_marked || self.is_nested() => csv::json_cell(&json),
            number => number,
        }
    }
}

/// Shows a result whose cells are texts or numbers.
pub(crate) fn list(out: &mut dyn ResultSink, names: &[&str], rows: impl IntoIterator<Item = Vec<Value>>) {
    let rows: Vec<Vec<Value>> = rows.into_iter().collect();
    let column = |(at, name): (usize, &&str)| {
        let is_number = rows.iter().any(|row| row[at].as_i64().is_some());
        ResultColumn { name: (*name).to_owned(), of: if is_number { SqlType::BigInt } else { SqlType::String } }
    };
    out.columns(names.iter().enumerate().map(column).collect(), false);
    _ = rows.iter().try_for_each(|row| out.row(row));
}

pub(crate) fn text(cell: impl std::fmt::Display) -> Value {
    Value::String(format!("{cell}"))
}
