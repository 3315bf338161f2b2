//! How a group reads its topics: since when records wait for it, and how long it usually lets them wait.
//!
//! One look at a group cannot tell a hung consumer from one that commits seldom, or a stopped service from a nightly job.
//! Timestamps do not help, because a producer may write old ones. So the group's coordinator samples the committed offsets and
//! the ends of the logs every few seconds, and keeps the summary in this module. It stores the summary beside the offsets, and
//! returns it to the health check. The health check alone decides what needs an operator.
//!
//! All times are ms since 1970 on the coordinator's clock.

mod backlog;
mod text;

pub use backlog::Backlog;
pub use text::{GroupReport, REPORT_KEY};

use std::collections::BTreeMap;
use std::sync::Arc;

/// A shorter wait is that between two commits of any group.
pub const WAIT_MIN_MS: i64 = 10_000;
/// A reader that returns sooner is restarting. Kubernetes waits up to 5 min before it restarts a container.
const RESTART_MAX_MS: i64 = 360_000;
const PERIOD_MS: i64 = 600_000;
/// A topic that was read in this many periods is read steadily. Fewer may be the first run of a nightly job.
const STEADY_PERIODS: i64 = 18;
/// A pause that does not recur is forgotten after this time, which includes a weekend.
const MEMORY_MS: i64 = 8 * 86_400_000;
/// The backlogs of one topic that a summary keeps.
const BACKLOGS_MAX: usize = 16;

/// What the coordinator knows of one group.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct GroupHistory {
    /// The time of the latest sample.
    pub sampled_at: i64,
    /// Whether the history has begun with the group. Otherwise the age of the group is unknown, as after an upgrade.
    pub is_complete: bool,
    /// The topics in which the group has offsets, or to which it has lately subscribed.
    pub topics: BTreeMap<Arc<str>, TopicHistory>,
}

/// How a group reads one topic.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct TopicHistory {
    /// When a member was last subscribed, or an offset has last moved.
    pub read_at: i64,
    /// Since when the topic is read without a longer gap than a restart.
    pub present_since: i64,
    /// When its last three runs have ended, the latest first. A run ends when the last subscriber is gone.
    pub run_ends: [i64; 3],
    /// The partitions, by index.
    pub backlogs: BTreeMap<i32, Backlog>,
    is_subscribed: bool,
    /// The periods in which the topic was read, up to [`STEADY_PERIODS`].
    periods: i64,
    absence: PausePeak,
    /// The longest time for which readers have left an offset standing, and the longest that has occurred twice.
    longest_stand: PausePeak,
    repeated_stand: PausePeak,
}

/// What a sample shows of one topic.
#[derive(Clone, Default, Debug)]
pub struct TopicSample {
    /// None while the subscriptions are unknown, as in a rebalance.
    pub is_subscribed: Option<bool>,
    /// Whether a subscriber has left since the sample before. A run may be shorter than the time between two samples.
    pub was_left: bool,
    /// The partitions, by index.
    pub partitions: BTreeMap<i32, PartitionSample>,
}

/// What a sample shows of one partition.
#[derive(Clone, Copy, Default, Debug)]
pub struct PartitionSample {
    /// The committed offset. For a share group, its start offset plus the finished records after it.
    pub committed: Option<i64>,
    /// The last stable offset. None if the leader has not responded.
    pub end: Option<i64>,
}

/// The longest of the recent pauses, and when a similar one has last ended.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
struct PausePeak {
    ms: i64,
    ended_at: i64,
}

impl GroupHistory {
    /// Adds a sample. A topic without a commit is kept only while its readers are there, or may be restarting.
    pub fn add(&mut self, now: i64, samples: &BTreeMap<Arc<str>, TopicSample>) {
        self.sampled_at = now;
        self.topics.retain(|name, _| samples.contains_key(name));
        for (name, sample) in samples {
            self.topics.entry(name.clone()).or_default().add(now, sample);
        }
        self.topics.retain(|_, topic| {
            now.saturating_sub(topic.read_at) <= RESTART_MAX_MS || topic.backlogs.values().any(Backlog::has_commit)
        });
    }

    /// Returns the history with only the backlogs that have waited longest, which is what is stored and reported.
    #[must_use]
    pub fn summary(&self) -> GroupHistory {
        let topics = self.topics.iter().map(|(name, topic)| (name.clone(), topic.summary(self.sampled_at)));
        GroupHistory { topics: BTreeMap::from_iter(topics), ..*self }
    }

    /// Returns whether records wait for readers that have never committed, and that may be restarting.
    ///
    /// A stored history lags behind the samples, so the time of a restart counts twice.
    #[must_use]
    pub fn awaits_first_commit(&self, now: i64) -> bool {
        let recent = self.topics.values().filter(|topic| now.saturating_sub(topic.read_at) <= 2 * RESTART_MAX_MS);
        recent.flat_map(|topic| topic.backlogs.values()).any(|backlog| backlog.is_waiting() && !backlog.has_commit())
    }

    /// Returns whether a next coordinator would learn more from this summary than from the stored one.
    ///
    /// The time of the last read matters only while records wait, so an idle group is not stored again.
    #[must_use]
    pub fn adds_to(&self, mut stored: GroupHistory) -> bool {
        for (name, old) in &mut stored.topics {
            old.read_at =
                self.topics.get(name).filter(|it| it.backlogs.is_empty()).map_or(old.read_at, |it| it.read_at);
        }
        self.topics != stored.topics
    }
}

impl TopicHistory {
    /// Returns whether the coordinator has seen the group read this topic.
    #[must_use]
    pub fn was_read(&self) -> bool {
        self.periods > 0
    }

    /// Returns whether the group has read this topic for three hours in all.
    #[must_use]
    pub fn is_steady(&self) -> bool {
        self.periods >= STEADY_PERIODS
    }

    /// Returns the longest time for which records have lately waited without a reader.
    #[must_use]
    pub fn longest_absence_ms(&self) -> i64 {
        self.absence.ms
    }

    /// Returns for how long its readers usually leave an offset standing. One incident is no habit of a steady group.
    #[must_use]
    pub fn usual_stand_ms(&self) -> i64 {
        if self.is_steady() { self.repeated_stand.ms } else { self.longest_stand.ms }
    }

    fn add(&mut self, now: i64, sample: &TopicSample) {
        let was_subscribed = self.is_subscribed;
        self.is_subscribed = sample.is_subscribed.unwrap_or(was_subscribed);
        if (was_subscribed || sample.was_left) && !self.is_subscribed {
            self.run_ends = [now, self.run_ends[0], self.run_ends[1]];
        }
        self.backlogs.retain(|index, _| sample.partitions.contains_key(index));
        let moved = || self.backlogs.iter().filter(|(index, it)| it.is_moved_by(sample.partitions[*index]));
        let has_moved = moved().next().is_some();
        let stand_start = moved().filter_map(|(_, backlog)| backlog.proven_stand_start()).min();
        if self.is_subscribed || sample.was_left || has_moved {
            self.note_reader(now);
        }
        // A stand through three restarts is a crash loop, and no habit.
        if let Some(start) = stand_start.filter(|start| self.run_ends[2] <= *start) {
            self.note_stand(start.max(self.present_since), now);
        }
        for (index, partition) in &sample.partitions {
            if let Some(backlog) = self.backlogs.get_mut(index) {
                backlog.add(now, *partition);
            } else if let Some(backlog) = Backlog::first(now, *partition) {
                self.backlogs.insert(*index, backlog);
            }
        }
    }

    fn note_reader(&mut self, now: i64) {
        let waiting_since = self.backlogs.values().filter_map(Backlog::proven_stand_start).min();
        if let Some(since) = waiting_since.filter(|_| self.was_read()) {
            self.absence.note(now.saturating_sub(since.max(self.read_at)), now);
        }
        if !self.was_read() || now.saturating_sub(self.read_at) > RESTART_MAX_MS {
            self.present_since = now;
        }
        if !self.is_steady() && (!self.was_read() || now / PERIOD_MS != self.read_at / PERIOD_MS) {
            self.periods += 1;
        }
        self.read_at = now;
    }

    /// The partitions of one incident recover one after another, so a stand that overlaps the longest is no repetition.
    fn note_stand(&mut self, start: i64, now: i64) {
        let ms = now.saturating_sub(start);
        if start >= self.longest_stand.ended_at {
            self.repeated_stand.note(ms.min(self.longest_stand.ms), now);
        }
        self.longest_stand.note(ms, now);
    }

    fn summary(&self, now: i64) -> TopicHistory {
        let has_waited = |backlog: &Backlog| backlog.waiting_since(backlog.next) <= Some(now - WAIT_MIN_MS);
        let mut waiting = Vec::from_iter(self.backlogs.iter().filter(|(_, it)| it.is_waiting() && has_waited(it)));
        waiting.sort_by_key(|(_, it)| (it.may_be_marker(), it.waiting_since(it.next)));
        let kept = waiting.into_iter().take(BACKLOGS_MAX).map(|(index, backlog)| (*index, backlog.clone()));
        TopicHistory { backlogs: BTreeMap::from_iter(kept), ..*self }
    }
}

impl PausePeak {
    fn note(&mut self, ms: i64, now: i64) {
        if ms > self.ms || now.saturating_sub(self.ended_at) > MEMORY_MS {
            self.ms = ms;
        }
        if ms >= self.ms / 2 {
            self.ended_at = now;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::GroupHistory;

    #[test]
    fn later_read_is_stored_only_while_records_wait() {
        let history = |at: i64, backlog: &str| -> GroupHistory {
            format!("{at};pay {at} 0 0 0 0 1 18 0 0 0 0 0 0{backlog}").parse().unwrap()
        };
        let waiting = ",0 5 1 20 6 30";
        assert!(!history(900, "").adds_to(history(100, "")));
        assert!(history(900, waiting).adds_to(history(100, waiting)));
        assert!(history(900, "").adds_to(history(100, waiting)));
    }
}
