//! Leaders propose who is in sync (KIP-497); the controller checks that nothing has changed since, and that the proposed
//! brokers are those the leader means (KIP-841, KIP-903).

use std::collections::BTreeSet;

use ottla_messages::records::metadata::{MetadataRecord, PartitionChangeRecord};
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;

use super::change::{RECOVERING, Rules, Wish};
use crate::controller::brokers::check_epoch;
use crate::controller::{AcceptedIsr, Answer, Controller, Decision, Proposal, Refusal};
use crate::image::{Image, Partition};

/// Decides about each proposal by itself.
pub(in crate::controller) fn alter(
    controller: &Controller,
    image: &Image,
    (id, epoch): (BrokerId, i64),
    proposals: &[Proposal],
) -> Result<Decision, Refusal> {
    check_epoch(image, id, epoch)?;
    let rules = Rules::new(controller, image);
    let mut records = Vec::new();
    let mut outcomes = Vec::with_capacity(proposals.len());
    let mut seen = BTreeSet::new();
    for proposal in proposals {
        let is_first = seen.insert((proposal.topic, proposal.index));
        outcomes.push(match is_first {
            true => alter_one(&rules, image, (id, proposal), &mut records),
            false => Err(ErrorCode::INVALID_REQUEST),
        });
    }
    Ok(Decision { records, answer: Answer::AlteredPartitions(outcomes) })
}

fn alter_one(
    rules: &Rules<'_>,
    image: &Image,
    (id, proposal): (BrokerId, &Proposal),
    records: &mut Vec<MetadataRecord<'static>>,
) -> Result<AcceptedIsr, ErrorCode> {
    let topic = image.topic_by_id(&proposal.topic).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?;
    let partition = topic.partitions.get(&proposal.index).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    check_epochs(partition, id, proposal)?;
    check_members(partition, proposal)?;
    if !proposal.isr.iter().all(|member| is_fit(image, *member)) {
        return Err(ErrorCode::INELIGIBLE_REPLICA);
    }
    let rules = rules.topic(topic);
    let wish = Wish {
        isr: Some(proposal.isr.iter().map(|(member, _)| member.0).collect()),
        recovery: Some(proposal.recovery),
        ..Wish::default()
    };
    let mut after = partition.clone();
    if let Some(record) = rules.change(proposal.index, partition, wish) {
        after.change(&record);
        let has_moved = record.leader != id.0 && record.leader != PartitionChangeRecord::default().leader;
        records.push(MetadataRecord::PartitionChange(record));
        if has_moved {
            // The proposal completed a reassignment that takes this leader away. It is committed, and the former leader
            // learns from the metadata who leads.
            return Err(ErrorCode::NEW_LEADER_ELECTED);
        }
    }
    Ok(AcceptedIsr {
        leader: after.leader,
        leader_epoch: after.leader_epoch,
        isr: after.isr.as_slice().to_vec(),
        recovery: after.recovery,
        partition_epoch: after.partition_epoch,
    })
}

/// The order is Kafka's. An epoch newer than ours comes first: this controller is outdated, and the leader must look for the
/// present one instead of taking its own state for wrong.
fn check_epochs(partition: &Partition, id: BrokerId, proposal: &Proposal) -> Result<(), ErrorCode> {
    if proposal.leader_epoch > partition.leader_epoch || proposal.partition_epoch > partition.partition_epoch {
        return Err(ErrorCode::NOT_CONTROLLER);
    }
    if proposal.leader_epoch < partition.leader_epoch {
        return Err(ErrorCode::FENCED_LEADER_EPOCH);
    }
    if partition.leader != id {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    if proposal.partition_epoch < partition.partition_epoch {
        return Err(ErrorCode::INVALID_UPDATE_VERSION);
    }
    Ok(())
}

fn check_members(partition: &Partition, proposal: &Proposal) -> Result<(), ErrorCode> {
    let members: Vec<BrokerId> = proposal.isr.iter().map(|(member, _)| *member).collect();
    let are_replicas = members.iter().all(|member| partition.replicas.contains(*member));
    let repeats = (1..members.len()).any(|at| members[..at].contains(&members[at]));
    let is_recovering = proposal.recovery == RECOVERING;
    let grows_too_early = is_recovering && members.len() > 1;
    let goes_back = is_recovering && partition.recovery != RECOVERING;
    if !are_replicas || repeats || !members.contains(&partition.leader) || grows_too_early || goes_back {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    Ok(())
}

/// Whether a broker serves and is the one that the leader has seen: one that has restarted since may lack records.
fn is_fit(image: &Image, (id, epoch): (BrokerId, i64)) -> bool {
    image.broker(id).is_some_and(|broker| broker.is_active() && (epoch == -1 || epoch == broker.epoch))
}
