//! Vote: a replica wants to lead (KIP-595, KIP-853, KIP-996).

use super::{Edge, Lead, TOPIC, Unheard, directory, leader_address, no_error, only};
use ottla_messages::vote::{
    DIRECTORY_IDS, NodeEndpoint, RequestPartitionData, RequestTopicData, ResponsePartitionData, ResponseTopicData,
    VoteRequest, VoteResponse,
};
use ottla_raft::state::event::{Answer, Body, Request};
use ottla_raft::state::ids::{OffsetAndEpoch, ReplicaKey};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use ottla_wire::{ApiVersion, ErrorCode};

/// A Vote request of raft.
#[derive(Clone, Copy)]
pub(super) struct Ballot {
    pub(super) candidate: ReplicaKey,
    pub(super) epoch: LeaderEpoch,
    pub(super) voter: Option<ReplicaKey>,
    pub(super) last: OffsetAndEpoch,
    pub(super) pre_vote: bool,
}

pub(super) fn ask(edge: &Edge, ballot: Ballot) -> VoteRequest<'_> {
    let Ballot { candidate, epoch, voter, last, pre_vote } = ballot;
    let partition = RequestPartitionData {
        partition_index: 0,
        replica_epoch: epoch.0,
        replica_id: candidate.id.0,
        replica_directory_id: directory(candidate),
        voter_directory_id: voter.map(directory).unwrap_or_default(),
        last_offset_epoch: last.epoch.0,
        last_offset: last.offset.0,
        pre_vote,
    };
    VoteRequest {
        cluster_id: Some(edge.cluster_id.as_str().into()),
        voter_id: voter.map_or(-1, |voter| voter.id.0),
        topics: vec![RequestTopicData { topic_name: TOPIC.into(), partitions: vec![partition] }],
    }
}

pub(super) fn heard(edge: &Edge, response: &VoteResponse<'_>) -> Result<Answer, Unheard> {
    no_error(response.error_code)?;
    let partition = only(&response.topics).and_then(|topic| only(&topic.partitions)).ok_or(Unheard::NoPartition)?;
    let lead = Lead { code: partition.error_code, leader: partition.leader_id, epoch: partition.leader_epoch };
    let node = response.node_endpoints.iter().find(|node| node.node_id == partition.leader_id);
    let endpoint = node.map(|node| edge.endpoint(&node.host, node.port));
    lead.answer(endpoint, Body::Vote { granted: partition.vote_granted })
}

/// Decodes a request from another replica.
pub(crate) fn asked(request: &VoteRequest<'_>) -> Result<Request, ErrorCode> {
    let topic = only(&request.topics).filter(|topic| topic.topic_name == TOPIC);
    let partition = topic.and_then(|topic| only(&topic.partitions)).filter(|partition| partition.partition_index == 0);
    let partition = partition.ok_or(ErrorCode::INVALID_REQUEST)?;
    let voter = ReplicaKey::new(BrokerId(request.voter_id), partition.voter_directory_id);
    Ok(Request::Vote {
        candidate: ReplicaKey::new(BrokerId(partition.replica_id), partition.replica_directory_id),
        epoch: LeaderEpoch(partition.replica_epoch),
        voter: Some(voter).filter(|voter| voter.id.0 >= 0),
        last: OffsetAndEpoch { epoch: LeaderEpoch(partition.last_offset_epoch), offset: Offset(partition.last_offset) },
        pre_vote: partition.pre_vote,
    })
}

/// Builds the response to a request received on `listener`.
pub(crate) fn answer<'a>(answer: &Answer, listener: &str, version: ApiVersion) -> VoteResponse<'a> {
    let Lead { code, leader, epoch } = Lead::of(answer);
    let vote_granted = answer.body == Body::Vote { granted: true };
    let partition = ResponsePartitionData {
        partition_index: 0,
        error_code: code,
        leader_id: leader,
        leader_epoch: epoch,
        vote_granted,
    };
    let address = leader_address(answer, listener, version.can(DIRECTORY_IDS));
    let node = |(node_id, host, port): (i32, &str, u16)| NodeEndpoint { node_id, host: host.to_owned().into(), port };
    VoteResponse {
        error_code: 0,
        topics: vec![ResponseTopicData { topic_name: TOPIC.into(), partitions: vec![partition] }],
        node_endpoints: address.map(node).into_iter().collect(),
    }
}
