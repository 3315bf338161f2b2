//! The records of a cluster's topics, up to the ends that they had when a statement first looked at them.

use super::by_key::KeyRead;
use super::topics::{ClusterTopics, unreadable};
use crate::bare::{ColumnTimes, as_fetched};
use crate::error::Checked;
use crate::finite::{EarlyEnd, Flow, ReadEvent, RecordBounds, SelectedKey, TopicRecords};
use ottla_client::Record;
use ottla_client::admin::TopicDescription;
use ottla_search::ordered::{Merge, Step};
use ottla_search::{Cursor, Start};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

type KeyReader<'a> = &'a dyn Fn(&SelectedKey) -> Checked<Option<KeyRead>>;

pub(super) struct ClusterRecords<'a> {
    topics: &'a ClusterTopics,
    /// A statement that reads a topic twice sees the same records.
    known: RefCell<BTreeMap<String, (TopicDescription, Cursor)>>,
    /// The warnings that no reader has got yet. None if the reader takes no warnings.
    warnings: Option<RefCell<Vec<String>>>,
    by_key: Option<KeyReader<'a>>,
}

impl<'a> ClusterRecords<'a> {
    pub(super) fn new(topics: &'a ClusterTopics) -> ClusterRecords<'a> {
        ClusterRecords { topics, known: RefCell::default(), warnings: None, by_key: None }
    }

    /// Lets readers know about an open transaction that hides later records, and about types that unread records could change.
    pub(super) fn with_warnings(self) -> ClusterRecords<'a> {
        ClusterRecords { warnings: Some(RefCell::default()), ..self }
    }

    /// Lets a read of one key skip the records of the others.
    pub(super) fn with_keys(self, by_key: KeyReader<'a>) -> ClusterRecords<'a> {
        ClusterRecords { by_key: Some(by_key), ..self }
    }

    /// Returns a topic with the offsets that the statement reads.
    pub(super) fn start_of(&self, topic: &str) -> Checked<(TopicDescription, Cursor)> {
        if let Some(known) = self.known.borrow().get(topic) {
            return Ok(known.clone());
        }
        let description = self.topics.existing(topic)?;
        let spans = self.topics.offsets(&description)?;
        if let Some(warnings) = &self.warnings
            && self.is_held_back(&description, &spans)?
        {
            warnings.borrow_mut().extend(spans.remarks.iter().map(|remark| format!("{topic}: {remark}")));
        }
        Ok(self.known.borrow_mut().entry(topic.to_owned()).or_insert((description, spans.wanted)).clone())
    }

    /// A record's time says nothing about those behind it, so only the start of a range of times confines the offsets.
    fn offsets_within(&self, topic: &str, bounds: &RecordBounds) -> Checked<Cursor> {
        let (description, Cursor(mut all)) = self.start_of(topic)?;
        let since = Some(*bounds.times.start()).filter(|ms| *ms > 0);
        let recent = since.map(|ms| self.topics.offsets_from(&description, Start::Time(ms))).transpose()?;
        all.retain(|(partition, _)| bounds.partitions.contains(&i64::from(*partition)));
        for (partition, offsets) in &mut all {
            let first_recent =
                recent.as_ref().and_then(|recent| recent.wanted.get(*partition)).map_or(0, |it| it.start);
            let start = first_recent.max(*bounds.offsets.start()).clamp(offsets.start, offsets.end);
            *offsets = start..bounds.offsets.end().saturating_add(1).clamp(start, offsets.end);
        }
        Ok(Cursor(all))
    }

    /// A stored query nearly always has an open transaction. Only one that is still open a moment later is worth a warning.
    fn is_held_back(&self, topic: &TopicDescription, spans: &ottla_search::Spans) -> Checked<bool> {
        const LOOKS_MAX: usize = 10;
        for _ in 0..if spans.remarks.is_empty() { 0 } else { LOOKS_MAX } {
            ottla_client::Wait::wait(self.topics.client.host().sleep(std::time::Duration::from_millis(30)));
            let now = self.topics.offsets(topic)?;
            if now.remarks != spans.remarks || now.ends.0 != spans.ends.0 {
                return Ok(false);
            }
        }
        Ok(!spans.remarks.is_empty())
    }
}

impl TopicRecords for ClusterRecords<'_> {
    fn read(
        &self,
        topics: &[&str],
        bounds: &RecordBounds,
        times: Option<&ColumnTimes>,
        take: &mut dyn FnMut(ReadEvent<'_>) -> Flow,
    ) -> Flow {
        let cursors = topics.iter().map(|topic| self.offsets_within(topic, bounds)).collect::<Checked<Vec<_>>>()?;
        self.warnings.iter().flat_map(RefCell::take).try_for_each(|warning| take(ReadEvent::Warning(warning)))?;
        let total: i64 =
            cursors.iter().flat_map(|cursor| &cursor.0).map(|(_, offsets)| offsets.end - offsets.start).sum();
        let offsets: Vec<(&str, &Cursor)> = topics.iter().copied().zip(&cursors).collect();
        let by_key = bounds.key.as_ref().zip(self.by_key).map(|(key, read)| read(key)).transpose()?.flatten();
        let mut take_step = |step: Step<'_>| {
            let flow = match &step {
                Step::Record(record) => as_fetched(record, |record| take(ReadEvent::Record(record))),
                Step::Fetching { offsets_left } => {
                    take(ReadEvent::Fetching(1.0 - *offsets_left as f64 / total.max(1) as f64))
                }
                Step::Gap(_) | Step::Shortened { .. } => unreadable(&step).map_or(Ok(()), |error| Err(error.into())),
            };
            flow.map_or_else(ControlFlow::Break, ControlFlow::Continue)
        };
        // A deletion comes at once, and the query defers it.
        let time_of = |record: &Record<'_>| {
            times.map_or(record.timestamp, |times| as_fetched(record, |it| times.time(it)).unwrap_or(i64::MIN))
        };
        let ended = match by_key {
            Some(read) => read.run(&self.topics.client, &mut take_step),
            None => Merge::new(&self.topics.client, &offsets, true).ordered_by(&time_of).run(&mut take_step),
        };
        let flow = ended.map_err(crate::error::SqlError::from)?.break_value().map_or(Ok(()), Err);
        let is_cut_short = matches!(flow, Err(EarlyEnd::Enough | EarlyEnd::Cancelled));
        if self.warnings.is_some() && (is_cut_short || flow.is_ok() && *bounds != RecordBounds::default()) {
            let mut warnings = topics.iter().filter_map(|topic| self.topics.warning_of_part(topic));
            warnings.try_for_each(|warning| take(ReadEvent::Warning(warning)))?;
        }
        flow
    }
}
