//! How changes flow from an operator to its readers.

use crate::bare::FetchedRecord;
use crate::expression::{EvaluationRules, Expression};
use crate::settings::MEMORY;
use crate::topology::Surroundings;
use crate::types::{Computed, TimeRules};
use crate::view::planted::ViewBug;
use crate::view::state::{StateMap, ViewState, WeightedRow};
use ottla_connector::data::BadRecord;
use ottla_connector::{Done, Fault, Value};
use std::collections::BTreeMap;

/// The most characters that the state keeps of the reason for which a row fails.
const REASON_CHARS_MAX: usize = 300;

/// The values of `NOW()` in one computation of a view.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct ViewClock {
    pub(crate) first_ms: i64,
    /// It never goes back.
    pub(crate) now_ms: i64,
}

pub(crate) struct InputRecord<'a> {
    pub(crate) record: FetchedRecord<'a>,
    /// The largest timestamp of its partition so far. A `SELECT` merges partitions in the order of these stamps.
    pub(crate) stamp: i64,
}

/// What the result topic gets at the end of a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Publication {
    /// The changes wait in the state.
    Nothing,
    Changes,
    /// The rows of this computation replace all earlier ones.
    Replacement,
}

impl Publication {
    /// `has_published` says whether the topic has rows of this computation already.
    pub(crate) fn of(is_wanted: bool, has_published: bool) -> Publication {
        match (is_wanted, has_published) {
            (false, _) => Publication::Nothing,
            (true, false) => Publication::Replacement,
            (true, true) => Publication::Changes,
        }
    }
}

#[derive(Clone, Copy)]
pub(in crate::view) struct StepEnd {
    /// Whether the view has read all records of all partitions.
    pub(in crate::view) is_caught_up: bool,
    pub(in crate::view) publication: Publication,
}

pub(in crate::view) struct StepRules {
    pub(in crate::view) times: TimeRules,
    pub(in crate::view) surroundings: Surroundings,
    /// The memory for the rows of one group or partition that are computed together.
    pub(in crate::view) partition_bytes_max: usize,
}

pub(in crate::view) trait ViewOperator {
    /// Passes on the rows that exist without any input.
    fn begin(&mut self, _out: &mut Downstream<'_>) -> Done {
        Ok(())
    }

    /// Takes a record, if the operator reads a topic. Returns why the record cannot be read.
    fn read(&mut self, _input: &InputRecord<'_>, _out: &mut Downstream<'_>) -> Done<Computed<()>> {
        Ok(Ok(()))
    }

    /// Returns the operator, if it keeps the last row of each key of a topic.
    fn as_table(&mut self) -> Option<&mut dyn KeyedScan> {
        None
    }

    /// Takes a change of the input with this number.
    fn take(&mut self, _input: usize, _change: WeightedRow, _out: &mut Downstream<'_>) -> Done {
        Ok(())
    }

    /// Moves `NOW()` on.
    fn advance(&mut self, _now_ms: i64, _out: &mut Downstream<'_>) -> Done {
        Ok(())
    }

    /// Returns the earliest time at which the clock alone may change a row.
    fn due_ms(&self) -> i64 {
        i64::MAX
    }

    /// Passes on the changes that it has combined in memory, and moves all that it has to remember into the state.
    fn flush(&mut self, _end: StepEnd, _out: &mut Downstream<'_>) -> Done {
        Ok(())
    }

    /// Begins to replace the topic's rows by a derived result: retracts and forgets all that it has passed on of that result.
    fn withdraw_result(&mut self, _out: &mut Downstream<'_>) -> Done {
        Ok(())
    }

    /// Passes on all its rows, if it holds the result.
    fn emit_result(&mut self, _out: &mut Downstream<'_>) -> Done {
        Ok(())
    }

    /// Returns the memory that `flush` would free.
    fn held_bytes(&self) -> usize {
        0
    }
}

/// Finds the keys that a compacted topic has deleted without a trace.
pub(in crate::view) trait KeyedScan {
    /// Notes that the topic still has a record with this key.
    fn confirm_key(&mut self, input: &InputRecord<'_>, out: &mut Downstream<'_>) -> Done;

    /// Deletes the rows of all other keys.
    fn delete_unconfirmed(&mut self, out: &mut Downstream<'_>) -> Done;
}

pub(in crate::view) struct OperatorNode {
    pub(in crate::view) operator: Box<dyn ViewOperator>,
    /// The later operators that take its changes, each with the number of that input.
    pub(in crate::view) readers: Vec<(usize, usize)>,
}

/// What an operator reaches: the state, and the operators behind it.
pub(in crate::view) struct Downstream<'a> {
    pub(in crate::view) state: &'a mut ViewState,
    pub(in crate::view) rules: &'a StepRules,
    pub(in crate::view) later: &'a mut [OperatorNode],
    /// The position of the first of them in the plan.
    pub(in crate::view) first: usize,
    pub(in crate::view) readers: &'a [(usize, usize)],
}

/// Calls the operator at a position of the plan. If that holds too many changes afterwards, it passes them on.
pub(in crate::view) fn run_at<T>(
    position: usize,
    from: &mut Downstream<'_>,
    call: impl FnOnce(&mut dyn ViewOperator, &mut Downstream<'_>) -> Done<T>,
) -> Done<T> {
    let (node, later) = from.later[position - from.first..].split_first_mut().expect("a reader follows its input");
    let OperatorNode { operator, readers } = node;
    let out = &mut Downstream { state: from.state, rules: from.rules, later, first: position + 1, readers };
    let result = call(&mut **operator, out)?;
    if operator.held_bytes() > out.state.held_bytes_max() {
        operator.flush(StepEnd { is_caught_up: false, publication: Publication::Nothing }, out)?;
    }
    Ok(result)
}

pub(super) fn too_many_rows() -> Fault {
    Fault::stuck("a join has more rows than a BIGINT counts; add a condition to it")
}

/// Like [`Downstream::fail`].
pub(in crate::view) fn count_failure(why: &BadRecord, weight: i64, state: &mut ViewState) -> Done {
    let reason: String = why.0.chars().take(REASON_CHARS_MAX).collect();
    let weight = if ViewBug::LastingFailure.is_planted() { weight.max(0) } else { weight };
    state.add_count(StateMap::FAILURES.prefix(), weight)?;
    state.add_count(&[StateMap::FAILURES.prefix(), b" ", reason.as_bytes()].concat(), weight).map(drop)
}

impl Downstream<'_> {
    pub(in crate::view) fn emit(&mut self, change: WeightedRow) -> Done {
        self.state.store.check_stop()?;
        let Some((&(last, last_input), others)) = self.readers.split_last() else { return Ok(()) };
        for &(reader, input) in others {
            run_at(reader, self, |operator, out| operator.take(input, change.clone(), out))?;
        }
        run_at(last, self, |operator, out| operator.take(last_input, change, out))
    }

    /// Passes on what turns some rows into others.
    pub(super) fn emit_difference(&mut self, old: Vec<WeightedRow>, new: Vec<WeightedRow>) -> Done {
        if old.is_empty() {
            return new.into_iter().try_for_each(|change| self.emit(change));
        }
        let mut changes = BTreeMap::new();
        for row in old.into_iter().map(|row| WeightedRow { weight: -row.weight, ..row }).chain(new) {
            let weight = row.weight;
            changes.entry(row.identity()).or_insert(WeightedRow { weight: 0, ..row }).weight += weight;
        }
        changes.into_values().filter(|row| row.weight != 0).try_for_each(|change| self.emit(change))
    }

    /// Counts rows that are left out. A retracted row fails in the same way, which takes it out of the count again.
    pub(in crate::view) fn fail(&mut self, why: &BadRecord, weight: i64) -> Done {
        count_failure(why, weight, self.state)
    }

    /// Returns whether the operator that holds the result has passed its rows on.
    pub(super) fn has_derived_result(&mut self) -> Done<bool> {
        Ok(self.state.get(StateMap::DERIVED.prefix())?.is_some())
    }

    pub(super) fn evaluation(&self) -> EvaluationRules<'static> {
        EvaluationRules { is_lenient: self.rules.surroundings.is_lenient, budget: None }
    }

    pub(super) fn values(&self, all: &[Expression], row: &[Value]) -> Computed<Vec<Value>> {
        let mut values = Vec::with_capacity(all.len());
        for expression in all {
            values.push(expression.evaluate(row, self.evaluation())?);
        }
        Ok(values)
    }

    /// Fails if the rows that have to be in memory together take too many bytes.
    pub(super) fn admit(&self, bytes: usize) -> Done {
        if bytes <= self.rules.partition_bytes_max {
            return Ok(());
        }
        Err(Fault::stuck(format!(
            "one group or partition needs more than {} bytes of memory; narrow the query, or SET a larger '{}' and repeat its statement with OR REPLACE",
            self.rules.partition_bytes_max, MEMORY.name
        )))
    }
}
