//! Partitions move to other brokers (KIP-455): new replicas are added, and old ones leave once the new ones are in sync.

use ottla_messages::records::metadata::{MetadataRecord, PartitionChangeRecord};
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::{BrokerId, PartitionIndex};

use super::change::{Rules, TopicRules, Wish};
use super::check_manual;
use crate::controller::policy::{Policy, Shape};
use crate::controller::{Answer, Controller, Decision, Refusal, TopicOutcomes};
use crate::image::{Image, Partition, Topic};

/// A topic's partitions, each with the brokers that shall hold it; None cancels a reassignment that is under way.
pub type TopicReassignment = (String, Vec<(i32, Option<Vec<i32>>)>);

/// Decides about each partition by itself.
pub(in crate::controller) fn reassign(
    controller: &Controller,
    image: &Image,
    topics: &[TopicReassignment],
    factor_may_change: bool,
) -> Decision {
    let rules = Rules::new(controller, image);
    let policy = controller.policy(image);
    let mut records = Vec::new();
    let mut outcomes = Vec::<TopicOutcomes>::new();
    for (name, partitions) in topics {
        let topic = image.topic(name).map(|topic| (topic, rules.topic(topic)));
        let mut of_topic = Vec::with_capacity(partitions.len());
        for (index, target) in partitions {
            let outcome = match &topic {
                None => Err(unknown(format!("Unable to find a topic named {name}."))),
                Some((topic, rules)) => match topic.partitions.get(&PartitionIndex(*index)) {
                    None => Err(unknown(format!("Unable to find partition {name}:{index}."))),
                    Some(partition) => {
                        let place = (&***topic, PartitionIndex(*index), partition);
                        match target {
                            Some(target) => begin(image, &policy, rules, place, (target, factor_may_change)),
                            None => cancel(rules, place),
                        }
                    }
                },
            };
            let outcome = outcome.map(|record| records.extend(record.map(MetadataRecord::PartitionChange)));
            of_topic.push((*index, outcome));
        }
        outcomes.push((name.clone(), of_topic));
    }
    Decision { records, answer: Answer::Partitions(outcomes) }
}

fn unknown(text: String) -> Refusal {
    Refusal::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, text)
}

type Place<'a> = (&'a Topic, PartitionIndex, &'a Partition);

fn begin(
    image: &Image,
    policy: &Policy<'_>,
    rules: &TopicRules<'_>,
    (topic, index, partition): Place<'_>,
    (target, factor_may_change): (&[i32], bool),
) -> Result<Option<PartitionChangeRecord>, Refusal> {
    check_manual(image, target, None)?;
    let current = partition.replicas.numbers();
    // Replicas on their way out do not count.
    let count = current.iter().filter(|id| !partition.removing().contains(id)).count();
    if !factor_may_change && count != target.len() {
        let text = format!("The replication factor is changed from {count} to {}", target.len());
        return Err(Refusal::new(ErrorCode::INVALID_REPLICATION_FACTOR, text));
    }
    let shape = |replicas| Shape { replicas: Some(replicas), ..Shape::default() };
    policy.check_change(image, &topic.name, &shape(count), &shape(target.len()))?;
    let sorted_without = |all: &[i32], others: &[i32]| {
        let mut left: Vec<i32> = all.iter().copied().filter(|id| !others.contains(id)).collect();
        left.sort_unstable();
        left
    };
    let removing = sorted_without(&current, target);
    let mut adding = sorted_without(target, &current);
    if adding.is_empty() {
        // Replicas that a former reassignment brings are still on their way, unless they leave again.
        adding = partition.adding().iter().copied().filter(|id| target.contains(id)).collect();
    }
    let wish = Wish {
        replicas: Some([target, &removing].concat()),
        removing: Some(removing),
        adding: Some(adding),
        ..Wish::default()
    };
    Ok(rules.change(index, partition, wish))
}

/// Takes the new replicas out again and keeps those that were to leave.
fn cancel(
    rules: &TopicRules<'_>,
    (topic, index, partition): Place<'_>,
) -> Result<Option<PartitionChangeRecord>, Refusal> {
    let adding = partition.adding();
    if adding.is_empty() && partition.removing().is_empty() {
        return Err(ErrorCode::NO_REASSIGNMENT_IN_PROGRESS.into());
    }
    let was_there = |id: &BrokerId| (!adding.contains(&id.0)).then_some(id.0);
    let replicas: Vec<i32> = partition.replicas.as_slice().iter().filter_map(was_there).collect();
    let isr: Vec<i32> = partition.isr.as_slice().iter().filter_map(was_there).collect();
    let wrong = |text: String| Refusal::new(ErrorCode::INVALID_REPLICA_ASSIGNMENT, text);
    if replicas.is_empty() {
        return Err(wrong("Invalid replica assignment: addingReplicas contains all replicas.".to_owned()));
    }
    // Otherwise the partition is left without a leader, and an unclean election follows.
    let keeps_records = !isr.is_empty() || partition.elr().iter().any(|id| replicas.contains(id));
    if !keeps_records && !rules.config.allows_unclean {
        return Err(wrong(format!(
            "Unable to revert partition assignment for {}:{index} because it would require an unclean leader election.",
            topic.name
        )));
    }
    let wish = Wish {
        isr: Some(isr),
        replicas: Some(replicas),
        removing: Some(Vec::new()),
        adding: Some(Vec::new()),
        ..Wish::default()
    };
    Ok(rules.change(index, partition, wish))
}
