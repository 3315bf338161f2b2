//! The place of a stored query among the others: which queries write its sources, and whether a stream joins its result.

use super::ended::EndedQueries;
use super::query::{StoredQuery, VERSION_WITH_PROGRESS, VERSION_WITH_TIMELY_JOINS, group_of};
use crate::error::Checked;
use crate::formats::SchemaStore;
use crate::plan::HistoryGaps;
use crate::settings::{DEAD_LETTERS, HISTORY, JOIN_GRACE, TIME_HEADER};
use crate::syntax::tree::RelationKind;
use crate::topology::{TaskAdditions, history_store};
use ottla_streams::{Lineage, MemoryApplication, TopicWriter};
use std::collections::BTreeSet;
use std::sync::Arc;

/// All stored queries of a cluster.
pub(crate) struct QueryChains<'a> {
    pub(crate) queries: Vec<&'a StoredQuery>,
    pub(crate) ended: &'a EndedQueries,
}

impl StoredQuery {
    /// Whether this query follows the time of a writer's rows. It takes the present rows of a table as they are.
    fn reads(&self, writer: &StoredQuery) -> bool {
        let mut sources = self.sources.iter().zip(self.select.sources());
        sources.any(|(source, name)| source.topic == writer.target.topic && !name.is_present)
    }

    fn own_delay_ms(&self) -> Checked<i64> {
        Ok(self.plan().map_err(|why| self.unplanned(&why))?.delay_ms(usize::MAX))
    }

    pub(super) fn joined_tables(&self) -> Vec<String> {
        self.plan().map(|plan| plan.joined_tables()).unwrap_or_default()
    }
}

/// Returns queries as the library knows the applications that it waits for.
pub(super) fn as_writers(queries: &[&StoredQuery], schemas: &Arc<dyn SchemaStore>) -> Checked<Vec<TopicWriter>> {
    let writer = |query: &&StoredQuery| {
        Ok(TopicWriter {
            application: group_of(&query.name),
            title: format!("the query {}", query.name),
            topology: query.topology_as_writer(schemas)?,
        })
    };
    queries.iter().map(writer).collect()
}

impl<'a> QueryChains<'a> {
    /// Returns `first`, and all queries that `follows` leads to from there.
    fn reached(
        &self,
        first: &'a StoredQuery,
        follows: impl Fn(&StoredQuery, &StoredQuery) -> bool,
    ) -> Vec<&'a StoredQuery> {
        let (mut names, mut reached) = (BTreeSet::from([first.name.as_str()]), vec![first]);
        let mut at = 0;
        while let Some(from) = reached.get(at).copied() {
            reached.extend(self.queries.iter().copied().filter(|next| follows(from, next) && names.insert(&next.name)));
            at += 1;
        }
        reached
    }

    /// Returns the queries whose rows can reach a query.
    pub(super) fn writers(&self, query: &'a StoredQuery) -> Vec<&'a StoredQuery> {
        self.reached(query, |reader, writer| reader.reads(writer)).split_off(1)
    }

    /// Returns how long after their time the rows of a stream can reach a query. The sum over all writers also covers cycles.
    pub(crate) fn input_delay_ms(&self, query: &'a StoredQuery) -> Checked<i64> {
        let streams =
            self.reached(query, |reader, writer| reader.reads(writer) && writer.target.kind == RelationKind::Stream);
        let (mut total_ms, mut ended_ms, mut least_ms) = (0, 0, 0);
        for (at, reader) in streams.into_iter().enumerate() {
            let own_ms = if at == 0 { 0 } else { reader.own_delay_ms()? };
            total_ms = own_ms.saturating_add(total_ms);
            ended_ms = reader.sources.iter().map(|source| self.ended.delay_ms(&source.topic)).fold(ended_ms, i64::max);
            least_ms = own_ms.saturating_add(reader.input_delay_ms).max(least_ms);
        }
        Ok(total_ms.saturating_add(ended_ms).max(least_ms))
    }

    /// Returns how long after their time a query can write the rows of its stream.
    pub(crate) fn result_delay_ms(&self, query: &'a StoredQuery) -> Checked<i64> {
        if query.target.kind == RelationKind::Table {
            return Ok(0);
        }
        Ok(self.input_delay_ms(query)?.saturating_add(query.own_delay_ms()?))
    }

    /// Whether some rows of a topic may be written long after their time.
    pub(crate) fn delays(&self, topic: &str) -> bool {
        let mut writers = self.queries.iter().filter(|it| it.target.topic == topic);
        self.ended.delay_ms(topic) > 0 || writers.any(|it| !matches!(self.result_delay_ms(it), Ok(0)))
    }

    /// Returns the queries whose rows reach the tables that a query joins with `AS OF NOW`. It leaves out those that its own rows
    /// reach, because both would wait for each other.
    pub(super) fn present_writers(&self, query: &'a StoredQuery) -> Vec<&'a StoredQuery> {
        let follows = |reader: &StoredQuery, writer: &StoredQuery| {
            let mut sources = reader.sources.iter().zip(reader.select.sources());
            sources.any(|(it, name)| it.topic == writer.target.topic && (name.is_present || reader.name != query.name))
        };
        let readers = self.reached(query, |writer, it| it.sources.iter().any(|it| it.topic == writer.target.topic));
        let mut writers = self.reached(query, follows);
        writers.retain(|writer| readers.iter().all(|reader| reader.name != writer.name));
        writers
    }

    /// Whether a query has to write every change of its table, in the order of time. A stream that joins the table, or a table that
    /// is made of it, would otherwise meet only the rows of some commits. These are exactly the queries that a join waits for.
    pub(super) fn needs_history(&self, query: &'a StoredQuery) -> bool {
        let asked = |later: &StoredQuery| {
            let is_set = later.target.kind == RelationKind::Table && later.settings.is(&HISTORY, "true");
            later.joined_tables().into_iter().chain(is_set.then(|| later.target.topic.clone()))
        };
        let mut topics = self.reached(query, |writer, reader| reader.reads(writer)).into_iter().flat_map(asked);
        let is_own = query.target.kind == RelationKind::Table && query.settings.is(&HISTORY, "true");
        is_own || topics.any(|topic| self.tables_before(&topic).iter().any(|writer| writer.name == query.name))
    }

    /// Returns the queries of the tables that the stream of a new query joins, and of the tables before those.
    pub(super) fn joined_by(&self, query: &StoredQuery) -> Vec<&'a StoredQuery> {
        query.joined_tables().iter().flat_map(|topic| self.tables_before(topic)).collect()
    }

    /// Returns the queries that write a topic, and those of the tables before them.
    pub(super) fn tables_before(&self, topic: &str) -> Vec<&'a StoredQuery> {
        let joined = self.queries.iter().filter(|writer| writer.target.topic == topic);
        let before = |reader: &StoredQuery, writer: &StoredQuery| {
            reader.reads(writer) && writer.target.kind == RelationKind::Table
        };
        joined.flat_map(|table| self.reached(table, before)).collect()
    }

    /// Returns what the rules of time add to the plan of a query.
    pub(super) fn additions(&self, query: &'a StoredQuery) -> Checked<TaskAdditions> {
        Ok(TaskAdditions {
            input_delay_ms: Some(self.input_delay_ms(query)?),
            join_grace_ms: query.settings.number(&JOIN_GRACE),
            table_lead_ms: query.table_lead_ms(),
            derived_topics: Vec::from_iter(
                self.queries
                    .iter()
                    .filter(|it| it.target.kind == RelationKind::Table)
                    .map(|it| it.target.topic.clone()),
            ),
            ..TaskAdditions::default()
        })
    }

    /// Returns the topics from which a worker of an earlier build may read the rows of a query, during an upgrade or after a
    /// rollback. A result that once had no header at all gets only text, because its other readers may need that.
    pub(super) fn binary_stamps(&self, query: &StoredQuery, schemas: &Arc<dyn SchemaStore>) -> Checked<Vec<String>> {
        let is_earlier = |query: &StoredQuery| query.version < VERSION_WITH_PROGRESS;
        if !is_earlier(query) || query.settings.is(&TIME_HEADER, "text") {
            return Ok(Vec::new());
        }
        let mut topics = query.topology(schemas.clone())?.inputs(&group_of(&query.name));
        let is_read = self.queries.iter().any(|reader| is_earlier(reader) && reader.reads(query));
        topics.extend((is_read && query.version == VERSION_WITH_TIMELY_JOINS).then(|| query.target.topic.clone()));
        Ok(topics)
    }

    /// Returns a query as a test runs it. Its tables write every change, so they have no gaps.
    pub(crate) fn in_memory(
        &self,
        query: &'a StoredQuery,
        schemas: &Arc<dyn SchemaStore>,
    ) -> Checked<MemoryApplication> {
        Ok(MemoryApplication {
            name: group_of(&query.name),
            topology: query.task_topology(schemas.clone(), self.additions(query)?, HistoryGaps::default())?,
            lineage: self.lineage(query, schemas)?,
            table_lead_ms: query.table_lead_ms(),
            on_error: query.on_error(),
            dead_letters: Some(query.settings.text(&DEAD_LETTERS).to_owned()).filter(|topic| !topic.is_empty()),
        })
    }

    pub(super) fn lineage(&self, query: &'a StoredQuery, schemas: &Arc<dyn SchemaStore>) -> Checked<Lineage> {
        let tables = query.sources.iter().filter(|source| source.kind == RelationKind::Table);
        Ok(Lineage {
            writers: as_writers(&self.writers(query), schemas)?,
            tables: tables.map(|table| table.topic.clone()).collect(),
            retimes_results: query.target.time.is_some(),
            added_stores: (1..query.sources.len()).map(history_store).collect(),
        })
    }
}
