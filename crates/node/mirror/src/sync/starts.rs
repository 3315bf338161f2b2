//! Finds the partitions whose copy begins later than the source's log, as after a failback into a cluster that had deleted records.

use super::groups;
use super::round::{Findings, Round, trouble_here};
use crate::query;
use crate::source::trouble_asking;
use crate::status::{Trouble, listed};
use ottla_client::TopicPartition;
use ottla_client::admin::{At, LogOffsets};
use std::collections::BTreeSet;

/// Notes these partitions. It is an obstacle if a group has not read the missing records, because it would skip them.
pub(super) async fn check(round: &Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
    let mut places = Vec::new();
    for copy in round.copies() {
        places.extend((0..copy.ours.partitions).map(|partition| TopicPartition::new(&copy.name, partition)));
    }
    // Both starts only rise. In this order, a start that has followed the source's is never above it.
    let ours = query::offsets(&round.here, LogOffsets::of(places, At::Earliest))
        .await
        .map_err(|error| trouble_here(&error))?;
    let late: Vec<(TopicPartition, i64)> =
        ours.into_iter().filter_map(|(place, start)| Some((place, start.ok().filter(|start| *start > 0)?))).collect();
    let places: Vec<TopicPartition> = late.iter().map(|(place, _)| place.clone()).collect();
    let theirs = query::offsets(&round.there, LogOffsets::of(places, At::Earliest))
        .await
        .map_err(|error| trouble_asking(&error))?;
    let mut names = BTreeSet::new();
    let copied = groups::copied(round.journal);
    for (place, start) in late {
        let Some(first) = theirs.get(&place).and_then(|it| it.as_ref().ok()).filter(|first| **first < start) else {
            continue;
        };
        names.insert(format!("{place} (offsets {first} to {})", start - 1));
        let behind = copied.iter().filter(|(_, offsets)| offsets.get(&place).is_some_and(|offset| *offset < start));
        let behind: Vec<&String> = behind.map(|(group, _)| group).collect();
        if !behind.is_empty() {
            let cause = format!(
                "{place} begins at offset {start} here, so these groups would skip records: {}.",
                listed(behind)
            );
            let remedy = "Let them catch up on the source, or delete the topic here, so that it is copied anew.";
            findings.obstacles.push(Trouble::new(cause, remedy).of_topic(&place.topic));
        }
    }
    findings.note_names(
        "The source has older records than this cluster, which are copied only if you delete the topic here",
        &names,
    );
    Ok(())
}
