//! Leaders are elected on request: the preferred replica, or the winner of a survey if none in sync is left (KIP-183, KIP-460).

use std::collections::BTreeMap;

use ottla_host::planted::{self, Bug};
use ottla_messages::records::metadata::MetadataRecord;
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::{BrokerId, PartitionIndex};

use super::change::{Election, Rules, TopicRules, Wish};
use crate::controller::brokers::directories::is_online;
use crate::controller::{Answer, Controller, Decision, Refusal, TopicOutcomes};
use crate::image::{Image, NO_LEADER, Partition};

/// Which leader is asked for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ElectionKind {
    /// The first replica, or the best one by `ottla.leader.racks`.
    Preferred,
    /// The replica that a [survey](crate::survey) has chosen, for partitions without a leader. Records may be lost.
    Unclean(Winners),
}

/// The winners of surveys, by topic id and partition.
pub type Winners = BTreeMap<(Uuid, PartitionIndex), Winner>;

/// The replica with the best log. It is elected only if the partition and its broker are as the survey saw them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Winner {
    /// Its broker.
    pub broker: BrokerId,
    /// Epoch of the process that was surveyed. A later process may have lost records.
    pub broker_epoch: i64,
    /// Partition epoch at the end of the survey.
    pub partition_epoch: i32,
}

/// Partitions by topic.
pub type PartitionChoice = Vec<(String, Vec<i32>)>;

/// Elects leaders of the chosen partitions; of all partitions if none are named, where those that need no election are
/// left out of the answer.
pub(in crate::controller) fn elect(
    controller: &Controller,
    image: &Image,
    kind: &ElectionKind,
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
                if !is_needed(&rules, partition, kind) {
                    continue;
                }
                let elected =
                    elect_one(&rules, (*index, partition), election(image, kind, (topic.id, *index), partition));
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
                    Some(partition) if !is_needed(rules, partition, kind) => {
                        let text = "Leader election not needed for topic partition.";
                        Err(Refusal::new(ErrorCode::ELECTION_NOT_NEEDED, text))
                    }
                    Some(partition) => {
                        let index = PartitionIndex(*index);
                        elect_one(rules, (index, partition), election(image, kind, (topic.id, index), partition))
                    }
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

/// Returns the last leader of a partition that has no replica in sync or eligible left (KIP-966).
pub(crate) fn last_leader(partition: &Partition) -> Option<BrokerId> {
    let [last] = partition.last_known_elr() else { return None };
    let has_eligible = !partition.elr().is_empty() && !planted::active(Bug::HastyLastLeader);
    Some(BrokerId(*last))
        .filter(|last| partition.isr.as_slice().is_empty() && !has_eligible && partition.replicas.contains(*last))
}

fn unknown(text: String) -> Refusal {
    Refusal::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, text)
}

fn is_needed(rules: &TopicRules<'_>, partition: &Partition, kind: &ElectionKind) -> bool {
    match kind {
        ElectionKind::Preferred => {
            rules.pin.best(partition.replicas.as_slice().iter().copied()) != Some(partition.leader)
        }
        ElectionKind::Unclean(_) => partition.leader == NO_LEADER,
    }
}

fn election(image: &Image, kind: &ElectionKind, key: (Uuid, PartitionIndex), partition: &Partition) -> Election {
    let ElectionKind::Unclean(winners) = kind else { return Election::Preferred };
    let is_current = |winner: &&Winner| {
        winner.partition_epoch == partition.partition_epoch
            && image.broker(winner.broker).is_some_and(|broker| broker.epoch == winner.broker_epoch)
    };
    winners.get(&key).filter(is_current).map_or(Election::Online, |winner| Election::Unclean(winner.broker))
}

fn elect_one(
    rules: &TopicRules<'_>,
    (index, partition): (PartitionIndex, &Partition),
    election: Election,
) -> Result<MetadataRecord<'static>, Refusal> {
    let record = rules.change(index, partition, Wish { election, ..Wish::default() });
    record.map(MetadataRecord::PartitionChange).ok_or_else(|| match election {
        Election::Preferred => {
            Refusal::new(ErrorCode::PREFERRED_LEADER_NOT_AVAILABLE, "The preferred leader was not available.")
        }
        Election::Online | Election::Unclean(_) => Refusal::new(
            ErrorCode::ELIGIBLE_LEADERS_NOT_AVAILABLE,
            "Eligible topic partition leaders are not available.",
        ),
    })
}
