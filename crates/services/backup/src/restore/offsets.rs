//! Compares the offsets of a point's groups with those that the target has now.

use super::plan::Restore;
use crate::error::BackupError;
use crate::format::role::Role;
use ottla_mirror::inventory::{Group, Topic};
use ottla_mirror::plan::offsets::limited;
use std::collections::{BTreeMap, BTreeSet};

impl Restore {
    /// Returns the offsets that groups still lack in the topics that earlier runs of the same command have restored.
    pub(super) async fn find_missed_groups(&self, family: &str) -> Result<BTreeMap<String, Group>, BackupError> {
        let state_of = |topic: &Topic| topic.mirror()?.mirror.strip_prefix(family)?.parse::<u64>().ok();
        let mut missed: BTreeMap<String, Group> = BTreeMap::new();
        for number in BTreeSet::from_iter(self.here.topics.values().filter_map(state_of)) {
            let point = match self.archive.state(number).await {
                // The point has expired.
                Err(BackupError::Damaged { .. }) => None,
                state => state?.point,
            };
            let Some(point) = point.filter(|_| self.wish.target_name() == self.wish.topic.as_ref()) else { continue };
            for (name, mut group) in point.inventory.groups {
                let present = self.here.groups.get(&name);
                group.offsets.retain(|place, committed| {
                    let is_restored = self.here.topics.get(&place.topic).and_then(state_of) == Some(number);
                    let saved = point.topics.get(&place.topic).filter(|_| is_restored);
                    let span = saved.and_then(|topic| topic.spans.get(usize::try_from(place.partition).ok()?));
                    let span = span.filter(|_| present.is_none_or(|present| !present.offsets.contains_key(place)));
                    span.map(|span| *committed = limited(committed, span.end)).is_some()
                });
                if !group.offsets.is_empty() {
                    let offsets = std::mem::take(&mut group.offsets);
                    missed.entry(name).or_insert(group).offsets.extend(offsets);
                }
            }
        }
        Ok(missed)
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
