//! Verifies that the topics of an application fit its committed offsets, so that it gives right results or stops.
//!
//! Each commit *seals* its offsets with the ids of the topics, and with how far it has read and written them. A task compares
//! its own inputs and changelogs with the seals when it opens. If any topic has another id than at the last commit, as after a
//! restore or a failover, it compares all topics of the application. So the first commit with the new ids vouches for all tasks.

mod error;
mod history;
mod ledger;
mod seal;
mod tail;
mod tracked;
mod watch;

pub use error::IntegrityError;
pub(in crate::runtime) use ledger::TopicLedger;
pub(in crate::runtime) use tracked::CheckLevel;
pub(in crate::runtime) use watch::watch;

use super::{InternalTopic, Shape, TaskId, TopicSettings};
use crate::plan::Plan;
use crate::runtime::StreamsError;
use crate::runtime::progress::{ProgressLog, ProgressRule, group_offsets};
use crate::runtime::settings::Role;
use crate::runtime::worker::Shared;
use crate::runtime::writer::Positions;
use history::GroupHistory;
use ottla_client::admin::{LogOffsets, TopicDescription};
use ottla_client::{At, Client, CommitError, Consumer, Partitions, TopicPartition};
use ottla_host::{CollectTree, Host};
use ottla_wire::ErrorCode;
use seal::LogReach;
use std::collections::BTreeSet;
use std::ops::Range;
use tail::LogTail;
use tracked::{TopicRole, TrackedTopic, describe, lineage};

/// The checks of an application that starts, before it creates its internal topics.
pub(super) struct StartCheck<'a> {
    pub(super) client: &'a Client,
    pub(super) host: &'a Host,
    pub(super) plan: &'a Plan,
    pub(super) application: &'a str,
    pub(super) settings: &'a TopicSettings,
}

/// The checks of the tasks that a worker opens.
struct OpeningCheck<'a> {
    shared: &'a Shared,
    opened: &'a BTreeSet<TaskId>,
    topics: Vec<TrackedTopic>,
    history: GroupHistory,
    /// No task has committed with these topics.
    is_new_lineage: bool,
}

impl StartCheck<'_> {
    /// Fails if a source or a result is missing. It waits a moment for one that has just been created.
    pub(super) async fn outer_topics(&self) -> Result<(), StreamsError> {
        if self.settings.check_level < CheckLevel::Topics {
            return Ok(());
        }
        // The names of the topics do not depend on their partitions.
        let Ok(shape) = Shape::new(self.plan, self.application, &|_| Some(1)) else { return Ok(()) };
        let mut topics = TrackedTopic::all(self.plan, &shape, self.settings);
        topics.retain(|topic| matches!(topic.role, TopicRole::Source | TopicRole::Result));
        describe(self.client, self.host, &topics).await??;
        Ok(())
    }

    /// Fails if a missing topic was in use. An empty one in its place would also keep a restore from bringing it back.
    pub(super) async fn internal_topics(
        &self,
        shape: &Shape,
        missing: &[&InternalTopic],
        added_stores: &[String],
    ) -> Result<(), StreamsError> {
        if self.settings.check_level == CheckLevel::Off {
            return Ok(());
        }
        let offsets = match group_offsets(self.client, self.application).await {
            // The opening of a task repeats the check with the consumer's login.
            Err(error) if error.code() == Some(ErrorCode::GROUP_AUTHORIZATION_FAILED) => return Ok(()),
            offsets => offsets?,
        };
        let history = GroupHistory::new(offsets, shape);
        let mut topics = TrackedTopic::all(self.plan, shape, self.settings);
        let is_added = |it: &InternalTopic| it.store.as_ref().is_some_and(|store| added_stores.contains(&store.name));
        let lost: Vec<_> = missing.iter().filter(|it| history.is_sealed() || !is_added(it)).collect();
        topics.retain(|topic| {
            lost.iter().any(|it| it.name == topic.name) && history.has_used(topic, self.settings.check_level)
        });
        if !topics.is_empty() {
            describe(self.client, self.host, &topics).await??;
        }
        Ok(())
    }
}

/// Verifies the topics for tasks that open at the offsets `committed`. Returns the ledger for all tasks of the worker, or None
/// if the checks are off. The other tasks have just committed. Offsets that the group has lost are added to `committed`.
pub(in crate::runtime) async fn verify(
    shared: &Shared,
    consumer: &Consumer,
    opened: &BTreeSet<TaskId>,
    committed: &mut Positions,
) -> Result<Option<TopicLedger>, StreamsError> {
    let common = &shared.common;
    if shared.options.topics.check_level == CheckLevel::Off {
        return Ok(None);
    }
    // The logs are read after the offsets, so that no commit reaches beyond them.
    let mut offsets = group_offsets(shared.clients.of(Role::Consumer), &common.application).await?;
    offsets.extend(committed.clone());
    let mut topics = TrackedTopic::all(&common.topology.0, &common.shape, &shared.options.topics);
    let found = describe(shared.clients.of(Role::Admin), &shared.host, &topics).await??;
    for topic in &mut topics {
        found.get(&topic.name).into_iter().for_each(|description| topic.identify(description));
    }
    let found = Vec::from_iter(found.into_values());
    let mut log = ProgressLog::of(&common.application);
    let has_log = shared.options.topics.progress != ProgressRule::Off;
    if has_log && inputs(&common.shape).iter().any(|place| !offsets.contains_key(place)) {
        log.catch_up(shared.clients.of(Role::Restore)).await?;
    }
    let mut lost = log.lost(&offsets, &found)?;
    offsets.extend(lost.clone());
    lost.retain(|place, _| common.shape.task_of(&place.topic, place.partition).is_some_and(|it| opened.contains(&it)));
    if !lost.is_empty() {
        tracing::warn!(
            inputs = lost.len(),
            "offsets have expired or were deleted, so tasks go on from the progress topic: to read again, reset the offsets instead"
        );
        // The group needs them also if a check fails, because the remedy is a reset of these offsets.
        match consumer.commit_offsets(&lost).await {
            Ok(()) | Err(CommitError::Moved) => committed.extend(lost),
            Err(error) => return Err(error.into()),
        }
    }
    let history = GroupHistory::new(offsets, &common.shape);
    let is_new_lineage = !history.knows(lineage(&topics));
    let mut check = OpeningCheck { shared, opened, topics, history, is_new_lineage };
    check.read_logs(&found).await?;
    let disagreement = if has_log { check.complete_seals(log).await? } else { None };
    check.compare()?;
    if let Some(error) = check.find_unaccounted().await?.or(disagreement)
        && !check.has_moved_on(consumer).await?
    {
        return Err(error.into());
    }
    Ok(Some(TopicLedger::new(common, check.topics, &check.history, opened, shared.options.topics.progress)))
}

fn inputs(shape: &Shape) -> Partitions {
    let inputs = shape.tasks().flat_map(|task| shape.inputs(task));
    inputs.map(|(topic, partition)| TopicPartition::new(topic, partition)).collect_tree()
}

impl OpeningCheck<'_> {
    /// A partition without a leader holds the tasks back only if they have to verify all topics.
    async fn read_logs(&mut self, found: &[TopicDescription]) -> Result<(), StreamsError> {
        let client = self.shared.clients.of(Role::Admin);
        let needs_all = self.is_new_lineage && self.history.is_sealed();
        let partitions = found.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
        let served = partitions.filter(|(_, partition)| needs_all || partition.leader.is_some());
        let places: Partitions =
            served.map(|(topic, it)| TopicPartition::new(&topic.name, it.partition)).collect_tree();
        let starts = client.admin().describe(LogOffsets::of(places.clone(), At::Earliest)).await?;
        let ends = client.admin().describe(LogOffsets::of(places, At::Latest).checked()).await?;
        let mut failures = starts.values().chain(ends.values()).filter_map(|found| found.as_ref().err());
        if let Some(error) = failures.find(|error| needs_all && error.may_pass()) {
            return Err(error.clone().into());
        }
        for topic in &mut self.topics {
            let log = |place| {
                Some((*starts.get(&place)?.as_ref().ok()?)?.offset..(*ends.get(&place)?.as_ref().ok()?)?.offset)
            };
            topic.logs = (0..topic.logs.len()).map(|partition| log(topic.place(partition))).collect();
        }
        Ok(())
    }

    /// Reads the seals that the offsets had no room for. Without those of the group's commit, repeated output would pass unnoticed.
    async fn complete_seals(&mut self, mut log: ProgressLog) -> Result<Option<IntegrityError>, StreamsError> {
        if !self.is_new_lineage || !self.history.has_cut_seals() {
            return Ok(None);
        }
        log.catch_up(self.shared.clients.of(Role::Restore)).await?;
        let agrees = self.history.complete_seals(log.newest()?.into_values());
        Ok((!agrees && self.shared.options.is_exactly_once).then_some(IntegrityError::Ahead { place: log.place }))
    }

    fn is_opened(&self, topic: &TrackedTopic, partition: usize) -> bool {
        let partition = partition as i32;
        let task = match topic.role {
            TopicRole::Source | TopicRole::Repartition => self.shared.common.shape.task_of(&topic.name, partition),
            TopicRole::Changelog { group, .. } => Some(TaskId { group, partition }),
            TopicRole::Result => None,
        };
        task.is_some_and(|task| self.opened.contains(&task))
    }

    /// Returns the written partitions to verify. Other workers write to the shared ones, unless the lineage is new.
    fn outputs(&self) -> impl Iterator<Item = (&TrackedTopic, usize)> {
        let all = self.topics.iter().flat_map(|topic| (0..topic.logs.len()).map(move |partition| (topic, partition)));
        all.filter(|(topic, partition)| match topic.role {
            TopicRole::Source => false,
            TopicRole::Changelog { .. } => self.is_new_lineage || self.is_opened(topic, *partition),
            TopicRole::Repartition | TopicRole::Result => self.is_new_lineage,
        })
    }

    /// Compares ids and offsets.
    fn compare(&self) -> Result<(), IntegrityError> {
        let level = self.shared.options.topics.check_level;
        if self.is_new_lineage {
            self.history.check_ids(&self.topics)?;
            let mut sources = self.topics.iter().filter(|topic| topic.role == TopicRole::Source);
            sources.try_for_each(|topic| self.history.check_source(topic))?;
        }
        self.outputs().try_for_each(|(topic, partition)| self.history.check_output(topic, partition, level))?;
        for topic in self.topics.iter().filter(|it| matches!(it.role, TopicRole::Source | TopicRole::Repartition)) {
            let mut opened = (0..topic.logs.len()).filter(|partition| self.is_opened(topic, *partition));
            opened.try_for_each(|partition| self.history.check_input(topic, partition, level))?;
        }
        Ok(())
    }

    /// Looks for committed output that the offsets do not account for. With at least once, such output is normal.
    async fn find_unaccounted(&self) -> Result<Option<IntegrityError>, StreamsError> {
        if !self.shared.options.is_exactly_once {
            return Ok(None);
        }
        if let Some(source) = self.history.unplaced_source(&self.topics)
            && self.has_state().await?
        {
            return Ok(Some(IntegrityError::LostOffsets { topic: source.name.clone() }));
        }
        let mut tails = Vec::new();
        for (topic, partition) in self.outputs() {
            let known = self.history.reach(topic, partition).zip(topic.logs[partition].as_ref());
            // One further offset is the marker of the last commit.
            if let Some((reach, log)) = known.filter(|(reach, log)| self.is_new_lineage || log.end - 1 > reach.offset) {
                tails.push((topic, partition, self.tail(topic.place(partition), reach, log).await?));
            }
        }
        let own: BTreeSet<i64> = tails.iter().filter_map(|(.., tail)| tail.own_producer).collect_tree();
        Ok(tails.iter().find_map(|(topic, partition, tail)| {
            let place = topic.place(*partition);
            // Other applications may write to a result too.
            if tail.later_producers.iter().any(|producer| topic.role != TopicRole::Result || own.contains(producer)) {
                return Some(IntegrityError::Ahead { place });
            }
            (topic.is_guarded && tail.is_own_committed == Some(false)).then_some(IntegrityError::Shortened { place })
        }))
    }

    /// Returns whether a repartition topic was read, or a transaction has committed to an internal topic.
    async fn has_state(&self) -> Result<bool, StreamsError> {
        if self.history.offsets.values().any(|committed| committed.offset > 0) {
            return Ok(true);
        }
        for (topic, partition) in self.outputs().filter(|(topic, _)| topic.role != TopicRole::Result) {
            let Some(log) = &topic.logs[partition] else { continue };
            let start = LogReach { offset: log.start, is_own: false };
            if !self.tail(topic.place(partition), start, log).await?.later_producers.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn tail(&self, place: TopicPartition, reach: LogReach, log: &Range<i64>) -> Result<LogTail, StreamsError> {
        LogTail::read(&self.shared.clients.of(Role::Restore).admin(), &place, reach, log).await
    }

    /// Returns whether the output may belong to a commit that came after the offsets were read. This read waits for open commits.
    /// In a known lineage only the opened tasks were compared, whose offsets have been read in that way.
    async fn has_moved_on(&self, consumer: &Consumer) -> Result<bool, StreamsError> {
        if !self.is_new_lineage {
            return Ok(false);
        }
        let now = consumer.committed(&inputs(&self.shared.common.shape)).await?;
        let before = &self.history.offsets;
        Ok(now.iter().any(|(place, it)| {
            before.get(place).is_none_or(|was| was.offset != it.offset || was.metadata != it.metadata)
        }))
    }
}
