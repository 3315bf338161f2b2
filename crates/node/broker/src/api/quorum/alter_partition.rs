//! AlterPartition: leaders propose ISR changes (KIP-497).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::alter_partition::{
    AlterPartitionRequest, AlterPartitionResponse, RequestPartitionData, ResponsePartitionData, ResponseTopicData,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{AcceptedIsr, Answer, Command, Proposal};
use ottla_wire::ids::{BrokerId, LeaderEpoch, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};

/// Responds once the accepted proposals are committed.
pub(crate) async fn handle(cx: &RequestContext, call: Call<'_, AlterPartitionRequest>) -> AlterPartitionResponse {
    let refused =
        |code: ErrorCode| AlterPartitionResponse { error_code: code.code(), ..AlterPartitionResponse::default() };
    if !call.may(cx, Resource::Cluster) {
        return refused(cx.access.cluster_denial());
    }
    let request = &call.request;
    let proposals = request
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|partition| proposal(topic.topic_id, partition)));
    let command = Command::AlterPartitions {
        id: BrokerId(request.broker_id),
        epoch: request.broker_epoch,
        proposals: proposals.collect(),
    };
    // A proposal can complete a reassignment that removes the leader.
    cx.cluster.control.announce(&command).await;
    let outcomes = match cx.cluster.control.commit(&command).await {
        Ok(Answer::AlteredPartitions(outcomes)) => outcomes,
        Ok(_) => return refused(ErrorCode::UNKNOWN_SERVER_ERROR),
        Err(refusal) => return refused(refusal.code),
    };
    let mut outcomes = outcomes.into_iter();
    let topics = request.topics.iter().map(|topic| ResponseTopicData {
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().zip(&mut outcomes).map(|(one, outcome)| answer(one, outcome)).collect(),
    });
    AlterPartitionResponse { topics: topics.collect(), ..AlterPartitionResponse::default() }
}

/// Below version 3 the members come without epochs.
fn proposal(topic: Uuid, partition: &RequestPartitionData) -> Proposal {
    let with_epochs = partition.new_isr_with_epochs.iter().map(|one| (BrokerId(one.broker_id), one.broker_epoch));
    let without = partition.new_isr.iter().map(|id| (BrokerId(*id), -1));
    Proposal {
        topic,
        index: PartitionIndex(partition.partition_index),
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        partition_epoch: partition.partition_epoch,
        isr: with_epochs.chain(without).collect(),
        recovery: partition.leader_recovery_state,
    }
}

fn answer(partition: &RequestPartitionData, outcome: Result<AcceptedIsr, ErrorCode>) -> ResponsePartitionData {
    let partition_index = partition.partition_index;
    match outcome {
        Ok(accepted) => ResponsePartitionData {
            partition_index,
            error_code: ErrorCode::NONE.code(),
            leader_id: accepted.leader.0,
            leader_epoch: accepted.leader_epoch.0,
            isr: accepted.isr.iter().map(|id| id.0).collect(),
            leader_recovery_state: accepted.recovery,
            partition_epoch: accepted.partition_epoch,
        },
        Err(code) => {
            ResponsePartitionData { partition_index, error_code: code.code(), ..ResponsePartitionData::default() }
        }
    }
}
