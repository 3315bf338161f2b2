//! New offsets for a group without members: which partitions, where to, and how they are shown.

pub(super) mod plan;
pub(super) mod sheet;
mod target;

pub(super) use target::{NO_SHIFT, Shift, Target};

use super::ended::{Ended, print_error};
use super::table::{self, Column, WIDE, width};
use crate::output;
use ottla_client::{Admin, At, Offsets, Partitions, RequestError, Topic, TopicPartition, try_pipelined};
use ottla_host::CollectTree;
use std::collections::BTreeMap;

/// The new offsets of a group.
pub(super) type Plan = BTreeMap<TopicPartition, i64>;

/// Returns whether a group in this state has no members, and prints an error otherwise.
pub(super) fn is_inactive(group: &str, state: &str) -> bool {
    if state != "Empty" {
        let why = format!("but the current state is {state}.");
        print_error(&format!("Assignments can only be reset if the group '{group}' is inactive, {why}"));
    }
    state == "Empty"
}

/// Returns the offsets that a group has committed.
pub(super) async fn committed(admin: &Admin, group: &str) -> Result<Plan, Ended> {
    let offsets = admin.describe(Offsets::of(group)).await?;
    Ok(offsets.into_iter().map(|(place, committed)| (place, committed.offset)).collect_tree())
}

/// Commits new offsets of a group.
pub(super) async fn commit(admin: &Admin, group: &str, plan: &Plan) -> Result<(), Ended> {
    let moved = plan
        .iter()
        .fold(Offsets::of(group), |offsets, (place, offset)| offsets.partition(place.clone(), At::Offset(*offset)));
    admin.alter(moved).await.map_err(Ended::plain)?;
    Ok(())
}

/// Returns the partitions that values of --topic name: `orders`, or `orders:0,1`.
pub(super) async fn of_topics(admin: &Admin, topics: &[String]) -> Result<Partitions, Ended> {
    let places = try_pipelined(topics.iter().map(async |topic| match topic.contains(':') {
        true => named(topic),
        false => whole(admin, topic).await.map_err(Ended::plain),
    }));
    Ok(places.await?.into_iter().flatten().collect_tree())
}

/// The partitions in `orders:0,1`.
pub(super) fn named(text: &str) -> Result<Vec<TopicPartition>, Ended> {
    let mut parts = text.split(':');
    let (Some(topic), Some(partitions), None) = (parts.next(), parts.next(), parts.next()) else {
        return Err(Ended::Usage(format!("Invalid topic arg '{text}', expected topic name and partitions")));
    };
    let partition = |number: &str| match number.parse() {
        Ok(partition) => Ok(TopicPartition::new(topic, partition)),
        Err(_) => Err(Ended::Usage(format!("Invalid partition '{number}' specified in topic arg '{text}''"))),
    };
    partitions.split(',').map(partition).collect()
}

/// All partitions of a topic.
pub(super) async fn whole(admin: &Admin, name: &str) -> Result<Vec<TopicPartition>, RequestError> {
    let topic = admin.describe(Topic::named(name)).await?;
    Ok(topic.partitions.iter().map(|partition| TopicPartition::new(name, partition.partition)).collect())
}

/// Prints the new offsets of each group.
pub(super) fn print_table(plans: &BTreeMap<String, Plan>) {
    let columns = [
        Column::fixed("GROUP", width(WIDE, plans.keys().map(String::as_str))),
        Column::growing("TOPIC", WIDE),
        Column::fixed("PARTITION", 10),
        Column::last("NEW-OFFSET"),
    ];
    let mut rows = Vec::new();
    for (group, plan) in plans {
        for (place, offset) in plan {
            rows.push([group.clone(), place.topic.clone(), place.partition.to_string(), offset.to_string()]);
        }
    }
    match plans.is_empty() {
        true => output::line(""),
        false => table::print_apart(&columns, &rows),
    }
}

#[cfg(test)]
mod tests {
    use super::{Ended, named};

    #[test]
    fn partitions_follow_the_topic_after_a_colon() {
        let places = named("orders:0,12").ok().unwrap();
        assert_eq!(places.iter().map(ToString::to_string).collect::<Vec<_>>(), ["orders-0", "orders-12"]);
        let Err(Ended::Usage(text)) = named("orders:a") else { panic!("a letter is no partition") };
        assert_eq!(text, "Invalid partition 'a' specified in topic arg 'orders:a''");
        assert!(named("orders:0:1").is_err());
    }
}
