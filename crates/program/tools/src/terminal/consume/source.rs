//! The topic that is read: which offsets are wanted, which records match, and what had to be left out.

use super::arguments::Arguments;
use super::merge::{Fetcher, Merge, Step};
use super::trail::{Advance, NamedLeader, Trail};
use crate::connection::{admin_client, named_brokers};
use crate::failure::{Failure, While};
use crate::output::progress::{Amount, Progress};
use crate::survey::printable;
use crate::terminal::endpoints::registry_settings;
use ottla_client::admin::{TopicDescription, Topics};
use ottla_client::{Client, Record, Topic, Wait};
use ottla_health::words::count;
use ottla_host::real::Runtime;
use ottla_schema::client::{KnownSchemas, RegistryClient, SchemaCache};
use ottla_search::display::Masks;
use ottla_search::export::Inspection;
use ottla_search::{Audience, Cursor, Limits, Matcher, Query, Searches, Spans, Start, spans};
use ottla_wire::ErrorCode;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// One step of the search for the newest records.
const PAGE: Limits = Limits { hits: 10_000, time: Duration::from_secs(1) };
const REMARKS_MAX: usize = 100;

/// A topic with the query for it.
pub(super) struct Source<'a> {
    pub(super) arguments: &'a Arguments,
    pub(super) progress: Progress,
    query: Query,
    matcher: Arc<Matcher>,
    fetcher: Fetcher,
    topic: TopicDescription,
    trails: RefCell<BTreeMap<i32, Trail>>,
    remarks: RefCell<BTreeSet<String>>,
    has_gaps: Cell<bool>,
}

/// What a reader of the topic gets.
#[derive(Clone, Copy)]
pub(super) enum Event<'a> {
    Match {
        value: Option<&'a [u8]>,
        inspection: &'a Inspection<'a>,
    },
    /// The next record may take a while.
    Pause,
}

/// Whether the reader wants more.
pub(super) type Outcome = Result<ControlFlow<()>, Failure>;

impl<'a> Source<'a> {
    /// Checks the filter, and connects.
    pub(super) fn open(arguments: &'a Arguments) -> Result<Source<'a>, Failure> {
        let settings = arguments.endpoints.settings()?;
        let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
        let registry =
            registry_settings(&settings).as_ref().map(RegistryClient::new).transpose().map_err(Failure::of)?;
        let schemas = registry.map(|registry| Arc::new(SchemaCache::new(&runtime.host(), registry)));
        let searches = Searches::new(runtime.host(), Masks::default(), schemas);
        let query = arguments.query();
        // A page takes a wrong expression for plain text. In a script, that would look like a topic without matches.
        searches.matcher(&Query { audience: Audience::Programs, ..query.clone() }).map_err(Failure::of)?;
        let client = admin_client(named_brokers(&settings).unwrap_or_default(), &settings)?;
        let describe = |amount: Amount| {
            format!("{} of {} offsets read", count(amount.done.cast_signed()), count(amount.total.cast_signed()))
        };
        Ok(Source {
            arguments,
            progress: Progress::beside_output(describe),
            matcher: searches.matcher(&query).map_err(Failure::of)?,
            topic: describe_topic(&client, &query.topic)?,
            fetcher: Fetcher { client, searches, runtime, is_committed: query.is_committed },
            query,
            trails: RefCell::default(),
            remarks: RefCell::default(),
            has_gaps: Cell::new(false),
        })
    }

    pub(super) fn partition_count(&self) -> i32 {
        i32::try_from(self.topic.partitions.len()).unwrap_or(i32::MAX)
    }

    /// Returns whether the options leave out some records.
    pub(super) fn is_narrowed(&self) -> bool {
        let Source { query, arguments, .. } = self;
        let has_range = query.start != Start::Oldest || arguments.last == Some(0) || !arguments.covers(i64::MAX);
        query.is_narrowed() || query.partition.is_some() || has_range
    }

    /// Returns the wanted offsets among those that the topic has now.
    pub(super) fn first_offsets(&mut self) -> Result<Cursor, Failure> {
        self.query.hints().into_iter().for_each(|hint| self.remark(hint));
        let Spans { wanted, ends, .. } = self.spans(&self.query)?;
        self.has_gaps.set(wanted.0.len() < self.partitions()?.len());
        if self.has_gaps.get() && self.arguments.follow {
            return Err(Failure::new(
                "--follow needs a start in each partition; try again, or name one with --partition",
            ));
        }
        let wanted = match self.arguments.last {
            Some(count) => self.newest(wanted, count)?,
            None => wanted,
        };
        let read: BTreeSet<i32> = wanted.0.iter().filter(|(_, range)| !range.is_empty()).map(|(it, _)| *it).collect();
        for (partition, log) in ends.0 {
            let epoch = self.leader(partition).epoch;
            let trail = if read.contains(&partition) { Trail::at(log.end) } else { Trail::unread(log.end, epoch) };
            self.trails.get_mut().insert(partition, trail);
        }
        Ok(wanted)
    }

    /// Returns the offsets that were written since the last call, also those of new partitions.
    pub(super) fn new_offsets(&mut self) -> Result<Cursor, Failure> {
        let name = &self.arguments.topic;
        let topic = describe_topic(&self.fetcher.client, name)?;
        if std::mem::replace(&mut self.topic, topic).id != self.topic.id {
            return Err(Failure::new(format!("the topic {name} was deleted and created again")));
        }
        let logs = self.spans(&Query { start: Start::Oldest, since: Some(Cursor::default()), ..self.query.clone() })?;
        let first = if let Start::Offset(offset) = self.query.start { offset } else { 0 };
        let mut wanted = Cursor::default();
        for (partition, log) in logs.wanted.0 {
            let Advance { offsets, remark } =
                self.trails.borrow_mut().entry(partition).or_default().advance(&log, &self.leader(partition));
            remark.into_iter().for_each(|remark| self.remark(format!("Partition {partition} {remark}")));
            wanted.0.push((partition, offsets.start.max(first).min(offsets.end)..offsets.end));
        }
        Ok(wanted)
    }

    fn leader(&self, partition: i32) -> NamedLeader<'_> {
        let partitions = &self.topic.partitions;
        let at = partitions.binary_search_by_key(&partition, |one| one.partition);
        let epoch = at.map_or(-1, |at| partitions[at].leader_epoch.0);
        NamedLeader { client: &self.fetcher.client, topic: &self.query.topic, partition, epoch }
    }

    fn continues_trail(&self, record: &Record<'_>) -> bool {
        let leader = self.leader(record.partition);
        self.trails.borrow_mut().entry(record.partition).or_default().admits(
            record.offset,
            record.leader_epoch,
            &leader,
        )
    }

    fn partitions(&self) -> Result<Vec<i32>, Failure> {
        self.query.partitions(self.partition_count()).map_err(Failure::of)
    }

    fn spans(&self, query: &Query) -> Result<Spans, Failure> {
        let found = spans(&self.fetcher.client, query, &self.topic, self.partitions()?).wait().map_err(Failure::of)?;
        let outlook = if query.since.is_some() { " Those records follow when a leader responds." } else { "" };
        found.remarks.iter().for_each(|remark| self.remark(format!("{remark}{outlook}")));
        Ok(found)
    }

    /// Searches backwards, and returns the ends of the partitions that hold the newest `count` matches.
    fn newest(&self, all: Cursor, mut count: usize) -> Result<Cursor, Failure> {
        let Fetcher { client, searches, runtime, .. } = &self.fetcher;
        let mut starts = BTreeMap::new();
        let mut rest = all.clone();
        while count > 0 && !rest.is_empty() {
            let query = Query { start: Start::Newest, rest: Some(rest), ..self.query.clone() };
            let limits = Limits { hits: count.min(PAGE.hits), ..PAGE };
            let found = runtime.block_on(searches.find(client, &query, limits)).map_err(Failure::of)?;
            let new: Vec<_> = found.remarks.into_iter().filter(|it| !self.remarks.borrow().contains(it)).collect();
            new.into_iter().for_each(|remark| self.gap(remark));
            for hit in found.hits.iter().filter(|hit| self.arguments.covers(hit.timestamp)) {
                starts.insert(hit.partition, hit.offset);
                count -= 1;
            }
            rest = found.rest;
            self.show_progress(&all, rest.count());
        }
        let ends =
            all.0.into_iter().filter_map(|(partition, range)| Some((partition, *starts.get(&partition)?..range.end)));
        Ok(Cursor(ends.collect()))
    }

    /// Like [`Source::read`], but the records do not count as printed.
    pub(super) fn preview(&self, wanted: &Cursor, reader: &mut dyn FnMut(Event<'_>) -> Outcome) -> Outcome {
        let trails = self.trails.borrow().clone();
        let outcome = self.read(wanted, reader);
        self.trails.replace(trails);
        outcome
    }

    /// Hands the matches among some offsets to `reader`.
    pub(super) fn read(&self, wanted: &Cursor, reader: &mut dyn FnMut(Event<'_>) -> Outcome) -> Outcome {
        let known = || self.fetcher.searches.schemas().map(SchemaCache::known);
        let mut schemas = known();
        Merge::new(&self.fetcher, &self.query.topic, wanted).run(&mut |step| match step {
            Step::Record(record) if self.arguments.follow && !self.continues_trail(record) => {
                Ok(ControlFlow::Continue(()))
            }
            Step::Record(record) => self.inspect(record, &mut schemas, reader),
            Step::Fetching { offsets_left } => {
                schemas = known();
                self.show_progress(wanted, offsets_left);
                reader(Event::Pause)
            }
            Step::Shortened { partition, offset } => {
                if self.arguments.follow {
                    self.trails.borrow_mut().entry(partition).or_default().take_back(offset);
                } else {
                    self.gap(format!("Partition {partition} was truncated before offset {offset} was read."));
                }
                Ok(ControlFlow::Continue(()))
            }
            Step::Gap(sentence) => {
                self.gap(sentence);
                Ok(ControlFlow::Continue(()))
            }
        })
    }

    fn inspect(
        &self,
        record: &Record<'_>,
        schemas: &mut Option<Arc<KnownSchemas>>,
        reader: &mut dyn FnMut(Event<'_>) -> Outcome,
    ) -> Outcome {
        if !self.arguments.covers(record.timestamp) {
            return Ok(ControlFlow::Continue(()));
        }
        if let Some(cache) = self.fetcher.searches.schemas() {
            let missing = Inspection::new(&self.matcher, schemas.as_deref(), *record).missing_schemas();
            if !missing.is_empty() {
                *schemas = self.fetcher.runtime.block_on(cache.learn(&missing)).or(schemas.take());
            }
        }
        let mut inspection = Inspection::new(&self.matcher, schemas.as_deref(), *record);
        match inspection.is_taken() {
            Ok(true) => return reader(Event::Match { value: record.value, inspection: &inspection }),
            Ok(false) => {}
            Err(sentence) => self.gap(sentence),
        }
        Ok(ControlFlow::Continue(()))
    }

    fn show_progress(&self, all: &Cursor, offsets_left: i64) {
        let total = all.count().unsigned_abs();
        let done = total.saturating_sub(offsets_left.unsigned_abs());
        if done > 0 && !self.arguments.follow {
            self.progress.show(Amount { done, total });
        }
    }

    /// Prints a sentence to standard error, once.
    pub(super) fn remark(&self, sentence: String) {
        let mut remarks = self.remarks.borrow_mut();
        if remarks.len() < REMARKS_MAX && !remarks.contains(&sentence) {
            self.progress.line(printable(&sentence));
            remarks.insert(sentence);
            if remarks.len() == REMARKS_MAX {
                self.progress.line("Further warnings are not shown.");
            }
        }
    }

    /// Reports something that the output lacks.
    pub(super) fn gap(&self, sentence: String) {
        self.has_gaps.set(true);
        self.remark(sentence);
    }

    /// Fails if records were left out.
    pub(super) fn finish(self) -> Result<(), Failure> {
        if self.has_gaps.get() { Err(Failure::new("The output is incomplete, for the reasons above.")) } else { Ok(()) }
    }
}

fn describe_topic(client: &Client, name: &str) -> Result<TopicDescription, Failure> {
    match client.admin().describe(Topic::named(name)).wait() {
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
            let others = client.admin().list(Topics::all()).wait()?.into_iter().map(|topic| topic.name);
            let similar =
                others.filter(|other| other.to_lowercase().contains(&name.to_lowercase())).min_by_key(String::len);
            let advice =
                similar.map_or("ottla topics --list names all".to_owned(), |other| format!("a similar one is {other}"));
            Err(Failure::new(format!("the topic {name} does not exist; {advice}")))
        }
        described => described.map_err(Failure::of),
    }
}
