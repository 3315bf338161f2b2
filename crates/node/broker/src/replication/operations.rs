//! What a fetcher does to one partition: it appends, truncates, or asks the leader for its offsets.

use super::Around;
use super::request::{self, EARLIEST, LATEST};
use crate::peers::replica_reads::{CLEANED_END, LOG_BYTES, PURGED_END, ReplicaRead};
use bytes::Bytes;
use ottla_client::Connection;
use ottla_log::Refusal;
use ottla_log::epochs::EpochEnd;
use ottla_log::log::FollowError;
use ottla_replica::fetch::{Effect, Event, PartitionId, Position};
use ottla_replica::{
    CatchUpStep, CopyError, CopyPlan, FetchedRecords, LeaderTail, PartingPoint, Partition, ReadLimit, Unavailable,
};
use ottla_wire::ErrorCode;
use ottla_wire::batch::StoredHeader;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::sync::Arc;
use std::time::Duration;

/// Pause before each fetch of a replica that stays behind on a nearly full disk.
const FULL_DISK_PAUSE: Duration = Duration::from_secs(5);
/// Pause before a sync that has lacked space or descriptors is repeated.
const SHORTAGE_PAUSE: Duration = Duration::from_secs(1);

/// Result of a partition operation in a leader epoch.
#[derive(Clone, Copy)]
pub(super) struct Done {
    pub(super) id: PartitionId,
    pub(super) epoch: LeaderEpoch,
    pub(super) event: Event,
}

/// A leader's response, with the connection that has brought it.
pub(super) struct LeaderResponse {
    /// None unless the effect is an append.
    pub(super) fetched: Option<FetchedRecords>,
    pub(super) connection: Arc<Connection>,
}

/// An offset in the leader's log, with the leader epoch of its record.
#[derive(Clone, Copy)]
pub(super) struct Listed {
    pub(super) offset: Offset,
    timestamp: i64,
    pub(super) epoch: LeaderEpoch,
}

/// Returns [`Partition::promised`]. A sync that fails while the partition stays online has met a shortage, and is repeated.
async fn promised(partition: &Arc<Partition>) -> Result<Position, Unavailable> {
    loop {
        match partition.promised().await {
            Err(Unavailable::Offline) if partition.is_readable().is_ok() => {
                partition.view().log_dir().host().sleep(SHORTAGE_PAUSE).await;
            }
            promised => return promised,
        }
    }
}

/// Reads the log position of a partition that becomes a follower.
pub(super) async fn follow(partition: Arc<Partition>, epoch: LeaderEpoch) -> Done {
    let id = partition.id();
    let event = match promised(&partition).await {
        Ok(at) => Event::Follow { epoch, at, watermark: partition.watermark() },
        // Its directory has failed, or its topic was deleted.
        Err(_) => Event::Leave,
    };
    Done { id, epoch, event }
}

/// Applies the effect of a leader's response to a partition.
pub(super) async fn carry_out(
    around: Arc<Around>,
    partition: Arc<Partition>,
    epoch: LeaderEpoch,
    effect: Effect,
    response: Option<LeaderResponse>,
) -> Done {
    let connection = response.as_ref().map(|response| response.connection.clone());
    let now = || around.host.clock.monotonic();
    // When an append of records began, plus the time for which it was throttled.
    let mut began = None;
    let done = match (effect, response) {
        (Effect::Append { .. }, Some(LeaderResponse { fetched: Some(fetched), connection }))
            if around.saves_room(&partition) =>
        {
            // The fetches go on, because retention needs the watermark and the log start that they bring.
            let taken = Box::pin(take_offsets(&around, &connection, &partition, fetched)).await;
            around.host.sleep(FULL_DISK_PAUSE).await;
            taken
        }
        (Effect::Append { .. }, Some(LeaderResponse { fetched: Some(fetched), connection })) => {
            let bytes = fetched.batches.len();
            let before = (bytes > 0).then(now);
            let appended = take_batches(&around, &connection, &partition, fetched).await;
            if let Some(before) = before {
                around.copied_bytes.add(bytes as u64);
                began = Some(before + around.throttle(&partition, bytes).await);
            }
            appended
        }
        (Effect::TruncateFor { epoch, leader }, _) => {
            Box::pin(truncate_for(&around, connection.as_deref(), &partition, epoch, leader)).await
        }
        (Effect::Truncate { epoch, to }, _) => Box::pin(partition.truncate_to(epoch, to)).await,
        (Effect::Restart { epoch, at }, _) => Box::pin(partition.restart_at(epoch, at)).await,
        // Querying the leader's offsets needs a connection. Without one, the partition starts over.
        (Effect::Append { .. } | Effect::AskBounds { .. } | Effect::StartBehindTier { .. } | Effect::Stop, _) => {
            Err(CopyError::Changed)
        }
    };
    let done = match done {
        Err(CopyError::Compacted(parting)) => {
            Box::pin(copy_anew(&around, connection.as_deref(), &partition, epoch, Some(parting))).await
        }
        other => other,
    };
    let finished = finish(&partition, epoch, done.is_err().then_some(ErrorCode::UNKNOWN_SERVER_ERROR)).await;
    if let (Err(error), Event::Failed { .. }) = (done, finished.event)
        // The log directory reports a full disk, once for all its partitions.
        && !matches!(error, CopyError::Changed | CopyError::Append(FollowError::Storage(Refusal::DiskFull)))
    {
        tracing::warn!(partition = %partition.view().name(), %error, "copying from the leader fails; it is tried again");
    }
    if let Some(began) = began {
        around.timings.record_copy(now().since(began));
    }
    finished
}

/// Appends the batches of a response, unless the log has to be compared or copied first.
async fn take_batches(
    around: &Around,
    connection: &Connection,
    partition: &Arc<Partition>,
    fetched: FetchedRecords,
) -> Result<(), CopyError> {
    match next_step(around, connection, partition, &fetched).await {
        CatchUpStep::Append => partition.append_fetched(fetched).await,
        CatchUpStep::ProveGap(gap) => Box::pin(pass_gap(around, connection, partition, fetched, gap)).await,
        CatchUpStep::ReadTail => Err(CopyError::Changed),
        CatchUpStep::CopyBeside => {
            Box::pin(copy_beside(around, Some(connection), partition, fetched.epoch, None)).await
        }
        CatchUpStep::MeetLeader => Box::pin(meet_leader(around, connection, partition, &fetched)).await,
        CatchUpStep::ExtendCopy => Box::pin(partition.extend_copy(fetched)).await,
    }
}

/// Decides what to do with a response. Returns [`CatchUpStep::ReadTail`] only if that read has failed and must be repeated.
async fn next_step(
    around: &Around,
    connection: &Connection,
    partition: &Partition,
    fetched: &FetchedRecords,
) -> CatchUpStep {
    let step = partition.catch_up_step(fetched, LeaderTail::Unread).await;
    if step != CatchUpStep::ReadTail {
        return step;
    }
    // The read goes up to the leader's end, because its high watermark is low after a recovery.
    let read = read_leader_batch(around, connection, partition, fetched.from.plus(-1), ReadLimit::End);
    let tail = match Box::pin(read).await {
        Ok(Some((_, epoch))) => LeaderTail::InEpoch(epoch),
        Ok(None) => LeaderTail::Missing,
        Err(_) => LeaderTail::Failed,
    };
    partition.catch_up_step(fetched, tail).await
}

/// Returns the base offset and the epoch of the leader's first batch from `from` on. Fails only if the read is worth repeating.
async fn read_leader_batch(
    around: &Around,
    connection: &Connection,
    partition: &Partition,
    from: Offset,
    limit: ReadLimit,
) -> Result<Option<(Offset, LeaderEpoch)>, CopyError> {
    let deadline = around.host.clock.monotonic() + around.settings.timeout;
    let read = ReplicaRead { partition: partition.id(), from, bytes_max: 1 };
    let batches = match read.fetch_over(connection, limit, deadline).await {
        Err(code) if code.retriable() => return Err(CopyError::Changed),
        fetched => fetched.unwrap_or_default(),
    };
    Ok(StoredHeader::read(&batches).ok().map(|first| (first.offset(), first.leader_epoch())))
}

/// Takes the high watermark and the log start of a response, and drops its batches.
async fn take_offsets(
    around: &Around,
    connection: &Connection,
    partition: &Arc<Partition>,
    mut fetched: FetchedRecords,
) -> Result<(), CopyError> {
    fetched.batches = Bytes::new();
    match next_step(around, connection, partition, &fetched).await {
        CatchUpStep::ProveGap(gap) => pass_gap(around, connection, partition, fetched, gap).await,
        // Only a response with batches leads to these.
        CatchUpStep::ReadTail | CatchUpStep::CopyBeside => Err(CopyError::Changed),
        CatchUpStep::Append | CatchUpStep::MeetLeader | CatchUpStep::ExtendCopy => {
            partition.append_fetched(fetched).await
        }
    }
}

/// Truncates a log that parts from the leader's. Apache Kafka and earlier releases may have stretched the first epoch of a
/// compacted log back to the log start. So a loss from there on is proven only from the leader's first batch on.
async fn truncate_for(
    around: &Around,
    connection: Option<&Connection>,
    partition: &Arc<Partition>,
    epoch: LeaderEpoch,
    leader: EpochEnd,
) -> Result<(), CopyError> {
    let mut proven_from = leader.end;
    if leader.end <= partition.view().start() && partition.when_free(|log| log.may_have_gaps()).await {
        let connection = connection.ok_or(CopyError::Changed)?;
        let first = read_leader_batch(around, connection, partition, leader.end, ReadLimit::Watermark).await?;
        proven_from = first.map_or(leader.end, |(offset, _)| offset.max(leader.end));
    }
    partition.truncate_for(epoch, leader, proven_from).await
}

/// Appends compacted batches if the leader has purged nothing from `gap` on, and otherwise copies the partition anew. The leader
/// has read the batches before this request, and its purged end only rises within an epoch.
async fn pass_gap(
    around: &Around,
    connection: &Connection,
    partition: &Arc<Partition>,
    fetched: FetchedRecords,
    gap: Offset,
) -> Result<(), CopyError> {
    match ask_log_figure(around, connection, partition, fetched.epoch, PURGED_END).await? {
        Some(purged) if purged <= gap => partition.append_fetched(fetched).await,
        Some(_) | None => copy_anew(around, Some(connection), partition, fetched.epoch, None).await,
    }
}

/// Requests what a first copy has to know of its leader. The cleaned offset holds only for batches that are fetched afterwards.
async fn meet_leader(
    around: &Around,
    connection: &Connection,
    partition: &Partition,
    fetched: &FetchedRecords,
) -> Result<(), CopyError> {
    let purged = ask_log_figure(around, connection, partition, fetched.epoch, PURGED_END).await?;
    let cleaned = ask_log_figure(around, connection, partition, fetched.epoch, CLEANED_END).await?;
    partition.meet_leader(fetched, purged, cleaned.unwrap_or(Offset(0))).await
}

/// Queries [`PURGED_END`], [`CLEANED_END`] or [`LOG_BYTES`]. Returns None if the leader is Apache Kafka or an earlier build.
async fn ask_log_figure(
    around: &Around,
    connection: &Connection,
    partition: &Partition,
    epoch: LeaderEpoch,
    timestamp: i64,
) -> Result<Option<Offset>, CopyError> {
    match ask_offset(around, connection, partition, (epoch, timestamp)).await {
        Err(code) if code.retriable() => Err(CopyError::Changed),
        listed => Ok(listed.ok().filter(|listed| listed.timestamp == timestamp).map(|listed| listed.offset)),
    }
}

/// Copies the partition from its start: in place of a log that nobody relies on, or else beside the log.
async fn copy_anew(
    around: &Around,
    connection: Option<&Connection>,
    partition: &Arc<Partition>,
    epoch: LeaderEpoch,
    parting: Option<PartingPoint>,
) -> Result<(), CopyError> {
    if partition.discard_copy(epoch, parting, around.is_surplus(partition)).await? {
        return Ok(());
    }
    copy_beside(around, connection, partition, epoch, parting).await
}

/// Begins a new copy beside the log.
async fn copy_beside(
    around: &Around,
    connection: Option<&Connection>,
    partition: &Arc<Partition>,
    epoch: LeaderEpoch,
    parting: Option<PartingPoint>,
) -> Result<(), CopyError> {
    let size = match connection {
        Some(connection) => ask_log_figure(around, connection, partition, epoch, LOG_BYTES).await?,
        None => None,
    };
    let plan = CopyPlan { epoch, parting, leader_bytes: size.and_then(|size| u64::try_from(size.0).ok()) };
    let taken = around.cleaner.take(partition).ok_or(CopyError::Busy)?;
    partition.copy_anew(plan, Arc::new(taken)).await
}

/// Returns the result of an operation that has failed with `code`, or has succeeded, once the log is as durable as the
/// next fetch promises.
pub(super) async fn finish(partition: &Arc<Partition>, epoch: LeaderEpoch, code: Option<ErrorCode>) -> Done {
    let event = match (code, promised(partition).await) {
        (_, Err(_)) => Event::Leave,
        (None, Ok(at)) => Event::Moved { epoch, at },
        (Some(code), Ok(at)) => Event::Failed { epoch, at, code },
    };
    Done { id: partition.id(), epoch, event }
}

/// Queries the leader's log start and end offsets.
pub(super) async fn ask_bounds(
    around: Arc<Around>,
    connection: Arc<Connection>,
    partition: Arc<Partition>,
    epoch: LeaderEpoch,
) -> Done {
    let id = partition.id();
    let bounds = async {
        let end = ask_offset(&around, &connection, &partition, (epoch, LATEST)).await?;
        let start = ask_offset(&around, &connection, &partition, (epoch, EARLIEST)).await?;
        Ok::<_, ErrorCode>((start.offset, end.offset))
    };
    let event = match bounds.await {
        Ok((start, end)) => Event::Bounds { epoch, start, end },
        Err(code) => Event::Failed { epoch, at: partition.position(), code },
    };
    Done { id, epoch, event }
}

/// Queries a position of the leader's log (ListOffsets).
pub(super) async fn ask_offset(
    around: &Around,
    connection: &Connection,
    partition: &Partition,
    (epoch, timestamp): (LeaderEpoch, i64),
) -> Result<Listed, ErrorCode> {
    let message = request::list_offsets(around, partition, epoch, timestamp);
    let version = around.image.load().metadata_version().list_offsets_version();
    let deadline = around.host.clock.monotonic() + around.settings.timeout;
    let lost = |_| ErrorCode::NETWORK_EXCEPTION;
    let reply = connection.call(&message, Some(version), deadline).await.map_err(lost)?;
    let response = reply.body().map_err(|_| ErrorCode::UNKNOWN_SERVER_ERROR)?;
    let found = response.topics.iter().flat_map(|topic| &topic.partitions).next();
    let found = found.ok_or(ErrorCode::UNKNOWN_SERVER_ERROR)?;
    match found.error_code {
        0 => Ok(Listed {
            offset: Offset(found.offset),
            timestamp: found.timestamp,
            epoch: LeaderEpoch(found.leader_epoch),
        }),
        code => Err(ErrorCode::from_code(code)),
    }
}
