//! The topic that is read: which offsets are wanted, which records match, and what had to be left out.

use super::arguments::Arguments;
use crate::connection::{admin_client, named_brokers};
use crate::failure::{Failure, While};
use crate::output::progress::{Amount, Progress};
use crate::survey::printable;
use crate::terminal::endpoints::registry_settings;
use ottla_client::admin::{TopicDescription, Topics};
use ottla_client::{Batch, Client, DataLoss, LossKind, Position, Record, Topic, TopicPartition, Wait};
use ottla_health::words::count;
use ottla_host::real::Runtime;
use ottla_schema::client::{RegistryClient, SchemaCache, TopicSchemas};
use ottla_search::display::Masks;
use ottla_search::export::Inspection;
use ottla_search::ordered::{Merge, Step, TailReader, in_order};
use ottla_search::{Audience, Cursor, Limits, Matcher, Query, Searches, Spans, Start, spans};
use ottla_wire::ErrorCode;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// One step of the search for the newest records.
const PAGE: Limits = Limits { hits: 10_000, time: Duration::from_secs(1) };
/// Steps without a hit grow up to this time. The progress is shown only between two steps.
const STEP_TIME_MAX: Duration = Duration::from_secs(8);
const REMARKS_MAX: usize = 100;

/// What fetches records and their schemas.
pub(super) struct Fetcher {
    client: Client,
    searches: Searches,
    runtime: Runtime,
}

/// A topic with the query for it.
pub(super) struct Source<'a> {
    pub(super) arguments: &'a Arguments,
    pub(super) progress: Progress,
    query: Query,
    matcher: Arc<Matcher>,
    fetcher: &'a Fetcher,
    topic: TopicDescription,
    /// How far the stored records are read, which is where `tail` begins.
    positions: RefCell<BTreeMap<i32, Position>>,
    tail: Option<TailReader>,
    remarks: RefCell<BTreeSet<String>>,
    has_gaps: Cell<bool>,
}

/// The records to read next.
pub(super) enum Portion {
    /// Offsets that the topic had when the command began.
    Stored(Cursor),
    New(Vec<Batch>),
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

/// Checks the filter, and connects.
pub(super) fn connect(arguments: &Arguments, query: &Query) -> Result<Fetcher, Failure> {
    let settings = arguments.endpoints.settings()?;
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    let registry = registry_settings(&settings).as_ref().map(RegistryClient::new).transpose().map_err(Failure::of)?;
    let schemas = registry.map(|registry| Arc::new(SchemaCache::new(&runtime.host(), registry)));
    let searches = Searches::new(runtime.host(), Masks::default(), schemas);
    // A page takes a wrong expression for plain text. In a script, that would look like a topic without matches.
    searches.matcher(&Query { audience: Audience::Programs, ..query.clone() }).map_err(Failure::of)?;
    let client = admin_client(named_brokers(&settings).unwrap_or_default(), &settings)?;
    Ok(Fetcher { client, searches, runtime })
}

impl<'a> Source<'a> {
    /// Describes the topic of a query.
    pub(super) fn open(arguments: &'a Arguments, fetcher: &'a Fetcher, query: Query) -> Result<Source<'a>, Failure> {
        let describe = |amount: Amount| {
            format!("{} of {} offsets read", count(amount.done.cast_signed()), count(amount.total.cast_signed()))
        };
        let topic = describe_topic(&fetcher.client, &query.topic)?;
        let query = Query { topic: topic.name.clone(), ..query };
        Ok(Source {
            arguments,
            progress: Progress::beside_output(describe),
            matcher: fetcher.searches.matcher(&query).map_err(Failure::of)?,
            topic,
            fetcher,
            query,
            positions: RefCell::default(),
            tail: None,
            remarks: RefCell::default(),
            has_gaps: Cell::new(false),
        })
    }

    pub(super) fn name(&self) -> &str {
        &self.query.topic
    }

    pub(super) fn partition_count(&self) -> i32 {
        i32::try_from(self.topic.partitions.len()).unwrap_or(i32::MAX)
    }

    /// Returns whether the options leave out some records.
    pub(super) fn is_narrowed(&self) -> bool {
        let Source { query, arguments, .. } = self;
        let has_range = query.start != Start::Oldest || arguments.last == Some(0);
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
        for (partition, log) in ends.0 {
            let end = Position { offset: log.end, leader_epoch: self.leader_epoch(partition) };
            let unread = wanted.0.iter().find(|(it, range)| *it == partition && !range.is_empty());
            self.positions.get_mut().insert(partition, unread.map_or(end, |(_, range)| Position::at(range.start)));
        }
        Ok(wanted)
    }

    /// Returns records that were written since the last call, also those of new partitions.
    pub(super) fn new_records(&mut self) -> Result<Vec<Batch>, Failure> {
        let name = &self.query.topic;
        let start = || TailReader::start(&self.fetcher.client, self.query.is_committed);
        let mut tail = self.tail.take().map_or_else(start, Ok).map_err(Failure::of)?;
        let assigned = tail.0.assignment();
        for place in self.partitions()?.into_iter().map(|partition| TopicPartition::new(name, partition)) {
            if !assigned.contains(&place) {
                tail.add(&place, self.positions.get_mut().remove(&place.partition).unwrap_or(Position::at(0)));
            }
        }
        let batches = tail.round(self.arguments.topics.len(), &|sentence| self.gap(sentence)).map_err(Failure::of)?;
        let topic = describe_topic(&self.fetcher.client, name)?;
        if std::mem::replace(&mut self.topic, topic).id != self.topic.id {
            return Err(Failure::new(format!("the topic {name} was deleted and created again")));
        }
        for DataLoss { place, kind, consumed_to, reset_to, .. } in tail.0.take_losses() {
            if kind == LossKind::Skipped {
                self.gap(format!(
                    "Offsets {consumed_to} to {} of {place} were deleted before they were read.",
                    reset_to - 1
                ));
            } else {
                self.remark(format!(
                    "Partition {} was truncated from offset {consumed_to} to {reset_to}.",
                    place.partition
                ));
            }
        }
        for offline in self.topic.partitions.iter().filter(|partition| partition.leader.is_none()) {
            self.remark(format!("Partition {} has no leader. Its records follow when it has one.", offline.partition));
        }
        self.tail = Some(tail);
        Ok(batches)
    }

    fn leader_epoch(&self, partition: i32) -> Option<i32> {
        let at = self.topic.partitions.binary_search_by_key(&partition, |one| one.partition).ok()?;
        Some(self.topic.partitions[at].leader_epoch.0).filter(|epoch| *epoch >= 0)
    }

    /// Notes a stored record. Returns false for one of a later leader, which `tail` reads after a check of the position.
    fn pass(&self, record: &Record<'_>) -> bool {
        let leader_epoch = Some(record.leader_epoch).filter(|epoch| *epoch >= 0);
        let is_later = self.leader_epoch(record.partition).is_some_and(|epoch| leader_epoch > Some(epoch));
        if !is_later {
            self.positions.borrow_mut().insert(record.partition, Position { offset: record.offset + 1, leader_epoch });
        }
        !is_later
    }

    fn partitions(&self) -> Result<Vec<i32>, Failure> {
        self.query.partitions(self.partition_count()).map_err(Failure::of)
    }

    fn spans(&self, query: &Query) -> Result<Spans, Failure> {
        let found = spans(&self.fetcher.client, query, &self.topic, self.partitions()?).wait().map_err(Failure::of)?;
        found.remarks.iter().for_each(|remark| self.remark(remark.clone()));
        Ok(found)
    }

    /// Searches backwards, and returns the ends of the partitions that hold the newest `count` matches.
    fn newest(&self, all: Cursor, mut count: usize) -> Result<Cursor, Failure> {
        let Fetcher { client, searches, runtime } = self.fetcher;
        let mut starts = BTreeMap::new();
        let mut rest = all.clone();
        let mut time = PAGE.time;
        while count > 0 && !rest.is_empty() {
            let query =
                Query { start: Start::Newest, keeps_order: true, rest: Some(rest.clone()), ..self.query.clone() };
            let limits = Limits { hits: count.min(PAGE.hits), time };
            let found = runtime.block_on(searches.find(client, &query, limits)).map_err(Failure::of)?;
            let new: Vec<_> = found.remarks.into_iter().filter(|it| !self.remarks.borrow().contains(it)).collect();
            new.into_iter().for_each(|remark| self.gap(remark));
            for hit in &found.hits {
                starts.insert(hit.partition, hit.offset);
                count -= 1;
            }
            time = next_step_time(time, found.rest != rest, found.hits.len());
            rest = found.rest;
            self.show_progress(&all, rest.count());
        }
        let ends =
            all.0.into_iter().filter_map(|(partition, range)| Some((partition, *starts.get(&partition)?..range.end)));
        Ok(Cursor(ends.collect()))
    }

    /// Like [`Source::read`], but the records do not count as printed.
    pub(super) fn preview(&self, wanted: &Portion, reader: &mut dyn FnMut(Event<'_>) -> Outcome) -> Outcome {
        let positions = self.positions.borrow().clone();
        let outcome = self.read(wanted, reader);
        self.positions.replace(positions);
        outcome
    }

    /// Hands the matches among some records to `reader`.
    pub(super) fn read(&self, wanted: &Portion, reader: &mut dyn FnMut(Event<'_>) -> Outcome) -> Outcome {
        let batches = match wanted {
            Portion::Stored(offsets) => return self.read_stored(offsets, reader),
            Portion::New(batches) => batches,
        };
        let mut schemas = self.fetcher.searches.schemas().map(|cache| cache.known_in(&self.query.topic));
        let first = if let Start::Offset(offset) = self.query.start { offset } else { 0 };
        for record in in_order(batches).filter(|record| record.offset >= first) {
            if self.inspect(&record, &mut schemas, reader)?.is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn read_stored(&self, wanted: &Cursor, reader: &mut dyn FnMut(Event<'_>) -> Outcome) -> Outcome {
        let known = || self.fetcher.searches.schemas().map(|cache| cache.known_in(&self.query.topic));
        let mut schemas = known();
        let mut take = |step: Step<'_>| match step {
            Step::Record(record) if self.arguments.follow && !self.pass(record) => Ok(ControlFlow::Continue(())),
            Step::Record(record) => self.inspect(record, &mut schemas, reader),
            Step::Fetching { offsets_left } => {
                schemas = known();
                self.show_progress(wanted, offsets_left);
                reader(Event::Pause)
            }
            Step::Shortened { partition, offset } => {
                if !self.arguments.follow {
                    self.gap(format!("Partition {partition} was truncated before offset {offset} was read."));
                }
                Ok(ControlFlow::Continue(()))
            }
            Step::Gap(sentence) => {
                self.gap(sentence);
                Ok(ControlFlow::Continue(()))
            }
        };
        let merge = Merge::new(&self.fetcher.client, &[(&self.query.topic, wanted)], self.query.is_committed);
        let ended = merge.run(&mut |step| match take(step) {
            Ok(ControlFlow::Continue(())) => ControlFlow::Continue(()),
            outcome => ControlFlow::Break(outcome),
        });
        ended.map_err(Failure::of)?.break_value().unwrap_or(Ok(ControlFlow::Continue(())))
    }

    fn inspect(
        &self,
        record: &Record<'_>,
        schemas: &mut Option<Arc<TopicSchemas>>,
        reader: &mut dyn FnMut(Event<'_>) -> Outcome,
    ) -> Outcome {
        // The matcher would leave this record out too, but only after its schemas were fetched.
        if !self.query.covers(record.timestamp) {
            return Ok(ControlFlow::Continue(()));
        }
        if let Some(cache) = self.fetcher.searches.schemas() {
            let missing = Inspection::new(&self.matcher, schemas.as_deref(), *record).missing_schemas();
            if !missing.is_empty() {
                *schemas =
                    self.fetcher.runtime.block_on(cache.learn_in(&self.query.topic, &missing)).or(schemas.take());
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
            let topic = if self.arguments.topics.len() > 1 { format!("{}: ", self.name()) } else { String::new() };
            self.progress.line(printable(&(topic + &sentence)));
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

/// Returns the time for the next step of the search for the newest records.
/// Each step first reads all partitions, which can use up a short one. So the time doubles after a step without a hit.
/// After a step without any progress, it doubles beyond its limit too, because the search would otherwise never end.
fn next_step_time(time: Duration, has_advanced: bool, hits: usize) -> Duration {
    if !has_advanced || (hits == 0 && time < STEP_TIME_MAX) { time * 2 } else { time }
}

/// The name may have another case if only one topic fits, because SQL writes the names of its topics in capitals.
fn describe_topic(client: &Client, name: &str) -> Result<TopicDescription, Failure> {
    match client.admin().describe(Topic::named(name)).wait() {
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
            let others = Vec::from_iter(client.admin().list(Topics::all()).wait()?.into_iter().map(|topic| topic.name));
            if let [only] = Vec::from_iter(others.iter().filter(|other| other.eq_ignore_ascii_case(name)))[..] {
                return client.admin().describe(Topic::named(only)).wait().map_err(Failure::of);
            }
            let similar = others
                .into_iter()
                .filter(|other| other.to_lowercase().contains(&name.to_lowercase()))
                .min_by_key(String::len);
            let advice =
                similar.map_or("ottla topics --list names all".to_owned(), |other| format!("a similar one is {other}"));
            Err(Failure::new(format!("the topic {name} does not exist; {advice}")))
        }
        described => described.map_err(Failure::of),
    }
}

#[cfg(test)]
mod tests {
    use super::{PAGE, next_step_time};

    #[test]
    fn steps_grow_to_a_limit_without_hits_and_beyond_it_without_progress() {
        let seconds = |has_advanced, hits| {
            let times = std::iter::successors(Some(PAGE.time), |time| Some(next_step_time(*time, has_advanced, hits)));
            Vec::from_iter(times.take(6).map(|time| time.as_secs()))
        };
        assert_eq!(seconds(true, 1), [1; 6]);
        assert_eq!(seconds(true, 0), [1, 2, 4, 8, 8, 8]);
        assert_eq!(seconds(false, 0), [1, 2, 4, 8, 16, 32]);
    }
}
