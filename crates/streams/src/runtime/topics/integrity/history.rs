//! Compares the topics with the seals of the group's offsets. No clock and no network.

use super::IntegrityError;
use super::seal::{LogReach, OffsetSeal, TopicMark};
use super::tracked::{CheckLevel, TopicRole, TrackedTopic};
use crate::runtime::progress::ProgressRecord;
use crate::runtime::topics::Shape;
use crate::runtime::writer::Positions;
use ottla_client::TopicPartition;
use ottla_host::CollectTree;
use std::collections::BTreeMap;

/// What the offsets of a group say about its last commits.
pub(super) struct GroupHistory {
    pub(super) offsets: Positions,
    /// It is empty if any input has an offset without a seal. An operator or another program has then taken the responsibility.
    seals: BTreeMap<TopicPartition, OffsetSeal>,
}

impl GroupHistory {
    pub(super) fn new(offsets: Positions, shape: &Shape) -> GroupHistory {
        let inputs = offsets.iter().filter(|(place, _)| shape.task_of(&place.topic, place.partition).is_some());
        let seals: Option<Vec<_>> =
            inputs.map(|(place, it)| Some((place.clone(), OffsetSeal::read(place, it)?))).collect();
        GroupHistory { seals: seals.into_iter().flatten().collect_tree(), offsets }
    }

    pub(super) fn is_sealed(&self) -> bool {
        !self.seals.is_empty()
    }

    pub(super) fn has_cut_seals(&self) -> bool {
        self.seals.values().any(OffsetSeal::is_cut)
    }

    /// Takes the whole seals from the progress topic. Returns false if that topic has another commit than the group.
    pub(super) fn complete_seals(&mut self, records: impl Iterator<Item = ProgressRecord>) -> bool {
        let mut agrees = true;
        for ProgressRecord { place, committed, whole_seal, .. } in records {
            let whole_seal = whole_seal.and_then(|text| OffsetSeal::parse(&place, &text, committed.offset));
            // The metadata contains the offset that was sealed.
            if self.offsets.get(&place).is_some_and(|it| it.metadata != committed.metadata) {
                agrees = false;
            } else if let Some((seal, whole)) = self.seals.get_mut(&place).zip(whole_seal) {
                *seal = whole;
            }
        }
        agrees
    }

    /// Returns whether a task has committed with these very topics. It has verified all of them before.
    pub(super) fn knows(&self, lineage: u32) -> bool {
        self.seals.values().any(|seal| seal.lineage == lineage)
    }

    /// Returns whether a task has run with an internal topic. Offsets without seals do not name their topics, so those count
    /// only for the changelogs of an application that asks for all checks.
    pub(super) fn has_used(&self, topic: &TrackedTopic, level: CheckLevel) -> bool {
        let is_changelog = matches!(topic.role, TopicRole::Changelog { .. });
        let has_run = !self.offsets.is_empty() && self.offsets.values().all(|it| !it.metadata.is_empty());
        self.marks(topic).next().is_some()
            || (!self.is_sealed() && level >= CheckLevel::Topics && is_changelog && has_run)
    }

    fn marks(&self, topic: &TrackedTopic) -> impl Iterator<Item = &TopicMark> {
        let key = topic.key();
        self.seals.values().flat_map(|seal| &seal.marks).filter(move |mark| mark.key == key)
    }

    /// Returns how far the commits account for a partition.
    pub(super) fn reach(&self, topic: &TrackedTopic, partition: usize) -> Option<LogReach> {
        let is_complete = self.marks(topic).all(|mark| !mark.reaches.is_empty());
        self.marks(topic).filter_map(|mark| mark.reach(partition)).max().filter(|_| is_complete)
    }

    /// Returns None if either id is unknown.
    fn is_replaced(&self, topic: &TrackedTopic) -> Option<bool> {
        let mut ids = self.marks(topic).map(|mark| mark.id).filter(|id| *id != 0 && topic.id != 0).peekable();
        ids.peek().is_some().then(|| ids.all(|id| id != topic.id))
    }

    /// A copy has a new id too. It is either marked by its leader epochs, or part of a move of all topics.
    pub(super) fn check_ids(&self, topics: &[TrackedTopic]) -> Result<(), IntegrityError> {
        let has_moved = topics.iter().all(|topic| self.is_replaced(topic) != Some(false));
        let is_new = |it: &&TrackedTopic| it.is_guarded && it.generation == 0 && self.is_replaced(it) == Some(true);
        match topics.iter().find(is_new) {
            Some(topic) if !has_moved => Err(IntegrityError::Recreated { topic: topic.name.clone() }),
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that a replaced source has the offsets that the other topics account for.
    pub(super) fn check_source(&self, topic: &TrackedTopic) -> Result<(), IntegrityError> {
        let is_set_back = |partition| {
            let committed = self.offsets.get(&topic.place(partition)).map_or(0, |it| it.offset);
            self.reach(topic, partition).is_some_and(|reach| reach.offset > committed)
        };
        if topic.is_guarded && self.is_replaced(topic) == Some(true) && (0..topic.logs.len()).any(is_set_back) {
            return Err(IntegrityError::LostOffsets { topic: topic.name.clone() });
        }
        Ok(())
    }

    /// Checks that a partition of a source or a repartition topic continues at its committed offset.
    pub(super) fn check_input(
        &self,
        topic: &TrackedTopic,
        partition: usize,
        level: CheckLevel,
    ) -> Result<(), IntegrityError> {
        let place = topic.place(partition);
        let Some((committed, log)) = self.offsets.get(&place).zip(topic.logs[partition].as_ref()) else {
            return Ok(());
        };
        if topic.is_guarded && self.seals.get(&place).is_some_and(|seal| seal.offset > committed.offset.min(log.end)) {
            return Err(IntegrityError::Shortened { place });
        }
        let needs_all = level.needs_all_records(topic.role == TopicRole::Repartition);
        // An offset without metadata comes from an operator.
        if needs_all && committed.offset < log.start && !committed.metadata.is_empty() {
            return Err(IntegrityError::Unread { place, first: committed.offset, last: log.start - 1 });
        }
        Ok(())
    }

    /// Checks that a partition still has what was written to it. A library program may let its changelogs expire.
    pub(super) fn check_output(
        &self,
        topic: &TrackedTopic,
        partition: usize,
        level: CheckLevel,
    ) -> Result<(), IntegrityError> {
        let Some((reach, log)) = self.reach(topic, partition).zip(topic.logs[partition].as_ref()) else {
            return Ok(());
        };
        let keeps_all =
            level >= CheckLevel::Topics && matches!(topic.role, TopicRole::Changelog { expires: false, .. });
        let start = self.marks(topic).filter(|mark| mark.first_partition == partition).map(|mark| mark.start).max();
        if topic.is_guarded && (log.end < reach.offset || (keeps_all && Some(log.start) > start)) {
            return Err(IntegrityError::Shortened { place: topic.place(partition) });
        }
        Ok(())
    }

    /// Returns a source with records if the group has no offset outside of the internal topics.
    pub(super) fn unplaced_source<'a>(&self, topics: &'a [TrackedTopic]) -> Option<&'a TrackedTopic> {
        let is_internal = |name: &str| topics.iter().any(|it| it.name == name && it.role == TopicRole::Repartition);
        let has_records =
            |it: &&TrackedTopic| it.role == TopicRole::Source && it.logs.iter().flatten().any(|log| log.end > 0);
        topics.iter().find(has_records).filter(|_| self.offsets.keys().all(|place| is_internal(&place.topic)))
    }
}
