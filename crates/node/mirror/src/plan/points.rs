//! When the source's group offsets may be committed here.
//!
//! A job commits its input offsets after its output. If those offsets arrived here before that output, a failover would skip
//! the input. So a point has the offsets of one moment, and the ends of all partitions as read afterwards. It is released when
//! our last stable offsets have reached those ends: the output is here then, with the outcomes of its transactions.

use crate::inventory::Group;
use ottla_client::TopicPartition;
use ottla_host::{CollectTree, Monotonic};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The most points that wait. Beyond it every second one is dropped, which only makes groups repeat more.
const WAITING_MAX: usize = 16;
/// The time without progress after which a partition no longer holds back the offsets of all groups.
const STUCK_AFTER: Duration = Duration::from_secs(20);

/// The groups of the source, and where its partitions ended afterwards. An end that could not be read is None.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Point {
    pub(crate) groups: BTreeMap<String, Group>,
    pub(crate) ends: BTreeMap<TopicPartition, Option<i64>>,
}

/// A mirror partition here.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    /// Its last stable offset, if that could be read.
    pub(crate) stable: Option<i64>,
    /// Whether points wait for it.
    pub(crate) is_awaited: bool,
}

/// Offsets that may be committed.
#[derive(Debug)]
pub(crate) struct Released {
    pub(crate) groups: BTreeMap<String, Group>,
    /// The topics that lack records of the point, and were not waited for.
    pub(crate) stuck: BTreeSet<String>,
}

/// Since when a partition that is behind has had the same last stable offset.
#[derive(Clone, Copy, Debug)]
struct Standstill {
    stable: Option<i64>,
    since: Monotonic,
}

/// The points that wait, oldest first.
#[derive(Default, Debug)]
pub(crate) struct Points {
    waiting: Vec<Point>,
    behind: BTreeMap<TopicPartition, Standstill>,
}

impl Point {
    /// Returns the partitions that have not reached their ends. Those that are no copies any more do not count.
    fn lacking<'a>(
        &'a self,
        ours: &'a BTreeMap<TopicPartition, Progress>,
    ) -> impl Iterator<Item = (&'a TopicPartition, &'a Progress)> {
        ours.iter().filter(|(place, own)| self.ends.get(place).is_some_and(|end| end.is_none() || own.stable < *end))
    }
}

impl Points {
    pub(crate) fn push(&mut self, point: Point) {
        if self.waiting.len() == WAITING_MAX {
            self.waiting = self.waiting.drain(..).step_by(2).collect();
        }
        self.waiting.push(point);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Removes and returns the newest point that the copy has reached, and drops the older ones.
    pub(crate) fn release(&mut self, now: Monotonic, ours: &BTreeMap<TopicPartition, Progress>) -> Option<Released> {
        let standstills = self.waiting.last()?.lacking(ours).map(|(place, own)| {
            let earlier = self.behind.get(place).filter(|earlier| earlier.stable == own.stable);
            (place.clone(), earlier.copied().unwrap_or(Standstill { stable: own.stable, since: now }))
        });
        self.behind = standstills.collect_tree();
        let is_stuck =
            |place: &TopicPartition| self.behind.get(place).is_some_and(|it| now.since(it.since) >= STUCK_AFTER);
        let is_reached = |point: &Point| point.lacking(ours).all(|(place, own)| !own.is_awaited || is_stuck(place));
        let newest = self.waiting.iter().rposition(is_reached)?;
        let point = self.waiting.drain(..=newest).next_back()?;
        let stuck = point.lacking(ours).map(|(place, _)| place.topic.clone()).collect_tree();
        Some(Released { groups: point.groups, stuck })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns points with these ends of `out`. The only group of each is named after its end.
    fn points(ends: impl IntoIterator<Item = i64>) -> Points {
        let mut points = Points::default();
        for end in ends {
            let groups = [(end.to_string(), Group::default())].into();
            points.push(Point { groups, ends: [(TopicPartition::new("out", 0), Some(end))].into() });
        }
        points
    }

    fn release(points: &mut Points, seconds: u64, stable: i64) -> String {
        let ours = [(TopicPartition::new("out", 0), Progress { stable: Some(stable), is_awaited: true })].into();
        let released = points.release(Monotonic(0) + Duration::from_secs(seconds), &ours);
        released.into_iter().flat_map(|it| it.groups.into_keys().chain(it.stuck)).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn offsets_wait_for_a_slow_partition_however_long_it_takes() {
        let mut points = points([10, 20, 30]);
        assert_eq!([1, 9, 25, 29, 30].map(|at| release(&mut points, at as u64 * 100, at)), ["", "", "20", "", "30"]);
    }

    #[test]
    fn stuck_partition_is_passed_and_named() {
        let mut points = points([10, 20]);
        assert_eq!([0, 19, 20].map(|now| release(&mut points, now, 5)), ["", "", "20 out"]);
    }

    #[test]
    fn unknown_end_is_never_reached() {
        let mut points = points([10]);
        points.waiting[0].ends.values_mut().for_each(|end| *end = None);
        assert_eq!(release(&mut points, 0, 99), "");
    }

    #[test]
    fn long_backlog_is_bounded_and_keeps_its_oldest_point() {
        let mut points = points(1..1_000);
        assert!(points.waiting.len() <= WAITING_MAX);
        assert_eq!(release(&mut points, 0, 1), "1");
    }
}
