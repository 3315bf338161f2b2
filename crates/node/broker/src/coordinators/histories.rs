//! Samples how the groups of this broker read, stores their histories, and reports them to the health check.

use super::end_offsets::End;
use super::{Coordinators, partition_of};
use futures_util::future::join_all;
use ottla_coordinator::group::{Command, GroupReading, Groups};
use ottla_coordinator::share::ShareKey;
use ottla_host::CollectTree;
use ottla_metadata::Image;
use ottla_metadata::internal::{OFFSETS, SHARES};
use ottla_metadata::reading::{GroupHistory, GroupReport, PartitionSample, TopicSample};
use ottla_metadata::settings::group::DELAY_MAX;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Time between two samples. It is taken once more for each `PARTITIONS_PER_INTERVAL` that the groups read.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
const PARTITIONS_PER_INTERVAL: usize = 20_000;
/// The time that leaders, share coordinators and the log of the groups have for their part of a sample.
const RESPONSE_MAX: Duration = Duration::from_secs(2);
/// A changed history is stored this often, and more often while its readers leave records waiting.
const STORE_INTERVAL_MS: i64 = 300_000;
const STORE_INTERVAL_MIN_MS: i64 = 60_000;
/// A longer history loses its backlogs in the log, and is not stored if it is still too long.
const STORED_BYTES_MAX: usize = 256 << 10;
/// The partitions of one group that are followed before their first commit. A subscription costs a client only a name.
const UNCOMMITTED_MAX: usize = 1024;

type TopicSamples = BTreeMap<Arc<str>, TopicSample>;

/// The histories of the groups that this broker coordinates.
#[derive(Default)]
pub(super) struct GroupHistories {
    groups: BTreeMap<Arc<str>, FollowedGroup>,
    /// For each group, the topics of which a subscriber has left since the last sample.
    left: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
}

struct FollowedGroup {
    history: GroupHistory,
    /// When the history was last stored, or when this broker began to follow the group.
    stored_at: i64,
}

impl Coordinators {
    /// Samples the groups, for as long as the task runs.
    pub(crate) async fn follow_groups(self: Arc<Self>) {
        let mut partitions = 0;
        loop {
            self.host.sleep(SAMPLE_INTERVAL * (1 + partitions / PARTITIONS_PER_INTERVAL) as u32).await;
            partitions = self.sample_groups().await;
        }
    }

    /// Notes the topics of a group that a member is about to leave.
    pub(crate) async fn note_leave(&self, group: &str) {
        let Some(index) = partition_of(&self.image.load(), &OFFSETS, group) else { return };
        if let Some(topics) = self.groups.read(index, |groups| groups.subscriptions(group)).await.flatten() {
            self.histories.lock().left.insert(group.into(), topics.into_iter().collect_tree());
        }
    }

    /// Returns the summary of each history, with the delay that its group may have.
    pub(crate) fn group_reports(&self) -> Vec<GroupReport> {
        let image = self.image.load();
        let settings = self.storage.settings();
        let report = |(group, followed): (&Arc<str>, &FollowedGroup)| {
            let own = image.group_configs(group).and_then(|own| own.get(DELAY_MAX)?.trim().parse().ok());
            GroupReport {
                group: group.to_string(),
                delay_max_ms: own.filter(|ms| *ms >= 0),
                pattern_delay_ms: settings.group_delays.of(group),
                history: followed.history.summary(),
            }
        };
        self.histories.lock().groups.iter().map(report).collect()
    }

    /// Returns the number of partitions that the groups read.
    async fn sample_groups(&self) -> usize {
        let left = std::mem::take(&mut self.histories.lock().left);
        let mut readings = Vec::new();
        let mut writes = Vec::new();
        for (index, _) in self.groups.all() {
            let read = |groups: &Groups| (groups.readings(), Vec::from_iter(groups.ended_with_history().cloned()));
            let (current, ended) = self.groups.read(index, read).await.unwrap_or_default();
            readings.extend(current);
            writes.extend(ended.into_iter().map(|group| (group, None)));
        }
        let image = self.image.load().clone();
        let are_read = join_all(readings.iter_mut().map(|reading| self.add_share_offsets(&image, reading))).await;
        let mut samples = Vec::from_iter(readings.iter().map(|it| self.topic_samples(&image, it, left.get(&it.group))));
        let partitions = self.add_ends(&image, &mut samples).await;
        let now = self.host.clock.wall().0;
        {
            let followed = &mut self.histories.lock().groups;
            let mut before = std::mem::take(followed);
            for ((reading, topics), is_read) in readings.into_iter().zip(samples).zip(are_read) {
                let mut group = before.remove(&reading.group).unwrap_or_else(|| FollowedGroup::load(&reading, now));
                if is_read {
                    group.history.add(now, &topics);
                    writes.extend(group.text_to_store(&reading).map(|text| (reading.group.clone(), Some(text))));
                }
                followed.insert(reading.group, group);
            }
        }
        // A write that fails is repeated after the next interval, because the stored text still differs.
        let store = |(group, text): (Arc<str>, Option<Arc<str>>)| async move {
            self.group(&group, Command::StoreHistory(group.clone(), text)).await
        };
        self.host.within(RESPONSE_MAX, join_all(writes.into_iter().map(store))).await;
        partitions
    }

    /// Adds the progress of a share group to its offsets. Returns false if a share coordinator has not responded.
    async fn add_share_offsets(&self, image: &Image, reading: &mut GroupReading) -> bool {
        if reading.shared.is_empty() || image.topic(SHARES.name).is_none() {
            return true;
        }
        let key = |&(topic, partition): &_| ShareKey { group: reading.group.clone(), topic, partition };
        let keys = Vec::from_iter(reading.shared.iter().map(key));
        let summaries = join_all(keys.iter().map(|key| self.share_states.summary(key)));
        let Some(summaries) = self.host.within(RESPONSE_MAX, Box::pin(summaries)).await else { return false };
        for (key, summary) in keys.iter().zip(summaries) {
            let Some(topic) = image.topic_by_id(&key.topic) else { continue };
            let Ok(summary) = summary else { return false };
            let finished = summary.start.saturating_add(summary.complete_count.max(0).into());
            reading.offsets.extend((summary.start >= 0).then(|| (Arc::from(&*topic.name), key.partition, finished)));
        }
        true
    }

    fn topic_samples(&self, image: &Image, reading: &GroupReading, left: Option<&BTreeSet<Arc<str>>>) -> TopicSamples {
        let mut samples = TopicSamples::new();
        for (topic, index, offset) in reading.offsets.iter().filter(|(.., offset)| *offset >= 0) {
            let partition = PartitionSample { committed: Some(*offset), end: None };
            samples.entry(topic.clone()).or_default().partitions.insert(*index, partition);
        }
        let subscribed: Option<BTreeSet<&Arc<str>>> = reading.subscriptions.as_ref().map(|it| it.iter().collect_tree());
        let histories = self.histories.lock();
        let followed = histories.groups.get(&reading.group).map(|it| &it.history);
        let stored = followed.is_none().then(|| stored_history(reading)).flatten();
        let known = followed.or(stored.as_ref()).into_iter().flat_map(|it| it.topics.keys());
        let mut room = UNCOMMITTED_MAX;
        for name in subscribed.iter().flatten().copied().chain(left.into_iter().flatten()).chain(known) {
            let Some(topic) = image.topic(name) else { continue };
            let sample = samples.entry(name.clone()).or_default();
            sample.was_left = left.is_some_and(|left| left.contains(name));
            for index in topic.partitions.keys() {
                if room > 0 && !sample.partitions.contains_key(&index.0) {
                    sample.partitions.insert(index.0, PartitionSample::default());
                    room -= 1;
                }
            }
        }
        for (name, sample) in &mut samples {
            sample.is_subscribed = subscribed.as_ref().map(|subscribed| subscribed.contains(name));
        }
        samples
    }

    /// Fills in the ends, and returns their number.
    async fn add_ends(&self, image: &Image, samples: &mut [TopicSamples]) -> usize {
        let mut wanted = Vec::new();
        for (name, sample) in samples.iter_mut().flatten() {
            let Some(topic) = image.topic(name) else { continue };
            wanted.extend(sample.partitions.iter_mut().map(|(index, it)| ((topic.id, *index), &mut it.end)));
        }
        let partitions = wanted.iter().map(|(partition, _)| *partition).collect_tree();
        let ends = self.end_offsets(&partitions, End::Stable, self.host.clock.monotonic() + RESPONSE_MAX).await;
        for (partition, end) in &mut wanted {
            **end = ends.get(partition).and_then(|end| end.ok());
        }
        wanted.len()
    }
}

impl FollowedGroup {
    fn load(reading: &GroupReading, now: i64) -> FollowedGroup {
        let first = || GroupHistory { is_complete: reading.history.is_none(), ..GroupHistory::default() };
        FollowedGroup { history: stored_history(reading).unwrap_or_else(first), stored_at: now }
    }

    /// Returns the summary if it is due, and adds to the stored one.
    fn text_to_store(&mut self, reading: &GroupReading) -> Option<Arc<str>> {
        let now = self.history.sampled_at;
        let age_ms = now.abs_diff(self.stored_at).cast_signed();
        let is_stored = reading.history.as_ref().is_some_and(|text| !text.is_empty());
        if age_ms < STORE_INTERVAL_MIN_MS || self.history.topics.is_empty() && !is_stored {
            return None;
        }
        let mut summary = self.history.summary();
        let is_urgent =
            summary.topics.values().any(|topic| topic.read_at > self.stored_at && !topic.backlogs.is_empty());
        if age_ms < STORE_INTERVAL_MS && !is_urgent && is_stored {
            return None;
        }
        self.stored_at = now;
        if summary.to_string().len() > STORED_BYTES_MAX {
            summary.topics.values_mut().for_each(|topic| topic.backlogs.clear());
        }
        let text = summary.to_string();
        (text.len() <= STORED_BYTES_MAX && stored_history(reading).is_none_or(|it| summary.adds_to(it)))
            .then(|| text.into())
    }
}

fn stored_history(reading: &GroupReading) -> Option<GroupHistory> {
    reading.history.as_ref()?.parse().ok()
}
