//! A bare `SELECT` with `EMIT CHANGES`. It reads the stored records of its topics, and then follows them.

use super::dispatch::SqlSession;
use super::records::ClusterRecords;
use crate::bare::{
    BareQuery, CheckedSchemas, FetchedRecord, RecordDoubts, ResultSink, ResumedResult, as_fetched, changed_rows,
};
use crate::budget::QueryBudget;
use crate::catalog::Relation;
use crate::error::{Checked, SqlError};
use crate::expression::{BindingRules, NameUses};
use crate::finite::{EarlyEnd, Flow, ReadEvent, RecordBounds, TopicRecords};
use crate::plan::{QueryPlan, plan_by};
use crate::settings::{OFFSET_RESET, TOLERANCE};
use crate::syntax::tree::{RelationKind, Select};
use crate::types::NamedTypes;
use ottla_client::admin::TopicDescription;
use ottla_client::{Position, TopicPartition};
use ottla_search::Cursor;
use ottla_search::ordered::{TailReader, in_order};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;

const NEW_ROUNDING: &str = "A record has widened the type of a field, so the rows below may be rounded unlike those above. \
                            To choose the type, cast the field to BIGINT, DECIMAL or DOUBLE.";

struct FollowingQuery<'a> {
    session: &'a SqlSession,
    select: &'a Select,
    types: &'a NamedTypes,
    budget: Arc<QueryBudget>,
    query: BareQuery,
    /// One for each source of the plan.
    topics: Vec<FollowedTopic>,
    doubts: RecordDoubts,
    out: ResumedResult<'a>,
}

struct FollowedTopic {
    description: TopicDescription,
    /// The offsets that it had at the start.
    stored: Cursor,
    checked: CheckedSchemas,
    /// The offsets of each partition that the query has processed, and the number of their records.
    processed: BTreeMap<i32, Range<i64>>,
    records: u64,
}

impl SqlSession {
    pub(super) fn following_plan(
        &self,
        select: &Select,
        sources: Vec<Relation>,
        types: &NamedTypes,
        uses: &RefCell<NameUses>,
    ) -> Checked<QueryPlan> {
        uses.take();
        let rules = BindingRules { is_transient: true, uses: Some(uses), ..BindingRules::default() };
        plan_by(select, sources, types, rules, &self.settings)
    }

    pub(super) fn follow(
        &self,
        select: &Select,
        (plan, uses): (QueryPlan, NameUses),
        types: &NamedTypes,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        plan.gaps.warnings().for_each(|warning| out.warn(&warning));
        let records = ClusterRecords::new(&self.topics);
        let mut topics = Vec::new();
        for source in &plan.sources {
            let (description, stored) = records.start_of(&source.relation.topic)?;
            let checked = CheckedSchemas::default();
            topics.push(FollowedTopic { description, stored, checked, processed: BTreeMap::new(), records: 0 });
        }
        let budget = self.budget();
        let mut following = FollowingQuery {
            session: self,
            select,
            types,
            query: self.start_following(plan, select, &budget)?,
            budget,
            topics,
            doubts: RecordDoubts::of(uses),
            out: ResumedResult::new(out),
        };
        following.query.begin(&mut following.out);
        if let Err(EarlyEnd::Failed(error)) = following.read_stored(&records).and_then(|()| following.read_new()) {
            return Err(error);
        }
        following.query.report_losses(&mut following.out);
        Ok(())
    }

    fn start_following(&self, plan: QueryPlan, select: &Select, budget: &Arc<QueryBudget>) -> Checked<BareQuery> {
        BareQuery::start(plan, select, &self.surroundings(), self.settings.is(&TOLERANCE, "all"), budget.clone())
    }
}

fn unless_ended(flow: Checked<ControlFlow<()>>) -> Flow {
    if flow?.is_break() { Err(EarlyEnd::Cancelled) } else { Ok(()) }
}

impl FollowingQuery<'_> {
    fn read_stored(&mut self, records: &ClusterRecords<'_>) -> Flow {
        let skips_streams = self.session.settings.is(&OFFSET_RESET, "latest");
        let is_wanted = |source: &Relation| !skips_streams || source.kind == RelationKind::Table;
        let flow = self.read(records, &RecordBounds::default(), &is_wanted, &mut Self::process);
        let sources = self.query.plan.sources.iter().map(|source| &source.relation);
        for source in sources.filter(|source| matches!(flow, Err(EarlyEnd::Cancelled)) || !is_wanted(source)) {
            self.session.topics.warning_of_part(&source.topic).iter().for_each(|warning| self.out.warn(warning));
        }
        flow
    }

    fn read(
        &mut self,
        records: &ClusterRecords<'_>,
        bounds: &RecordBounds,
        is_wanted: &dyn Fn(&Relation) -> bool,
        take: &mut dyn FnMut(&mut Self, FetchedRecord<'_>) -> Flow,
    ) -> Flow {
        let (plan, times) = (self.query.plan.clone(), self.query.times.clone());
        for sources in plan.reading_order() {
            let wanted = sources.iter().map(|source| &source.relation).filter(|relation| is_wanted(relation));
            let topics: Vec<&str> = wanted.map(|relation| relation.topic.as_str()).collect();
            records.read(&topics, bounds, times.as_deref(), &mut |event| match event {
                ReadEvent::Record(record) => take(self, record),
                ReadEvent::Fetching(_) | ReadEvent::Warning(_) => unless_ended(self.query.pause(false, &mut self.out)),
            })?;
        }
        Ok(())
    }

    /// Processes new records, also those of new partitions, until the sink has enough.
    fn read_new(&mut self) -> Flow {
        let cluster = &self.session.topics;
        let mut tail = TailReader::start(&cluster.client, true).map_err(SqlError::new)?;
        loop {
            unless_ended(self.query.pause(true, &mut self.out))?;
            self.budget.check_stop()?;
            let assigned = tail.0.assignment();
            for FollowedTopic { description: TopicDescription { name, id, .. }, stored, .. } in &self.topics {
                let now = cluster.existing(name)?;
                if now.id != *id {
                    return Err(SqlError::new(format!("the topic {name} was deleted and created again")).into());
                }
                let places = now.partitions.iter().map(|it| TopicPartition::new(name, it.partition));
                for place in places.filter(|it| !assigned.contains(it)) {
                    tail.add(&place, Position::at(stored.get(place.partition).map_or(0, |read| read.end)));
                }
            }
            let gap = RefCell::new(None);
            let batches = tail.round(2, &|sentence| drop(gap.replace(Some(sentence)))).map_err(SqlError::new)?;
            if let Some(sentence) = gap.take().or(tail.0.take_losses().first().map(ToString::to_string)) {
                return Err(SqlError::new(format!("the result would be incomplete: {sentence}")).into());
            }
            for record in in_order(&batches) {
                as_fetched(&record, |record| self.process(record))?;
            }
        }
    }

    fn position_of(&self, record: FetchedRecord<'_>) -> usize {
        let position = self.topics.iter().position(|topic| topic.description.name == record.topic);
        position.expect("the query reads only the topics of its sources")
    }

    fn process(&mut self, record: FetchedRecord<'_>) -> Flow {
        let at = self.position_of(record);
        let schemas = &*self.session.topics.schemas;
        self.doubts.check_key(&self.query.plan.sources[at], record);
        while !self.query.is_usual(at, record)
            && let Some(wider) =
                self.doubts.check_value(&self.query.plan.sources[at], record, &mut self.topics[at].checked, schemas)?
        {
            self.begin_anew(at, wider)?;
        }
        self.doubts.report(&mut self.out);
        let topic = &mut self.topics[at];
        topic.processed.entry(record.partition).or_insert(record.offset..0).end = record.offset + 1;
        topic.records += 1;
        unless_ended(self.query.process(record, &mut self.out))
    }

    /// Goes on with wider columns for the source at a position.
    fn begin_anew(&mut self, at: usize, wider: Relation) -> Flow {
        unless_ended(self.query.pause(false, &mut self.out))?;
        let mut sources = Vec::from_iter(self.query.plan.sources.iter().map(|source| source.relation.clone()));
        sources[at] = wider;
        let uses = RefCell::default();
        let plan = self.session.following_plan(self.select, sources, self.types, &uses)?;
        let plan = QueryPlan { gaps: self.query.plan.gaps.clone(), ..plan };
        let before = std::mem::replace(&mut self.doubts.uses, uses.take());
        let changes_rounding = before.decimal_uses != self.doubts.uses.decimal_uses;
        let changes_rows =
            before.integer_uses != self.doubts.uses.integer_uses || changes_rounding && !self.out.has_rows();
        if changes_rows && self.out.has_rows() {
            return Err(changed_rows().into());
        } else if changes_rounding && !changes_rows {
            self.out.warn(NEW_ROUNDING);
        }
        let needs_records = changes_rows || plan.grouping.is_some() || !plan.joins.is_empty();
        if !needs_records {
            self.query.report_losses(&mut self.out);
        }
        let rows_left = self.query.rows_left;
        self.query = self.session.start_following(plan, self.select, &self.budget)?;
        self.query.rows_left = rows_left;
        self.query.begin(&mut self.out);
        if needs_records {
            self.query.is_silent = !changes_rows;
            self.repeat()?;
            self.query.is_silent = false;
        }
        Ok(())
    }

    /// Processes the records so far once more.
    fn repeat(&mut self) -> Flow {
        let all = || self.topics.iter().flat_map(|topic| topic.processed.values());
        let Some((first, end)) = all().map(|it| it.start).min().zip(all().map(|it| it.end).max()) else {
            return Ok(());
        };
        let bounds = RecordBounds { offsets: first..=end - 1, ..RecordBounds::default() };
        let mut repeated = 0;
        let session = self.session;
        self.read(&ClusterRecords::new(&session.topics), &bounds, &|_| true, &mut |own, record| {
            let offsets = own.topics[own.position_of(record)].processed.get(&record.partition);
            if !offsets.is_some_and(|offsets| offsets.contains(&record.offset)) {
                return Ok(());
            }
            repeated += 1;
            unless_ended(own.query.process(record, &mut own.out))
        })?;
        if repeated != self.topics.iter().map(|topic| topic.records).sum::<u64>() {
            return Err(SqlError::new(
                "a record needs wider columns than the samples, and the earlier records of this result are deleted; run the query again",
            )
            .into());
        }
        unless_ended(self.query.pause(false, &mut self.out))
    }
}
