//! Takes records and times through the operators of a view. It reads no clock and no topic itself.

use super::operators::{
    Downstream, InputRecord, KeyedScan, OperatorNode, Publication, StepEnd, StepRules, ViewOperator, run_at,
};
use super::plan::ViewPlan;
use super::repair::{TopicReader, adopt_topic, mend_topic};
use super::result::{ResultLayout, ResultRows};
use super::state::{StateCursor, StateMap, ViewState, ViewStore};
use crate::catalog::Relation;
use crate::formats::SchemaStore;
use crate::settings::{ERRORS_AS_NULL, MEMORY, QuerySettings};
use crate::topology::Surroundings;
use crate::types::Computed;
use ottla_connector::Done;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The rows of an earlier computation that are read at once to be deleted.
const DELETED_ROWS: usize = 256;

/// The state of a view, without its operators.
pub(crate) struct ViewRows<S>(ViewState<S>);

/// One computation of a view. A step takes a time and records, and ends with [`ViewEngine::settle`] and a commit of the store.
pub(crate) struct ViewEngine<S> {
    nodes: Vec<OperatorNode>,
    scans: BTreeMap<String, Vec<usize>>,
    rules: StepRules,
    layout: ResultLayout,
    pub(crate) rows: ViewRows<S>,
}

/// The rows that a view leaves out, because they cannot be computed or written.
#[derive(Clone, PartialEq, Eq, Default, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct FailedRows {
    pub(crate) count: i64,
    /// That of one of them.
    pub(crate) reason: String,
}

/// The key of the record of progress in the state.
pub(crate) const PROGRESS_KEY: &[u8] = StateMap::PROGRESS.prefix();

impl<S: ViewStore + 'static> ViewRows<S> {
    pub(crate) fn new(store: S) -> ViewRows<S> {
        ViewRows(ViewState::new(store))
    }

    pub(crate) fn store(&mut self) -> &mut S {
        &mut self.0.store
    }

    /// Sends the changed rows to the changelog, for a commit.
    pub(crate) fn log_changes(&mut self) -> Done {
        self.0.log_changes()
    }

    /// Writes files if that is due, and frees memory if the next step or another view needs it. It runs between two steps.
    pub(crate) fn maintain(&mut self) -> Done {
        self.0.maintain()
    }

    /// Gives up the present step, and writes the rows of the last commit to the files. No change of that step may have been logged.
    pub(crate) fn write_last_commit(&mut self) -> Done {
        self.0.write_last_commit()
    }

    /// Has the next commit write the present value of a key.
    pub(crate) fn rewrite(&mut self, key: &[u8]) -> Done {
        self.0.rewrite(key)
    }

    /// Deletes rows of the last computation, from a key on. Returns the key at which it goes on after a commit, or None at the end.
    pub(crate) fn delete_computation(&mut self, first: Option<Vec<u8>>) -> Done<Option<Vec<u8>>> {
        let mut from = first.unwrap_or_else(|| StateMap::FAILURES.prefix().to_vec());
        self.0.empty_cache()?;
        loop {
            let rows = self.0.store.page(&from, &[u8::MAX], DELETED_ROWS)?;
            let Some((last, _)) = rows.last() else { return Ok(None) };
            from = [last, &[0][..]].concat();
            for (key, _) in rows {
                self.0.set(&key, None)?;
                if self.0.lacks_room_for(self.0.held_bytes_max()) {
                    return Ok(Some(key));
                }
            }
        }
    }

    /// Takes the rows of the topic for those that a new computation has to replace.
    pub(crate) fn adopt_topic(&mut self, read: TopicReader<'_>) -> Done {
        adopt_topic(read, &mut self.0)
    }

    /// Mends a topic that differs from the state. Returns false if that takes a new publication, because the result is derived.
    pub(crate) fn repair_topic(&mut self, read: TopicReader<'_>) -> Done<bool> {
        if self.0.get(StateMap::DERIVED.prefix())?.is_some() {
            return adopt_topic(read, &mut self.0).map(|()| false);
        }
        let records = mend_topic(read, &mut self.0)?;
        tracing::info!(records, "the view has compared its topic with its state, and has written the differences");
        Ok(true)
    }

    pub(crate) fn failed(&mut self) -> Done<FailedRows> {
        let prefix = StateMap::FAILURES.prefix();
        let count = self.0.count(prefix)?;
        let reasons = [prefix, b" "].concat();
        let first = if count > 0 { StateCursor::within(&reasons).next(&mut self.0)? } else { None };
        let reason = first.map(|(key, _)| String::from_utf8_lossy(&key[reasons.len()..]).into_owned());
        Ok(FailedRows { count, reason: reason.unwrap_or_default() })
    }
}

impl<S: ViewStore + 'static> ViewEngine<S> {
    /// The plan must have the clock of the state.
    pub(crate) fn new(
        plan: ViewPlan,
        target: &Relation,
        settings: &QuerySettings,
        schemas: Arc<dyn SchemaStore>,
        rows: ViewRows<S>,
    ) -> Done<ViewEngine<S>> {
        let ViewPlan { mut nodes, root, scans, columns, keys, times, layout, .. } = plan;
        let is_single = keys.first().is_some_and(|key| key.is_empty());
        let result = ResultRows::new(target, &columns, is_single, layout, &*schemas)?;
        let position = nodes.len();
        nodes[root].readers.push((position, 0));
        nodes.push(OperatorNode { operator: Box::new(result), readers: Vec::new() });
        let surroundings = Surroundings { schemas, masks: None, is_lenient: settings.is(&ERRORS_AS_NULL, "true") };
        let partition_bytes_max = settings.number(&MEMORY).try_into().unwrap_or(usize::MAX);
        Ok(ViewEngine { nodes, scans, rules: StepRules { surroundings, partition_bytes_max, times }, layout, rows })
    }

    fn each_operator(&mut self, mut call: impl FnMut(&mut dyn ViewOperator, &mut Downstream<'_>) -> Done) -> Done {
        let count = self.nodes.len();
        let all = &mut Downstream {
            state: &mut self.rows.0,
            rules: &self.rules,
            later: &mut self.nodes,
            first: 0,
            readers: &[],
        };
        (0..count).try_for_each(|position| run_at(position, all, &mut call))
    }

    /// Begins a computation on a state that has none.
    pub(crate) fn begin(&mut self) -> Done {
        self.each_operator(|operator, out| operator.begin(out))
    }

    /// Moves `NOW()` to a time that is not before the last one.
    pub(crate) fn advance(&mut self, now_ms: i64) -> Done {
        self.each_operator(|operator, out| operator.advance(now_ms, out))
    }

    /// Returns the earliest time at which the clock alone may change the view.
    pub(crate) fn due_ms(&self) -> i64 {
        self.nodes.iter().map(|node| node.operator.due_ms()).fold(i64::MAX, i64::min)
    }

    /// Takes the next record of a partition. If a source cannot read it, the others still get it, and it returns the reason.
    pub(crate) fn read(&mut self, input: &InputRecord<'_>) -> Done<Computed<()>> {
        let all = &mut Downstream {
            state: &mut self.rows.0,
            rules: &self.rules,
            later: &mut self.nodes,
            first: 0,
            readers: &[],
        };
        let mut outcome = Ok(());
        for position in self.scans.get(input.record.topic).into_iter().flatten() {
            outcome = outcome.and(run_at(*position, all, |operator, out| operator.read(input, out))?);
        }
        Ok(outcome)
    }

    fn each_table(
        &mut self,
        topic: &str,
        mut call: impl FnMut(&mut dyn KeyedScan, &mut Downstream<'_>) -> Done,
    ) -> Done {
        let all = &mut Downstream {
            state: &mut self.rows.0,
            rules: &self.rules,
            later: &mut self.nodes,
            first: 0,
            readers: &[],
        };
        let mut positions = self.scans.get(topic).into_iter().flatten();
        positions.try_for_each(|at| {
            run_at(*at, all, |operator, out| operator.as_table().map_or(Ok(()), |table| call(table, out)))
        })
    }

    /// Returns whether the view keeps the last row of each key of a topic.
    pub(crate) fn reads_table(&mut self, topic: &str) -> bool {
        self.scans.get(topic).into_iter().flatten().any(|position| self.nodes[*position].operator.as_table().is_some())
    }

    /// Notes that a topic still has a record with this key.
    pub(crate) fn confirm_key(&mut self, input: &InputRecord<'_>) -> Done {
        self.each_table(input.record.topic, |table, out| table.confirm_key(input, out))
    }

    /// Deletes the rows of all other keys of that topic.
    pub(crate) fn delete_unconfirmed(&mut self, topic: &str) -> Done {
        self.each_table(topic, |table, out| table.delete_unconfirmed(out))
    }

    /// Returns whether the step should end, because its changes would soon have to spill.
    pub(crate) fn is_full(&self) -> bool {
        let held: usize = self.nodes.iter().map(|node| node.operator.held_bytes()).sum();
        self.rows.0.lacks_room_for(held)
    }

    /// Ends a step. The state then has the exact result of the records and the time so far.
    pub(crate) fn settle(&mut self, is_caught_up: bool, publication: Publication) -> Done {
        if self.layout == ResultLayout::Derived && publication == Publication::Replacement {
            self.settle(is_caught_up, Publication::Nothing)?;
            self.each_operator(|operator, out| operator.withdraw_result(out))?;
            self.rows.0.set(StateMap::DERIVED.prefix(), Some(&[]))?;
            self.each_operator(|operator, out| operator.emit_result(out))?;
        }
        self.each_operator(|operator, out| operator.flush(StepEnd { is_caught_up, publication }, out))
    }
}
