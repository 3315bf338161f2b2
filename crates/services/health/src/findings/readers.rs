//! Rules about records that wait for a group which has no members, or for longer than the operator allows.

use super::groups::{about, is_left, lateness, topic_of};
use super::{Finding, Kind, Severity};
use crate::facts::{CURRENT_MS, DELAY_MAX, Facts, GroupFacts, Position};
use crate::words::{quoted, span_ms};

/// Only a second round shows whether old timestamps are a delay.
pub(super) fn late(facts: &Facts, findings: &mut Vec<Finding>) {
    for group in facts.groups.iter().filter(|_| facts.has_rates) {
        let Some((limit_ms, (position, delay_ms))) = group.delay_max_ms.zip(lateness(facts, group)) else { continue };
        let Position { topic, partition, .. } = position;
        let cause = if group.members == Some(0) { " It has no members." } else { "" };
        let evidence = format!(
            "It is {} behind in {topic}-{partition}, and its {DELAY_MAX} allows {}.{cause}",
            span_ms(delay_ms),
            span_ms(limit_ms)
        );
        findings
            .push(about(group, Kind::GroupLate, Severity::Warning, "is late", &evidence).affecting(topic_of(position)));
    }
}

/// Such a group may hang at its first record, or may have begun at the end of a partition that has been quiet since.
pub(super) fn unmeasured(facts: &Facts, notices: &mut Vec<Finding>) {
    for group in facts.groups.iter().filter(|group| group.delay_max_ms.is_some() && group.lacks_commits()) {
        let evidence = format!(
            "Its {DELAY_MAX} cannot be checked in partitions without a commit. See whether it fails at its first record."
        );
        notices.push(about(group, Kind::GroupLate, Severity::Notice, "lacks a first commit", &evidence));
    }
}

/// A connector reports as a job, and may be paused.
pub(super) fn gone(facts: &Facts, findings: &mut Vec<Finding>) {
    for group in facts.groups.iter().filter(|it| it.is_deserted() && it.delay_max_ms.is_none() && !is_left(it)) {
        let connector = group.name.strip_prefix("connect-");
        if facts.connect.connectors.iter().all(|it| Some(&*it.name) != connector) {
            findings.extend(without_members(facts, group));
        }
    }
}

/// Only the group's coordinator can tell a missing service from a job between two runs. Without its report, this is a notice.
fn without_members(facts: &Facts, group: &GroupFacts) -> Option<Finding> {
    let waiting = group.positions.iter().filter(|it| !it.is_dormant && it.overdue_ms() >= Some(CURRENT_MS));
    let position = waiting.max_by_key(|it| it.behind_ms)?;
    let mut desertions = facts.brokers.iter().flat_map(|broker| &broker.condition.desertions);
    let desertion = desertions.find(|it| *it.group == *group.name);
    let advice = match desertion {
        Some(it) if it.has_crashed => "Its last member has stopped responding. Start its consumers".to_owned(),
        Some(it) => format!("It had been reading for {}. Start its consumers", span_ms(it.present_ms)),
        None => "Start its consumers if they have crashed".to_owned(),
    };
    let severity = if desertion.is_some() { Severity::Warning } else { Severity::Notice };
    let evidence = format!(
        "It is {} behind. {advice}, or delete the group if it has ended. To state the delay that it may have, run ottla configs \
         --alter --group {} --add-config {DELAY_MAX}=MS.",
        span_ms(position.behind_ms?),
        quoted(&group.name)
    );
    let what = format!("has no members, and records wait in {}", position.topic);
    Some(about(group, Kind::GroupWithoutMembers, severity, &what, &evidence).affecting(topic_of(position)))
}
