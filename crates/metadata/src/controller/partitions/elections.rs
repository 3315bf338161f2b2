//! Leaders are elected on request: the preferred replica, or any if none in sync is left (KIP-183, KIP-460).

use ottla_messages::records::metadata::MetadataRecord;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::{BrokerId, PartitionIndex};

use super::change::{Election, Rules, TopicRules, Wish};
use crate::controller::brokers::directories::is_online;
use crate::controller::{Answer, Controller, Decision, Refusal, TopicOutcomes};
use crate::image::{Image, NO_LEADER, Partition};

/// Which leader is asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ElectionKind {
    /// The first replica.
    Preferred,
    /// Any replica that serves, for partitions without a leader. Records may be lost.
    Unclean,
}

/// Partitions by topic.
pub type PartitionChoice = Vec<(String, Vec<i32>)>;

/// Elects leaders of the chosen partitions; of all partitions if none are named, where those that need no election are
/// left out of the answer.
pub(in crate::controller) fn elect(
    controller: &Controller,
    image: &Image,
    kind: ElectionKind,
    chosen: Option<&PartitionChoice>,
) -> Decision {
    let rules = Rules::new(controller, image);
    let mut records = Vec::new();
    let mut outcomes = Vec::<TopicOutcomes>::new();
    let Some(chosen) = chosen else {
        for topic in image.topics() {
            let rules = rules.topic(topic);
            let mut of_topic = Vec::new();
            for (index, partition) in &topic.partitions {
                if !is_needed(partition, kind) {
                    continue;
                }
                let elected = elect_one(&rules, (*index, partition), kind);
                of_topic.push((index.0, elected.map(|record| records.push(record))));
            }
            outcomes.push((topic.name.to_string(), of_topic));
        }
        return Decision { records, answer: Answer::Partitions(outcomes) };
    };
    for (name, indexes) in chosen {
        let topic = image.topic(name).map(|topic| (topic, rules.topic(topic)));
        let mut of_topic = Vec::with_capacity(indexes.len());
        for index in indexes {
            let found = match &topic {
                None => Err(unknown(format!("No such topic as {name}"))),
                Some((topic, rules)) => match topic.partitions.get(&PartitionIndex(*index)) {
                    None => Err(unknown(format!("No such partition as {name}-{index}"))),
                    Some(partition) => elect_one(rules, (PartitionIndex(*index), partition), kind),
                },
            };
            of_topic.push((*index, found.map(|record| records.push(record))));
        }
        outcomes.push((name.clone(), of_topic));
    }
    Decision { records, answer: Answer::Partitions(outcomes) }
}

/// Returns whether the broker `id` serves and the log directory of its replica works.
pub(crate) fn can_lead(image: &Image, partition: &Partition, id: BrokerId) -> bool {
    let broker = image.broker(id).filter(|broker| broker.is_active());
    broker.is_some_and(|broker| partition.directory_of(id).is_none_or(|directory| is_online(broker, directory)))
}

fn unknown(text: String) -> Refusal {
    Refusal::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, text)
}

fn is_needed(partition: &Partition, kind: ElectionKind) -> bool {
    match kind {
        ElectionKind::Preferred => partition.replicas.as_slice().first() != Some(&partition.leader),
        ElectionKind::Unclean => partition.leader == NO_LEADER,
    }
}

fn elect_one(
    rules: &TopicRules<'_>,
    (index, partition): (PartitionIndex, &Partition),
    kind: ElectionKind,
) -> Result<MetadataRecord<'static>, Refusal> {
    if !is_needed(partition, kind) {
        let text = "Leader election not needed for topic partition.";
        return Err(Refusal::new(ErrorCode::ELECTION_NOT_NEEDED, text));
    }
    let election = match kind {
        ElectionKind::Preferred => Election::Preferred,
        ElectionKind::Unclean => Election::Unclean,
    };
    let record = rules.change(index, partition, Wish { election, ..Wish::default() });
    record.map(MetadataRecord::PartitionChange).ok_or_else(|| match kind {
        ElectionKind::Preferred => {
            Refusal::new(ErrorCode::PREFERRED_LEADER_NOT_AVAILABLE, "The preferred leader was not available.")
        }
        ElectionKind::Unclean => Refusal::new(
            ErrorCode::ELIGIBLE_LEADERS_NOT_AVAILABLE,
            "Eligible topic partition leaders are not available.",
        ),
    })
}
