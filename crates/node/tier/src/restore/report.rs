//! Tells the operator what a restore brings back and what is lost.

use super::plan::{Source, limited};
use jiff::Timestamp;
use ottla_metadata::Topic;
use ottla_metadata::internal::{AUDIT, may_tier};
use ottla_wire::ids::PartitionIndex;
use std::collections::BTreeSet;

/// Returns a line for each tiered partition, and then for each kind of loss.
pub(super) fn report(source: &Source) -> Vec<String> {
    let mut topics: Vec<_> = source.image.topics().filter(|topic| may_tier(&topic.name)).collect();
    topics.sort_by_key(|topic| &topic.name);
    let (tiered, plain): (Vec<_>, Vec<_>) =
        topics.into_iter().partition(|topic| source.metadata.retentions.contains_key(&*topic.name));
    let mut lines: Vec<_> = tiered.iter().flat_map(|topic| partitions(source, topic)).collect();
    lines.extend(groups(source));
    lines.push("Lost: all later records, which were not copied yet. New records take their offsets.".to_owned());
    if !plain.is_empty() {
        let names: Vec<_> = plain.iter().map(|topic| &*topic.name).collect();
        lines.push(format!("Lost: the records of these topics, which were not tiered: {}.", names.join(", ")));
    }
    lines.push("Lost: transactional ids, the progress of share groups, and settings of single brokers.".to_owned());
    lines.extend(
        source.image.topic(AUDIT.name).map(|topic| format!("Lost: the events of the audit in {}.", topic.name)),
    );
    if !source.metadata.withheld.is_empty() {
        let kinds: Vec<_> = source.metadata.withheld.iter().map(String::as_str).collect();
        lines.push(format!("Lost, because secrets are saved only with encryption: {}.", kinds.join(", ")));
    }
    lines
}

fn partitions(source: &Source, topic: &Topic) -> Vec<String> {
    let mut lines = Vec::new();
    for index in 0..source.partitions(topic) {
        let name = format!("{}-{index}", topic.name);
        let Some(found) = source.found(topic, PartitionIndex(index)) else {
            lines.push(format!("{name}: no records"));
            continue;
        };
        let until = Timestamp::from_millisecond(found.last_time).ok().filter(|_| found.last_time >= 0);
        let until = until.map_or_else(|| "an unknown time".to_owned(), |time| time.to_string());
        lines.push(format!("{name}: offsets {} to {}, until {until}", found.span.start, found.span.end - 1));
        if found.abandoned > 0 {
            lines.push(format!(
                "{name}: {} segments are left alone, because their offsets were copied anew",
                found.abandoned
            ));
        }
        lines.extend(found.holes.iter().map(|hole| {
            format!(
                "{name}: offsets {} to {} are missing; consumers stop there until `ottla delete-records` removes them",
                hole.start,
                hole.end - 1
            )
        }));
    }
    lines
}

fn groups(source: &Source) -> Vec<String> {
    let mut restored = BTreeSet::new();
    let mut lowered = BTreeSet::new();
    let mut lost = BTreeSet::new();
    for (index, offsets) in &source.offsets {
        if !source.has_place_for_offsets(*index) {
            lost.extend(offsets.iter().map(|saved| &*saved.group));
            continue;
        }
        for saved in offsets {
            let Some(offset) = limited(source, saved) else { continue };
            restored.insert(&*saved.group);
            lowered.extend((offset.offset < saved.offset).then_some(&*saved.group));
        }
    }
    let mut lines = vec![format!("Groups with offsets: {}.", restored.len())];
    if !lowered.is_empty() {
        let names: Vec<_> = lowered.into_iter().collect();
        lines.push(format!("These groups had read lost records, and continue at the end: {}.", names.join(", ")));
    }
    if !lost.is_empty() {
        let names = Vec::from_iter(lost).join(", ");
        lines.push(format!("Lost: the offsets of these groups, which are newer than the saved metadata: {names}."));
    }
    lines
}
