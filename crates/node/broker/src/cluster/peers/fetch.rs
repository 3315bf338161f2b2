//! Fetch of the metadata log (KIP-595, KIP-630, KIP-853, KIP-1166).

use super::{Edge, Lead, TOPIC, Unheard, directory, leader_address, no_error, only};
use bytes::Bytes;
use ottla_messages::fetch::{
    EpochEndOffset, FetchPartition, FetchRequest, FetchResponse, FetchTopic, FetchableTopicResponse, LeaderIdAndEpoch,
    NodeEndpoint, PartitionData, REPLICA_DIRECTORY, REPLICA_STATE, ReplicaState, SnapshotId,
};
use ottla_raft::Reply;
use ottla_raft::state::event::{Answer, Body, Found, Request};
use ottla_raft::state::ids::{OffsetAndEpoch, ReplicaKey};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, Uuid};
use ottla_wire::{ApiVersion, ErrorCode, Records};
use std::time::Duration;

/// A Fetch request of raft.
#[derive(Clone, Copy)]
pub(super) struct Place {
    pub(super) replica: ReplicaKey,
    pub(super) epoch: LeaderEpoch,
    pub(super) from: OffsetAndEpoch,
    pub(super) high_watermark: Option<Offset>,
    pub(super) max_wait: Duration,
    pub(super) bytes_max: u32,
}

pub(super) fn ask(edge: &Edge, place: Place) -> FetchRequest<'_> {
    let bytes_max = i32::try_from(place.bytes_max).unwrap_or(i32::MAX);
    let partition = FetchPartition {
        partition: 0,
        current_leader_epoch: place.epoch.0,
        fetch_offset: place.from.offset.0,
        last_fetched_epoch: place.from.epoch.0,
        partition_max_bytes: bytes_max,
        replica_directory_id: directory(place.replica),
        high_watermark: place.high_watermark.map_or(-1, |offset| offset.0),
        ..FetchPartition::default()
    };
    FetchRequest {
        cluster_id: Some(edge.cluster_id.as_str().into()),
        replica_state: ReplicaState { replica_id: place.replica.id.0, ..ReplicaState::default() },
        max_wait_ms: i32::try_from(place.max_wait.as_millis()).unwrap_or(i32::MAX),
        max_bytes: bytes_max,
        topics: vec![FetchTopic { topic: TOPIC.into(), topic_id: Uuid::METADATA_TOPIC, partitions: vec![partition] }],
        ..FetchRequest::default()
    }
}

/// Reads the response to a fetch from offset `from`. The response borrows from `frame`: records are kept without a
/// copy.
pub(super) fn heard(edge: &Edge, from: Offset, response: &FetchResponse<'_>, frame: &Bytes) -> Result<Reply, Unheard> {
    no_error(response.error_code)?;
    let partition = only(&response.responses).and_then(|topic| only(&topic.partitions)).ok_or(Unheard::NoPartition)?;
    let LeaderIdAndEpoch { leader_id, leader_epoch } = partition.current_leader;
    let lead = Lead { code: partition.error_code, leader: leader_id, epoch: leader_epoch };
    let node = response.node_endpoints.iter().find(|node| node.node_id == leader_id);
    let endpoint = node.and_then(|node| Some(edge.endpoint(&node.host, u16::try_from(node.port).ok()?)));
    let place = |epoch, offset| OffsetAndEpoch { epoch: LeaderEpoch(epoch), offset: Offset(offset) };
    let SnapshotId { end_offset, epoch } = partition.snapshot_id;
    let diverging = &partition.diverging_epoch;
    let records = partition.records.as_ref().map_or(&[][..], Records::bytes);
    let found = if diverging.epoch >= 0 {
        Found::Diverging(place(diverging.epoch, diverging.end_offset.max(0)))
    } else if epoch >= 0 && end_offset >= 0 {
        Found::Snapshot(place(epoch, end_offset))
    } else {
        Found::Records { from }
    };
    let high_watermark = Some(Offset(partition.high_watermark)).filter(|offset| offset.0 >= 0);
    let answer = lead.answer(endpoint, Body::Fetch { high_watermark, found })?;
    Ok(Reply { answer, bytes: frame.slice_ref(records) })
}

/// Decodes a request from another replica.
pub(crate) fn asked(request: &FetchRequest<'_>, version: ApiVersion) -> Result<Request, ErrorCode> {
    let topic = only(&request.topics).filter(|topic| topic.topic_id == Uuid::METADATA_TOPIC || topic.topic == TOPIC);
    let partition = topic.and_then(|topic| only(&topic.partitions)).filter(|partition| partition.partition == 0);
    let partition = partition.ok_or(ErrorCode::INVALID_REQUEST)?;
    let max_wait = u64::try_from(request.max_wait_ms).map_err(|_| ErrorCode::INVALID_REQUEST)?;
    let replica = if version.can(REPLICA_STATE) { request.replica_state.replica_id } else { request.replica_id };
    Ok(Request::Fetch {
        replica: ReplicaKey::new(BrokerId(replica), partition.replica_directory_id),
        epoch: LeaderEpoch(partition.current_leader_epoch),
        from: OffsetAndEpoch {
            epoch: LeaderEpoch(partition.last_fetched_epoch),
            offset: Offset(partition.fetch_offset),
        },
        high_watermark: Some(Offset(partition.high_watermark)).filter(|offset| offset.0 >= 0),
        max_wait: Duration::from_millis(max_wait),
        bytes_max: u32::try_from(request.max_bytes).unwrap_or(0),
    })
}

/// Builds the response to a request received on `listener`. `records` represents the reply's bytes.
pub(crate) fn answer<'a>(
    answer: &Answer,
    records: Records<'a>,
    listener: &str,
    version: ApiVersion,
) -> FetchResponse<'a> {
    let Lead { code, leader, epoch } = Lead::of(answer);
    let mut partition = PartitionData {
        partition_index: 0,
        error_code: code,
        high_watermark: -1,
        current_leader: LeaderIdAndEpoch { leader_id: leader, leader_epoch: epoch },
        records: Some(records),
        ..PartitionData::default()
    };
    if let Body::Fetch { high_watermark, found } = &answer.body {
        partition.high_watermark = high_watermark.map_or(-1, |offset| offset.0);
        match found {
            Found::Records { .. } => {}
            Found::Diverging(at) => {
                partition.diverging_epoch = EpochEndOffset { epoch: at.epoch.0, end_offset: at.offset.0 };
            }
            Found::Snapshot(id) => {
                partition.snapshot_id = SnapshotId { end_offset: id.offset.0, epoch: id.epoch.0 };
            }
        }
    }
    let address = leader_address(answer, listener, version.can(REPLICA_DIRECTORY));
    let node = |(node_id, host, port): (i32, &str, u16)| NodeEndpoint {
        node_id,
        host: host.to_owned().into(),
        port: port.into(),
        rack: None,
    };
    FetchResponse {
        responses: vec![FetchableTopicResponse {
            topic: TOPIC.into(),
            topic_id: Uuid::METADATA_TOPIC,
            partitions: vec![partition],
        }],
        node_endpoints: address.map(node).into_iter().collect(),
        ..FetchResponse::default()
    }
}
