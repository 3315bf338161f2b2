//! Reads the records from which an undeclared topic gets its columns.

use super::topics::ClusterTopics;
use crate::bare::TopicSurvey;
use crate::budget::QueryBudget;
use crate::catalog::{Relation, check_relation};
use crate::define::{TopicCatalog, TopicShape};
use crate::error::{Checked, ErrorClass, SqlError, UnknownName, suggestion};
use crate::expression::NameUses;
use crate::formats::{PartLayout, SchemaHeaders, Widening};
use crate::plan::Purpose;
use crate::stored::{QueryChains, SourceOrigin, TableHistories, unknown_gaps};
use crate::syntax::tree::Identifier;
use ottla_client::admin::{ClusterId, Configs, TopicDescription};
use ottla_client::data::Part;
use ottla_client::{Record, Wait};
use ottla_search::Cursor;
use ottla_search::display::Mask;
use ottla_wire::ErrorCode;
use std::cell::RefCell;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// The records from each end of a topic by which its columns are inferred, and the most bytes of those from one end.
const SAMPLES_PER_END: i64 = 500;
const SAMPLE_BYTES_PER_END: usize = 4 << 20;

/// The most bytes of a topic that are searched for a name which no sample has, and for one that seems misspelt.
const SEARCHED_BYTES_MAX: usize = 256 << 20;
const MISSPELT_BYTES_MAX: usize = 8 << 20;

/// The most records of a topic that is read once more to learn whether a field has only integers.
const CHECKED_RECORDS_MAX: i64 = 100_000;

/// What the present statement has learned about its undeclared topics.
#[derive(Default)]
pub(super) struct StatementSamples {
    topics: BTreeMap<String, SampledTopic>,
    /// The topics that have no value from which columns could be inferred.
    empty: Vec<String>,
    /// The topics whose integers could give another result as a `DOUBLE`, and that have more records than were read for their columns.
    unchecked: Vec<String>,
}

struct SampledTopic {
    survey: TopicSurvey,
    offsets: Cursor,
    /// The values as the statement was last planned with them.
    values: Option<PartLayout>,
    /// The survey has the samples, and so many first bytes of the topic. With `usize::MAX`, it has all records.
    searched_bytes: usize,
    is_hidden_table: bool,
}

fn add(survey: &mut TopicSurvey, record: &Record<'_>, allowed: Widening) -> bool {
    let headers = |part| SchemaHeaders::of(record.headers.iter().map(|header| (header.key, header.value)), part);
    survey.add(
        record.key.map(|it| (it, headers(Part::Key))),
        record.value.map(|it| (it, headers(Part::Value))),
        allowed,
    )
}

fn bytes_of(record: &Record<'_>) -> usize {
    record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len)
}

impl ClusterTopics {
    /// Plans a statement again as long as a search of its topics may have changed their columns.
    pub(super) fn with_searches<T>(&self, uses: &RefCell<NameUses>, plan: impl Fn() -> Checked<T>) -> Checked<T> {
        loop {
            let outcome = plan();
            if !self.search(&uses.borrow(), outcome.as_ref().err().and_then(|error| error.unknown_name))? {
                return outcome.map_err(|error| self.with_remark(error));
            }
            uses.take();
        }
    }

    pub(super) fn with_remark(&self, error: SqlError) -> SqlError {
        let StatementSamples { empty, topics, .. } = &*self.samples.borrow();
        match (empty.first(), topics.iter().find(|(_, topic)| topic.searched_bytes < usize::MAX)) {
            (Some(topic), _) => error.with_remark_on_name(&format!(
                "the topic {topic} has no schema and no value to show its columns; declare them with CREATE STREAM"
            )),
            (None, Some((name, topic))) => error.with_remark_on_name(&format!(
                "only the samples and the first {} MiB of {name} were searched for it; for a later field, write ROWVAL->>'name'",
                topic.searched_bytes >> 20
            )),
            (None, None) => error,
        }
    }

    /// Adds further records to the samples where they leave open what the statement means: it has an unknown name, it names
    /// a field that is null in all samples, or its result depends on a field having no fraction. Returns whether it has read any.
    pub(super) fn search(&self, uses: &NameUses, unknown: Option<UnknownName>) -> Checked<bool> {
        let StatementSamples { topics, unchecked, .. } = &mut *self.samples.borrow_mut();
        let is_named = |name: &str| uses.found.contains(name);
        let lacks_value = |survey: &TopicSurvey| survey.lacks_value(&is_named);
        let mut has_read = false;
        unchecked.clear();
        for (name, topic) in topics.iter_mut().filter(|(_, topic)| topic.searched_bytes < usize::MAX) {
            let needs_integers = topic.values.as_ref().is_some_and(|values| uses.needs_exact_numbers(&values.columns));
            let bytes = match unknown {
                Some(UnknownName::Other) => SEARCHED_BYTES_MAX,
                Some(UnknownName::Misspelt) => MISSPELT_BYTES_MAX,
                None if needs_integers && topic.offsets.count() <= CHECKED_RECORDS_MAX => SEARCHED_BYTES_MAX,
                None => 0,
            };
            if bytes > topic.searched_bytes || lacks_value(&topic.survey) {
                self.search_topic(name, topic, bytes, &lacks_value)?;
                has_read = true;
            } else if let Some(values) = topic.values.as_ref().filter(|_| needs_integers)
                && !topic.survey.is_typed_by_subject(name, &values.encoding, &*self.schemas)?
            {
                unchecked.push(name.clone());
            }
        }
        Ok(has_read)
    }

    /// Returns the warning for a read of a part of a topic, once. Only all records show that a field has no fractions.
    pub(super) fn warning_of_part(&self, topic: &str) -> Option<String> {
        let unchecked = &mut self.samples.borrow_mut().unchecked;
        unchecked.swap_remove(unchecked.iter().position(|it| it == topic)?);
        Some(format!(
            "The query has read only a part of {topic}, and another record could make a field a DOUBLE. That would change the results of n / 2, n * 0.7 and n::text. To choose the type, cast the field to BIGINT, DECIMAL or DOUBLE."
        ))
    }

    /// Reads at least so many first bytes of a topic, and goes on as long as the survey lacks something.
    fn search_topic(
        &self,
        name: &str,
        SampledTopic { survey, offsets, searched_bytes, .. }: &mut SampledTopic,
        bytes_min: usize,
        lacks: &dyn Fn(&TopicSurvey) -> bool,
    ) -> Checked<()> {
        let budget = QueryBudget::new(usize::MAX, self.stop.clone());
        let mut is_lacking = lacks(survey);
        let mut bytes = 0;
        let mut is_partial = false;
        self.scan(name, offsets, &mut |record| {
            if add(survey, record, Widening::Fields) {
                is_lacking = lacks(survey);
            }
            bytes += bytes_of(record).max(1);
            is_partial = bytes >= bytes_min && !is_lacking || budget.admit(bytes_of(record)).is_err();
            if is_partial { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        *searched_bytes = if is_partial { bytes.max(*searched_bytes) } else { usize::MAX };
        budget.admit(0)
    }

    /// Returns the survey of both ends of a topic.
    fn sample(&self, topic: &TopicDescription) -> Checked<SampledTopic> {
        let Cursor(all) = self.offsets(topic)?.wanted;
        let count = (SAMPLES_PER_END / all.len().max(1) as i64).max(10);
        let newest = all.iter().map(|(partition, it)| (*partition, it.start.max(it.end - count)..it.end)).collect();
        let oldest = all.iter().map(|(partition, it)| (*partition, it.start..(it.end - count).max(it.start))).collect();
        let mut survey = TopicSurvey::default();
        let mut is_complete = true;
        for offsets in [newest, oldest] {
            let mut bytes = 0;
            let mut records_left = count as usize * all.len();
            self.scan(&topic.name, &Cursor(offsets), &mut |record| {
                if bytes >= SAMPLE_BYTES_PER_END || records_left == 0 {
                    is_complete = false;
                    return ControlFlow::Break(());
                }
                bytes += bytes_of(record);
                records_left -= 1;
                add(&mut survey, record, Widening::Any);
                ControlFlow::Continue(())
            })?;
        }
        let offsets = Cursor(all);
        let is_hidden_table = self.is_catalog_hidden.get() && self.has_table_changes(&topic.name, &offsets)?;
        let searched_bytes = if is_complete { usize::MAX } else { 0 };
        Ok(SampledTopic { survey, offsets, values: None, searched_bytes, is_hidden_table })
    }

    /// Returns the names of the fields that the schema or the samples of a topic's values have.
    pub(super) fn field_names(&self, topic: &str) -> Checked<BTreeSet<String>> {
        let survey = self.sample(&self.existing(topic)?)?.survey;
        let described = survey.has_values().then(|| survey.described_values(topic, &*self.schemas)).transpose()?;
        let layout = described.flatten().unwrap_or_else(|| survey.inferred_values(&Mask::default()));
        Ok(layout.columns.into_iter().map(|(name, _)| name).collect())
    }
}

impl TopicCatalog for ClusterTopics {
    fn shape(&self, topic: &str) -> Checked<Option<TopicShape>> {
        let described =
            self.recent_log(topic).map_or_else(|| self.describe(topic), |log| Ok(Some(log.topic.clone())))?;
        Ok(described.map(|topic| TopicShape {
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            // A partition that moves has more replicas for a while.
            replicas: topic.partitions.iter().filter_map(|partition| partition.replicas.len().try_into().ok()).min(),
        }))
    }

    fn has_records(&self, topic: &str) -> Checked<bool> {
        self.describe(topic)?.map_or(Ok(false), |topic| Ok(!self.offsets(&topic)?.wanted.is_empty()))
    }

    /// A topic whose settings the login may not see may be compacted.
    fn origin(&self, topic: &str) -> Checked<SourceOrigin> {
        let description = self.existing(topic)?;
        let admin = self.client.admin();
        let policy = match admin.describe(Configs::topic(topic)).wait() {
            Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => None,
            settings => settings?.into_iter().find(|it| it.name == "cleanup.policy").and_then(|it| it.value),
        };
        let starts = self.offsets(&description)?.wanted.0.into_iter().map(|(partition, log)| (partition, log.start));
        Ok(SourceOrigin {
            cluster_id: admin.describe(ClusterId).wait()?,
            topic_id: description.id.to_string(),
            starts: starts.filter(|(_, start)| *start > 0).collect(),
            is_compacted: policy.is_none_or(|policy| policy.contains("compact")),
        })
    }

    fn now_ms(&self) -> i64 {
        self.client.host().clock.wall().0
    }

    fn gapped_histories(&self, topic: &str, chains: &QueryChains<'_>) -> TableHistories {
        let origins = chains.origins(topic.to_owned(), &self.schemas);
        origins.map_or_else(|_| unknown_gaps(&self.client), |origins| origins.present_gaps(&self.client).wait())
    }

    fn is_hidden_table(&self, topic: &str) -> bool {
        self.samples.borrow().topics.get(topic).is_some_and(|it| it.is_hidden_table)
    }

    fn null_fields(&self, topic: &str) -> Vec<Vec<String>> {
        self.samples.borrow().topics.get(topic).map(|it| it.survey.null_fields()).unwrap_or_default()
    }

    fn topic_named(&self, name: &Identifier) -> Checked<Option<String>> {
        Ok(self.named(name)?.map(|topic| topic.name))
    }

    fn undeclared(&self, name: &Identifier, purpose: Purpose) -> Checked<Option<Relation>> {
        let Some(topic) = self.named(name)? else {
            let hint = suggestion(&name.typed, self.names()?.iter().map(String::as_str));
            let unknown = name
                .span
                .error(format!("there is no stream, table or topic {name}{hint}"))
                .of_class(ErrorClass::UnknownRelation);
            return if hint.ends_with('?') { Err(unknown) } else { Ok(None) };
        };
        let StatementSamples { topics, empty, .. } = &mut *self.samples.borrow_mut();
        let SampledTopic { survey, values, offsets, .. } = match topics.entry(topic.name.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(self.sample(&topic)?),
        };
        let of_empty = |error| match survey.has_values() {
            true => error,
            false => SqlError::new(format!("the topic {} has no value to show its columns, and {error}", topic.name)),
        };
        let value = match survey.described_values(&topic.name, &*self.schemas).map_err(of_empty)? {
            Some(layout) => layout,
            None if purpose == Purpose::Bare => {
                empty.extend((!survey.has_values()).then(|| topic.name.clone()));
                survey.inferred_values(&self.masks.as_ref().map(|masks| masks(&topic.name)).unwrap_or_default())
            }
            None => {
                return Err(name.span.error(format!(
                    "the topic {name} has no schema, so its columns are unknown; declare them with CREATE STREAM name (column type, …) WITH (KAFKA_TOPIC='{}', VALUE_FORMAT='JSON')", topic.name
                )));
            }
        };
        *values = Some(value.clone());
        let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let mut relation = Relation { partitions, ..survey.relation(&topic.name, value, purpose, &*self.schemas)? };
        if purpose == Purpose::Bare && relation.changed_fields().is_some() {
            relation.captured = self.captured_table(&relation, offsets)?.map(Box::new);
        }
        check_relation(&relation, name.span).map(|()| Some(relation))
    }
}
