//! What the cluster says: where replicas are and which partitions are moving.

use super::Ended;
use super::plan::{Assignment, list};
use crate::output::{self, json};
use ottla_client::admin::{Reassignment, Reassignments};
use ottla_client::{Admin, RequestError, Topic, TopicPartition, Wait, pipelined};
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;
use serde_json::json;
use std::collections::BTreeSet;

/// The replicas of every partition of these topics; a topic that does not exist has none.
pub(super) fn replicas(admin: &Admin, topics: &BTreeSet<&str>) -> Result<Assignment, RequestError> {
    let mut found = Assignment::new();
    let described = pipelined(topics.iter().map(|name| admin.describe(Topic::named(*name)))).wait();
    for (name, topic) in topics.iter().zip(described) {
        let topic = match topic {
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => continue,
            topic => topic?,
        };
        let partitions = topic.partitions.iter();
        found.extend(
            partitions.map(|found| (TopicPartition::new(*name, found.partition), numbers(&found.replicas).collect())),
        );
    }
    Ok(found)
}

/// The numbers of brokers.
fn numbers(brokers: &[BrokerId]) -> impl Iterator<Item = i32> {
    brokers.iter().map(|broker| broker.0)
}

/// Prints the partitions that are moving.
pub(super) fn print_moving(admin: &Admin) -> Result<(), Ended> {
    let moving = admin.list(Reassignments::all()).wait()?;
    if moving.is_empty() {
        output::line("No partition reassignments found.");
        return Ok(());
    }
    output::line("Current partition reassignments:");
    for (place, moving) in &moving {
        json::item(|| {
            json!({
                "topic": place.topic,
                "partition": place.partition,
                "replicas": json::ids(&moving.replicas),
                "adding_replicas": json::ids(&moving.adding),
                "removing_replicas": json::ids(&moving.removing),
            })
        });
        output::line(line(place, moving));
    }
    Ok(())
}

fn line(place: &TopicPartition, moving: &Reassignment) -> String {
    let shown = |brokers: &[BrokerId]| list(&numbers(brokers).collect::<Vec<_>>());
    let part = |name: &str, brokers: &[BrokerId]| match brokers {
        [] => String::new(),
        brokers => format!(" {name}: {}.", shown(brokers)),
    };
    let (adding, removing) = (part("adding", &moving.adding), part("removing", &moving.removing));
    format!("{place}: replicas: {}.{adding}{removing}", shown(&moving.replicas))
}

#[cfg(test)]
mod tests {
    use super::{BrokerId, Reassignment, TopicPartition, line};

    #[test]
    fn a_line_names_replicas_that_come_and_go() {
        let brokers = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
        let moving = Reassignment { replicas: brokers(&[1, 2, 3]), adding: brokers(&[3]), removing: brokers(&[1]) };
        assert_eq!(line(&TopicPartition::new("a", 0), &moving), "a-0: replicas: 1,2,3. adding: 3. removing: 1.");
    }
}
