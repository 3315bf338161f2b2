//! Builds the requests that a fetcher sends to its leader.

use super::Around;
use ottla_messages::fetch;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, ReplicaState};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use ottla_replica::Partition;
use ottla_replica::fetch::{Request, Want};
use ottla_wire::ApiVersion;
use ottla_wire::ids::LeaderEpoch;
use std::time::Duration;

/// Timestamps that stand for ends of a log.
pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST: i64 = -2;
pub(super) const EARLIEST_LOCAL: i64 = -4;
pub(super) const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// Returns the request in a version that names topics by id.
pub(super) fn fetch(around: &Around, request: &Request, version: ApiVersion, wait: Duration) -> FetchRequest<'static> {
    let node = around.node.0;
    let state = ReplicaState { replica_id: node, replica_epoch: around.epoch() };
    let has_state = version.can(fetch::REPLICA_STATE);
    let settings = &around.settings;
    let mut message = FetchRequest {
        replica_id: if has_state { -1 } else { node },
        replica_state: if has_state { state } else { ReplicaState::default() },
        max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: settings.min_bytes,
        max_bytes: settings.response_bytes_max,
        session_id: request.session_id,
        session_epoch: request.session_epoch,
        ..FetchRequest::default()
    };
    for Want { partition, epoch, at } in &request.wants {
        let wanted = FetchPartition {
            partition: partition.index.0,
            current_leader_epoch: epoch.0,
            fetch_offset: at.end.0,
            last_fetched_epoch: at.last_epoch.unwrap_or(LeaderEpoch::UNKNOWN).0,
            log_start_offset: at.start.0,
            partition_max_bytes: settings.partition_bytes_max,
            ..FetchPartition::default()
        };
        match message.topics.last_mut().filter(|topic| topic.topic_id == partition.topic) {
            Some(topic) => topic.partitions.push(wanted),
            None => {
                let topic = FetchTopic { topic_id: partition.topic, partitions: vec![wanted], ..FetchTopic::default() };
                message.topics.push(topic);
            }
        }
    }
    for partition in &request.forgotten {
        let forgotten = &mut message.forgotten_topics_data;
        match forgotten.last_mut().filter(|topic| topic.topic_id == partition.topic) {
            Some(topic) => topic.partitions.push(partition.index.0),
            None => forgotten.push(ForgottenTopic {
                topic_id: partition.topic,
                partitions: vec![partition.index.0],
                ..ForgottenTopic::default()
            }),
        }
    }
    message
}

/// Builds a request for the start or end offset of the leader's log.
pub(super) fn list_offsets(
    around: &Around,
    partition: &Partition,
    epoch: LeaderEpoch,
    timestamp: i64,
) -> ListOffsetsRequest<'static> {
    let asked = ListOffsetsPartition { partition_index: partition.index().0, current_leader_epoch: epoch.0, timestamp };
    let topic = ListOffsetsTopic { name: partition.topic().to_string().into(), partitions: vec![asked] };
    ListOffsetsRequest { replica_id: around.node.0, topics: vec![topic], ..ListOffsetsRequest::default() }
}

/// Builds a request for the end of the leader epoch `asked`, to the leader of the epoch `current`.
pub(super) fn epoch_end(
    around: &Around,
    partition: &Partition,
    current: LeaderEpoch,
    asked: LeaderEpoch,
) -> OffsetForLeaderEpochRequest<'static> {
    let asked = OffsetForLeaderPartition {
        partition: partition.index().0,
        current_leader_epoch: current.0,
        leader_epoch: asked.0,
    };
    let topic = OffsetForLeaderTopic { topic: partition.topic().to_string().into(), partitions: vec![asked] };
    OffsetForLeaderEpochRequest { replica_id: around.node.0, topics: vec![topic] }
}
