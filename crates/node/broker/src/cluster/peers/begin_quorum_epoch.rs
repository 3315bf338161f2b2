//! BeginQuorumEpoch: a new leader makes itself known (KIP-595, KIP-853).

use super::{Edge, Lead, TOPIC, Unheard, directory, leader_address, no_error, only};
use ottla_messages::begin_quorum_epoch::{
    BeginQuorumEpochRequest, BeginQuorumEpochResponse, LeaderEndpoint, NodeEndpoint, RequestPartitionData,
    RequestTopicData, ResponsePartitionData, ResponseTopicData,
};
use ottla_raft::state::event::{Answer, Body, Request};
use ottla_raft::state::ids::{Endpoint, ReplicaKey};
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use ottla_wire::{ApiVersion, ErrorCode};

pub(super) fn ask<'a>(
    edge: &'a Edge,
    (leader, epoch): (BrokerId, LeaderEpoch),
    voter: Option<ReplicaKey>,
    endpoints: &'a [Endpoint],
) -> BeginQuorumEpochRequest<'a> {
    let partition = RequestPartitionData {
        partition_index: 0,
        voter_directory_id: voter.map(directory).unwrap_or_default(),
        leader_id: leader.0,
        leader_epoch: epoch.0,
    };
    let endpoint = |endpoint: &'a Endpoint| LeaderEndpoint {
        name: endpoint.listener.as_str().into(),
        host: endpoint.host.as_str().into(),
        port: endpoint.port,
    };
    BeginQuorumEpochRequest {
        cluster_id: Some(edge.cluster_id.as_str().into()),
        voter_id: voter.map_or(-1, |voter| voter.id.0),
        topics: vec![RequestTopicData { topic_name: TOPIC.into(), partitions: vec![partition] }],
        leader_endpoints: endpoints.iter().map(endpoint).collect(),
    }
}

pub(super) fn heard(edge: &Edge, response: &BeginQuorumEpochResponse<'_>) -> Result<Answer, Unheard> {
    no_error(response.error_code)?;
    let partition = only(&response.topics).and_then(|topic| only(&topic.partitions)).ok_or(Unheard::NoPartition)?;
    let lead = Lead { code: partition.error_code, leader: partition.leader_id, epoch: partition.leader_epoch };
    let node = response.node_endpoints.iter().find(|node| node.node_id == partition.leader_id);
    let endpoint = node.map(|node| edge.endpoint(&node.host, node.port));
    lead.answer(endpoint, Body::BeginEpoch)
}

/// Decodes a request from another replica.
pub(crate) fn asked(request: &BeginQuorumEpochRequest<'_>) -> Result<Request, ErrorCode> {
    let topic = only(&request.topics).filter(|topic| topic.topic_name == TOPIC);
    let partition = topic.and_then(|topic| only(&topic.partitions)).filter(|partition| partition.partition_index == 0);
    let partition = partition.ok_or(ErrorCode::INVALID_REQUEST)?;
    let voter = ReplicaKey::new(BrokerId(request.voter_id), partition.voter_directory_id);
    let endpoint = |endpoint: &LeaderEndpoint<'_>| Endpoint {
        listener: endpoint.name.to_string(),
        host: endpoint.host.to_string(),
        port: endpoint.port,
    };
    Ok(Request::BeginEpoch {
        leader: BrokerId(partition.leader_id),
        epoch: LeaderEpoch(partition.leader_epoch),
        voter: Some(voter).filter(|voter| voter.id.0 >= 0),
        endpoints: request.leader_endpoints.iter().map(endpoint).collect(),
    })
}

/// Builds the response to a request received on `listener`.
pub(crate) fn answer<'a>(answer: &Answer, listener: &str, version: ApiVersion) -> BeginQuorumEpochResponse<'a> {
    let Lead { code, leader, epoch } = Lead::of(answer);
    let partition =
        ResponsePartitionData { partition_index: 0, error_code: code, leader_id: leader, leader_epoch: epoch };
    let address = leader_address(answer, listener, version.0 >= 1);
    let node = |(node_id, host, port): (i32, &str, u16)| NodeEndpoint { node_id, host: host.to_owned().into(), port };
    BeginQuorumEpochResponse {
        error_code: 0,
        topics: vec![ResponseTopicData { topic_name: TOPIC.into(), partitions: vec![partition] }],
        node_endpoints: address.map(node).into_iter().collect(),
    }
}
