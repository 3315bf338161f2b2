//! Sentences that both tools print.

use crate::output::counted;
use ottla_mirror::overview::{MirrorView, TopicView};
use ottla_mirror::status::{Obstacle, SyncReport, listed};
use std::collections::BTreeMap;

/// Returns a count with its noun.
pub(super) fn count(number: usize, noun: &str) -> String {
    counted(i64::try_from(number).unwrap_or(i64::MAX), noun)
}

/// Returns `2 topics (a, b)`.
pub(super) fn topics<'a>(topics: impl IntoIterator<Item = &'a TopicView>) -> String {
    let names: Vec<&str> = topics.into_iter().map(|topic| topic.name.as_str()).collect();
    format!("{} ({})", count(names.len(), "topic"), listed(names))
}

/// Returns a line for each trouble of the partitions.
pub(super) fn partition_troubles(view: &MirrorView) -> Vec<String> {
    view.troubles().into_iter().map(|(trouble, places)| format!("{}: {trouble}", listed(places))).collect()
}

/// Returns a line for the failure of a round, and for each obstacle of the whole mirror or of a selected topic.
pub(super) fn obstacles(report: &SyncReport, is_selected: &dyn Fn(&str) -> bool) -> Vec<String> {
    let meant = report.obstacles.iter().filter(|obstacle| obstacle.topic.as_deref().is_none_or(is_selected));
    let mut alike: BTreeMap<String, Vec<&Obstacle>> = BTreeMap::new();
    for obstacle in meant {
        alike.entry(without_topic(obstacle)).or_default().push(obstacle);
    }
    let line = |alike: Vec<&Obstacle>| {
        let (first, others) = alike.split_first()?;
        let others = listed(others.iter().filter_map(|obstacle| obstacle.topic.as_ref()));
        Some(if others.is_empty() {
            first.trouble.to_string()
        } else {
            format!("{} The same holds for {others}.", first.trouble)
        })
    };
    report.failure.iter().map(ToString::to_string).chain(alike.into_values().filter_map(line)).collect()
}

/// Returns the text of an obstacle, which is then equal for topics with the same cause.
fn without_topic(obstacle: &Obstacle) -> String {
    let text = obstacle.trouble.to_string();
    let Some(topic) = &obstacle.topic else { return text };
    text.replace(&format!("opic {topic} "), "").replace(&format!("opic {topic}:"), "")
}

/// Returns what a round has copied beside the topics.
pub(super) fn copied(report: &SyncReport) -> String {
    let SyncReport { groups, acls, quotas, schemas, .. } = *report;
    let counts = [count(groups, "group"), count(acls, "ACL"), count(quotas, "quota"), count(schemas, "schema version")];
    format!("the offsets of {}, {}, {} and {}", counts[0], counts[1], counts[2], counts[3])
}
