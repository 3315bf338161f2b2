//! ListOffsets: offsets for timestamps and for special log positions (KIP-79, KIP-207, KIP-405, KIP-734, KIP-1005,
//! KIP-1023). Ottla's controllers also use it to announce a change of leader.

use crate::api::call::Call;
use crate::api::context::{Partition, RequestContext, TimestampOffset};
use crate::api::draining;
use crate::api::records::{fetch, led, outcome, replica};
use crate::partitions::TopicReplicas;
use crate::partitions::hand_over::{self, ANNOUNCEMENT};
use crate::partitions::reads;
use crate::peers::replica_reads::{CLEANED_END, LOG_BYTES, PURGED_END};
use crate::tier::fetch::{RemoteFault, RemoteReader};
use futures_util::future::join_all;
use ottla_log::View;
use ottla_messages::list_offsets::{
    self, ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ids::{LeaderEpoch, Offset};
use ottla_wire::version::Capability;
use ottla_wire::{ApiVersion, ErrorCode};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The replica id of a client. Followers and tools have others, and see the whole log.
const CLIENT: i32 = -1;
/// The replica id of a tool that asks any replica, also of a partition without a leader.
const DEBUGGING: i32 = -2;
/// Time for an announced change to be committed and to arrive here. Without it, the leader appends again.
const CHANGE_MAX: Duration = Duration::from_secs(3);

/// The log position that a timestamp selects.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Mark {
    Latest,
    Earliest,
    MaxTimestamp,
    EarliestLocal,
    /// The last offset that was copied to remote storage.
    LatestTiered,
    /// The first offset that was not.
    EarliestPendingUpload,
    /// The offset from which compaction has purged no tombstone and no marker.
    PurgedEnd,
    /// The offset before which no key occurs twice.
    CleanedEnd,
    /// The size of the local log.
    LogBytes,
    At(i64),
}

impl Mark {
    /// Returns None for a special timestamp that the version does not support.
    fn of(timestamp: i64, version: ApiVersion) -> Option<Mark> {
        let since = |capability: Capability, mark| version.can(capability).then_some(mark);
        match timestamp {
            -1 => Some(Mark::Latest),
            -2 => Some(Mark::Earliest),
            -3 => since(list_offsets::MAX_TIMESTAMP, Mark::MaxTimestamp),
            -4 => since(list_offsets::EARLIEST_LOCAL, Mark::EarliestLocal),
            -5 => since(list_offsets::LATEST_TIERED, Mark::LatestTiered),
            -6 => since(list_offsets::EARLIEST_PENDING_UPLOAD, Mark::EarliestPendingUpload),
            PURGED_END => Some(Mark::PurgedEnd),
            CLEANED_END => Some(Mark::CleanedEnd),
            LOG_BYTES => Some(Mark::LogBytes),
            timestamp => (timestamp >= 0).then_some(Mark::At(timestamp)),
        }
    }
}

type Outcome = Result<Option<TimestampOffset>, ErrorCode>;

/// Returns one result per partition. Searches in remote storage run concurrently, within one timeout.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    mut call: Call<'a, ListOffsetsRequest<'a>>,
) -> ListOffsetsResponse<'a> {
    let topics = std::mem::take(&mut call.request.topics);
    let call = &call;
    let mut response =
        ListOffsetsResponse { topics: Vec::with_capacity(topics.len()), ..ListOffsetsResponse::default() };
    let mut seen = BTreeSet::new();
    let mut remote_searches = Vec::new();
    let mut announced = Vec::new();
    // A broker that may fetch every topic may also request its offsets.
    let is_broker =
        call.request.replica_id != CLIENT && cx.access.shows(call.peer, Operation::ClusterAction, Resource::Cluster);
    if is_broker {
        call.throttle.exempt();
    }
    for topic in topics {
        let may = is_broker || call.may(cx, Resource::Topic(&topic.name));
        let hosted = cx.partitions.topic(&topic.name);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in topic.partitions {
            let index = asked.partition_index;
            let found = if asked.timestamp == ANNOUNCEMENT
                && cx.access.allows(call.peer, Operation::ClusterAction, Resource::Cluster)
            {
                let partition = led(cx, hosted.as_deref(), &topic.name, index, asked.current_leader_epoch);
                announced.extend(partition.clone());
                partition.map(|_| None)
            } else if !may {
                Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
            } else if !seen.insert((topic.name.clone(), index)) {
                Err(ErrorCode::INVALID_REQUEST)
            } else if let Some(hosted) = searched_remotely(hosted.as_ref(), &asked) {
                let place = (response.topics.len(), partitions.len());
                remote_searches.push(Box::pin(async move {
                    (place, answer(call, index, look(cx, call, &hosted.name, Some(&hosted), &asked).await))
                }));
                Ok(None)
            } else {
                look(cx, call, &topic.name, hosted.as_deref(), &asked).await
            };
            partitions.push(answer(call, index, found));
        }
        response.topics.push(ListOffsetsTopicResponse { name: topic.name, partitions });
    }
    for ((topic, at), found) in join_all(remote_searches).await {
        response.topics[topic].partitions[at] = found;
    }
    hand_over::prepare(&cx.host, announced, CHANGE_MAX).await;
    response
}

/// Returns the topic if the lookup may have to wait for remote storage.
fn searched_remotely(hosted: Option<&Arc<TopicReplicas>>, asked: &ListOffsetsPartition) -> Option<Arc<TopicReplicas>> {
    let partition = hosted?.partition(asked.partition_index)?;
    hosted.filter(|_| matches!(asked.timestamp, -3 | 0..) && partition.view().has_remote_records()).cloned()
}

fn answer(call: &Call<'_, ListOffsetsRequest<'_>>, index: i32, found: Outcome) -> ListOffsetsPartitionResponse {
    let mut answer = ListOffsetsPartitionResponse { partition_index: index, ..ListOffsetsPartitionResponse::default() };
    match found {
        Ok(Some(found)) => {
            answer.offset = found.offset.0;
            answer.timestamp = found.timestamp;
            if call.version.can(list_offsets::LEADER_EPOCH) {
                answer.leader_epoch = found.leader_epoch.0;
            }
        }
        Ok(None) => {}
        Err(code) => answer.error_code = code.code(),
    }
    answer
}

async fn look(
    cx: &RequestContext,
    call: &Call<'_, ListOffsetsRequest<'_>>,
    name: &str,
    hosted: Option<&TopicReplicas>,
    asked: &ListOffsetsPartition,
) -> Outcome {
    let mark = Mark::of(asked.timestamp, call.version).ok_or(ErrorCode::UNSUPPORTED_VERSION)?;
    let partition = if call.request.replica_id == DEBUGGING {
        let partition = replica(cx, hosted, name, asked.partition_index)?;
        partition.is_readable().map_err(outcome::unavailable)?;
        fetch::check_epoch(partition, asked.current_leader_epoch)?;
        partition.clone()
    } else {
        led(cx, hosted, name, asked.partition_index, asked.current_leader_epoch)?
    };
    let is_hidden =
        call.request.replica_id == CLIENT && hosted.is_some_and(|topic| draining::hides(topic, call.client_id));
    if is_hidden && mark != Mark::Earliest {
        return Err(ErrorCode::LEADER_NOT_AVAILABLE);
    }
    // Check this before reading the end offset, because the high watermark may rise in between.
    let is_known = is_end_known(call, &partition);
    // Clients see up to the high watermark or the last stable offset.
    let end = match (call.request.replica_id != CLIENT, call.request.isolation_level) {
        (true, _) => partition.view().end(),
        (false, 1) => partition.stable(),
        (false, _) => partition.watermark(),
    };
    let at = |offset: Offset, leader_epoch: Option<LeaderEpoch>| {
        let leader_epoch = leader_epoch.unwrap_or(LeaderEpoch::UNKNOWN);
        Some(TimestampOffset { timestamp: -1, offset, leader_epoch })
    };
    let view = partition.view();
    Ok(match mark {
        Mark::Latest => is_known.map(|()| at(end, Some(partition.leader_epoch())))?,
        Mark::PurgedEnd => {
            let offset = partition.when_free(|log| log.purged_end()).await;
            Some(TimestampOffset { timestamp: PURGED_END, offset, leader_epoch: LeaderEpoch::UNKNOWN })
        }
        Mark::CleanedEnd => {
            let offset = partition.cleaned().unwrap_or(Offset(0));
            Some(TimestampOffset { timestamp: CLEANED_END, offset, leader_epoch: LeaderEpoch::UNKNOWN })
        }
        Mark::LogBytes => {
            let offset = Offset(i64::try_from(view.size()).unwrap_or(i64::MAX));
            Some(TimestampOffset { timestamp: LOG_BYTES, offset, leader_epoch: LeaderEpoch::UNKNOWN })
        }
        Mark::Earliest => at(view.start(), view.epoch_of(view.start())),
        Mark::EarliestLocal => at(view.local_start(), view.epoch_of(view.local_start())),
        Mark::LatestTiered | Mark::EarliestPendingUpload => {
            let offset = tier_border(cx, &partition, mark).map_err(RemoteFault::code)?;
            offset.and_then(|offset| at(offset, view.epoch_of(offset)))
        }
        Mark::MaxTimestamp | Mark::At(_) => {
            let local = search(cx, &partition, mark).await;
            let remote = match cx.partitions.remote.as_ref().filter(|_| view.has_remote_records()) {
                Some(reader) => Box::pin(search_remotely(reader, call, &partition, mark, &local)).await?,
                None => None,
            };
            let found = if remote.is_some() { remote } else { local? }.filter(|found| found.offset < end);
            if found.is_none() {
                is_known?;
            }
            found
        }
    })
}

/// Returns the offset of `LatestTiered` or `EarliestPendingUpload`; None if the topic is not tiered, or nothing is copied.
fn tier_border(cx: &RequestContext, partition: &Partition, mark: Mark) -> Result<Option<Offset>, RemoteFault> {
    let view = partition.view();
    let Some(reader) = cx.partitions.remote.as_ref().filter(|_| view.is_tiered()) else { return Ok(None) };
    Ok(match reader.copied_end(partition)? {
        end if mark == Mark::LatestTiered => end.map(|end| end.plus(-1)),
        Some(end) => Some(end.max(view.start())),
        None => (!view.has_remote_records()).then_some(view.start()),
    })
}

/// Looks a time up in remote storage, for at most the request's timeout (KIP-1075).
async fn search_remotely(
    reader: &RemoteReader,
    call: &Call<'_, ListOffsetsRequest<'_>>,
    partition: &Partition,
    mark: Mark,
    local: &Outcome,
) -> Outcome {
    let given = u64::try_from(call.request.timeout_ms).ok().filter(|millis| *millis > 0);
    let timeout = given.map_or_else(|| reader.settings().list_offsets_timeout, Duration::from_millis);
    let found = if let Mark::At(timestamp) = mark {
        reader.find_time(partition, timestamp, timeout).await
    } else {
        reader.find_latest(partition, (*local)?.map_or(0, |found| found.timestamp), timeout).await
    };
    found.map_err(|fault| match fault {
        RemoteFault::Later => ErrorCode::REQUEST_TIMED_OUT,
        RemoteFault::NotLoaded | RemoteFault::OutOfRange | RemoteFault::Unreadable => fault.code(),
    })
}

/// Checks that the end offset may be returned to clients. A new leader's high watermark may be below the former
/// leader's, and clients must never see it decrease (KIP-207).
fn is_end_known(call: &Call<'_, ListOffsetsRequest<'_>>, partition: &Partition) -> Result<(), ErrorCode> {
    if call.request.replica_id != CLIENT || partition.knows_committed() {
        Ok(())
    } else if call.version.can(list_offsets::OFFSET_NOT_AVAILABLE) {
        Err(ErrorCode::OFFSET_NOT_AVAILABLE)
    } else {
        Err(ErrorCode::LEADER_NOT_AVAILABLE)
    }
}

/// Looks a time up in the local log. That is heavy work, because it may decompress a batch.
async fn search(cx: &RequestContext, partition: &Partition, mark: Mark) -> Outcome {
    cx.host.before_heavy_work().await;
    let search = move |view: &View| match mark {
        Mark::At(timestamp) => view.offset_for_timestamp(timestamp),
        Mark::MaxTimestamp => view.offset_of_max_timestamp(),
        Mark::PurgedEnd
        | Mark::CleanedEnd
        | Mark::Latest
        | Mark::Earliest
        | Mark::EarliestLocal
        | Mark::LatestTiered
        | Mark::LogBytes
        | Mark::EarliestPendingUpload => Ok(None),
    };
    reads::search(partition.view(), search).await.map_err(|error| outcome::read(&error))
}
