//! Lets a `SELECT` begin anew with wider columns after it has shown rows. One that ends must compute those rows again.

use super::output::{ResultColumn, ResultSink};
use crate::error::{Checked, SqlError};
use crate::types::as_double;
use foldhash::fast::{FixedState, FoldHasher};
use ottla_connector::Value;
use std::hash::{BuildHasher, Hash, Hasher};
use std::ops::ControlFlow;

pub(crate) struct ResumedResult<'a> {
    out: &'a mut dyn ResultSink,
    announced: Option<Vec<ResultColumn>>,
    /// The rows of the present run.
    rows: u64,
    digest: FoldHasher<'static>,
    /// The number and the digest of the rows of earlier runs, until the present run has repeated them.
    shown: Option<(u64, u64)>,
}

pub(crate) fn changed_rows() -> SqlError {
    SqlError::new(
        "a field that was taken for an integer has a fraction, which changes the rows so far; cast the field to DOUBLE",
    )
}

fn new_digest() -> FoldHasher<'static> {
    FixedState::default().build_hasher()
}

/// A number counts by its value, whatever its type is.
fn add(value: &Value, digest: &mut impl Hasher) {
    match value {
        Value::String(text) => text.hash(digest),
        Value::Bytes(bytes) => bytes.hash(digest),
        Value::Boolean(flag) => flag.hash(digest),
        Value::Array(all) | Value::Struct(all) => all.iter().for_each(|item| add(item, digest)),
        Value::Map(all) => all.iter().flat_map(|(key, value)| [key, value]).for_each(|part| add(part, digest)),
        other => as_double(other).map(|number| (number + 0.0).to_bits()).hash(digest),
    }
}

impl<'a> ResumedResult<'a> {
    pub(crate) fn new(out: &'a mut dyn ResultSink) -> ResumedResult<'a> {
        ResumedResult { out, announced: None, rows: 0, digest: new_digest(), shown: None }
    }

    pub(crate) fn begin_anew(&mut self) {
        self.shown = self.shown.or((self.rows > 0).then(|| (self.rows, self.digest.finish())));
        self.rows = 0;
        self.digest = new_digest();
    }

    /// Fails unless the last run has repeated the rows that were shown.
    pub(crate) fn check(&self) -> Checked<()> {
        self.shown.map_or(Ok(()), |_| Err(changed_rows()))
    }

    pub(crate) fn has_rows(&self) -> bool {
        self.rows > 0
    }
}

impl ResultSink for ResumedResult<'_> {
    fn columns(&mut self, columns: Vec<ResultColumn>, may_delete: bool) {
        let Some(announced) = self.announced.replace(columns.clone()) else {
            return self.out.columns(columns, may_delete);
        };
        for (old, ResultColumn { name, of }) in announced.iter().zip(&columns).filter(|(old, new)| old != new) {
            self.out.warn_of_flaw(&format!("The column {name} began as {}, but a later record makes it {of}.", old.of));
        }
    }

    fn row(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.rows += 1;
        row.iter().for_each(|value| add(value, &mut self.digest));
        match self.shown {
            None => return self.out.row(row),
            Some((rows, _)) if self.rows < rows => {}
            Some((_, digest)) if digest == self.digest.finish() => self.shown = None,
            Some(_) => return ControlFlow::Break(()),
        }
        ControlFlow::Continue(())
    }

    fn deletion(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.out.deletion(row)
    }

    fn pause(&mut self, is_waiting: bool) -> ControlFlow<()> {
        let flow = self.out.pause(is_waiting);
        // A query that its reader has ended owes no further rows.
        self.shown = self.shown.filter(|_| flow.is_continue());
        flow
    }

    fn progress(&mut self, share: f64) {
        self.out.progress(share);
    }

    fn done(&mut self, sentence: &str) {
        self.out.done(sentence);
    }

    fn warn(&mut self, sentence: &str) {
        // A run that has changed the rows ends early, and only its error matters.
        if self.shown.is_none_or(|(rows, _)| self.rows < rows) {
            self.out.warn(sentence);
        }
    }

    fn warn_of_flaw(&mut self, sentence: &str) {
        if self.shown.is_none_or(|(rows, _)| self.rows < rows) {
            self.out.warn_of_flaw(sentence);
        }
    }
}
