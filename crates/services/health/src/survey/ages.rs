//! Lag in seconds: when the record at an offset was written.
//!
//! The last rounds show that for a recent offset. For an older one, the record is fetched once and its time is remembered.
//! An offset between two known ones gets a time between theirs until its own fetch has its turn.
//! The same fetch shows when a small lag consists only of transaction markers, which no consumer receives.

use crate::facts::{Facts, PartitionFacts};
use ottla_client::{Record, TopicPartition};
use ottla_host::WallClock;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// Time after a failed fetch in which its partition gets no other.
const RETRY_MS: i64 = 60_000;
/// The most markers in a row that a fetch passes over.
pub(super) const MARKERS_MAX: i64 = 8;

/// What is at an offset.
#[derive(Clone, Copy)]
pub(super) enum Found {
    /// The next record has this offset and timestamp, and its consumer holds it back for so long. A tier shows no offset.
    Record { offset: Option<i64>, time_ms: i64, back_off_ms: i64 },
    /// Only markers follow, up to this end of the log.
    Markers(i64),
}

/// The known times of offsets, by topic.
#[derive(Default)]
pub(super) struct Ages(BTreeMap<String, Vec<Times>>);

/// The known times in one partition.
#[derive(Clone, Default)]
struct Times {
    /// Sorted by offset.
    points: Vec<Point>,
    /// Offsets that hold only markers.
    markers: Range<i64>,
    /// That of the record that was fetched last.
    back_off_ms: i64,
    failed: Option<WallClock>,
}

#[derive(Clone, Copy)]
struct Point {
    offset: i64,
    /// The offset and the timestamp of the first record from there on.
    record_offset: Option<i64>,
    time: i64,
    /// Whether this round has needed it. Others are forgotten.
    is_used: bool,
}

impl Ages {
    /// Returns the offsets whose records are worth a fetch. Those without any estimate come first, the furthest behind ahead.
    pub(super) fn wanted(&self, facts: &Facts, most: usize) -> Vec<(TopicPartition, i64)> {
        let mut wanted = Vec::new();
        each_unread(facts, &mut |topic, number, partition, offset| {
            let times = self.0.get(topic).and_then(|times| times.get(number as usize));
            let has_failed = times.and_then(|times| times.failed).is_some_and(|at| facts.at.0 - at.0 < RETRY_MS);
            let below = times.and_then(|times| times.points.iter().rfind(|point| point.offset <= offset));
            let Some(log) = partition.log else { return };
            let is_known = below.is_some_and(|point| point.offset == offset)
                || times.is_some_and(|times| times.has_only_markers(offset..log.end));
            let rank = match below {
                _ if has_failed || is_known => return,
                _ if is_recent(partition, offset) && log.end - offset > MARKERS_MAX => return,
                _ if is_recent(partition, offset) => 0,
                Some(point) => point.offset - offset,
                None => i64::MIN + offset - log.start,
            };
            wanted.push((rank, topic, number, offset));
        });
        wanted.sort_unstable();
        wanted.dedup();
        wanted
            .into_iter()
            .take(most)
            .map(|(_, topic, number, offset)| (TopicPartition::new(topic, number), offset))
            .collect()
    }

    /// Forgets the topics that were deleted since the round before, also if they were created again.
    pub(super) fn forget_deleted(&mut self, before: &Facts, facts: &Facts) {
        self.0
            .retain(|topic, _| facts.topic(topic).zip(before.topic(topic)).is_some_and(|(new, old)| new.id == old.id));
    }

    /// Remembers what a fetch has found, or when it has failed.
    pub(super) fn learn(&mut self, place: &TopicPartition, offset: i64, found: Result<Found, WallClock>) {
        let (partitions, number) = (self.0.entry(place.topic.clone()).or_default(), place.partition as usize);
        partitions.resize(partitions.len().max(number + 1), Times::default());
        let times = &mut partitions[number];
        times.failed = found.err();
        match found {
            Ok(Found::Record { offset: record_offset, time_ms, back_off_ms }) => {
                times.back_off_ms = back_off_ms;
                let point = Point { offset, record_offset, time: time_ms, is_used: false };
                times.points.insert(times.points.partition_point(|known| known.offset < offset), point);
            }
            Ok(Found::Markers(end)) if times.markers.end == end => {
                times.markers.start = times.markers.start.min(offset)
            }
            Ok(Found::Markers(end)) => times.markers = offset..end,
            Err(_) => {}
        }
    }

    /// Sets how far each group is behind, and forgets the times that none of them needs.
    pub(super) fn fill(&mut self, facts: &mut Facts) {
        let (now, mut groups) = (facts.at.0, std::mem::take(&mut facts.groups));
        for position in groups.iter_mut().flat_map(|group| &mut Arc::make_mut(group).positions) {
            let partition = facts.partition(&position.topic, position.partition);
            let times = self.0.get(&*position.topic).and_then(|times| times.get(position.partition as usize));
            if let Some((times, log)) = times.zip(partition.and_then(|partition| partition.log))
                && times.has_only_markers(position.next.max(log.start)..log.end)
            {
                position.lag = position.lag.map(|_| 0);
            }
            position.back_off_ms = times.map_or(0, |times| times.back_off_ms);
            let first = partition.and_then(|it| it.log).map(|log| position.next.max(log.start));
            let point = times.and_then(|times| times.points.iter().find(|point| Some(point.offset) == first));
            position.record_offset = point.and_then(|point| point.record_offset);
            position.behind_ms = match position.lag {
                None => None,
                Some(0) => Some(0),
                Some(_) => {
                    partition.and_then(|it| self.age((&position.topic, position.partition), it, position.next, now))
                }
            };
        }
        facts.groups = groups;
        for topic in &mut facts.topics {
            let topic = Arc::make_mut(topic);
            topic.is_transactional |=
                self.0.get(&*topic.name).is_some_and(|all| all.iter().any(|it| !it.markers.is_empty()));
        }
        for times in self.0.values_mut().flatten() {
            times.points.retain_mut(|point| std::mem::take(&mut point.is_used));
        }
    }

    fn age(&mut self, (topic, number): (&str, i32), partition: &PartitionFacts, offset: i64, now: i64) -> Option<i64> {
        let log = partition.log?;
        let (offset, pace) = (offset.max(log.start), partition.pace);
        let marks = [(pace.older.1, pace.older.0), (pace.newer.1, pace.newer.0), (log.end, now)];
        let mut known: Vec<(i64, i64)> = Vec::new();
        let times = self.0.get_mut(topic).and_then(|times| times.get_mut(number as usize));
        let points = times.map(|times| &mut times.points[..]).unwrap_or_default();
        let below = points.iter().rposition(|point| point.offset <= offset);
        match below.filter(|below| points[*below].offset == offset || !is_recent(partition, offset)) {
            Some(below) => {
                points[below].is_used = true;
                if !is_recent(partition, offset) {
                    known.extend(points[below..].iter().take(2).map(|point| (point.offset, point.time.min(now))));
                }
            }
            None if is_recent(partition, offset) => {}
            None => return None,
        }
        known.extend(marks);
        let (below, above) = (known.iter().rfind(|it| it.0 <= offset)?, known.iter().find(|it| it.0 > offset)?);
        let share = (offset - below.0) as f64 / (above.0 - below.0) as f64;
        Some((now - below.1 - (share * (above.1 - below.1) as f64) as i64).max(0))
    }
}

impl Times {
    fn has_only_markers(&self, offsets: Range<i64>) -> bool {
        self.markers.contains(&offsets.start) && offsets.end <= self.markers.end
    }
}

/// Returns how long a record waits in one of Spring Kafka's retry topics, or 0 for any other record.
pub(super) fn back_off_ms(record: &Record<'_>) -> i64 {
    let header = record.headers.iter().filter(|header| header.key == b"retry_topic-backoff-timestamp").last();
    // The header has the bytes of Java's BigInteger.
    let bytes = header.and_then(|header| header.value).filter(|bytes| bytes.len() < size_of::<i64>());
    let due_ms: i64 = bytes.unwrap_or_default().iter().fold(0, |time, byte| time << 8 | i64::from(*byte));
    due_ms.saturating_sub(record.timestamp).max(0)
}

/// Returns whether the end of the partition has passed `offset` during the last rounds.
fn is_recent(partition: &PartitionFacts, offset: i64) -> bool {
    offset >= partition.pace.older.1
}

/// Calls `visit` with the first unread offset of each position that has one.
fn each_unread<'a>(facts: &'a Facts, visit: &mut dyn FnMut(&'a str, i32, &PartitionFacts, i64)) {
    for position in facts.groups.iter().flat_map(|group| &group.positions).filter(|position| position.lag > Some(0)) {
        if let Some(partition) = facts.partition(&position.topic, position.partition)
            && let Some(log) = partition.log
        {
            visit(&position.topic, position.partition, partition, position.next.max(log.start));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::facts;
    use crate::survey::compare;

    fn round(before: &Facts, second: i64, end: i64, nexts: &[i64]) -> Facts {
        let groups: String = nexts.iter().map(|next| format!("\ngroup g{next:04}\nat t 0 next={next}")).collect();
        let mut next = facts(&format!("broker 1\ntopic t\npartition log=100..{end}{groups}"));
        next.at.0 += second * 1000;
        compare::with(before, &mut next);
        next
    }

    fn behind(ages: &mut Ages, facts: &mut Facts) -> Vec<Option<i64>> {
        ages.fill(facts);
        facts.groups.iter().map(|group| group.progress().behind_ms().exact()).collect()
    }

    #[test]
    fn recent_offset_needs_no_fetch() {
        let (mut ages, mut facts) =
            (Ages::default(), round(&round(&Facts::default(), 0, 1000, &[]), 10, 2000, &[1250, 2000]));
        assert_eq!(ages.wanted(&facts, 9), []);
        assert_eq!(behind(&mut ages, &mut facts), [Some(7500), Some(0)]);
    }

    #[test]
    fn old_offset_is_fetched_once_and_later_ones_lie_between() {
        let (mut ages, mut facts) = (Ages::default(), round(&Facts::default(), 0, 1100, &[0, 600]));
        let place = TopicPartition::new("t", 0);
        assert_eq!(ages.wanted(&facts, 1), [(place.clone(), 100)]);
        assert_eq!(behind(&mut ages, &mut facts), [None, None]);
        ages.learn(
            &place,
            100,
            Ok(Found::Record { offset: Some(101), time_ms: facts.at.0 - 80_000, back_off_ms: 70_000 }),
        );
        assert_eq!(behind(&mut ages, &mut facts), [Some(80_000), Some(40_000)]);
        assert_eq!(facts.groups[0].positions[0].back_off_ms, 70_000);
        assert_eq!([0, 1].map(|index| facts.groups[index].positions[0].record_offset), [Some(101), None]);
        assert_eq!(ages.wanted(&facts, 9), [(place, 600)]);
    }

    #[test]
    fn markers_at_the_end_are_no_lag_until_a_record_follows() {
        let mut ages = Ages::default();
        let mut idle = round(&round(&Facts::default(), 0, 200, &[]), 5, 204, &[203]);
        let place = TopicPartition::new("t", 0);
        assert_eq!(ages.wanted(&idle, 9), [(place.clone(), 203)]);
        ages.learn(&place, 203, Ok(Found::Markers(204)));
        assert_eq!(ages.wanted(&idle, 9), []);
        ages.fill(&mut idle);
        assert_eq!((idle.groups[0].positions[0].lag, idle.topics[0].is_transactional), (Some(0), true));
        let mut grown = round(&idle, 10, 206, &[203]);
        assert_eq!(ages.wanted(&grown, 9), [(place, 203)]);
        ages.fill(&mut grown);
        assert_eq!(grown.groups[0].positions[0].lag, Some(3));
    }

    #[test]
    fn partition_that_cannot_be_read_waits_for_its_next_try() {
        let (mut ages, facts) = (Ages::default(), round(&Facts::default(), 0, 1100, &[200]));
        ages.learn(&TopicPartition::new("t", 0), 200, Err(facts.at));
        assert_eq!(ages.wanted(&round(&facts, 5, 1100, &[200]), 9).len(), 0);
        assert_eq!(ages.wanted(&round(&facts, 61, 1100, &[200]), 9).len(), 1);
    }
}
