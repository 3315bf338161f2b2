//! Lag in seconds: when the record at an offset was written.
//!
//! The last rounds show that for a recent offset. For an older one, the record is fetched once and its time is remembered.
//! An offset between two known ones gets a time between theirs until its own fetch has its turn.

use crate::cluster::facts::{Facts, PartitionFacts};
use ottla_client::TopicPartition;
use ottla_host::WallClock;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Time after a failed fetch in which its partition gets no other.
const RETRY_MS: i64 = 60_000;

/// The known times of offsets, by topic.
#[derive(Default)]
pub(super) struct Ages(BTreeMap<String, Vec<Times>>);

/// The known times in one partition.
#[derive(Clone, Default)]
struct Times {
    /// Sorted by offset.
    points: Vec<Point>,
    failed: Option<WallClock>,
}

#[derive(Clone, Copy)]
struct Point {
    offset: i64,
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
            if !has_failed && !is_recent(partition, offset) && below.is_none_or(|point| point.offset != offset) {
                let unknown =
                    below.map_or(i64::MIN + offset - partition.log.map_or(0, |log| log.start), |it| it.offset - offset);
                wanted.push((unknown, topic, number, offset));
            }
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

    /// Remembers the time of a record, or when its fetch has failed.
    pub(super) fn learn(&mut self, place: &TopicPartition, offset: i64, time: Result<i64, WallClock>) {
        let (partitions, number) = (self.0.entry(place.topic.clone()).or_default(), place.partition as usize);
        partitions.resize(partitions.len().max(number + 1), Times::default());
        let times = &mut partitions[number];
        times.failed = time.err();
        if let Ok(time) = time {
            let point = Point { offset, time, is_used: false };
            times.points.insert(times.points.partition_point(|known| known.offset < offset), point);
        }
    }

    /// Sets how far each group and each open transaction is behind, and forgets the times that none of them needs.
    pub(super) fn fill(&mut self, facts: &mut Facts) {
        let (now, mut groups) = (facts.at.0, std::mem::take(&mut facts.groups));
        for position in groups.iter_mut().flat_map(|group| &mut Arc::make_mut(group).positions) {
            let partition = facts.partition(&position.topic, position.partition);
            position.behind_ms = match position.lag {
                Some(0) => Some(0),
                Some(_) | None => {
                    partition.and_then(|it| self.age((&position.topic, position.partition), it, position.next, now))
                }
            };
        }
        facts.groups = groups;
        for topic in &mut facts.topics {
            let topic = Arc::make_mut(topic);
            for (number, partition) in (0..).zip(&mut topic.partitions) {
                let Some(mut log) = partition.log.filter(|log| log.stable < log.end) else { continue };
                log.held_ms = self.age((&topic.name, number), partition, log.stable, now);
                partition.log = Some(log);
            }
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
        if !is_recent(partition, offset) {
            let points = &mut self.0.get_mut(topic)?.get_mut(number as usize)?.points;
            let below = points.iter().rposition(|point| point.offset <= offset)?;
            // Where only markers were, a record may have come since.
            points[below].is_used = points[below].time != i64::MAX || partition.rate == 0.0;
            known.extend(points[below..].iter().take(2).map(|point| (point.offset, point.time.min(now))));
        }
        known.extend(marks);
        let (below, above) = (known.iter().rfind(|it| it.0 <= offset)?, known.iter().find(|it| it.0 > offset)?);
        let share = (offset - below.0) as f64 / (above.0 - below.0) as f64;
        Some((now - below.1 - (share * (above.1 - below.1) as f64) as i64).max(0))
    }
}

/// Returns whether the end of the partition has passed `offset` during the last rounds.
fn is_recent(partition: &PartitionFacts, offset: i64) -> bool {
    offset >= partition.pace.older.1
}

/// Calls `visit` with the first unread offset of each position that has one, and with that of each open transaction.
fn each_unread<'a>(facts: &'a Facts, visit: &mut dyn FnMut(&'a str, i32, &PartitionFacts, i64)) {
    for position in facts.groups.iter().flat_map(|group| &group.positions).filter(|position| position.lag > Some(0)) {
        if let Some(partition) = facts.partition(&position.topic, position.partition)
            && let Some(log) = partition.log
        {
            visit(&position.topic, position.partition, partition, position.next.max(log.start));
        }
    }
    for topic in &facts.topics {
        for (number, partition) in (0..).zip(&topic.partitions) {
            if let Some(log) = partition.log.filter(|log| log.stable < log.end) {
                visit(&topic.name, number, partition, log.stable);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::sample::facts;
    use crate::cluster::survey::compare;

    fn round(before: &Facts, second: i64, end: i64, nexts: &[i64]) -> Facts {
        let groups: String = nexts.iter().map(|next| format!("\ngroup g{next:04}\nat t 0 next={next}")).collect();
        let mut next = facts(&format!("broker 1\ntopic t\npartition log=100..{end}{groups}"));
        next.at.0 += second * 1000;
        compare::with(before, &mut next);
        next
    }

    fn behind(ages: &mut Ages, facts: &mut Facts) -> Vec<Option<i64>> {
        ages.fill(facts);
        facts.groups.iter().map(|group| group.behind_ms()).collect()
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
        ages.learn(&place, 100, Ok(facts.at.0 - 80_000));
        assert_eq!(behind(&mut ages, &mut facts), [Some(80_000), Some(40_000)]);
        assert_eq!(ages.wanted(&facts, 9), [(place, 600)]);
    }

    #[test]
    fn partition_that_cannot_be_read_waits_for_its_next_try() {
        let (mut ages, facts) = (Ages::default(), round(&Facts::default(), 0, 1100, &[200]));
        ages.learn(&TopicPartition::new("t", 0), 200, Err(facts.at));
        assert_eq!(ages.wanted(&round(&facts, 5, 1100, &[200]), 9).len(), 0);
        assert_eq!(ages.wanted(&round(&facts, 61, 1100, &[200]), 9).len(), 1);
    }
}
