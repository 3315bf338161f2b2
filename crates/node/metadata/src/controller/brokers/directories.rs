//! Log directories of brokers: replicas are put into them, and they fail or take no more (KIP-858, KIP-1066).

use ottla_host::CollectTree;
use std::collections::BTreeSet;

use ottla_messages::records::metadata::{BrokerRegistrationChangeRecord, MetadataRecord};
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::{BrokerId, PartitionIndex};

use super::{Heartbeat, check_epoch, without};
use crate::controller::partitions::change::{Gap, Rules, Wish};
use crate::controller::{Answer, Controller, Decision, Refusal};
use crate::image::partition::{DIRECTORY_LOST, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED};
use crate::image::{Broker, Image, NO_LEADER, Partition};

/// A broker says where it has put its replicas.
pub(in crate::controller) fn assign(
    controller: &Controller,
    image: &Image,
    (id, epoch): (BrokerId, i64),
    replicas: &[(Uuid, PartitionIndex, Uuid)],
) -> Result<Decision, Refusal> {
    if !image.metadata_version().has_directories() {
        let text = "Directory assignment is not supported yet.";
        return Err(Refusal::new(ErrorCode::UNSUPPORTED_VERSION, text));
    }
    let broker = check_epoch(image, id, epoch)?;
    let rules = Rules::new(controller, image);
    let mut records = Vec::new();
    let mut outcomes = Vec::with_capacity(replicas.len());
    for (topic, index, directory) in replicas {
        outcomes.push(match image.topic_by_id(topic) {
            None => Err(ErrorCode::UNKNOWN_TOPIC_ID),
            Some(topic) => match topic.partitions.get(index) {
                None => Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
                Some(partition) if !partition.replicas.contains(id) => Err(ErrorCode::NOT_LEADER_OR_FOLLOWER),
                Some(partition) => {
                    let rules = rules.topic(topic);
                    let wish = placed(broker, partition, *directory);
                    let change = rules.change(*index, partition, wish);
                    let loses_leader = change.as_ref().is_some_and(|change| change.leader == NO_LEADER.0);
                    if *directory == DIRECTORY_LOST && loses_leader {
                        // The broker has no room for more, and nobody else is in sync: what is there can be read at least.
                        Err(ErrorCode::INELIGIBLE_REPLICA)
                    } else {
                        records.extend(change.map(MetadataRecord::PartitionChange));
                        Ok(())
                    }
                }
            },
        });
    }
    Ok(Decision { records, answer: Answer::AssignedDirectories(outcomes) })
}

/// What a partition shall be once a broker has put its replica into a directory.
fn placed(broker: &Broker, partition: &Partition, directory: Uuid) -> Wish {
    let wish = Wish { directory: Some((broker.id, directory)), ..Wish::default() };
    if !is_online(broker, directory) {
        return Wish { isr: Some(without(partition, broker.id)), ..wish };
    }
    // The log was in a directory that the broker does not have any more, so this one begins empty. If it led, the other
    // replicas would truncate to it. A sole replica has no others to protect.
    let is_sole = partition.replicas.as_slice().len() == 1;
    let was_lost =
        partition.directory_of(broker.id).is_some_and(|former| former != DIRECTORY_LOST && !is_online(broker, former));
    if was_lost && !is_sole {
        return Wish { incomplete: Some((broker.id, Gap::LostLog)), ..wish };
    }
    wish
}

/// Whether a replica in this directory can be served.
#[must_use]
pub fn is_online(broker: &Broker, directory: Uuid) -> bool {
    match directory {
        DIRECTORY_UNASSIGNED | DIRECTORY_MIGRATING => true,
        DIRECTORY_LOST => false,
        directory => broker.directories.is_empty() || broker.directories.contains(&directory),
    }
}

/// Directories of a broker have failed: others take over what lies in them.
pub(in crate::controller) fn fail(
    controller: &Controller,
    image: &Image,
    beat: &Heartbeat,
) -> Vec<MetadataRecord<'static>> {
    let Some(broker) = image.broker(beat.id).filter(|_| image.metadata_version().has_directories()) else {
        return Vec::new();
    };
    let (failed, left): (Vec<Uuid>, Vec<Uuid>) =
        broker.directories.iter().partition(|directory| beat.offline.contains(directory));
    if failed.is_empty() {
        return Vec::new();
    }
    let rules = Rules::new(controller, image).leaving(beat.id);
    let lies_there = |partition: &Partition| {
        partition.isr.contains(beat.id)
            && partition.directory_of(beat.id).is_some_and(|directory| failed.contains(&directory))
    };
    let mut records =
        rules.change_all(lies_there, |partition| Wish { isr: Some(without(partition, beat.id)), ..Wish::default() });
    records.push(MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChangeRecord {
        log_dirs: left,
        ..change(beat)
    }));
    records
}

/// A broker takes no new replicas into some of its directories, or takes them again.
pub(in crate::controller) fn cordon(image: &Image, beat: &Heartbeat) -> Option<MetadataRecord<'static>> {
    let cordoned = beat.cordoned.as_ref().filter(|_| image.metadata_version().has_cordoned_directories())?;
    let sorted = |ids: &Vec<Uuid>| ids.iter().copied().collect_tree::<BTreeSet<_>>();
    let former = image.broker(beat.id)?.cordoned.as_ref().map(sorted);
    (former != Some(sorted(cordoned))).then(|| {
        MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChangeRecord {
            cordoned_log_dirs: Some(cordoned.clone()),
            ..change(beat)
        })
    })
}

fn change(beat: &Heartbeat) -> BrokerRegistrationChangeRecord {
    BrokerRegistrationChangeRecord {
        broker_id: beat.id.0,
        broker_epoch: beat.epoch,
        ..BrokerRegistrationChangeRecord::default()
    }
}
