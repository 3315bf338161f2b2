//! Reads the records from which an undeclared topic gets its columns.

use super::topics::ClusterTopics;
use crate::bare::TopicSurvey;
use crate::budget::QueryBudget;
use crate::catalog::{Relation, check_relation};
use crate::define::{TopicCatalog, TopicShape};
use crate::error::{Checked, SqlError, suggestion};
use crate::formats::{SchemaHeaders, Widening};
use crate::plan::Purpose;
use crate::stored::{QueryChains, TableHistories, unknown_gaps};
use crate::syntax::tree::Identifier;
use crate::syntax::{may_divide_integers, unqualified_names};
use crate::types::SqlType;
use ottla_client::admin::TopicDescription;
use ottla_client::data::Part;
use ottla_client::{Record, Wait};
use ottla_search::Cursor;
use ottla_search::display::Mask;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// The records from each end of a topic by which its columns are inferred, and the most bytes of those from one end.
const SAMPLES_PER_END: i64 = 500;
const SAMPLE_BYTES_PER_END: usize = 4 << 20;

/// The most bytes of a topic that are searched for a name which no sample has.
const SEARCHED_BYTES_MAX: usize = 256 << 20;

/// The most records of a topic that is read once more to learn whether a division is one of integers.
const CHECKED_RECORDS_MAX: i64 = 100_000;

/// What the present statement has learned about its undeclared topics.
#[derive(Default)]
pub(super) struct StatementSamples {
    /// The fields that this text names are worth a search for their types.
    text: String,
    /// Whether the statement has a name that no sample has.
    lacks_name: bool,
    /// The topics that have no value from which columns could be inferred.
    empty: Vec<String>,
    /// The topics that have more records than were read for their columns.
    partial: Vec<String>,
    /// Those of them whose integers the statement may divide.
    pub(super) divided: Vec<String>,
}

impl StatementSamples {
    pub(super) fn of(statement: &str) -> StatementSamples {
        StatementSamples { text: statement.to_owned(), ..StatementSamples::default() }
    }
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
    /// Runs a statement once more if it has a name that no sample has, after a search of its topics.
    pub(super) fn with_rare_fields(&self, mut run: impl FnMut() -> Checked<()>) -> Checked<()> {
        let mut outcome = run();
        if outcome.as_ref().is_err_and(SqlError::is_unknown_name) && !self.samples.borrow().partial.is_empty() {
            let text = self.samples.take().text;
            self.samples.replace(StatementSamples { text, lacks_name: true, ..StatementSamples::default() });
            outcome = run();
        }
        let StatementSamples { empty, partial, .. } = self.samples.take();
        let remark = match (empty.first(), partial.first()) {
            (Some(topic), _) => {
                format!(
                    "the topic {topic} has no schema and no value to show its columns; declare them with CREATE STREAM"
                )
            }
            (None, Some(topic)) => format!(
                "only the samples and the first {} MiB of {topic} were searched for it; for a later field, write ROWVAL->>'name'",
                SEARCHED_BYTES_MAX >> 20
            ),
            (None, None) => return outcome,
        };
        outcome.map_err(|error| error.with_remark_on_name(&remark))
    }

    /// Returns the survey of both ends of a topic, and whether those have all its records.
    fn sample(&self, topic: &str, Cursor(all): &Cursor) -> Checked<(TopicSurvey, bool)> {
        let count = (SAMPLES_PER_END / all.len().max(1) as i64).max(10);
        let newest = all.iter().map(|(partition, it)| (*partition, it.start.max(it.end - count)..it.end)).collect();
        let oldest = all.iter().map(|(partition, it)| (*partition, it.start..(it.end - count).max(it.start))).collect();
        let mut survey = TopicSurvey::default();
        let mut is_complete = true;
        for offsets in [newest, oldest] {
            let mut bytes = 0;
            let mut records_left = count as usize * all.len();
            self.scan(topic, &Cursor(offsets), &mut |record| {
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
        Ok((survey, is_complete))
    }

    /// Returns the names of the fields that the schema or the samples of a topic's values have.
    pub(super) fn field_names(&self, topic: &str) -> Checked<BTreeSet<String>> {
        let (survey, _) = self.sample(topic, &self.offsets(&self.existing(topic)?)?.wanted)?;
        let described = survey.has_values().then(|| survey.described_values(topic, &*self.schemas)).transpose()?;
        let layout = described.flatten().unwrap_or_else(|| survey.inferred_values(&Mask::default()));
        Ok(layout.columns.into_iter().map(|(name, _)| name).collect())
    }

    /// Adds further records to the samples where they leave open what the statement means: it has an unknown name, it names
    /// a field that is null in all samples, or it divides a field that has no fraction in them.
    fn survey(&self, topic: &TopicDescription, purpose: Purpose) -> Checked<TopicSurvey> {
        let offsets = self.offsets(topic)?.wanted;
        let (mut survey, is_complete) = self.sample(&topic.name, &offsets)?;
        let mut notes = self.samples.borrow_mut();
        notes.empty.extend((!survey.has_values()).then(|| topic.name.clone()));
        if is_complete || purpose == Purpose::Stored {
            return Ok(survey);
        }
        let capitals = notes.text.to_uppercase();
        let is_named = |name: &str| capitals.contains(&name.to_uppercase());
        let lacks_value = |survey: &TopicSurvey| survey.has_field(&is_named, |of| *of == SqlType::Null);
        let divides = may_divide_integers(&notes.text) && survey.has_field(&is_named, |of| *of == SqlType::BigInt);
        let is_short = offsets.0.iter().map(|(_, own)| own.end - own.start).sum::<i64>() <= CHECKED_RECORDS_MAX;
        let mut bytes_left = if notes.lacks_name || divides && is_short { SEARCHED_BYTES_MAX } else { 0 };
        let mut is_searching = lacks_value(&survey);
        let mut is_partial = bytes_left == 0 && !is_searching;
        if !is_partial {
            let budget = QueryBudget::new(usize::MAX, self.stop.clone());
            self.scan(&topic.name, &offsets, &mut |record| {
                if add(&mut survey, record, Widening::Fields) {
                    is_searching = is_searching && lacks_value(&survey);
                }
                bytes_left = bytes_left.saturating_sub(bytes_of(record).max(1));
                is_partial = bytes_left == 0 && !is_searching || budget.admit(bytes_of(record)).is_err();
                if is_partial { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
            budget.admit(0)?;
        }
        notes.partial.extend(is_partial.then(|| topic.name.clone()));
        notes.divided.extend((is_partial && divides).then(|| topic.name.clone()));
        Ok(survey)
    }
}

impl TopicCatalog for ClusterTopics {
    fn shape(&self, topic: &str) -> Checked<Option<TopicShape>> {
        Ok(self.describe(topic)?.map(|topic| TopicShape {
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            // A partition that moves has more replicas for a while.
            replicas: topic.partitions.iter().filter_map(|partition| partition.replicas.len().try_into().ok()).min(),
        }))
    }

    fn has_records(&self, topic: &str) -> Checked<bool> {
        self.describe(topic)?.map_or(Ok(false), |topic| Ok(!self.offsets(&topic)?.wanted.is_empty()))
    }

    fn gapped_histories(&self, topic: &str, chains: &QueryChains<'_>) -> TableHistories {
        let origins = chains.origins(topic.to_owned(), &self.schemas);
        origins.map_or_else(|_| unknown_gaps(&self.client), |origins| origins.present_gaps(&self.client).wait())
    }

    fn undeclared(&self, name: &Identifier, purpose: Purpose) -> Checked<Option<Relation>> {
        let Some(topic) = self.named(name)? else {
            let hint = suggestion(&name.typed, self.names()?.iter().map(String::as_str));
            let unknown = name.span.error(format!("there is no stream, table or topic {name}{hint}"));
            return if hint.ends_with('?') { Err(unknown) } else { Ok(None) };
        };
        let survey = self.survey(&topic, purpose)?;
        let value = match survey.described_values(&topic.name, &*self.schemas)? {
            Some(layout) => {
                self.samples.borrow_mut().empty.retain(|empty| *empty != topic.name);
                layout
            }
            None if purpose == Purpose::Bare => {
                survey.inferred_values(&self.masks.as_ref().map(|masks| masks(&topic.name)).unwrap_or_default())
            }
            None => {
                return Err(name.span.error(format!(
                    "the topic {name} has no schema, so its columns are unknown; declare them with CREATE STREAM name (column type, …) WITH (KAFKA_TOPIC='{}', VALUE_FORMAT='JSON')", topic.name
                )));
            }
        };
        let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let mut other_names = Vec::from_iter(unqualified_names(&self.samples.borrow().text));
        other_names.retain(|name| purpose == Purpose::Bare && value.columns.iter().all(|(own, _)| own != name));
        let relation =
            Relation { partitions, other_names, ..survey.relation(&topic.name, value, purpose, &*self.schemas)? };
        check_relation(&relation, name.span).map(|()| Some(relation))
    }
}
