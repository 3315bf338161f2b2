//! AssignReplicasToDirs: a broker reports the log directories of its replicas (KIP-858).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::assign_replicas_to_dirs::{
    AssignReplicasToDirsRequest, AssignReplicasToDirsResponse, ResponseDirectoryData, ResponsePartitionData,
    ResponseTopicData,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, PartitionIndex};

/// Responds once the assignments are committed.
pub(crate) async fn handle(
    cx: &RequestContext,
    call: Call<'_, AssignReplicasToDirsRequest>,
) -> AssignReplicasToDirsResponse {
    let refused = |code: ErrorCode| AssignReplicasToDirsResponse {
        error_code: code.code(),
        ..AssignReplicasToDirsResponse::default()
    };
    if !call.may(cx, Resource::Cluster) {
        return refused(cx.access.cluster_denial());
    }
    let request = &call.request;
    let mut replicas = Vec::new();
    for directory in &request.directories {
        for topic in &directory.topics {
            let indexes = topic.partitions.iter().map(|one| PartitionIndex(one.partition_index));
            replicas.extend(indexes.map(|index| (topic.topic_id, index, directory.id)));
        }
    }
    let command = Command::AssignDirectories { id: BrokerId(request.broker_id), epoch: request.broker_epoch, replicas };
    match cx.cluster.control.commit(&command).await {
        Ok(Answer::AssignedDirectories(outcomes)) => answer(request, outcomes),
        Ok(_) => refused(ErrorCode::UNKNOWN_SERVER_ERROR),
        Err(refusal) => refused(refusal.code),
    }
}

fn answer(request: &AssignReplicasToDirsRequest, outcomes: Vec<Result<(), ErrorCode>>) -> AssignReplicasToDirsResponse {
    let mut codes = outcomes.into_iter().map(|outcome| outcome.err().unwrap_or(ErrorCode::NONE).code());
    let mut directories = Vec::with_capacity(request.directories.len());
    for directory in &request.directories {
        let mut topics = Vec::with_capacity(directory.topics.len());
        for topic in &directory.topics {
            let partitions = topic
                .partitions
                .iter()
                .zip(&mut codes)
                .map(|(one, error_code)| ResponsePartitionData { partition_index: one.partition_index, error_code });
            topics.push(ResponseTopicData { topic_id: topic.topic_id, partitions: partitions.collect() });
        }
        directories.push(ResponseDirectoryData { id: directory.id, topics });
    }
    AssignReplicasToDirsResponse { directories, ..AssignReplicasToDirsResponse::default() }
}
