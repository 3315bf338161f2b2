//! FetchSnapshot: a snapshot of the metadata, piece by piece (KIP-630, KIP-853).

use super::{Edge, Lead, TOPIC, Unheard, directory, leader_address, no_error, only};
use bytes::Bytes;
use ottla_messages::fetch_snapshot::{
    FetchSnapshotRequest, FetchSnapshotResponse, LeaderIdAndEpoch, NodeEndpoint, RequestPartitionSnapshot,
    RequestSnapshotId, RequestTopicSnapshot, ResponsePartitionSnapshot, ResponseSnapshotId, ResponseTopicSnapshot,
};
use ottla_raft::Reply;
use ottla_raft::state::event::{Answer, Body, Request};
use ottla_raft::state::ids::{OffsetAndEpoch, ReplicaKey};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use ottla_wire::{ApiVersion, ErrorCode, Records};

/// A FetchSnapshot request of raft.
#[derive(Clone, Copy)]
pub(super) struct Piece {
    pub(super) replica: ReplicaKey,
    pub(super) epoch: LeaderEpoch,
    pub(super) snapshot: OffsetAndEpoch,
    pub(super) position: u64,
    pub(super) bytes_max: u32,
}

pub(super) fn ask(edge: &Edge, piece: Piece) -> FetchSnapshotRequest<'_> {
    let Piece { replica, epoch, snapshot, position, bytes_max } = piece;
    let partition = RequestPartitionSnapshot {
        partition: 0,
        current_leader_epoch: epoch.0,
        snapshot_id: RequestSnapshotId { end_offset: snapshot.offset.0, epoch: snapshot.epoch.0 },
        position: i64::try_from(position).unwrap_or(i64::MAX),
        replica_directory_id: directory(replica),
    };
    FetchSnapshotRequest {
        cluster_id: Some(edge.cluster_id.as_str().into()),
        replica_id: replica.id.0,
        max_bytes: i32::try_from(bytes_max).unwrap_or(i32::MAX),
        topics: vec![RequestTopicSnapshot { name: TOPIC.into(), partitions: vec![partition] }],
    }
}

/// The response borrows from `frame`: the piece is kept without a copy.
pub(super) fn heard(edge: &Edge, response: &FetchSnapshotResponse<'_>, frame: &Bytes) -> Result<Reply, Unheard> {
    no_error(response.error_code)?;
    let partition = only(&response.topics).and_then(|topic| only(&topic.partitions)).ok_or(Unheard::NoPartition)?;
    let LeaderIdAndEpoch { leader_id, leader_epoch } = partition.current_leader;
    let lead = Lead { code: partition.error_code, leader: leader_id, epoch: leader_epoch };
    let node = response.node_endpoints.iter().find(|node| node.node_id == leader_id);
    let endpoint = node.map(|node| edge.endpoint(&node.host, node.port));
    let ResponseSnapshotId { end_offset, epoch } = partition.snapshot_id;
    let bytes = frame.slice_ref(partition.unaligned_records.bytes());
    let body = Body::FetchSnapshot {
        snapshot: OffsetAndEpoch { epoch: LeaderEpoch(epoch), offset: Offset(end_offset) },
        position: u64::try_from(partition.position).unwrap_or_default(),
        length: bytes.len() as u64,
        size: u64::try_from(partition.size).unwrap_or_default(),
    };
    Ok(Reply { answer: lead.answer(endpoint, body)?, bytes })
}

/// Decodes a request from another replica.
pub(crate) fn asked(request: &FetchSnapshotRequest<'_>) -> Result<Request, ErrorCode> {
    let topic = only(&request.topics).ok_or(ErrorCode::INVALID_REQUEST)?;
    let partition = only(&topic.partitions).ok_or(ErrorCode::INVALID_REQUEST)?;
    if topic.name != TOPIC || partition.partition != 0 {
        return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    }
    let RequestSnapshotId { end_offset, epoch } = partition.snapshot_id;
    Ok(Request::FetchSnapshot {
        replica: ReplicaKey::new(BrokerId(request.replica_id), partition.replica_directory_id),
        epoch: LeaderEpoch(partition.current_leader_epoch),
        snapshot: OffsetAndEpoch { epoch: LeaderEpoch(epoch), offset: Offset(end_offset) },
        // A negative position is outside every snapshot, and so is `u64::MAX`.
        position: u64::try_from(partition.position).unwrap_or(u64::MAX),
        bytes_max: u32::try_from(request.max_bytes).unwrap_or(0),
    })
}

/// Builds the response to a request received on `listener`. `piece` represents the reply's bytes.
pub(crate) fn answer<'a>(
    answer: &Answer,
    piece: Records<'a>,
    listener: &str,
    version: ApiVersion,
) -> FetchSnapshotResponse<'a> {
    let Lead { code, leader, epoch } = Lead::of(answer);
    let mut partition = ResponsePartitionSnapshot {
        index: 0,
        error_code: code,
        current_leader: LeaderIdAndEpoch { leader_id: leader, leader_epoch: epoch },
        unaligned_records: piece,
        ..ResponsePartitionSnapshot::default()
    };
    if let Body::FetchSnapshot { snapshot, position, size, .. } = &answer.body {
        partition.snapshot_id = ResponseSnapshotId { end_offset: snapshot.offset.0, epoch: snapshot.epoch.0 };
        partition.position = i64::try_from(*position).unwrap_or(-1);
        partition.size = i64::try_from(*size).unwrap_or(i64::MAX);
    }
    let address = leader_address(answer, listener, version.0 >= 1);
    let node = |(node_id, host, port): (i32, &str, u16)| NodeEndpoint { node_id, host: host.to_owned().into(), port };
    FetchSnapshotResponse {
        topics: vec![ResponseTopicSnapshot { name: TOPIC.into(), partitions: vec![partition] }],
        node_endpoints: address.map(node).into_iter().collect(),
        ..FetchSnapshotResponse::default()
    }
}
