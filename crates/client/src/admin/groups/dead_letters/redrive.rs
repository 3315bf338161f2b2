//! Sends the records of a group's dead letters back, each once.
//!
//! The consumer group `<group>.redrive` holds how far the letters are done. A chunk of records and its offset are one transaction,
//! whose id is fixed: a new run fences a killed one and aborts its open transaction before it reads that offset.
//!
//! A share group with `read_uncommitted`, the default, also gets aborted records. For it, an aborted record counts as sent. So
//! while a run is under way, the offset's metadata holds a time that precedes its open transaction. The next run looks from that
//! time on for records that name the letters of its first chunk, and leaves those letters out.

use super::letter::{self, COUNT, Content, LETTER, Letter, Origin, REMEMBERED, Seen};
use super::outcome::{COUNT_MAX, NotSent, RedriveError, SentBack, WhyNotSent};
use crate::admin::Admin;
use crate::admin::configs::Configs;
use crate::admin::groups::Groups;
use crate::admin::groups::offsets::Offsets;
use crate::admin::groups::share::ShareOffsets;
use crate::admin::topics::Topic;
use crate::admin::topics::log_offsets::At;
use crate::admin::topics::ranges::RangeReader;
use crate::cluster::RequestError;
use crate::group::{Committed, GroupMember, Partitions};
use crate::partition::TopicPartition;
use crate::produce::NewRecord;
use crate::transaction::{Outcome, Transactional};
use ottla_wire::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, Range};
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

/// What a run is to do.
pub(super) struct Wanted<'a> {
    pub(super) group: &'a str,
    pub(super) to: Option<&'a str>,
    pub(super) timeout: Duration,
    pub(super) mode: Mode,
}

/// One run for one group.
pub(super) struct Redrive<'a> {
    admin: &'a Admin,
    log: RangeReader,
    not_sent: &'a mut (dyn FnMut(NotSent) + Send),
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
}

impl Redrive<'_> {
    /// Sends the dead letters back that exist when it starts.
    pub(super) async fn run(
        admin: &Admin,
        Wanted { group, to, timeout, mode }: Wanted<'_>,
        not_sent: &mut (dyn FnMut(NotSent) + Send),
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
            Mode::Send => Some(admin.client.transactional(&name).start().await.map_err(unwritten)?),
        };
        let progress = admin.describe(Offsets::of(&name)).await?;
        let sees_aborted = to.is_none() && setting("share.isolation.level") != Some("read_committed");
        let (log, sent) = (RangeReader::open(admin, timeout).await?, BTreeMap::new());
        let mut redrive = Redrive { admin, log, not_sent, group, name, to, sees_aborted, producer, sent };
        for partition in 0..partitions {
            let place = TopicPartition::new(topic, partition);
            redrive.partition(&place, progress.get(&place)).await?;
        }
        let mut report = Vec::new();
        for (topic, records) in redrive.sent {
            let mut other_readers = if to.is_none() { readers(admin, &topic).await } else { Vec::new() };
            other_readers.retain(|other| other != group);
            report.push(SentBack { topic, records, other_readers });
        }
        Ok(report)
    }

    /// Works off one partition of the dead letter topic.
    async fn partition(&mut self, place: &TopicPartition, progress: Option<&Committed>) -> Result<(), RedriveError> {
        let extent = self.log.extent(place).await?;
        // An offset beyond the end belongs to an earlier topic of this name.
        let progress = progress.filter(|progress| progress.offset <= extent.end);
        let mut next = progress.map_or(extent.start, |progress| progress.offset.max(extent.start));
        if next == extent.end {
            return Ok(());
        }
        let mut seen = self.seen(place, extent.start.max(next - REMEMBERED as i64)..next).await?;
        let mut killed_at = progress.and_then(|progress| progress.metadata.strip_prefix(SENDING_SINCE)?.parse().ok());
        if killed_at.is_none() {
            self.commit(&[], place, next..extent.end).await?;
        }
        while next < extent.end {
            let (letters, end) = self.chunk(place, next..extent.end).await?;
            let mut records = self.records(letters, &mut seen).await?;
            let topics: Vec<String> =
                records.iter().map(|(letter, _)| self.to.unwrap_or(&letter.origin.0.topic).to_owned()).collect();
            if let Some(since) = killed_at.take().filter(|_| self.sees_aborted) {
                self.drop_written(&mut records, since).await?;
            }
            self.commit(&records, place, end..extent.end).await?;
            topics.into_iter().for_each(|topic| *self.sent.entry(topic).or_default() += 1);
            next = end;
        }
        Ok(())
    }

    async fn seen(&mut self, place: &TopicPartition, done: Range<i64>) -> Result<Seen, RedriveError> {
        let (mut seen, group) = (Seen::default(), self.group);
        self.log
            .scan(place, done, &mut |record| {
                Letter::read(&record, group).map(|letter| seen.insert(&letter.origin));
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
    async fn records(&mut self, letters: Vec<Letter>, seen: &mut Seen) -> Result<Vec<(Letter, Content)>, RedriveError> {
        let mut originals = self.originals(&letters).await?;
        let mut records = Vec::new();
        for letter in letters {
            let why = match (seen.insert(&letter.origin), letter.content(originals.remove(&letter.origin))) {
                (false, _) => WhyNotSent::Repeated,
                (true, None) => WhyNotSent::Gone,
                (true, Some(content)) if content.count >= COUNT_MAX => WhyNotSent::TooOften,
                (true, Some(content)) => {
                    records.push((letter, content));
                    continue;
                }
            };
            let (place, offset) = letter.origin;
            (self.not_sent)(NotSent { letter: letter.name, place, offset, why });
        }
        Ok(records)
    }

    /// Also checks that each record has a topic to go to, before a producer would create one.
    async fn originals(&mut self, letters: &[Letter]) -> Result<BTreeMap<Origin, Content>, RedriveError> {
        let mut wanted: BTreeMap<&TopicPartition, BTreeSet<i64>> = BTreeMap::new();
        for Letter { origin: (place, offset), .. } in letters {
            wanted.entry(place).or_default().insert(*offset);
        }
        if let Some(to) = self.to {
            partitions(self.admin, to).await?.ok_or_else(|| RedriveError::UnknownTarget(to.into()))?;
        }
        let mut found = BTreeMap::new();
        for (place, offsets) in wanted {
            if partitions(self.admin, &place.topic).await?.is_some_and(|count| place.partition < count) {
                let extent = self.log.extent(place).await?;
                found.extend(letter::originals(&mut self.log, place, &offsets, extent).await?);
            } else if self.to.is_none() {
                return Err(RedriveError::UnknownOrigin(place.clone()));
            }
        }
        Ok(found)
    }

    /// Removes the records that a killed run has written since a time.
    async fn drop_written(&mut self, records: &mut Vec<(Letter, Content)>, since: i64) -> Result<(), RedriveError> {
        let places: Partitions = records.iter().map(|(letter, _)| letter.origin.0.clone()).collect();
        for place in &places {
            let Some(start) = self.log.offset(place, At::Time(since)).await? else { continue };
            let end = self.log.extent(place).await?.end;
            self.log
                .scan(place, start..end, &mut |record| {
                    if let Some(name) = letter::header(&record, LETTER) {
                        records.retain(|(letter, _)| letter.name != name);
                    }
                    ControlFlow::<()>::Continue(())
                })
                .await?;
        }
        Ok(())
    }

    /// Writes records, and commits that the letters of `place` are done except for those `left`.
    async fn commit(
        &mut self,
        records: &[(Letter, Content)],
        place: &TopicPartition,
        left: Range<i64>,
    ) -> Result<(), RedriveError> {
        let Some(producer) = &mut self.producer else { return Ok(()) };
        let transaction = producer.begin().await.map_err(unwritten)?;
        for (letter, content) in records {
            let count = (content.count + 1).to_string();
            let own = || NewRecord::to(&letter.origin.0.topic).partition(letter.origin.0.partition);
            let record = self.to.map_or_else(own, NewRecord::to).key(&content.key).value(&content.value);
            let record =
                content.headers.iter().fold(record, |record, (name, value)| record.raw_header(name, value.as_deref()));
            drop(
                transaction
                    .enqueue(record.header(COUNT, &count).header(LETTER, &letter.name))
                    .await
                    .map_err(unwritten)?,
            );
        }
        let now_ms = self.admin.cluster().host().clock.wall().0;
        let metadata =
            if left.is_empty() { String::new() } else { format!("{SENDING_SINCE}{}", now_ms - CLOCK_SLACK_MS) };
        let offsets = BTreeMap::from([(place.clone(), Committed { offset: left.start, leader_epoch: None, metadata })]);
        let outside = GroupMember { group: self.name.clone(), generation: -1, ..GroupMember::default() };
        transaction.offsets(&outside, &offsets).await.map_err(unwritten)?;
        match transaction.commit().await.map_err(unwritten)? {
            Outcome::Committed => Ok(()),
            Outcome::Aborted(error) => Err(unwritten(error)),
        }
    }
}

/// Returns how many partitions a topic has; None if it does not exist.
async fn partitions(admin: &Admin, topic: &str) -> Result<Option<i32>, RequestError> {
    match admin.describe(Topic::named(topic)).await {
        Ok(found) => Ok(i32::try_from(found.partitions.len()).ok()),
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the groups with offsets of a topic, as far as the user may see them.
async fn readers(admin: &Admin, topic: &str) -> Vec<String> {
    let mut readers = Vec::new();
    for group in admin.list(Groups::all()).await.unwrap_or_default() {
        let places: Vec<TopicPartition> = match group.kind.eq_ignore_ascii_case("share") {
            true => admin.describe(ShareOffsets::of(&group.name)).await.unwrap_or_default().into_keys().collect(),
            false => admin.describe(Offsets::of(&group.name)).await.unwrap_or_default().into_keys().collect(),
        };
        if places.iter().any(|place| place.topic == topic) {
            readers.push(group.name);
        }
    }
    readers
}

fn unwritten(error: impl std::error::Error + Send + Sync + 'static) -> RedriveError {
    RedriveError::Write(Box::new(error))
}
