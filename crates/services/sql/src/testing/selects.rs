//! Runs a bare `SELECT` over the records of a test.

use super::bench::{TestBench, TestTopics};
use crate::bare::{ColumnTimes, ResultColumn, ResultSink};
use crate::budget::QueryBudget;
use crate::define::Definer;
use crate::error::Checked;
use crate::finite::{FinitePlanner, FiniteRun, Flow, ReadEvent, RecordBounds, TopicRecords};
use crate::settings::{ERRORS_AS_NULL, MEMORY, TOLERANCE};
use crate::syntax::parse;
use crate::syntax::tree::StatementTree;
use crate::topology::Surroundings;
use ottla_connector::Value;
use ottla_streams::{RawRecord, Record};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// `NOW()` is 2026-12-23T12:00.
pub(super) const NOW_MS: i64 = 1_798_027_200_000;

/// The rows of a bare result.
#[derive(Default)]
pub(crate) struct CollectedRows {
    pub(super) columns: Vec<ResultColumn>,
    pub(super) rows: Vec<Vec<Value>>,
    pub(super) warnings: Vec<String>,
}

impl ResultSink for CollectedRows {
    fn columns(&mut self, columns: Vec<ResultColumn>, _: bool) {
        self.columns = columns;
    }

    fn row(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.rows.push(row.to_vec());
        ControlFlow::Continue(())
    }

    fn deletion(&mut self, _: &[Value]) -> ControlFlow<()> {
        panic!("a finite result has no deletions")
    }

    fn pause(&mut self, _: bool) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn done(&mut self, _: &str) {}

    fn warn(&mut self, sentence: &str) {
        self.warnings.push(sentence.to_owned());
    }
}

/// It returns as few records as the bounds allow, so that bounds which are too narrow lose rows.
impl TopicRecords for TestTopics {
    fn read(
        &self,
        topics: &[&str],
        bounds: &RecordBounds,
        _: Option<&ColumnTimes>,
        take: &mut dyn FnMut(ReadEvent<'_>) -> Flow,
    ) -> Flow {
        let mut wanted = self.log.iter().filter(|it| {
            let is_placed = bounds.partitions.contains(&it.partition.into()) && bounds.offsets.contains(&it.offset);
            topics.contains(&&*it.topic) && is_placed && bounds.times.contains(&it.timestamp)
        });
        wanted.try_for_each(|record| pass(record, take))
    }

    fn read_view(&self, topic: &str, take: &mut dyn FnMut(ReadEvent<'_>) -> Flow) -> Flow {
        let mut seen = BTreeSet::new();
        let last = self.log.iter().rev().filter(|it| *it.topic == *topic && seen.insert(&it.key));
        last.filter(|it| it.value.is_some()).try_for_each(|record| pass(record, take))
    }
}

fn pass(record: &RawRecord, take: &mut dyn FnMut(ReadEvent<'_>) -> Flow) -> Flow {
    let RawRecord { ref topic, partition, offset, timestamp, ref key, ref value, ref headers } = *record;
    let (key, value) = (&key.as_deref(), &value.as_deref());
    take(ReadEvent::Record(Record { topic, partition, offset, timestamp, key, value, headers }))
}

impl TestBench {
    pub(crate) fn run_all(&mut self, script: &str) {
        let ran = parse(script).and_then(|all| all.iter().try_for_each(|statement| self.execute(statement)));
        ran.unwrap_or_else(|error| panic!("{}", error.in_script(script)));
    }

    /// Runs a `SELECT` over the records so far.
    pub(super) fn select(&self, text: &str) -> Checked<CollectedRows> {
        self.select_within(text, QueryBudget::new(self.settings.text(&MEMORY).parse().unwrap(), None))
    }

    pub(super) fn select_within(&self, text: &str, budget: QueryBudget) -> Checked<CollectedRows> {
        self.select_from(&self.topics, text, budget)
    }

    pub(crate) fn select_from(
        &self,
        records: &dyn TopicRecords,
        text: &str,
        budget: QueryBudget,
    ) -> Checked<CollectedRows> {
        self.select_by(self.definer(), records, text, budget)
    }

    pub(super) fn select_by(
        &self,
        definer: Definer<'_>,
        records: &dyn TopicRecords,
        text: &str,
        budget: QueryBudget,
    ) -> Checked<CollectedRows> {
        let StatementTree::Select(select) = &parse(text)?[0].tree else { panic!("{text} is no SELECT") };
        let is_lenient = self.settings.is(&ERRORS_AS_NULL, "true");
        let surroundings = Surroundings { schemas: self.schemas.clone(), masks: None, is_lenient };
        let run =
            FiniteRun { records, surroundings, budget: budget.into(), skips: self.settings.is(&TOLERANCE, "all") };
        let mut out = CollectedRows::default();
        let uses = RefCell::default();
        run.select(FinitePlanner::new(definer, NOW_MS).reporting(&uses).planned(select)?, select, &mut out)
            .map(|()| out)
    }
}
