//! What the rules could not look at. No finding about it does not mean that it is well.

use super::{Affected, Finding, Kind, Severity};
use crate::facts::{Facts, Gap, GroupFacts};
use crate::words::named;

pub(super) fn gaps(facts: &Facts, findings: &mut Vec<Finding>) {
    let names = unchecked(facts);
    if names.is_empty() {
        return;
    }
    let mut sentences =
        vec![format!("Not checked, because a right is missing or a request has failed: {}.", names.join("; "))];
    let silent = Affected::among(facts, &|_, it| it.leader.is_some() && it.log.is_none());
    if !silent.is_empty() {
        sentences
            .push(format!("Leaders have returned no offsets for the {}.", named("topic", &Affected::names(&silent))));
    }
    let rights = doubtful_rights(facts);
    if !rights.is_empty() {
        sentences.push(format!("With ACLs, the login needs {}.", rights.join("; ")));
    }
    let command = match silent.first() {
        _ if !rights.is_empty() => "ottla acls --help".to_owned(),
        Some(first) => format!("ottla get-offsets --topic {}", first.topic),
        None if facts.gaps.contains(&Gap::Groups) || facts.groups.iter().any(|group| group.is_unknown) => {
            "ottla consumer-groups --describe --all-groups".to_owned()
        }
        None => "ottla why-slow".to_owned(),
    };
    let sentence = "Not everything could be checked";
    findings.push(Finding::new(Kind::NotChecked, Severity::Unknown, sentence, &sentences.join(" "), &command));
}

/// Returns the rights whose lack would explain what is missing.
fn doubtful_rights(facts: &Facts) -> Vec<&'static str> {
    let lacks = |gap| facts.gaps.contains(&gap);
    let rights = [
        ("Describe on the cluster, all topics and all groups", lacks(Gap::Names) || lacks(Gap::Quorum)),
        ("DescribeConfigs on the cluster", lacks(Gap::Timings)),
        ("DescribeConfigs on all topics", facts.topics.iter().any(|topic| topic.are_settings_refused)),
        ("Read on __ottla_sql", lacks(Gap::Queries)),
        ("Read on the topics of groups", facts.groups.iter().any(|group| lacks_age(group))),
    ];
    rights.into_iter().filter_map(|(right, is_doubtful)| is_doubtful.then_some(right)).collect()
}

/// Returns whether a running group lags, and nothing shows by how much time. That takes the right to read its topics.
fn lacks_age(group: &GroupFacts) -> bool {
    let lagging = || group.positions.iter().filter(|position| position.lag > Some(0) && !position.is_left);
    group.members > Some(0) && lagging().next().is_some() && lagging().all(|position| position.behind_ms.is_none())
}

/// Returns a name for each thing that the facts lack, because a right is missing or a request has failed.
fn unchecked(facts: &Facts) -> Vec<&'static str> {
    let mut partitions = facts.topics.iter().flat_map(|topic| &topic.partitions);
    let lacks_offsets = partitions.any(|partition| partition.leader.is_some() && partition.log.is_none());
    let mut disks = facts
        .brokers
        .iter()
        .flat_map(|broker| broker.disks.iter().filter(|disk| !broker.condition.hung_dirs.contains(&disk.path)));
    let of_parts = [
        ("the settings of some topics", facts.topics.iter().any(|topic| topic.settings.is_none())),
        ("the offsets of some partitions", lacks_offsets),
        ("the offsets of some groups", facts.groups.iter().any(|group| group.is_unknown)),
        ("the age of some unread records", facts.groups.iter().any(|group| lacks_age(group))),
        ("what some brokers report of themselves", facts.brokers.iter().any(|broker| broker.is_condition_unread)),
        ("the free space of some disks", disks.any(|disk| !disk.has_failed && disk.free_bytes.is_none())),
    ];
    let of_parts = of_parts.into_iter().filter_map(|(name, is_missing)| is_missing.then_some(name));
    facts.gaps.iter().map(|gap| name(*gap)).chain(of_parts).collect()
}

fn name(gap: Gap) -> &'static str {
    match gap {
        Gap::Names => "topics and groups that you may not describe",
        Gap::Groups => "groups whose coordinator is not available",
        Gap::Histories => "since when records wait for some groups",
        Gap::Disks => "disks",
        Gap::Quorum => "the quorum",
        Gap::Timings => "request times and certificates",
        Gap::Features => "feature levels",
        Gap::Connectors => "connectors",
        Gap::Queries => "stored queries",
        Gap::Tables => "tables",
        Gap::Mirrors => "mirrors",
        Gap::Backups => "backups",
    }
}
