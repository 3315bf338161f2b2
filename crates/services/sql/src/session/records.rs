//! The records of a cluster's topics, up to the ends that they had when a statement first looked at them.

use super::topics::{ClusterTopics, unreadable};
use super::view_rows::ViewPartition;
use super::workers::ConnectApi;
use crate::bare::{ColumnTimes, FetchedRecord, as_fetched};
use crate::budget::QueryBudget;
use crate::define::{SqlCatalog, TopicCatalog, VIEW_COMPACTION_LAG_MS};
use crate::error::{Checked, SqlError};
use crate::finite::{EarlyEnd, Flow, ReadEvent, RecordBounds, TopicRecords};
use ottla_client::Record;
use ottla_client::admin::TopicDescription;
use ottla_search::ordered::{Merge, Step};
use ottla_search::{Cursor, Start};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

/// A view is read in ranges, and each fetch may reach beyond its range.
const VIEW_FETCH_BYTES: usize = 512 << 10;

/// What a reader needs to skip the replaced records of tables and views.
#[derive(Clone, Copy)]
pub(super) struct TableAccess<'a> {
    pub(super) catalog: &'a SqlCatalog,
    pub(super) connect: &'a (dyn ConnectApi + 'static),
    pub(super) budget: &'a QueryBudget,
}

pub(super) struct ClusterRecords<'a> {
    pub(super) topics: &'a ClusterTopics,
    /// A statement that reads a topic twice sees the same records.
    known: RefCell<BTreeMap<String, (TopicDescription, Cursor)>>,
    /// The warnings that no reader has got yet. None if the reader takes no warnings.
    warnings: Option<RefCell<Vec<String>>>,
    tables: Option<TableAccess<'a>>,
    began_ms: i64,
}

impl<'a> ClusterRecords<'a> {
    pub(super) fn new(topics: &'a ClusterTopics) -> ClusterRecords<'a> {
        ClusterRecords { topics, known: RefCell::default(), warnings: None, tables: None, began_ms: topics.now_ms() }
    }

    /// Lets readers know about an open transaction that hides later records, and about types that unread records could change.
    pub(super) fn with_warnings(self) -> ClusterRecords<'a> {
        ClusterRecords { warnings: Some(RefCell::default()), ..self }
    }

    pub(super) fn with_tables(self, tables: TableAccess<'a>) -> ClusterRecords<'a> {
        ClusterRecords { tables: Some(tables), ..self }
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

    /// Like [`ClusterRecords::start_of`], for the topic of a view. Its offsets are those of one commit.
    pub(super) fn start_of_view(&self, topic: &str) -> Checked<(TopicDescription, Cursor)> {
        if !self.known.borrow().contains_key(topic)
            && let Some(log) = self.topics.readable_log(topic)?
        {
            match self.topics.commit_offsets(&log) {
                Some(offsets) => _ = self.known.borrow_mut().insert(topic.to_owned(), (log.topic.clone(), offsets)),
                None if log.topic.partitions.len() > 1 => self.warnings.iter().for_each(|warnings| {
                    warnings.borrow_mut().push(format!(
                        "A commit has not reached all partitions of {topic}, so their rows may be of different commits."
                    ));
                }),
                None => {}
            }
        }
        self.start_of(topic)
    }

    fn pass_warnings(&self, take: &mut dyn FnMut(ReadEvent<'_>) -> Flow) -> Flow {
        self.warnings.iter().flat_map(RefCell::take).try_for_each(|warning| take(ReadEvent::Warning(warning)))
    }

    fn read_range(&self, topic: &str, range: (i32, Range<i64>), take: &mut dyn FnMut(FetchedRecord<'_>)) -> Flow {
        let merge = Merge::new(&self.topics.client, &[(topic, &Cursor(vec![range]))], true);
        let ended = merge.fetching_at_most(VIEW_FETCH_BYTES).run(&mut |step| {
            if let Step::Record(record) = &step {
                as_fetched(record, &mut *take);
            }
            unreadable(&step).map_or(ControlFlow::Continue(()), ControlFlow::Break)
        });
        ended.map_err(SqlError::from)?.break_value().map_or(Ok(()), |error| Err(error.into()))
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
        let by_key = bounds.key.as_ref().zip(self.tables).map(|(keys, tables)| self.key_read(keys, tables));
        let by_key = by_key.transpose()?.flatten();
        let cursors = topics.iter().map(|topic| self.offsets_within(topic, bounds)).collect::<Checked<Vec<_>>>()?;
        self.pass_warnings(take)?;
        let total: i64 =
            cursors.iter().flat_map(|cursor| &cursor.0).map(|(_, offsets)| offsets.end - offsets.start).sum();
        let offsets: Vec<(&str, &Cursor)> = topics.iter().copied().zip(&cursors).collect();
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
        let flow = ended.map_err(SqlError::from)?.break_value().map_or(Ok(()), Err);
        let is_cut_short = matches!(flow, Err(EarlyEnd::Enough | EarlyEnd::Cancelled));
        if self.warnings.is_some() && (is_cut_short || flow.is_ok() && *bounds != RecordBounds::default()) {
            let mut warnings = topics.iter().filter_map(|topic| self.topics.warning_of_part(topic));
            warnings.try_for_each(|warning| take(ReadEvent::Warning(warning)))?;
        }
        flow
    }

    fn read_view(&self, topic: &str, take: &mut dyn FnMut(ReadEvent<'_>) -> Flow) -> Flow {
        let unlimited = QueryBudget::new(usize::MAX, None);
        let budget = self.tables.map_or(&unlimited, |tables| tables.budget);
        let (_, Cursor(all)) = self.start_of_view(topic)?;
        self.pass_warnings(take)?;
        for (at, (partition, offsets)) in all.iter().cloned().enumerate() {
            let read =
                |range, take: &mut dyn FnMut(FetchedRecord<'_>)| self.read_range(topic, (partition, range), take);
            ViewPartition { topic, partition, offsets, read: &read, budget }.run(&mut |event| match event {
                ReadEvent::Fetching(share) => take(ReadEvent::Fetching((at as f64 + share) / all.len() as f64)),
                ReadEvent::Record(_) | ReadEvent::Warning(_) => take(event),
            })?;
        }
        let is_slow = self.topics.now_ms() - self.began_ms > i64::from(VIEW_COMPACTION_LAG_MS);
        if is_slow && self.topics.offsets(&self.topics.existing(topic)?)?.wanted.0 != all {
            take(ReadEvent::Warning(format!(
                "The result may lack rows that have changed during this long read, unless min.compaction.lag.ms of {topic} is longer than the read."
            )))?;
        }
        Ok(())
    }
}
