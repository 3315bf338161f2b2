//! Sends the records of a group's dead letters back, each once.
//!
//! The consumer group `<group>.redrive` holds how far the letters are done. A chunk of records and its offset are one transaction,
//! whose id is fixed: a new run fences a killed one and aborts its open transaction before it reads that offset.
//!
//! A share group with `read_uncommitted`, the default, also gets aborted records. For it, an aborted record counts as sent. So
//! while a run is under way, the offset's metadata holds a time that precedes its open transaction. The next run looks from that
//! time on for records that name the letters of its first chunk, and leaves those letters out.
//!
//! A record that its topic may refuse has a transaction of its own. Its refusal then aborts no other record, and it is listed.

use super::letter::{self, COUNT, Content, LETTER, Letter, Origin, REMEMBERED, Seen};
use super::originals::{FoundOriginals, Originals, WantedOffsets, find_topics};
use super::outcome::{COUNT_MAX, LeftOut, Obstacle, RedriveError, RedriveProgress, SentBack};
use super::target::{self, RECORD_BYTES_MAX, Rules};
use crate::admin::Admin;
use crate::admin::configs::Configs;
use crate::admin::groups::Groups;
use crate::admin::groups::offsets::Offsets;
use crate::admin::groups::share::ShareOffsets;
use crate::admin::topics::log_offsets::{At, LogOffsets};
use crate::admin::topics::ranges::RangeReader;
use crate::cluster::RequestError;
use crate::group::{Committed, GroupMember, Partitions};
use crate::partition::TopicPartition;
use crate::pipeline::{pipelined, try_pipelined};
use crate::produce::{NewRecord, SendError};
use crate::transaction::{Outcome, Transaction, Transactional};
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::time::Duration;

/// Letters in one transaction.
const CHUNK: usize = 100;
/// What precedes the time in the metadata of an offset.
const SENDING_SINCE: &str = "sending since ";
/// How far the clock of a broker that stamps records may be behind this one.
const CLOCK_SLACK_MS: i64 = 300_000;

/// Whether a run writes.
#[derive(Clone, Copy)]
pub(super) enum Mode {
    Preview,
    Send,
}

/// Sees the progress, and decides whether the run goes on.
#[derive(Clone)]
pub(super) struct Watcher(pub(super) Arc<dyn Fn(RedriveProgress) -> ControlFlow<()> + Send + Sync>);

impl fmt::Debug for Watcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Watcher")
    }
}

/// What a run is to do.
pub(super) struct Wanted<'a> {
    pub(super) group: &'a str,
    pub(super) to: Option<&'a str>,
    pub(super) timeout: Duration,
    pub(super) mode: Mode,
    pub(super) watcher: Option<&'a Watcher>,
}

/// A letter, and the record that is sent for it.
struct Parcel {
    letter: Letter,
    content: Content,
    /// Those of the topic that it goes to.
    rules: Rules,
}

impl Parcel {
    fn may_be_refused(&self) -> bool {
        self.rules.may_refuse(&self.content)
    }
}

/// One run for one group.
pub(super) struct Redrive<'a> {
    admin: &'a Admin,
    log: RangeReader,
    originals: Originals<'a>,
    /// The topics from which records may go to another topic; any, if this is empty. A letter can name any topic.
    sources: BTreeSet<String>,
    /// By topic.
    rules: BTreeMap<String, Rules>,
    not_sent: &'a mut (dyn FnMut(LeftOut) + Send),
    group: &'a str,
    /// The consumer group that holds the progress, and the transactional id.
    name: String,
    to: Option<&'a str>,
    /// Whether the group gets the records of aborted transactions of this tool.
    sees_aborted: bool,
    /// None in a dry run.
    producer: Option<Transactional>,
    /// Records for each topic.
    sent: BTreeMap<String, i64>,
    watcher: Option<&'a Watcher>,
    worked: RedriveProgress,
}

impl Redrive<'_> {
    /// Sends the dead letters back that exist when it starts.
    pub(super) async fn run(
        admin: &Admin,
        Wanted { group, to, timeout, mode, watcher }: Wanted<'_>,
        not_sent: &mut (dyn FnMut(LeftOut) + Send),
    ) -> Result<Vec<SentBack>, RedriveError> {
        let name = format!("{group}.redrive");
        let settings = admin.describe(Configs::group(group)).await?;
        let setting = |name: &str| {
            let value = settings.iter().find(|setting| setting.name == name)?.value.as_deref();
            value.filter(|value| !value.is_empty())
        };
        let topic = setting("errors.deadletterqueue.topic.name").ok_or_else(|| RedriveError::NoTopic(group.into()))?;
        let partitions = partitions(admin, topic).await?.ok_or_else(|| RedriveError::UnknownTopic(topic.into()))?;
        let producer = match mode {
            Mode::Preview => None,
            Mode::Send => Some(start_producer(admin, &name).await?),
        };
        let mut progress = admin.describe(Offsets::of(&name)).await?;
        let sees_aborted = to.is_none() && setting("share.isolation.level") != Some("read_committed");
        let mut redrive = Redrive {
            admin,
            log: RangeReader::open(admin, timeout).await?,
            originals: Originals::open(admin, timeout).await?,
            sources: if to.is_some() { topics_of(admin, group).await? } else { BTreeSet::new() },
            rules: BTreeMap::new(),
            not_sent,
            group,
            name,
            to,
            sees_aborted,
            producer,
            sent: BTreeMap::new(),
            watcher,
            worked: RedriveProgress::default(),
        };
        let places = (0..partitions).map(|partition| TopicPartition::new(topic, partition)).collect_tree();
        let extents = redrive.log.extents(&places).await?;
        // An offset beyond the end belongs to an earlier topic of this name.
        progress.retain(|place, progress| extents.get(place).is_some_and(|extent| progress.offset <= extent.end));
        for (place, extent) in &extents {
            let done = progress.get(place).map_or(0, |progress| progress.offset);
            redrive.worked.total += extent.end.abs_diff(done.max(extent.start));
        }
        for (place, extent) in extents {
            if redrive.advance(0).is_break()
                || redrive.partition(&place, extent, progress.get(&place)).await?.is_break()
            {
                break;
            }
        }
        let mut report = Vec::new();
        for (topic, records) in redrive.sent {
            let mut other_readers = if to.is_none() { readers(admin, &topic).await } else { Vec::new() };
            other_readers.retain(|other| other != group);
            report.push(SentBack { topic, records, other_readers });
        }
        Ok(report)
    }

    /// Counts letters as done, and asks the watcher whether to go on.
    fn advance(&mut self, letters: u64) -> ControlFlow<()> {
        self.worked.done = self.worked.total.min(self.worked.done + letters);
        self.watcher.map_or(ControlFlow::Continue(()), |watcher| watcher.0(self.worked))
    }

    /// Works off one partition of the dead letter topic, unless the watcher breaks.
    async fn partition(
        &mut self,
        place: &TopicPartition,
        extent: Range<i64>,
        progress: Option<&Committed>,
    ) -> Result<ControlFlow<()>, RedriveError> {
        let mut next = progress.map_or(extent.start, |progress| progress.offset.max(extent.start));
        if next == extent.end {
            return Ok(ControlFlow::Continue(()));
        }
        let mut seen = self.seen(place, extent.start.max(next - REMEMBERED as i64)..next).await?;
        let mut killed_at = progress.and_then(|progress| progress.metadata.strip_prefix(SENDING_SINCE)?.parse().ok());
        if killed_at.is_none() {
            self.note_progress(place, next..extent.end).await?;
        }
        while next < extent.end {
            let (letters, end) = self.chunk(place, next..extent.end).await?;
            let mut parcels = self.parcels(letters, &mut seen).await?;
            if let Some(since) = killed_at.take().filter(|_| self.sees_aborted) {
                self.drop_written(&mut parcels, since).await?;
            }
            self.send(&parcels, place, end..extent.end).await?;
            if self.advance(end.abs_diff(next)).is_break() {
                return Ok(ControlFlow::Break(()));
            }
            next = end;
        }
        Ok(ControlFlow::Continue(()))
    }

    async fn seen(&mut self, place: &TopicPartition, done: Range<i64>) -> Result<Seen, RedriveError> {
        let (mut seen, group) = (Seen::default(), self.group);
        self.log
            .scan(place, done, &mut |record| {
                Letter::read(&record, group).inspect(|letter| seen.insert(letter));
                ControlFlow::<()>::Continue(())
            })
            .await?;
        Ok(seen)
    }

    /// Returns the next letters, and the offset behind them. A later run begins with the same ones, and perhaps more.
    async fn chunk(&mut self, place: &TopicPartition, range: Range<i64>) -> Result<(Vec<Letter>, i64), RedriveError> {
        let (mut letters, group) = (Vec::new(), self.group);
        let full = self
            .log
            .scan(place, range.clone(), &mut |record| {
                letters.extend(Letter::read(&record, group));
                if letters.len() == CHUNK { ControlFlow::Break(record.offset + 1) } else { ControlFlow::Continue(()) }
            })
            .await?;
        Ok((letters, full.unwrap_or(range.end)))
    }

    /// Returns the letters to send, each with its record. The others are listed.
    async fn parcels(&mut self, letters: Vec<Letter>, seen: &mut Seen) -> Result<Vec<Parcel>, RedriveError> {
        let originals = self.originals(&letters).await?;
        let mut due = Vec::new();
        for letter in letters {
            let found = match originals.get(&letter.origin.0) {
                None => Err(Obstacle::Foreign),
                Some(records) if seen.has(&letter, records.get(&letter.origin.1)) => Err(Obstacle::Repeated),
                Some(records) => letter.content(records.get(&letter.origin.1)),
            };
            seen.insert(&letter);
            match found {
                Err(why) => self.list(&letter, why),
                Ok(content) if content.count >= COUNT_MAX => self.list(&letter, Obstacle::TooOften),
                Ok(content) => due.push((letter, content)),
            }
        }
        let Redrive { admin, to, .. } = *self;
        let target = |letter: &Letter| to.unwrap_or(&letter.origin.0.topic).to_owned();
        let mut topics: BTreeSet<String> = due.iter().map(|(letter, _)| target(letter)).collect_tree();
        topics.retain(|topic| !self.rules.contains_key(topic));
        let rules = try_pipelined(topics.iter().map(|topic| Rules::of(admin, topic))).await?;
        self.rules.extend(topics.into_iter().zip(rules));
        let parcel = |(letter, content)| Parcel { rules: self.rules[&target(&letter)], letter, content };
        Ok(due.into_iter().map(parcel).collect())
    }

    /// Returns the records of letters. A partition from which none may be taken has no entry.
    ///
    /// Also checks that each copy has a topic to go to, before a producer would create one.
    async fn originals(&mut self, letters: &[Letter]) -> Result<FoundOriginals, RedriveError> {
        let origins: BTreeSet<&Origin> = letters.iter().map(|letter| &letter.origin).collect_tree();
        let names = origins.iter().map(|(place, _)| place.topic.as_str()).chain(self.to).collect_tree();
        let topics = find_topics(self.admin, names).await?;
        if let Some(to) = self.to.filter(|to| !topics.contains_key(*to)) {
            return Err(RedriveError::UnknownTarget(to.into()));
        }
        let mut wanted = WantedOffsets::new();
        let mut found = FoundOriginals::new();
        for (place, offset) in origins {
            let count = topics.get(&place.topic).map_or(0, |topic| topic.partitions.len());
            if !usize::try_from(place.partition).is_ok_and(|partition| partition < count) {
                if self.to.is_none() && letters.iter().any(|letter| letter.origin.0 == *place && letter.has_copy()) {
                    return Err(RedriveError::UnknownOrigin(place.clone()));
                }
                found.insert(place.clone(), BTreeMap::new());
            } else if self.sources.is_empty() || self.sources.contains(&place.topic) {
                wanted.entry(place.clone()).or_default().push(*offset);
            }
        }
        found.extend(self.originals.read(wanted).await?);
        Ok(found)
    }

    fn list(&mut self, letter: &Letter, why: Obstacle) {
        let (place, offset): Origin = letter.origin.clone();
        (self.not_sent)(LeftOut { letter: letter.name.clone(), place, offset, why });
    }

    fn count(&mut self, letter: &Letter) {
        *self.sent.entry(self.to.unwrap_or(&letter.origin.0.topic).to_owned()).or_default() += 1;
    }

    /// Removes the records that a killed run has written since a time. They count as sent.
    async fn drop_written(&mut self, parcels: &mut Vec<Parcel>, since: i64) -> Result<(), RedriveError> {
        let places: Partitions = parcels.iter().map(|parcel| parcel.letter.origin.0.clone()).collect_tree();
        let mut written = Vec::new();
        let starts = self.log.offsets(LogOffsets::of(places.iter().cloned(), At::Time(since))).await?;
        let mut ranges = self.log.extents(&places).await?;
        for (place, range) in &mut ranges {
            range.start = starts.get(place).copied().unwrap_or(range.end);
        }
        self.log
            .scan_all(ranges, &mut |record| {
                if let Some(name) = letter::header(&record, LETTER) {
                    written.extend(parcels.extract_if(.., |parcel| parcel.letter.name == name));
                }
                ControlFlow::<()>::Continue(())
            })
            .await?;
        written.iter().for_each(|parcel| self.count(&parcel.letter));
        Ok(())
    }

    /// Sends the records of a chunk, after which the letters `left` remain in `place`.
    async fn send(&mut self, parcels: &[Parcel], place: &TopicPartition, left: Range<i64>) -> Result<(), RedriveError> {
        if parcels.is_empty() {
            return self.note_progress(place, left).await;
        }
        let lots: Vec<_> = parcels.chunk_by(|one, next| !one.may_be_refused() && !next.may_be_refused()).collect();
        for (index, lot) in lots.iter().enumerate() {
            let left = lots.get(index + 1).map_or(left.start, |next| next[0].letter.offset)..left.end;
            let refusal = match self.commit(lot, place, left.clone()).await? {
                Outcome::Committed if self.producer.is_some() => None,
                Outcome::Committed => lot[0].rules.expected_refusal(&lot[0].content, &lot[0].letter.name),
                Outcome::Aborted(error) => {
                    Some(target::refusal(&error).filter(|_| lot.len() == 1).ok_or_else(|| unwritten(error))?)
                }
            };
            if let Some(why) = refusal {
                self.list(&lot[0].letter, why);
                self.note_progress(place, left).await?;
            } else {
                lot.iter().for_each(|parcel| self.count(&parcel.letter));
            }
        }
        Ok(())
    }

    /// Commits that the letters of `place` are done except for those `left`.
    async fn note_progress(&mut self, place: &TopicPartition, left: Range<i64>) -> Result<(), RedriveError> {
        match self.commit(&[], place, left).await? {
            Outcome::Committed => Ok(()),
            Outcome::Aborted(error) => Err(unwritten(error)),
        }
    }

    /// Writes records and the progress in one transaction. A dry run writes nothing.
    async fn commit(
        &mut self,
        parcels: &[Parcel],
        place: &TopicPartition,
        left: Range<i64>,
    ) -> Result<Outcome, RedriveError> {
        let Some(producer) = &mut self.producer else { return Ok(Outcome::Committed) };
        let transaction = producer.begin().await.map_err(unwritten)?;
        if let Err(error) = write(&transaction, parcels, self.to).await {
            transaction.abort().await.map_err(unwritten)?;
            return Ok(Outcome::Aborted(error));
        }
        let now_ms = self.admin.cluster().host().clock.wall().0;
        let metadata =
            if left.is_empty() { String::new() } else { format!("{SENDING_SINCE}{}", now_ms - CLOCK_SLACK_MS) };
        let offsets = BTreeMap::from([(place.clone(), Committed { offset: left.start, leader_epoch: None, metadata })]);
        let outside = GroupMember { group: self.name.clone(), generation: -1, ..GroupMember::default() };
        transaction.offsets(&outside, &offsets).await.map_err(unwritten)?;
        transaction.commit().await.map_err(unwritten)
    }
}

/// The topics decide which records are too large, not the client's defaults.
async fn start_producer(admin: &Admin, id: &str) -> Result<Transactional, RedriveError> {
    let config = admin.client.transactional(id).set("max.request.size", RECORD_BYTES_MAX);
    config.set("buffer.memory", RECORD_BYTES_MAX).start().await.map_err(unwritten)
}

/// Waits for the acknowledgement of a record that may be refused, so that the error is that of the record.
async fn write(transaction: &Transaction<'_>, parcels: &[Parcel], to: Option<&str>) -> Result<(), SendError> {
    for parcel in parcels {
        let Parcel { letter, content, .. } = parcel;
        let count = (content.count + 1).to_string();
        let own = || NewRecord::to(&letter.origin.0.topic).partition(letter.origin.0.partition);
        let record = to.map_or_else(own, NewRecord::to).key(&content.key).value(&content.value);
        let record =
            content.headers.iter().fold(record, |record, (name, value)| record.raw_header(name, value.as_deref()));
        let delivery = transaction.enqueue(record.header(COUNT, &count).header(LETTER, &letter.name)).await?;
        if parcel.may_be_refused() {
            delivery.await?;
        }
    }
    Ok(())
}

/// Returns how many partitions a topic has; None if it does not exist.
async fn partitions(admin: &Admin, topic: &str) -> Result<Option<i32>, RequestError> {
    Ok(find_topics(admin, [topic].into())
        .await?
        .get(topic)
        .and_then(|found| i32::try_from(found.partitions.len()).ok()))
}

/// Returns the topics in which a share group has offsets.
async fn topics_of(admin: &Admin, group: &str) -> Result<BTreeSet<String>, RequestError> {
    match admin.describe(ShareOffsets::of(group)).await {
        Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Ok(BTreeSet::new()),
        offsets => Ok(offsets?.into_keys().map(|place| place.topic).collect_tree()),
    }
}

/// Returns the groups with offsets of a topic, as far as the user may see them.
async fn readers(admin: &Admin, topic: &str) -> Vec<String> {
    let groups = admin.list(Groups::all()).await.unwrap_or_default();
    let reads = pipelined(groups.iter().map(|group| async move {
        let places: Vec<TopicPartition> = match group.kind.eq_ignore_ascii_case("share") {
            true => admin.describe(ShareOffsets::of(&group.name)).await.unwrap_or_default().into_keys().collect(),
            false => admin.describe(Offsets::of(&group.name)).await.unwrap_or_default().into_keys().collect(),
        };
        places.iter().any(|place| place.topic == topic).then(|| group.name.clone())
    }));
    reads.await.into_iter().flatten().collect()
}

fn unwritten(error: impl std::error::Error + Send + Sync + 'static) -> RedriveError {
    RedriveError::Write(Box::new(error))
}
