//! One group with its topics on virtual time, and the three callers that ask for its health.

use crate::facts::{Facts, GroupKind};
use crate::findings::{Finding, find, notices};
use crate::sample;
use crate::survey::{compare, readers};
use ottla_metadata::reading::{GroupHistory, GroupReport, PartitionSample, TopicSample};
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write;
use std::sync::Arc;

/// Seconds between two samples of the coordinator.
pub(super) const STEP: i64 = 5;
const START_MS: i64 = 1_797_994_800_000;
/// Seconds between two stored histories. A new coordinator continues the last one.
const STORED_EVERY: i64 = 60;
/// A coordinator restarts this often, which is in every phase of a day.
const RESTART_EVERY: i64 = 7 * 3600 + 30;

/// A topic with one partition, and the group's offset in it.
#[derive(Default)]
pub(super) struct Feed {
    pub(super) end: i64,
    pub(super) committed: Option<i64>,
    pub(super) is_subscribed: bool,
    /// Whether a member has come and gone since the last sample.
    pub(super) was_left: bool,
    /// Seconds for which it keeps records.
    pub(super) retention: Option<i64>,
    /// The uncommitted records, each with its offset, its arrival and its timestamp. Markers and aborted records are left out.
    unread: VecDeque<(i64, i64, i64)>,
}

#[derive(Default)]
pub(super) struct World {
    /// Seconds since the start.
    pub(super) now: i64,
    pub(super) feeds: [Feed; 2],
    pub(super) kind: GroupKind,
    pub(super) is_manual: bool,
    pub(super) is_connector: bool,
    pub(super) delay_max: Option<i64>,
    /// Whether the group is older than its history.
    pub(super) is_upgraded: bool,
    history: GroupHistory,
    stored: String,
    /// The last rounds of the console and of the metric.
    rounds: [Facts; 2],
}

impl Feed {
    pub(super) fn write(&mut self, now: i64, timestamp: i64) {
        self.unread.push_back((self.end, now, timestamp));
        self.end += 1;
    }

    /// Commits the offset after at most this many records.
    pub(super) fn commit(&mut self, records: usize) {
        let last = self.unread.drain(..records.min(self.unread.len())).next_back();
        self.committed = last.map(|(offset, ..)| offset + 1).or(self.committed);
    }

    /// Returns the first unread record that retention has kept.
    fn first_kept(&self, now: i64) -> Option<(i64, i64, i64)> {
        let expired = self.retention.map_or(0, |kept| self.unread.partition_point(|(_, at, _)| now - at > kept));
        self.unread.get(expired).copied()
    }
}

impl World {
    /// Returns the seconds for which the oldest unread record has waited.
    pub(super) fn longest_wait(&self) -> i64 {
        self.feeds.iter().filter_map(|feed| Some(self.now - feed.unread.front()?.1)).max().unwrap_or(0)
    }

    /// Lets the coordinator take its sample.
    pub(super) fn sample(&mut self) {
        if self.now > 0 && self.now % RESTART_EVERY == 0 {
            self.history = self.stored.parse().unwrap();
        }
        self.history.is_complete |= self.now == 0 && !self.is_upgraded;
        let mut samples = BTreeMap::new();
        for (name, feed) in ["a", "b"].into_iter().zip(&mut self.feeds).filter(|(_, feed)| feed.end > 0) {
            let partitions = [(0, PartitionSample { committed: feed.committed, end: Some(feed.end) })].into();
            let was_left = std::mem::take(&mut feed.was_left);
            samples.insert(name.into(), TopicSample { is_subscribed: Some(feed.is_subscribed), was_left, partitions });
        }
        self.history.add(START_MS + self.now * 1000, &samples);
        if self.now % STORED_EVERY == 0 {
            self.stored = self.history.summary().to_string();
        }
    }

    /// Returns the findings and notices of the command, the console and the metric. The command remembers no round, the console
    /// remembers each one, and the metric's broker forgets its rounds in a part of each hour.
    pub(super) fn ask(&mut self) -> [Vec<Finding>; 3] {
        if self.now % 3600 < 600 {
            self.rounds[1] = Facts::default();
        }
        let seen = self.seen();
        let [command, console, metric] = [&Facts::default(), &self.rounds[0], &self.rounds[1]].map(|before| {
            let mut facts = seen.clone();
            compare::with(before, &mut facts);
            self.add_ages(&mut facts);
            facts
        });
        let all = [&command, &console, &metric].map(|facts| {
            let findings = find(facts);
            [notices(facts, &findings), findings].concat()
        });
        self.rounds = [console, metric];
        all
    }

    fn seen(&self) -> Facts {
        let members = self.feeds.iter().filter(|feed| feed.is_subscribed).count();
        let name = if self.is_connector { "archive" } else { "g" };
        let mut topics = "broker 1\nconnector sink state=RUNNING group=archive\n".to_owned();
        let mut group = format!("group {name} members={members} {}\n", if self.is_manual { "protocol=" } else { "" });
        for (name, feed) in ["a", "b"].into_iter().zip(&self.feeds) {
            let retention = feed.retention.map(|kept| format!("retention={kept}s")).unwrap_or_default();
            let first = feed.first_kept(self.now);
            let start = first.filter(|first| Some(first) != feed.unread.front()).map_or(0, |(offset, ..)| offset);
            writeln!(topics, "topic {name} {retention}\npartition log={start}..{}", feed.end).unwrap();
            let left = if members > 0 && !feed.is_subscribed { "left" } else { "" };
            feed.committed.iter().for_each(|next| writeln!(group, "at {name} 0 next={next} {left}").unwrap());
        }
        let mut facts = sample::facts(&(topics + &group));
        facts.at.0 = START_MS + self.now * 1000;
        Arc::make_mut(&mut facts.groups[0]).kind = self.kind;
        let delay_max_ms = self.delay_max.map(|seconds| seconds * 1000);
        let report = GroupReport {
            group: name.to_owned(),
            delay_max_ms,
            pattern_delay_ms: self.is_connector.then_some(60_000),
            history: self.history.summary(),
        };
        readers::add_reports(&report.to_string(), &mut facts);
        facts
    }

    /// Does what the survey's fetch of the first unread record does.
    fn add_ages(&self, facts: &mut Facts) {
        for position in &mut Arc::make_mut(&mut facts.groups[0]).positions {
            let first = self.feeds[usize::from(&*position.topic == "b")].first_kept(self.now);
            position.behind_ms = Some(first.map_or(0, |(.., timestamp)| (self.now - timestamp).max(0) * 1000));
            position.record_offset = first.map(|(offset, ..)| offset);
            position.lag = position.lag.filter(|_| first.is_some()).or(Some(0));
        }
    }
}
