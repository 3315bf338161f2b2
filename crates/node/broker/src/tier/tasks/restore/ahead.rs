//! Lets a log from an earlier time continue behind the records that the store has got since.
//!
//! Its local records are removed, so they must be in the store. Leader epochs cannot prove that, because two copies of a
//! cluster count the same ones. The last batch of records is compared instead: its header has its offset, time and CRC.

use crate::storage::threads::on_directory_thread;
use crate::tier::tasks::steps::StepError;
use crate::tier::tasks::work::Work;
use crate::tier::{name_of, segment_ref};
use ottla_guard::LedgerError;
use ottla_host::disk::read_exact_at;
use ottla_log::View;
use ottla_metadata::mirror::EPOCH_JUMP;
use ottla_metadata::tier_notes::EPOCH;
use ottla_replica::{CopyError, Partition};
use ottla_tier::restore::History;
use ottla_tier::storage::{Read, RemoteError};
use ottla_tier::{RemoteSegment, plan};
use ottla_wire::batch::{BatchHeader, HEADER_SIZE};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;
use std::sync::Arc;

/// Why a log does not continue behind the store yet.
#[derive(Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("the store refuses to return its segment at offset {0}; restore that from its archive class, or delete it")]
    Refused(Offset),
    #[error(
        "the store has deleted the records on this disk; read what you need, and remove them with `ottla delete-records` up to offset {0}"
    )]
    OnlyLocal(Offset),
    #[error("its leader epoch was not raised, which only a controller that runs Ottla can do")]
    Epoch,
    #[error(transparent)]
    Store(#[from] RemoteError),
    #[error(transparent)]
    Step(#[from] StepError),
    #[error(transparent)]
    Controller(#[from] LedgerError),
    #[error(transparent)]
    Log(#[from] CopyError),
}

/// A local batch.
struct Sample {
    last: Offset,
    header: [u8; HEADER_SIZE],
}

/// Succeeds if the log may take records: it ends behind the store's history, or has left that history before.
pub(super) async fn continue_behind(
    work: &Work,
    partition: &Arc<Partition>,
    history: &History,
) -> Result<(), Obstacle> {
    let view = partition.view();
    let end = view.end();
    // A mirror fetches the same records again.
    if work.storage.registry().by_id(partition.topic_id()).is_none_or(|topic| topic.mirror.is_some()) {
        return Ok(());
    }
    let newest = plan::resume_behind(&history.log, end);
    if let Some(start) = history.refused.filter(|start| *start >= newest.map_or(end, |newest| newest.end)) {
        return Err(Obstacle::Refused(start));
    }
    // An unclean election leaves known segments beyond the end, and an empty log resumes behind known ones by itself.
    let known = work.current(&name_of(partition)).await.map_err(StepError::from)?;
    let Some(newest) = newest.filter(|newest| known.segment(newest.id).is_none()) else { return Ok(()) };
    let (tier_end, lineage) = match work.folder(name_of(partition)).end_behind(&history.log, newest, view.start()).await
    {
        Err(RemoteError::Damaged(_)) => return Ok(()),
        loaded => loaded?,
    };
    if let Some(sample) = last_records(work, partition, end).await? {
        let held = history.log.find(&lineage, sample.last).filter(|_| lineage.start <= view.local_start());
        if !has_batch(work, partition, held.ok_or(Obstacle::OnlyLocal(end))?.segment, &sample).await? {
            tracing::error!(partition = %view.name(), offset = %sample.last, "the store has other records at this log's offsets; they are left alone and not served");
            return Ok(());
        }
    }
    let epoch = raise_epoch(work, partition, newest.last_epoch()).await?;
    partition.skip_behind(epoch, end, tier_end).await?;
    tracing::error!(
        partition = %view.name(),
        "the local log ended at offset {end}, so it continues behind its remote records; records from offset {} on are \
         lost if there were any",
        newest.end
    );
    Ok(())
}

/// Returns a leader epoch far above the store's. At such a jump all replicas forget the former producers, whose ids this
/// cluster gives out again.
async fn raise_epoch(work: &Work, partition: &Partition, stored: LeaderEpoch) -> Result<LeaderEpoch, Obstacle> {
    work.note(EPOCH, &format!("{} {} {stored}", partition.topic_id(), partition.index())).await?;
    work.catch_up_image().await?;
    Some(partition.leader_epoch()).filter(|epoch| epoch.0.saturating_sub(stored.0) >= EPOCH_JUMP).ok_or(Obstacle::Epoch)
}

/// Returns whether a segment ends with the records that the local log has there.
pub(super) async fn equals_local(
    work: &Work,
    partition: &Partition,
    segment: &RemoteSegment,
) -> Result<bool, RemoteError> {
    if segment.end > partition.view().end() {
        return Ok(false);
    }
    match last_records(work, partition, segment.end).await?.filter(|sample| sample.last >= segment.start) {
        Some(sample) => has_batch(work, partition, segment, &sample).await,
        None => Ok(segment.start < partition.view().local_start()),
    }
}

async fn has_batch(
    work: &Work,
    partition: &Partition,
    segment: &RemoteSegment,
    sample: &Sample,
) -> Result<bool, RemoteError> {
    let read = Read { from: sample.last, upto: segment.end, max_bytes: 1, at_least_one: true, next: None };
    match work.tier.objects.read(&segment_ref(&name_of(partition), segment), &read).await {
        Err(RemoteError::Damaged(_)) => Ok(false),
        batches => Ok(batches?.bytes.starts_with(&sample.header)),
    }
}

/// Returns the last local batch below `end` that is no marker. A stale cluster aborts the transactions of its time.
async fn last_records(work: &Work, partition: &Partition, end: Offset) -> Result<Option<Sample>, RemoteError> {
    let view = partition.view().clone();
    let found = on_directory_thread(&work.host, partition.view().log_dir(), move || search_back(&view, end)).await;
    found.map_err(|error| RemoteError::Local(error.to_string()))
}

fn search_back(view: &View, end: Offset) -> io::Result<Option<Sample>> {
    for last in (view.local_start().0..end.0).rev().map(Offset) {
        let slice = view.read(last, view.end(), 1, true).map_err(io::Error::other)?;
        let Some(file) = &slice.file else { continue };
        let mut header = [0; HEADER_SIZE];
        read_exact_at(&**file, &mut header, slice.position)?;
        if !BatchHeader::read(&header).is_ok_and(|header| header.is_control()) {
            return Ok(Some(Sample { last, header }));
        }
    }
    Ok(None)
}
