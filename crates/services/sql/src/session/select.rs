//! A bare `SELECT`. It reads its topics without a group, and runs its operators in this thread.

use super::dispatch::SqlSession;
use super::records::{ClusterRecords, as_fetched};
use crate::bare::{BareQuery, ResultSink, list, text};
use crate::define::Definer;
use crate::error::{Checked, SqlError};
use crate::finite::{EarlyEnd, FinitePlanner, FiniteRun, ReadEvent, RecordBounds, SelectedKey, TopicRecords};
use crate::plan::{Purpose, QueryPlan, plan};
use crate::settings::{ERRORS_AS_NULL, OFFSET_RESET, TOLERANCE};
use crate::syntax::tree::{RelationKind, Select};
use crate::topology::{Execution, Surroundings, bare_topology};
use ottla_client::admin::TopicDescription;
use ottla_client::{Position, TopicPartition};
use ottla_search::Cursor;
use ottla_search::ordered::{TailReader, in_order};
use std::cell::RefCell;
use std::sync::Arc;

/// A topic of the query, with the offsets that it had at the start.
struct SelectedTopic {
    description: TopicDescription,
    offsets: Cursor,
}

impl SqlSession {
    pub(super) fn surroundings(&self) -> Surroundings {
        let is_lenient = self.settings.is(&ERRORS_AS_NULL, "true");
        Surroundings { schemas: self.topics.schemas.clone(), masks: self.topics.masks.clone(), is_lenient }
    }

    /// Returns a planner that can plan the statement. It keeps the samples of its topics.
    fn finite_planner<'a>(&self, definer: Definer<'a>, select: &Select) -> Checked<FinitePlanner<'a>> {
        definer.or_narrow(|definer| {
            let planner = FinitePlanner::new(definer, self.topics.client.host().clock.wall().0);
            planner
                .statement(select)?
                .histories()
                .into_iter()
                .try_for_each(|topic| self.topics.refuse_hidden_table(topic))?;
            Ok(planner)
        })
    }

    fn following_plan(&self, definer: Definer<'_>, select: &Select) -> Checked<QueryPlan> {
        definer.or_narrow(|it| {
            plan(select, it.sources(select, Purpose::Bare)?, &it.catalog.types(), Purpose::Bare, &self.settings)
        })
    }

    pub(super) fn explain_select(
        &self,
        definer: Definer<'_>,
        select: &Select,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let (columns, operators): (Vec<_>, _) = if select.emit.is_some() {
            let plan = Arc::new(self.following_plan(definer, select)?);
            let (surroundings, budget) = (self.surroundings(), self.budget());
            let topology =
                bare_topology(plan.clone(), Execution::Following, &surroundings, budget, Arc::default(), |_, _| {})?;
            (plan.outputs.iter().map(|it| vec![text(&it.name), text(&it.value.of)]).collect(), topology.describe())
        } else {
            let statement = self.finite_planner(definer, select)?.statement(select)?;
            (
                statement.query.columns.iter().map(|it| vec![text(&it.name), text(&it.of)]).collect(),
                statement.describe(),
            )
        };
        list(out, &["COLUMN", "TYPE"], columns);
        out.done(operators.trim_end());
        Ok(())
    }

    pub(super) fn select(&self, definer: Definer<'_>, select: &Select, out: &mut dyn ResultSink) -> Checked<()> {
        let by_key = |key: &SelectedKey| self.key_read(key, definer.catalog);
        let records = ClusterRecords::new(&self.topics);
        let skips = self.settings.is(&TOLERANCE, "all");
        if select.emit.is_none() {
            let run = FiniteRun {
                records: &records.with_warnings().with_keys(&by_key),
                surroundings: self.surroundings(),
                budget: self.budget(),
                skips,
            };
            return run.select(&self.finite_planner(definer, select)?, select, out);
        }
        let plan = definer.with_gaps(self.following_plan(definer, select)?, select);
        plan.gaps.warnings().for_each(|warning| out.warn(&warning));
        let mut topics = Vec::new();
        for source in &plan.sources {
            let (description, offsets) = records.start_of(&source.relation.topic)?;
            topics.push(SelectedTopic { description, offsets });
        }
        let mut query = BareQuery::start(plan.clone(), select, &self.surroundings(), skips, self.budget())?;
        query.begin(out);
        match self.read_stored(&plan, &records, &mut query, out) {
            Ok(()) => self.follow(&topics, &mut query, out)?,
            Err(EarlyEnd::Failed(error)) => return Err(error),
            Err(EarlyEnd::Enough | EarlyEnd::Cancelled | EarlyEnd::Row(_) | EarlyEnd::Widened(_)) => {}
        }
        query.report_losses(out);
        Ok(())
    }

    fn read_stored(
        &self,
        plan: &QueryPlan,
        records: &ClusterRecords<'_>,
        query: &mut BareQuery,
        out: &mut dyn ResultSink,
    ) -> Result<(), EarlyEnd> {
        let skips_streams = self.settings.is(&OFFSET_RESET, "latest");
        for sources in plan.reading_order() {
            let wanted = sources
                .iter()
                .map(|source| &source.relation)
                .filter(|it| !skips_streams || it.kind == RelationKind::Table);
            let topics: Vec<&str> = wanted.map(|relation| relation.topic.as_str()).collect();
            records.read(&topics, &RecordBounds::default(), query.times.clone().as_deref(), &mut |event| {
                let flow = match event {
                    ReadEvent::Record(record) => query.process(record, out)?,
                    ReadEvent::Fetching(_) | ReadEvent::Warning(_) => query.pause(false, out)?,
                };
                if flow.is_break() { Err(EarlyEnd::Cancelled) } else { Ok(()) }
            })?;
        }
        Ok(())
    }

    /// Processes new records, also those of new partitions, until the sink has enough.
    fn follow(&self, topics: &[SelectedTopic], query: &mut BareQuery, out: &mut dyn ResultSink) -> Checked<()> {
        let mut tail = TailReader::start(&self.topics.client, true).map_err(SqlError::new)?;
        while query.pause(true, out)?.is_continue() {
            self.topics.stop.as_ref().and_then(|stop| stop()).map_or(Ok(()), |why| Err(SqlError::new(why)))?;
            let assigned = tail.0.assignment();
            for SelectedTopic { description: TopicDescription { name, id, .. }, offsets } in topics {
                let now = self.topics.existing(name)?;
                if now.id != *id {
                    return Err(SqlError::new(format!("the topic {name} was deleted and created again")));
                }
                for place in now
                    .partitions
                    .iter()
                    .map(|it| TopicPartition::new(name, it.partition))
                    .filter(|it| !assigned.contains(it))
                {
                    tail.add(&place, Position::at(offsets.get(place.partition).map_or(0, |read| read.end)));
                }
            }
            let gap = RefCell::new(None);
            let batches = tail.round(2, &|sentence| drop(gap.replace(Some(sentence)))).map_err(SqlError::new)?;
            if let Some(sentence) = gap.take().or(tail.0.take_losses().first().map(ToString::to_string)) {
                return Err(SqlError::new(format!("the result would be incomplete: {sentence}")));
            }
            for record in in_order(&batches) {
                if as_fetched(&record, |record| query.process(record, out))?.is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}
