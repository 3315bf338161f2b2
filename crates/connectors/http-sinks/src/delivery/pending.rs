//! The records of a batch that the target does not have yet.

use super::Setback;
use ottla_connector::data::BadRecord;
use ottla_connector::refusals::Effect;
use ottla_connector::{Batch, Metric, Record, Unit};
use std::collections::VecDeque;

const DROPPED: Metric = Metric::counter(
    "kafka_connect_sink_task_dropped_records_total",
    Unit::Records,
    "Bad records that a connector's own setting has dropped without a dead letter",
)
.with_labels(&["connector", "task"]);

/// What becomes of a bad record.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Handling {
    /// `errors.tolerance` decides between a dead letter and a fault.
    Tolerance,
    /// It is skipped. It is also a dead letter with `errors.tolerance=all`.
    Ignore,
    /// The same, with a warning in the log for each record, and not only for the first.
    Warn,
    Fail,
}

/// A handling with the words that lead an operator to another.
#[derive(Clone, Copy)]
pub(crate) struct Policy {
    pub(crate) handling: Handling,
    /// The setting and the value that skip such records.
    pub(crate) remedy: &'static str,
}

/// A record that the target will never take.
pub(crate) struct Bad {
    pub(crate) why: String,
    pub(crate) policy: Policy,
}

/// A writer removes each record that it has stored or skipped, and keeps the order of the others.
pub(crate) struct Pending<'a> {
    pub(crate) records: VecDeque<(i64, Record)>,
    batch: &'a mut Batch,
    /// Whether the writer has logged the first record that it ignores.
    pub(super) has_ignored: bool,
}

impl Handling {
    /// Reads a value of one of the settings `behavior.on.*`.
    pub(crate) fn named(name: Option<&str>) -> Handling {
        match name.map(str::to_lowercase).as_deref() {
            Some("ignore") => Handling::Ignore,
            Some("warn" | "log") => Handling::Warn,
            Some("fail") => Handling::Fail,
            Some(_) | None => Handling::Tolerance,
        }
    }
}

impl Policy {
    pub(crate) fn bad(self, why: impl Into<String>) -> Bad {
        Bad { why: why.into(), policy: self }
    }

    pub(crate) fn of(self, BadRecord(why): BadRecord) -> Bad {
        self.bad(why)
    }
}

impl<'a> Pending<'a> {
    pub(super) fn new(batch: &'a mut Batch, has_ignored: bool) -> Pending<'a> {
        Pending { records: std::mem::take(&mut batch.records).into(), batch, has_ignored }
    }

    /// Returns the result of `put`.
    pub(super) fn put_off(self) -> i64 {
        self.batch.records = self.records.into();
        self.batch.put_off()
    }

    pub(crate) fn count(&mut self, metric: &'static Metric, more: u64) {
        self.batch.count(metric, more);
    }

    /// Returns whether [`Pending::skip`] fails for this record.
    pub(crate) fn is_fatal(&self, bad: &Bad) -> bool {
        match bad.policy.handling {
            Handling::Tolerance => !self.batch.may_reject,
            Handling::Ignore | Handling::Warn => false,
            Handling::Fail => true,
        }
    }

    pub(crate) fn note_accepted(&mut self, offset: i64, effect: Effect) {
        self.batch.refusals.note_accepted(offset, effect);
    }

    /// Notes that the target itself refuses a record. After an error the record must stay, because the target refuses all.
    pub(crate) fn note_refused(&mut self, offset: i64, effect: Effect, bad: &Bad) -> Result<(), Setback> {
        if !self.is_fatal(bad) {
            self.batch.refusals.note_refused(offset, effect, &bad.why);
        }
        self.batch.refusals.barrier().map_or(Ok(()), |_| Err(Setback::Stuck(bad.why.clone())))
    }

    /// Skips a record that the target has refused.
    pub(crate) fn skip_refused(&mut self, offset: i64, effect: Effect, bad: &Bad) -> Result<(), Setback> {
        self.note_refused(offset, effect, bad)?;
        self.skip(offset, bad)
    }

    /// Makes a dead letter of a record, or drops it. After an error, the record must stay.
    pub(crate) fn skip(&mut self, offset: i64, bad: &Bad) -> Result<(), Setback> {
        let Bad { why, policy: Policy { handling, remedy } } = bad;
        if self.is_fatal(bad) {
            let remedy = if *handling == Handling::Fail { remedy } else { "errors.tolerance=all" };
            return Err(Setback::Stuck(format!(
                "offset {offset} is refused: {why}. Set {remedy} to skip such records"
            )));
        }
        if *handling == Handling::Warn {
            tracing::warn!(offset, why, "a bad record is skipped");
        } else if *handling == Handling::Ignore && !std::mem::replace(&mut self.has_ignored, true) {
            tracing::warn!(offset, why, "a bad record is skipped; set {remedy} to log the further ones too");
        }
        if self.batch.may_reject {
            return self.batch.reject(offset, why).map_err(|fault| Setback::Stuck(fault.to_string()));
        }
        ottla_connector::report_skipped(why);
        self.batch.count(&DROPPED, 1);
        Ok(())
    }
}

pub(crate) fn effect(record: &Record) -> Effect {
    if record.value.is_null() { Effect::Delete } else { Effect::Write }
}
