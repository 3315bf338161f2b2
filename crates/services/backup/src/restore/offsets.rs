//! Compares the offsets of a point's groups with those that the target has now.

use super::plan::Restore;
use crate::error::BackupError;
use crate::format::role::Role;
use crate::format::state::Point;
use ottla_client::TopicPartition;
use ottla_mirror::inventory::{Group, Topic};
use ottla_mirror::plan::offsets::limited;
use ottla_mirror::status::listed;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

impl Restore {
    /// Finds the offsets that groups still lack in the topics that earlier runs of the same command have restored. The points
    /// before the state `oldest` have expired.
    pub(super) async fn find_missed_groups(&mut self, family: &str, oldest: u64) -> Result<(), BackupError> {
        let state_of = |topic: &Topic| topic.mirror()?.mirror.strip_prefix(family)?.parse::<u64>().ok();
        let mut by_state: BTreeMap<u64, BTreeSet<String>> = BTreeMap::new();
        for (name, topic) in self.here.topics.iter().filter(|_| self.wish.target_name() == self.wish.topic.as_ref()) {
            let Some(number) = state_of(topic) else { continue };
            by_state.entry(number).or_default().insert(name.clone());
        }
        for (number, topics) in by_state {
            let unchecked =
                |why: &dyn Display| format!("The groups of {} stay as they are, because {why}.", listed(&topics));
            if number < oldest {
                self.notes.push(unchecked(&"the point of their restore has expired"));
                continue;
            }
            match self.archive.state(number).await {
                Err(error @ BackupError::Damaged { .. }) if self.wish.skips_damage => {
                    self.notes.push(unchecked(&error))
                }
                state => state?.point.iter().for_each(|point| self.compare_groups(point, &topics)),
            }
        }
        Ok(())
    }

    /// The cluster does not tell a group that has missed its offsets from one that was deleted. Neither does it tell restored
    /// offsets from those of a member that ran meanwhile. So both are named.
    fn compare_groups(&mut self, point: &Point, topics: &BTreeSet<String>) {
        for (name, mut saved) in point.inventory.groups.clone() {
            saved.offsets.retain(|place, committed| {
                let topic = point.topics.get(&place.topic).filter(|_| topics.contains(&place.topic));
                let span = topic.and_then(|topic| topic.spans.get(usize::try_from(place.partition).ok()?));
                span.map(|span| *committed = limited(committed, span.end)).is_some()
            });
            let present = |place: &TopicPartition| Some(self.here.groups.get(&name)?.offsets.get(place)?.offset);
            if saved.offsets.iter().any(|(place, it)| present(place).is_some_and(|offset| offset != it.offset)) {
                self.notes.push(format!(
                    "The group {name} keeps the offsets that it has committed since. If the first run could not restore it, \
                     its members may have skipped records. It had:\n{}",
                    offset_lines(&saved)
                ));
            }
            saved.offsets.retain(|place, _| present(place).is_none());
            if !saved.offsets.is_empty() {
                self.notes.push(format!(
                    "The group {name} lacks offsets in the restored topics, and gets them. If you have deleted it, delete it again."
                ));
                let offsets = std::mem::take(&mut saved.offsets);
                self.missed_groups.entry(name).or_insert(saved).offsets.extend(offsets);
            }
        }
    }

    /// Returns a sentence for each group and each set of source connectors that has gone on since the point. Their output
    /// may have been in a topic that is set back now, which only the operator knows.
    pub(super) fn advanced_readers(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        if self.topics.iter().all(|(name, topic)| *name != topic.original) {
            return sentences;
        }
        for (name, present) in &self.here.groups {
            let mut former = self.point.inventory.groups.get(name).cloned().unwrap_or_default();
            let mut now = present.offsets.iter().filter(|(place, _)| self.is_original(&place.topic));
            if !now.any(|(place, now)| former.offsets.get(place).is_none_or(|former| former.offset < now.offset)) {
                continue;
            }
            former.offsets.retain(|place, _| self.is_original(&place.topic));
            let had =
                if former.offsets.is_empty() { "none".to_owned() } else { format!("\n{}", offset_lines(&former)) };
            sentences.push(format!(
                "The group {name} has read on since this point, and keeps those offsets. If it writes to a restored topic, \
                 set it back with `ottla consumer-groups --group {name} --reset-offsets --from-file FILE --execute`. Its \
                 offsets were: {had}"
            ));
        }
        let positions = self.point.topics.iter().filter(|(_, topic)| topic.role == Role::SourceOffsets);
        sentences.extend(positions.filter(|(name, _)| self.is_original(name)).map(|(name, _)| {
            format!("Source connectors keep their offsets in {name}. Set those back that write to a restored topic.")
        }));
        sentences
    }
}

/// Returns the offsets of a group as `--from-file` takes them.
pub(super) fn offset_lines(group: &Group) -> String {
    let lines = group.offsets.iter().map(|(place, it)| format!("{},{},{}", place.topic, place.partition, it.offset));
    lines.collect::<Vec<_>>().join("\n")
}
