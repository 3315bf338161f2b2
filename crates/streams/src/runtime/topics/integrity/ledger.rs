//! How far a worker has read and written its topics. Each commit seals its offsets with that.

use super::IntegrityError;
use super::history::GroupHistory;
use super::seal::{LogReach, OffsetSeal, TopicMark};
use super::tracked::{TopicRole, TrackedTopic, lineage};
use crate::runtime::engine::Common;
use crate::runtime::progress::{ProgressRecord, ProgressRule, progress_topic};
use crate::runtime::topics::TaskId;
use crate::runtime::writer::Positions;
use ottla_client::TopicPartition;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The room for the topics that all tasks share. The inputs of a task divide it, because Kafka Streams merges their entries.
const SHARED_BYTES_MAX: usize = 1500;

/// It is valid from the opening of a task until the next abort.
pub(in crate::runtime) struct TopicLedger {
    common: Arc<Common>,
    lineage: u32,
    topics: Vec<LedgerTopic>,
    /// The tasks whose seals are older than their changelogs, or than the ledger.
    due: BTreeSet<TaskId>,
    progress: ProgressRule,
    has_lacked_room: bool,
}

struct LedgerTopic {
    tracked: TrackedTopic,
    reaches: Vec<Option<LogReach>>,
}

impl LedgerTopic {
    /// All that an output has now is accounted for, because it has just been verified.
    fn new(tracked: TrackedTopic, history: &GroupHistory) -> LedgerTopic {
        let reach = |partition: usize| {
            let found = |offset| LogReach { offset, is_own: false };
            if tracked.role == TopicRole::Source {
                return history.offsets.get(&tracked.place(partition)).map(|it| found(it.offset));
            }
            tracked.logs[partition].as_ref().map(|log| found(log.end)).or_else(|| history.reach(&tracked, partition))
        };
        LedgerTopic { reaches: (0..tracked.logs.len()).map(reach).collect(), tracked }
    }

    fn mark(&self, reaches: &[Option<LogReach>]) -> TopicMark {
        TopicMark {
            key: self.tracked.key(),
            id: self.tracked.id,
            start: 0,
            first_partition: 0,
            reaches: reaches.to_vec(),
        }
    }

    /// Returns None unless the topic is a changelog of the task.
    fn changelog_mark(&self, task: TaskId) -> Option<TopicMark> {
        let TopicRole::Changelog { group, .. } = self.tracked.role else { return None };
        let partition = usize::try_from(task.partition).ok().filter(|_| group == task.group)?;
        let start = self.tracked.logs.get(partition)?.as_ref()?.start;
        Some(TopicMark { start, first_partition: partition, ..self.mark(self.reaches.get(partition..=partition)?) })
    }

    fn set(&mut self, partition: i32, reach: LogReach) {
        let Ok(partition) = usize::try_from(partition) else { return };
        self.reaches.resize(self.reaches.len().max(partition + 1), None);
        self.reaches[partition] = Some(reach);
    }
}

impl TopicLedger {
    pub(super) fn new(
        common: &Arc<Common>,
        topics: Vec<TrackedTopic>,
        history: &GroupHistory,
        opened: &BTreeSet<TaskId>,
        progress: ProgressRule,
    ) -> TopicLedger {
        let lineage = lineage(&topics);
        let topics = topics.into_iter().map(|tracked| LedgerTopic::new(tracked, history)).collect();
        TopicLedger { common: common.clone(), lineage, topics, due: opened.clone(), progress, has_lacked_room: false }
    }

    pub(in crate::runtime) fn progress_topic(&self) -> String {
        progress_topic(&self.common.application)
    }

    /// Notes that the worker has written a partition up to an offset.
    pub(in crate::runtime) fn wrote(&mut self, name: &str, partition: i32, offset: i64) {
        let is_it = |it: &&mut LedgerTopic| it.tracked.role != TopicRole::Source && it.tracked.name == name;
        let Some(topic) = self.topics.iter_mut().find(is_it) else { return };
        topic.set(partition, LogReach { offset, is_own: true });
        if let TopicRole::Changelog { group, .. } = topic.tracked.role {
            self.due.insert(TaskId { group, partition });
        }
    }

    /// Fails if a source delivers a record again that is before its committed offset.
    pub(in crate::runtime) fn check_received(&self, place: &TopicPartition, offset: i64) -> Result<(), IntegrityError> {
        let is_it = |it: &&LedgerTopic| it.tracked.role == TopicRole::Source && it.tracked.name == place.topic;
        let topic = self.topics.iter().find(is_it).filter(|topic| topic.tracked.is_guarded);
        let reach = topic.and_then(|topic| *topic.reaches.get(usize::try_from(place.partition).ok()?)?);
        if reach.is_some_and(|reach| offset < reach.offset) {
            return Err(IntegrityError::Shortened { place: place.clone() });
        }
        Ok(())
    }

    /// Adds the offsets of the tasks that are due, from `known`. A task that has none there gets its `starts`.
    pub(in crate::runtime) fn add_due(
        &mut self,
        offsets: &mut Positions,
        known: impl FnOnce() -> Positions,
        starts: impl FnOnce() -> Positions,
    ) {
        if self.due.is_empty() {
            return;
        }
        let task_of = |place: &TopicPartition| self.common.shape.task_of(&place.topic, place.partition);
        offsets
            .extend(known().into_iter().filter(|(place, _)| task_of(place).is_some_and(|it| self.due.contains(&it))));
        let has_written = |task: TaskId| {
            let mut marks = self.topics.iter().filter_map(|topic| topic.changelog_mark(task));
            marks.any(|mark| mark.reaches.iter().flatten().any(|reach| reach.is_own))
        };
        let mut unplaced: BTreeSet<TaskId> = self.due.iter().copied().filter(|task| has_written(*task)).collect();
        offsets.keys().filter_map(task_of).for_each(|task| _ = unplaced.remove(&task));
        if !unplaced.is_empty() {
            offsets.extend(
                starts().into_iter().filter(|(place, _)| task_of(place).is_some_and(|it| unplaced.contains(&it))),
            );
        }
    }

    /// Each offset gets the changelogs of its task. The first one of each topic also gets the shared topics, so that those marks
    /// outlast the deletion of any one input. Returns the records for the progress topic.
    pub(in crate::runtime) fn seal(&mut self, offsets: &mut Positions) -> Vec<ProgressRecord> {
        for topic in self.topics.iter_mut().filter(|topic| topic.tracked.role == TopicRole::Source) {
            let name = topic.tracked.name.clone();
            for (place, committed) in offsets.iter().filter(|(place, _)| place.topic == name) {
                topic.set(place.partition, LogReach { offset: committed.offset, is_own: false });
            }
        }
        let mut last_topic = None;
        let mut records = Vec::new();
        for (place, committed) in offsets {
            let Some(task) = self.common.shape.task_of(&place.topic, place.partition) else { continue };
            let is_first = last_topic.replace(&place.topic) != Some(&place.topic);
            let offset = committed.offset;
            let seal_within = |room| {
                let own = self.topics.iter().filter_map(|topic| topic.changelog_mark(task));
                let shared = is_first.then(|| self.shared_marks(room)).into_iter().flatten();
                OffsetSeal { lineage: self.lineage, offset, marks: own.chain(shared).collect() }
            };
            let seal = seal_within(SHARED_BYTES_MAX / self.common.shape.inputs(task).count().max(1));
            let fits = seal.write(place, committed);
            let has_topic = self.progress != ProgressRule::Off;
            records.extend(has_topic.then(|| ProgressRecord {
                place: place.clone(),
                topic_id: self.topics.iter().find(|it| it.tracked.name == place.topic).map_or(0, |it| it.tracked.id),
                committed: committed.clone(),
                whole_seal: seal.is_cut().then(|| seal_within(usize::MAX).text(place)),
                reset_at: None,
            }));
            if (seal.is_cut() && !has_topic || !fits) && !std::mem::replace(&mut self.has_lacked_room, true) {
                tracing::warn!(
                    %place,
                    "the metadata of an offset has no room for all partitions: reset the application after a failover, because its checks may miss repeated records"
                );
            }
        }
        records
    }

    fn shared_marks(&self, mut room: usize) -> impl Iterator<Item = TopicMark> {
        let shared = self.topics.iter().filter(|topic| !matches!(topic.tracked.role, TopicRole::Changelog { .. }));
        shared.map(move |topic| {
            let mark = topic.mark(&topic.reaches);
            let Some(left) = room.checked_sub(mark.text().len()) else { return topic.mark(&[]) };
            room = left;
            mark
        })
    }

    /// The sealed offsets are committed.
    pub(in crate::runtime) fn committed(&mut self) {
        self.due.clear();
    }
}
