//! Compares topics, their effective settings, and their ends.

use super::difference::{Comparison, contrast};
use crate::inventory::{Inventory, Topic};
use crate::kind::Kind;
use crate::plan::settings::{self, is_fence};
use crate::query::Settings;
use crate::settings::SCHEMAS_TOPIC;
use ottla_metadata::mirror::{PREFIX, State};
use ottla_metadata::own_names::describes_its_cluster;
use ottla_metadata::settings::topic::Travel;

pub(super) fn compare(comparison: &mut Comparison<'_>) {
    let Comparison { source, here, rules, .. } = *comparison;
    for (name, theirs) in &source.topics {
        match here.topics.get(name) {
            Some(ours) => compare_topic(comparison, name, theirs, ours),
            None if rules.switched.contains(name) => comparison.add_in(name, Kind::DeletedTopic, ""),
            None => comparison.add_in(name, Kind::MissingTopic, ""),
        }
    }
    for name in here.topics.keys().filter(|name| !has_topic(source, name)) {
        comparison.add_in(name, Kind::ExtraTopic, "");
    }
    for name in source.other_topics.iter().filter(|name| !describes_its_cluster(name)) {
        if name != SCHEMAS_TOPIC {
            comparison.add_in(name, Kind::LeftOutTopic, "");
        } else if rules.registries.is_none() && source.schemas.is_none() {
            comparison.add_in(name, Kind::UncopiedRegistry, "");
        }
    }
    for open in &source.transactions {
        let kind = if open.is_hanging { Kind::HangingTransaction } else { Kind::OpenTransaction };
        comparison.add_in(&open.topic, kind, format!("offset {} of partition {}", open.first_offset, open.partition));
    }
}

fn has_topic(inventory: &Inventory, name: &str) -> bool {
    inventory.topics.contains_key(name) || inventory.other_topics.contains(name)
}

fn compare_topic(comparison: &mut Comparison<'_>, name: &str, theirs: &Topic, ours: &Topic) {
    let origin = ours.mirror().filter(|mirror| mirror.state.is_copy()).and_then(|mirror| mirror.source_topic_id);
    if origin.is_some_and(|id| id != theirs.id) {
        return comparison.add_in(name, Kind::Recreated, "");
    }
    if theirs.partitions.len() != ours.partitions.len() {
        let item = contrast("partitions", Some(theirs.partitions.len()), Some(ours.partitions.len()));
        comparison.add_in(name, Kind::Partitions, item);
    }
    let replicas = |topic: &Topic| topic.partitions.iter().map(|partition| partition.replicas).min();
    if replicas(ours) < replicas(theirs) {
        comparison.add_in(name, Kind::FewerReplicas, contrast("replicas", replicas(theirs), replicas(ours)));
    }
    for (number, (theirs, ours)) in theirs.partitions.iter().zip(&ours.partitions).enumerate() {
        if theirs.end.zip(ours.end).is_some_and(|(theirs, ours)| theirs != ours) {
            comparison.add_in(name, Kind::End, contrast(&format!("partition {number}"), theirs.end, ours.end));
        }
    }
    let is_paused = ours.mirror().is_some_and(|mirror| mirror.state == State::Paused);
    if let Some((theirs, ours)) = theirs.settings.as_ref().zip(ours.settings.as_ref()) {
        let theirs = settings::modernized(theirs);
        for key in theirs.effective.keys().chain(ours.overrides.keys()) {
            let is_kept = is_paused || comparison.rules.properties_exclude.matches(key);
            let Some(kind) = setting_kind(key, &theirs, ours) else { continue };
            let kind = if is_kept { Kind::LocalSetting } else { kind };
            comparison.add_in(name, kind, contrast(key, theirs.effective.get(key), ours.effective.get(key)));
        }
    }
}

/// Returns how a setting differs, if it does.
fn setting_kind(key: &str, theirs: &Settings, ours: &Settings) -> Option<Kind> {
    let value = theirs.effective.get(key);
    if value == ours.effective.get(key) || key.starts_with(PREFIX) || value.is_some_and(|value| is_fence(key, value)) {
        return None;
    }
    let is_own = theirs.overrides.contains_key(key);
    let Some(row) = settings::row(key) else { return is_own.then_some(Kind::UnknownSetting) };
    // Servers print the same number in different ways.
    let parsed = |settings: &Settings| row.setting.check(settings.effective.get(key)?).ok();
    if parsed(theirs).is_some_and(|value| parsed(ours) == Some(value)) {
        return None;
    }
    Some(match (row.travel, value) {
        (_, Some(value)) if row.setting.check(value).is_err() => Kind::UnknownSetting,
        (Travel::Always, Some(_)) => Kind::TopicSetting,
        (Travel::IfSet | Travel::Additive, Some(_)) if is_own => Kind::TopicSetting,
        (Travel::Always | Travel::IfSet | Travel::Additive | Travel::Never, _) => Kind::LocalSetting,
    })
}
