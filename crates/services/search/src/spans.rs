//! Finds the offsets that a search has to read.

use super::cursor::Cursor;
use super::query::{Query, Start};
use ottla_client::admin::{LogOffsets, TopicDescription};
use ottla_client::{Admin, At, CallError, Client, RequestError, Route, TopicPartition, pipelined};
use ottla_messages::api_versions::ApiVersionsRequest;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::ops::Range;

const SKIPS_REMOTE: &str = "The search stops at the local start. Older records are in tiered storage and are left out.";

/// Where a search reads.
#[derive(Debug, Default)]
pub struct Spans {
    /// What is to be read.
    pub wanted: Cursor,
    /// The end of each partition as an empty range.
    pub ends: Cursor,
    /// What is left out, and why.
    pub remarks: Vec<String>,
    /// Whether records in tiered storage are left out.
    pub(super) skips_remote: bool,
}

/// Returns the offsets that the query names and the logs have, in these partitions in ascending order.
pub async fn spans(
    client: &Client,
    query: &Query,
    topic: &TopicDescription,
    mut partitions: Vec<i32>,
) -> Result<Spans, RequestError> {
    let admin = &client.admin();
    let mut spans = Spans::default();
    let (by_leader, ()) =
        tokio::join!(Box::pin(offline(client, topic, &partitions)), client.look_up_leaders(&query.topic));
    for (leader, offline) in by_leader {
        partitions.retain(|partition| !offline.contains(partition));
        spans.remarks.push(left_out(leader, &offline));
        let end = |partition: &i32| Some((*partition, query.since.as_ref()?.get(*partition)?.clone()));
        spans.ends.0.extend(offline.iter().filter_map(end));
    }
    let local_starts = local_starts(admin, query, &partitions).await?;
    let is_first_read = query.is_committed && query.rest.is_none() && query.since.is_none();
    let written = async {
        if is_first_read { offsets(admin, request(query, &partitions, At::Latest)).await } else { Ok(Vec::new()) }
    };
    let (mut logs, written) = tokio::try_join!(Box::pin(logs(admin, query, &partitions)), written)?;
    let has_gap = logs.iter().zip(&local_starts).any(|(log, local_start)| *local_start > Some(log.start));
    spans.skips_remote = has_gap && may_have_copies(admin, query, &partitions).await;
    for (log, local_start) in logs.iter_mut().zip(local_starts).filter(|_| spans.skips_remote) {
        log.start = local_start.unwrap_or(0).clamp(log.start, log.end);
    }
    spans.remarks.extend(spans.skips_remote.then(|| SKIPS_REMOTE.to_owned()));
    let times = match query.start {
        Start::Time(time) if query.rest.is_none() => {
            offsets(admin, request(query, &partitions, At::Time(time))).await?
        }
        Start::Newest | Start::Oldest | Start::Time(_) | Start::Offset(_) => Vec::new(),
    };
    for (at, (partition, log)) in partitions.iter().copied().zip(&logs).enumerate() {
        let wanted = wanted(query, partition, times.get(at).copied().flatten());
        let start = wanted.start.clamp(log.start, log.end);
        spans.wanted.0.push((partition, start..wanted.end.clamp(start, log.end)));
        spans.ends.0.push((partition, log.end..log.end));
    }
    if logs.iter().zip(&written).any(|(log, written)| Some(log.end) < *written) {
        spans.remarks.extend(held_back(admin, query, &partitions, &written).await?);
    }
    Ok(spans)
}

/// Returns the first local offsets, or nothing if the query may go below them. They are read before the log starts, so
/// that retention in between does not look like a remote part.
async fn local_starts(admin: &Admin, query: &Query, partitions: &[i32]) -> Result<Vec<Option<i64>>, RequestError> {
    let has_place =
        query.rest.is_some() || query.since.is_some() || matches!(query.start, Start::Time(_) | Start::Offset(_));
    if has_place || !query.stays_local {
        return Ok(Vec::new());
    }
    match offsets(admin, request(query, partitions, At::EarliestLocal)).await {
        // Kafka before 3.5 has neither this offset nor tiered storage.
        Err(error) if !error.may_pass() => Ok(Vec::new()),
        starts => starts,
    }
}

/// Returns false if the leaders know of no copy. The first segment of a compacted log may also begin above its start.
async fn may_have_copies(admin: &Admin, query: &Query, partitions: &[i32]) -> bool {
    let last_copied = offsets(admin, request(query, partitions, At::LatestTiered)).await;
    !last_copied.is_ok_and(|offsets| offsets.iter().all(Option::is_none))
}

/// Returns whether an offset is known to lie below the local start.
pub(super) async fn is_remote(admin: &Admin, place: &TopicPartition, offset: i64) -> bool {
    let local_starts = offsets(admin, LogOffsets::of([place.clone()], At::EarliestLocal)).await;
    local_starts.is_ok_and(|starts| starts.iter().any(|start| *start > Some(offset)))
}

fn wanted(query: &Query, partition: i32, at_time: Option<i64>) -> Range<i64> {
    if let Some(rest) = &query.rest {
        return rest.get(partition).cloned().unwrap_or_default();
    }
    let start = match (&query.since, query.start) {
        (Some(since), _) => since.get(partition).map_or(0, |end| end.end),
        (None, Start::Newest | Start::Oldest) => 0,
        (None, Start::Offset(offset)) => offset,
        (None, Start::Time(_)) => at_time.unwrap_or(i64::MAX),
    };
    start..i64::MAX
}

/// Returns the partitions that cannot be read, by their leader. Without a quorum, a dead broker remains the leader.
async fn offline(
    client: &Client,
    topic: &TopicDescription,
    partitions: &[i32],
) -> BTreeMap<Option<BrokerId>, Vec<i32>> {
    let mut by_leader: BTreeMap<Option<BrokerId>, Vec<i32>> = BTreeMap::new();
    for own in topic.partitions.iter().filter(|own| partitions.binary_search(&own.partition).is_ok()) {
        by_leader.entry(own.leader).or_default().push(own.partition);
    }
    let leaders = Vec::from_iter(by_leader.keys().flatten().copied());
    let silences = pipelined(leaders.iter().map(|leader| is_silent(client, *leader))).await;
    for (leader, _) in leaders.into_iter().zip(silences).filter(|(_, is_silent)| !is_silent) {
        by_leader.remove(&Some(leader));
    }
    by_leader
}

/// An admin would try until its time is over. Only a broken connection gets a second try here, because it may be an old one.
async fn is_silent(client: &Client, broker: BrokerId) -> bool {
    let route = Route::Broker(broker);
    let request = ApiVersionsRequest {
        client_software_name: env!("CARGO_PKG_NAME").into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..ApiVersionsRequest::default()
    };
    let mut error = client.call(&route, &request).await.err();
    if matches!(error, Some(RequestError::NoAnswer(CallError::Broken { .. }))) {
        error = client.call(&route, &request).await.err();
    }
    error.is_some_and(|error| error.may_pass())
}

fn left_out(leader: Option<BrokerId>, partitions: &[i32]) -> String {
    let numbers = partitions.iter().map(i32::to_string).collect::<Vec<_>>().join(", ");
    match (leader, partitions) {
        (None, [_]) => format!("Partition {numbers} has no leader and is left out."),
        (None, _) => format!("Partitions {numbers} have no leader and are left out."),
        (Some(id), [_]) => {
            format!("Partition {numbers} is left out, because its leader, broker {id}, does not respond.")
        }
        (Some(id), _) => {
            format!("Partitions {numbers} are left out, because their leader, broker {id}, does not respond.")
        }
    }
}

/// Returns a remark if an open transaction hides records. The stable ends are read after the ends in `written`, so
/// that records which arrive in between do not look like one.
async fn held_back(
    admin: &Admin,
    query: &Query,
    partitions: &[i32],
    written: &[Option<i64>],
) -> Result<Option<String>, RequestError> {
    let stable = offsets(admin, request(query, partitions, At::Latest).committed()).await?;
    let held = partitions.iter().zip(stable.iter().zip(written)).find(|(_, (stable, written))| stable < written);
    Ok(held
        .map(|(partition, _)| format!("An open transaction holds back the newest records of partition {partition}.")))
}

/// Returns the offsets that each of the partitions, in ascending order, has for a reader with the query's isolation.
pub(super) async fn logs(admin: &Admin, query: &Query, partitions: &[i32]) -> Result<Vec<Range<i64>>, RequestError> {
    let latest = request(query, partitions, At::Latest);
    let (starts, ends) = tokio::try_join!(
        offsets(admin, request(query, partitions, At::Earliest)),
        offsets(admin, if query.is_committed { latest.committed() } else { latest }),
    )?;
    let range = |(start, end): (Option<i64>, Option<i64>)| start.unwrap_or(0)..end.max(start).unwrap_or(0);
    Ok(starts.into_iter().zip(ends).map(range).collect())
}

fn request(query: &Query, partitions: &[i32], at: At) -> LogOffsets {
    LogOffsets::of(partitions.iter().map(|partition| TopicPartition::new(&query.topic, *partition)), at)
        .via_known_leaders()
}

async fn offsets(admin: &Admin, request: LogOffsets) -> Result<Vec<Option<i64>>, RequestError> {
    let found = Box::pin(admin.describe(request)).await?;
    found.into_values().map(|found| Ok(found?.map(|found| found.offset))).collect()
}
