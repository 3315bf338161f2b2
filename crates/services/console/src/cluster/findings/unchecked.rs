//! What the rules could not look at. No finding about it does not mean that it is well.

use crate::cluster::facts::{Facts, Gap};

/// Returns a name for each thing that the facts lack, because a right is missing or a request has failed.
pub(crate) fn unchecked(facts: &Facts) -> Vec<&'static str> {
    let mut partitions = facts.topics.iter().flat_map(|topic| &topic.partitions);
    let lacks_offsets = partitions.any(|partition| partition.leader.is_some() && partition.log.is_none());
    let of_parts = [
        ("the settings of some topics", facts.topics.iter().any(|topic| topic.settings.is_none())),
        ("the offsets of some partitions", lacks_offsets),
        ("the offsets of some groups", facts.groups.iter().any(|group| group.is_unknown)),
    ];
    let of_parts = of_parts.into_iter().filter_map(|(name, is_missing)| is_missing.then_some(name));
    facts.gaps.iter().map(|gap| name(*gap)).chain(of_parts).collect()
}

fn name(gap: Gap) -> &'static str {
    match gap {
        Gap::Names => "topics and groups that you may not describe",
        Gap::Groups => "groups whose coordinator is not available",
        Gap::Disks => "disks",
        Gap::Quorum => "the quorum",
        Gap::Timings => "request times and certificates",
        Gap::Features => "feature levels",
        Gap::Connectors => "connectors",
        Gap::Mirrors => "mirrors",
    }
}
