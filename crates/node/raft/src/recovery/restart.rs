//! The metadata with which a recovered cluster starts: all brokers are stopped, and no number is given out twice.

use ottla_messages::records::metadata::{MetadataRecord, PartitionRecord, ProducerIdsRecord};
use ottla_metadata::Image;
use ottla_metadata::image::NO_LEADER;

/// More changes of one partition than the survivor can have missed. Logs and clients may have seen those epochs.
const EPOCH_LEAP: i32 = 10_000;
/// More producer ids than the survivor can have missed. A second owner's records would be dropped as duplicates.
const PRODUCER_ID_LEAP: i64 = 100_000_000;

/// Returns the records of the snapshot. `lost` are the other controllers, which may have been brokers too.
pub(super) fn records(image: &Image, survivor: i32, lost: &[i32]) -> Vec<MetadataRecord<'static>> {
    let has_eligible = image.feature("eligible.leader.replicas.version") > 0;
    let mut records: Vec<_> = image.to_records().filter(|it| !matches!(it, MetadataRecord::ProducerIds(_))).collect();
    for record in &mut records {
        if let MetadataRecord::RegisterBroker(broker) = record {
            broker.fenced = true;
        } else if let MetadataRecord::Partition(partition) = record {
            let candidates = candidates(partition, survivor, lost);
            if candidates.len() > 1 {
                // The ISR may be stale, so the controller compares the logs before any replica leads.
                partition.isr.clear();
                partition.eligible_leader_replicas = None;
                partition.last_known_elr = has_eligible.then_some(candidates);
            } else if has_eligible {
                // A broker that starts leaves each ISR that has another member, so only lost brokers would remain.
                make_isr_eligible(partition);
            } else if partition.isr.iter().any(|id| !lost.contains(id)) {
                partition.isr.retain(|id| !lost.contains(id));
            }
            partition.leader = NO_LEADER.0;
            partition.leader_epoch = partition.leader_epoch.saturating_add(EPOCH_LEAP);
            partition.partition_epoch = partition.partition_epoch.saturating_add(EPOCH_LEAP);
        }
    }
    let given = image.producer_ids();
    records.push(MetadataRecord::ProducerIds(ProducerIdsRecord {
        broker_id: given.broker,
        broker_epoch: given.broker_epoch,
        next_producer_id: given.next.saturating_add(PRODUCER_ID_LEAP),
    }));
    records
}

/// Returns the remaining replicas, the most trusted first; none if all complete ones are lost, which the operator has to accept.
/// The order counts if the logs cannot be read. A survivor that has missed metadata has missed records too.
fn candidates(partition: &PartitionRecord, survivor: i32, lost: &[i32]) -> Vec<i32> {
    let eligible = partition.eligible_leader_replicas.as_deref().unwrap_or_default();
    let was_complete = |id: &i32| partition.isr.contains(id) || eligible.contains(id);
    let mut remaining: Vec<i32> = partition.replicas.iter().copied().filter(|id| !lost.contains(id)).collect();
    remaining.sort_by_key(|id| (!was_complete(id), *id == survivor));
    if remaining.iter().any(was_complete) { remaining } else { Vec::new() }
}

/// Each in-sync replica has all committed records, so the first one that returns with an intact log may lead (KIP-966).
fn make_isr_eligible(partition: &mut PartitionRecord) {
    partition.eligible_leader_replicas.get_or_insert_default().append(&mut partition.isr);
    if partition.leader != NO_LEADER.0 {
        partition.last_known_elr = Some(vec![partition.leader]);
    }
}
