//! Compares the offsets and settings of groups.

use super::difference::{Comparison, contrast};
use crate::inventory::{Group, Part, Topic};
use crate::kind::Kind;
use crate::plan::settings::is_group_setting;
use ottla_host::CollectTree;
use ottla_metadata::mirror::State;
use std::collections::BTreeSet;

pub(super) fn compare(comparison: &mut Comparison<'_>) {
    let Comparison { source, here, .. } = *comparison;
    let absent = Group::default();
    let names: BTreeSet<&String> = source.groups.keys().chain(here.groups.keys()).collect_tree();
    for name in names {
        let theirs = source.groups.get(name).unwrap_or(&absent);
        let ours = here.groups.get(name).unwrap_or(&absent);
        let is_seen = |part| source.has_seen_of(part, name) && here.has_seen_of(part, name);
        if is_seen(Part::Offsets) {
            compare_offsets(comparison, name, theirs, ours);
        }
        if is_seen(Part::GroupSettings) {
            compare_settings(comparison, name, theirs, ours);
        }
    }
}

fn compare_offsets(comparison: &mut Comparison<'_>, name: &str, theirs: &Group, ours: &Group) {
    let Comparison { source, here, .. } = *comparison;
    for (place, committed) in &theirs.offsets {
        let Some(partition) = source.partition(place) else { continue };
        // An offset beyond the end would skip the next records, so a copy has the end in its place.
        let least = partition.end.map_or(committed.offset, |end| end.min(committed.offset));
        match ours.offsets.get(place) {
            Some(own) if own.offset > committed.offset => comparison.add_in(&place.topic, Kind::GroupAhead, name),
            Some(own) if own.offset >= least && own.metadata == committed.metadata => {}
            Some(_) | None => comparison.add_in(&place.topic, Kind::GroupBehind, name),
        }
        // The members of a group get no records of a draining topic.
        let state = || here.topics.get(&place.topic).and_then(Topic::mirror).map(|mirror| mirror.state);
        if theirs.has_members && ours.has_members && state() != Some(State::Draining) {
            comparison.add_in(&place.topic, Kind::SplitGroup, name);
        }
    }
    for place in ours.offsets.keys().filter(|it| !theirs.offsets.contains_key(it) && source.partition(it).is_some()) {
        comparison.add_in(&place.topic, Kind::ExtraOffsets, name);
    }
}

fn compare_settings(comparison: &mut Comparison<'_>, name: &str, theirs: &Group, ours: &Group) {
    let common = theirs.settings.effective.keys().filter(|key| ours.settings.effective.contains_key(*key));
    for key in theirs.settings.overrides.keys().chain(ours.settings.overrides.keys()).chain(common) {
        let value = |group: &Group| group.settings.overrides.get(key).or(group.settings.effective.get(key)).cloned();
        let is_missing = theirs.settings.overrides.contains_key(key) && !ours.settings.overrides.contains_key(key);
        let kind = match is_missing {
            true if is_group_setting(key) => Kind::MissingGroupSetting,
            true => Kind::UnknownSetting,
            false => Kind::GroupSetting,
        };
        if value(theirs) != value(ours) {
            comparison.add(kind, contrast(&format!("{key} of group {name}"), value(theirs), value(ours)));
        }
    }
}
