//! `--redrive`: sends the records of a group's dead letters back, each once.
//!
//! The consumer group `<group>.redrive` holds how far the letters are done. A chunk of records and its offset are one transaction,
//! whose id is fixed: a new run fences a killed one and aborts its open transaction before it reads that offset.
//!
//! A share group with `read_uncommitted`, the default, also gets aborted records. For it, an aborted record counts as sent. So
//! while a run is under way, the offset's metadata holds a time that precedes its open transaction. The next run looks from that
//! time on for records that name the letters of its first chunk, and leaves those letters out.

mod letter;

use super::log::Log;
use super::{Arguments, counted, settings};
use crate::failure::Failure;
use crate::output;
use crate::tools::share::member::failure;
use crate::when::now_ms;
use letter::{COUNT, Content, LETTER, Letter, Origin, REMEMBERED, Seen};
use ottla_client::admin::ShareOffsets;
use ottla_client::{
    Admin, At, Client, Committed, GroupMember, Groups, NewRecord, Offsets, Outcome, Partitions, Topic, TopicPartition,
    Transactional, Wait,
};
use ottla_wire::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, Range};
use std::time::Duration;

/// Letters in one transaction.
const CHUNK: usize = 100;
/// A record that was sent back so often is only listed.
const COUNT_MAX: u32 = 3;
/// What precedes the time in the metadata of an offset.
const SENDING_SINCE: &str = "sending since ";
/// How far the clock of a broker that stamps records may be behind this one.
const CLOCK_SLACK_MS: i64 = 300_000;

/// One run for one group.
struct Redrive<'a> {
    admin: Admin,
    log: Log,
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

/// Sends the dead letters back that exist when it starts, and says what it has done.
pub(super) fn run(client: &Client, group: &str, arguments: &Arguments) -> Result<(), Failure> {
    let (admin, name) = (client.admin(), format!("{group}.redrive"));
    let settings = settings(&admin, group)?;
    let Some(topic) = settings.get("errors.deadletterqueue.topic.name") else {
        return Err(Failure::new(format!(
            "The group {group} has no dead letter topic (errors.deadletterqueue.topic.name)."
        )));
    };
    let partitions = partitions(&admin, topic)?
        .ok_or_else(|| Failure::new(format!("The dead letter topic {topic} does not exist.")))?;
    let producer =
        arguments.execute.then(|| client.transactional(&name).start().wait()).transpose().map_err(failure)?;
    let progress = admin.describe(Offsets::of(&name)).wait()?;
    let to = arguments.to.as_deref();
    let sees_aborted =
        to.is_none() && settings.get("share.isolation.level").is_none_or(|level| level != "read_committed");
    let log = Log::open(client, Duration::from_millis(arguments.timeout))?;
    let mut redrive = Redrive { admin, log, group, name, to, sees_aborted, producer, sent: BTreeMap::new() };
    for place in (0..partitions).map(|partition| TopicPartition::new(topic, partition)) {
        redrive.partition(&place, progress.get(&place))?;
    }
    redrive.report();
    Ok(())
}

impl Redrive<'_> {
    /// Works off one partition of the dead letter topic.
    fn partition(&mut self, place: &TopicPartition, progress: Option<&Committed>) -> Result<(), Failure> {
        let extent = self.log.extent(place)?;
        // An offset beyond the end belongs to an earlier topic of this name.
        let progress = progress.filter(|progress| progress.offset <= extent.end);
        let mut next = progress.map_or(extent.start, |progress| progress.offset.max(extent.start));
        if next == extent.end {
            return Ok(());
        }
        let mut seen = self.seen(place, extent.start.max(next - REMEMBERED as i64)..next)?;
        let mut killed_at = progress.and_then(|progress| progress.metadata.strip_prefix(SENDING_SINCE)?.parse().ok());
        if killed_at.is_none() {
            self.commit(&[], place, next..extent.end)?;
        }
        while next < extent.end {
            let (letters, end) = self.chunk(place, next..extent.end)?;
            let mut records = self.records(letters, &mut seen)?;
            let topics: Vec<String> =
                records.iter().map(|(letter, _)| self.to.unwrap_or(&letter.origin.0.topic).to_owned()).collect();
            if let Some(since) = killed_at.take().filter(|_| self.sees_aborted) {
                self.drop_written(&mut records, since)?;
            }
            self.commit(&records, place, end..extent.end)?;
            topics.into_iter().for_each(|topic| *self.sent.entry(topic).or_default() += 1);
            next = end;
        }
        Ok(())
    }

    fn seen(&mut self, place: &TopicPartition, done: Range<i64>) -> Result<Seen, Failure> {
        let mut seen = Seen::default();
        self.log.scan(place, done, |record| {
            Letter::read(&record, self.group).map(|letter| seen.insert(&letter.origin));
            ControlFlow::<()>::Continue(())
        })?;
        Ok(seen)
    }

    /// Returns the next letters, and the offset behind them. A later run begins with the same ones, and perhaps more.
    fn chunk(&mut self, place: &TopicPartition, range: Range<i64>) -> Result<(Vec<Letter>, i64), Failure> {
        let mut letters = Vec::new();
        let full = self.log.scan(place, range.clone(), |record| {
            letters.extend(Letter::read(&record, self.group));
            if letters.len() == CHUNK { ControlFlow::Break(record.offset + 1) } else { ControlFlow::Continue(()) }
        })?;
        Ok((letters, full.unwrap_or(range.end)))
    }

    /// Returns the letters to send, each with its record. The others are listed.
    fn records(&mut self, letters: Vec<Letter>, seen: &mut Seen) -> Result<Vec<(Letter, Content)>, Failure> {
        let mut originals = self.originals(&letters)?;
        let mut records = Vec::new();
        for letter in letters {
            let why = match (seen.insert(&letter.origin), letter.content(originals.remove(&letter.origin))) {
                (false, _) => "an earlier letter stands for the same record".to_owned(),
                (true, None) => "the record is gone, and the letter holds no copy".to_owned(),
                (true, Some(content)) if content.count >= COUNT_MAX => {
                    format!("it was sent back {COUNT_MAX} times already")
                }
                (true, Some(content)) => {
                    records.push((letter, content));
                    continue;
                }
            };
            let (place, offset) = &letter.origin;
            output::line(format_args!("Not sent: offset {offset} of {place} (letter {}): {why}.", letter.name));
        }
        Ok(records)
    }

    /// Also checks that each record has a topic to go to, before a producer would create one.
    fn originals(&mut self, letters: &[Letter]) -> Result<BTreeMap<Origin, Content>, Failure> {
        let mut wanted: BTreeMap<&TopicPartition, BTreeSet<i64>> = BTreeMap::new();
        for Letter { origin: (place, offset), .. } in letters {
            wanted.entry(place).or_default().insert(*offset);
        }
        if let Some(to) = self.to {
            partitions(&self.admin, to)?
                .ok_or_else(|| Failure::new(format!("The topic {to} of --to does not exist.")))?;
        }
        let mut found = BTreeMap::new();
        for (place, offsets) in wanted {
            if partitions(&self.admin, &place.topic)?.is_some_and(|count| place.partition < count) {
                let extent = self.log.extent(place)?;
                found.extend(letter::originals(&mut self.log, place, &offsets, extent)?);
            } else if self.to.is_none() {
                return Err(Failure::new(format!(
                    "Dead letters name {place}, which does not exist; --to TOPIC sends their copies elsewhere."
                )));
            }
        }
        Ok(found)
    }

    /// Removes the records that a killed run has written since a time.
    fn drop_written(&mut self, records: &mut Vec<(Letter, Content)>, since: i64) -> Result<(), Failure> {
        let places: Partitions = records.iter().map(|(letter, _)| letter.origin.0.clone()).collect();
        for place in &places {
            let Some(start) = self.log.offset(place, At::Time(since))? else { continue };
            let end = self.log.extent(place)?.end;
            self.log.scan(place, start..end, |record| {
                if let Some(name) = letter::header(&record, LETTER) {
                    records.retain(|(letter, _)| letter.name != name);
                }
                ControlFlow::<()>::Continue(())
            })?;
        }
        Ok(())
    }

    /// Writes records, and commits that the letters of `place` are done except for those `left`.
    fn commit(
        &mut self,
        records: &[(Letter, Content)],
        place: &TopicPartition,
        left: Range<i64>,
    ) -> Result<(), Failure> {
        let Some(producer) = &mut self.producer else { return Ok(()) };
        let transaction = producer.begin().wait().map_err(failure)?;
        for (letter, content) in records {
            let count = (content.count + 1).to_string();
            let own = || NewRecord::to(&letter.origin.0.topic).partition(letter.origin.0.partition);
            let record = self.to.map_or_else(own, NewRecord::to).key(&content.key).value(&content.value);
            let record =
                content.headers.iter().fold(record, |record, (name, value)| record.raw_header(name, value.as_deref()));
            drop(
                transaction
                    .enqueue(record.header(COUNT, &count).header(LETTER, &letter.name))
                    .wait()
                    .map_err(failure)?,
            );
        }
        let metadata =
            if left.is_empty() { String::new() } else { format!("{SENDING_SINCE}{}", now_ms() - CLOCK_SLACK_MS) };
        let offsets = BTreeMap::from([(place.clone(), Committed { offset: left.start, leader_epoch: None, metadata })]);
        let outside = GroupMember { group: self.name.clone(), generation: -1, ..GroupMember::default() };
        transaction.offsets(&outside, &offsets).wait().map_err(failure)?;
        match transaction.commit().wait().map_err(failure)? {
            Outcome::Committed => Ok(()),
            Outcome::Aborted(error) => {
                Err(Failure::new(format!("The redrive has stopped, and a new run continues it: {error}")))
            }
        }
    }

    fn report(&self) {
        let (verb, sees) = if self.producer.is_some() { ("went", "will see") } else { ("would go", "would see") };
        if self.sent.is_empty() {
            output::line(format_args!("The group {} has no dead letters to send back.", self.group));
        }
        for (topic, count) in &self.sent {
            let back = if self.to.is_some() { "to" } else { "back to" };
            let others =
                other_readers(&self.admin, topic).into_iter().filter(|other| other != self.group && self.to.is_none());
            let others: String =
                others.map(|other| format!(" The group {other} also reads {topic} and {sees} them again.")).collect();
            output::line(format_args!("{} {verb} {back} {topic}.{others}", counted(*count, "dead letter")));
        }
    }
}

/// Returns how many partitions a topic has; None if it does not exist.
fn partitions(admin: &Admin, topic: &str) -> Result<Option<i32>, Failure> {
    match admin.describe(Topic::named(topic)).wait() {
        Ok(found) => Ok(i32::try_from(found.partitions.len()).ok()),
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Returns the groups with offsets of a topic, as far as the user may see them.
fn other_readers(admin: &Admin, topic: &str) -> Vec<String> {
    let reads = |name: &str, kind: &str| match kind.eq_ignore_ascii_case("share") {
        true => admin
            .describe(ShareOffsets::of(name))
            .wait()
            .is_ok_and(|found| found.keys().any(|place| place.topic == topic)),
        false => {
            admin.describe(Offsets::of(name)).wait().is_ok_and(|found| found.keys().any(|place| place.topic == topic))
        }
    };
    let groups = admin.list(Groups::all()).wait().unwrap_or_default();
    groups.into_iter().filter(|group| reads(&group.name, &group.kind)).map(|group| group.name).collect()
}
