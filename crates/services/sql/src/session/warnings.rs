//! What `CREATE` says about a definition that may not do what its author expects.

use super::dispatch::SqlSession;
use crate::bare::ResultSink;
use crate::catalog::Relation;
use crate::define::{Definition, MissingTopic, SqlCatalog};
use crate::plan::QueryPlan;
use crate::syntax::tree::RelationKind;
use crate::view::ViewClock;

impl SqlSession {
    pub(super) fn warn_of(&self, definition: &Definition, out: &mut dyn ResultSink) {
        warn_of_retention(definition, out);
        warn_of_having(definition, out);
        definition.entry.query.iter().filter_map(|query| query.precision_warning()).for_each(|it| out.warn(&it));
        match (&definition.entry.query, &definition.entry.relation) {
            (Some(query), _) if let Ok(plan) = query.view_plan(ViewClock::default()) => {
                plan.warnings.iter().for_each(|warning| out.warn(warning));
                self.warn_of_capture(&plan.captured_topics, out);
            }
            (Some(query), _)
                if query.target.kind == RelationKind::Table && query.plan().is_ok_and(QueryPlan::reads_clock) =>
            {
                out.warn("The query reads the clock, as in NOW(), only when it processes a row. No row of the table changes or leaves as time passes.");
            }
            (None, Some(declared)) => self.warn_of_change_events(declared, out),
            (Some(_), _) | (None, None) => {}
        }
    }

    fn warn_of_change_events(&self, declared: &Relation, out: &mut dyn ResultSink) {
        // A sample would wait for a partition without a leader, and a declaration needs none.
        let topic = self.topics.describe(&declared.topic).ok().flatten();
        if topic.is_none_or(|topic| topic.partitions.iter().any(|partition| partition.leader.is_none())) {
            return;
        }
        let fields = self.topics.field_names(&declared.topic).unwrap_or_default();
        let has = |name: &str| fields.iter().any(|field| field.eq_ignore_ascii_case(name));
        let missing = declared.value.columns.iter().find(|(name, _)| !has(name) && declared.value.encoding.is_wrapped);
        if let Some((name, of)) = missing.filter(|_| has("op") && has("after")) {
            out.warn(&format!(
                "The topic {} has the change events of a database, so the column {name} is always NULL. Declare the row as after STRUCT<{name} {of}, …>, and select after->{name}.",
                declared.topic
            ));
        }
    }
}

fn warn_of_having(Definition { entry, replaced, .. }: &Definition, out: &mut dyn ResultSink) {
    let old = replaced.as_ref().and_then(|old| old.query.as_ref()).filter(|old| old.view.is_none());
    if old.zip(entry.query.as_ref()).is_some_and(|(old, new)| old.select.having != new.select.having) {
        out.warn("The new HAVING applies to each group at its next change. Until then, the table keeps the group's present row.");
    }
}

pub(super) fn narrow_reader_warnings(definition: &Definition, catalog: &SqlCatalog) -> Vec<String> {
    let Some(result) = definition.entry.query.as_ref().map(|query| &query.target) else { return Vec::new() };
    let readers = catalog.queries().filter(|(_, reader)| reader.reads_narrowed(result));
    Vec::from_iter(readers.map(|(_, reader)| {
        format!(
            "{} reads {} with narrower columns, and fails on a value that they cannot hold. DROP that reader, and create it anew.",
            reader.target.name, result.name
        )
    }))
}

/// Retention counts from the time of a record, which a column may put far into the past.
fn warn_of_retention(Definition { entry, topic, .. }: &Definition, out: &mut dyn ResultSink) {
    let mut relations = entry.query.iter().flat_map(|query| [&query.target].into_iter().chain(&query.sources));
    let expires = |topic: &&MissingTopic| {
        topic.settings.iter().all(|(name, value)| *name != "retention.ms" && value != "compact")
    };
    if let (Some(time), Some(topic)) =
        (relations.find_map(|relation| relation.time.as_ref()), topic.as_ref().filter(expires))
    {
        out.warn(&format!(
            "The records of {} get the time of the column {}, so retention soon deletes those with old times. WITH (RETENTION_MS=-1) keeps them.",
            topic.name, time.name
        ));
    }
}
