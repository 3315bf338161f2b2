//! DescribeQuorum: the leader of the metadata quorum and the progress of each voter (KIP-595, KIP-853).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::peers::{Description, ReplicaStatus, TOPIC};
use ottla_messages::describe_quorum::{
    self, DescribeQuorumRequest, DescribeQuorumResponse, Listener, Node, ReplicaState, ResponsePartitionData,
    ResponseTopicData,
};
use ottla_metadata::acl::Resource;
use ottla_wire::{ErrorCode, Uuid};

/// Describes the quorum of the metadata log, the only one that this broker hosts.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DescribeQuorumRequest<'a>>,
) -> DescribeQuorumResponse<'a> {
    if !call.may(cx, Resource::Cluster) {
        return DescribeQuorumResponse {
            error_code: cx.access.cluster_denial().code(),
            error_message: Some("Cluster authorization failed.".into()),
            ..DescribeQuorumResponse::default()
        };
    }
    let is_metadata = match &call.request.topics[..] {
        [topic] => topic.topic_name == TOPIC && matches!(&topic.partitions[..], [one] if one.partition_index == 0),
        _ => false,
    };
    if !is_metadata {
        return unknown(&call.request);
    }
    let described = match cx.cluster.control.quorum() {
        Some(quorum) => quorum.describe().await.ok(),
        None => None,
    };
    match described.filter(|quorum| quorum.status.leader == Some(cx.config.node_id)) {
        Some(quorum) => describe(&quorum, call.version.can(describe_quorum::DIRECTORIES)),
        None => {
            let text = "For requests intended only for the leader, this error indicates that the broker is not the current \
                        leader. For requests intended for any replica, this error indicates that the broker is not a replica \
                        of the topic partition.";
            one_partition(failed(0, ErrorCode::NOT_LEADER_OR_FOLLOWER, text))
        }
    }
}

fn one_partition<'a>(partition: ResponsePartitionData<'a>) -> DescribeQuorumResponse<'a> {
    let topic = ResponseTopicData { topic_name: TOPIC.into(), partitions: vec![partition] };
    DescribeQuorumResponse { topics: vec![topic], ..DescribeQuorumResponse::default() }
}

fn failed<'a>(partition_index: i32, code: ErrorCode, text: &'static str) -> ResponsePartitionData<'a> {
    ResponsePartitionData {
        partition_index,
        error_code: code.code(),
        error_message: Some(text.into()),
        ..ResponsePartitionData::default()
    }
}

fn unknown<'a>(request: &DescribeQuorumRequest<'_>) -> DescribeQuorumResponse<'a> {
    let text = "This server does not host this topic-partition.";
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter();
        let partitions = partitions.map(|one| failed(one.partition_index, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, text));
        ResponseTopicData { topic_name: topic.topic_name.to_string().into(), partitions: partitions.collect() }
    });
    DescribeQuorumResponse { topics: topics.collect(), ..DescribeQuorumResponse::default() }
}

/// Older versions have no place for directories and endpoints.
fn describe<'a>(quorum: &Description, has_directories: bool) -> DescribeQuorumResponse<'a> {
    let status = &quorum.status;
    let replica = |replica: &ReplicaStatus| ReplicaState {
        replica_id: replica.key.id.0,
        replica_directory_id: replica.key.directory.filter(|_| has_directories).unwrap_or(Uuid::ZERO),
        log_end_offset: replica.end.map_or(-1, |end| end.0),
        last_fetch_timestamp: replica.last_fetch_ms.unwrap_or(-1),
        last_caught_up_timestamp: replica.caught_up_ms.unwrap_or(-1),
    };
    let partition = ResponsePartitionData {
        partition_index: 0,
        leader_id: status.leader.map_or(-1, |leader| leader.0),
        leader_epoch: status.epoch.0,
        high_watermark: status.high_watermark.map_or(-1, |offset| offset.0),
        current_voters: quorum.voters.iter().map(replica).collect(),
        observers: quorum.observers.iter().map(replica).collect(),
        ..ResponsePartitionData::default()
    };
    let nodes = status.voters.iter().filter(|_| has_directories).map(|voter| {
        let listeners = voter.endpoints.iter().map(|endpoint| Listener {
            name: endpoint.listener.clone().into(),
            host: endpoint.host.clone().into(),
            port: endpoint.port,
        });
        Node { node_id: voter.key.id.0, listeners: listeners.collect() }
    });
    DescribeQuorumResponse { nodes: nodes.collect(), ..one_partition(partition) }
}
