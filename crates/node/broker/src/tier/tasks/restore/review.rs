//! Compares a partition that this broker leads with its objects, and takes from them what the cluster has lost.
//!
//! A listing only ever adds segments. The manifest of a deleted segment goes first, so that segment never returns.

use super::{ahead, claim};
use crate::storage::RemoteSegments;
use crate::tier::intake::{PATIENCE, Review, Trust};
use crate::tier::name_of;
use crate::tier::tasks::steps::StepError;
use crate::tier::tasks::work::{Next, Work};
use ottla_replica::Partition;
use ottla_tier::record::{Change, Update};
use ottla_tier::restore::History;
use ottla_tier::storage::RemoteError;
use ottla_tier::{Lineage, RemoteLog, RemoteSegment, SegmentState, plan};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::sync::Arc;
use std::time::Duration;

/// Wait before the store is searched again for segments that it has lacked.
const LONG_WAIT: Duration = Duration::from_secs(60);

/// Looks at the metadata topic while it is being loaded, within half of the producers' patience.
const LOADING_POLLS: u32 = 100;

/// A review is due once in each leader epoch, and when the metadata loses the first or the last remote record.
pub(in crate::tier::tasks) fn is_due(work: &Work, partition: &Partition) -> bool {
    let lacks_an_end = |remote: Arc<RemoteLog>| {
        let lineage = Lineage::of(partition.view());
        let first = lineage.start.max(remote.deleted_end());
        first < lineage.local_start
            && [first, lineage.local_start.plus(-1)].iter().any(|at| remote.find(&lineage, *at).is_none())
    };
    partition.view().is_tiered()
        && partition.leads().is_ok()
        && work.tier.intake.trust.get() != Trust::Stale
        && (work.tier.intake.review(partition) != Some(Review::Passed(partition.leader_epoch()))
            || work.tier.remote_log(partition).is_some_and(lacks_an_end))
}

pub(in crate::tier::tasks) async fn review(work: &Work, partition: &Arc<Partition>) -> Next {
    let intake = &work.tier.intake;
    let epoch = partition.leader_epoch();
    match intake.trust.until(|trust| trust != Trust::Undecided).await {
        Trust::Stale => return Next::Now,
        Trust::Wary if !matches!(intake.review(partition), Some(Review::Passed(_))) => {
            if !matches!(compare_end(work, partition).await, Review::Passed(_)) {
                return Next::After(work.backoff(2));
            }
        }
        Trust::Undecided | Trust::Wary | Trust::Full => {}
    }
    match Box::pin(repair(work, partition)).await {
        Ok(next) => {
            intake.note(partition, Review::Passed(epoch));
            next
        }
        Err(StepError::Store(RemoteError::Refused(_))) => Next::After(LONG_WAIT),
        Err(error) => {
            tracing::debug!(partition = %partition.view().name(), %error, "remote segments are reviewed later");
            Next::After(work.backoff(1))
        }
    }
}

/// Lets the log continue behind segments that the metadata lacks, and notes whether it may take records.
pub(in crate::tier::tasks) async fn compare_end(work: &Work, partition: &Arc<Partition>) -> Review {
    let before = work.tier.intake.review(partition);
    // The rest of the review is still due.
    let passed = Review::Passed(LeaderEpoch::UNKNOWN);
    let review = match work.host.within(PATIENCE, Box::pin(has_unknown_end(work, partition))).await {
        Some(Ok(true)) => match Box::pin(continue_behind(work, partition)).await {
            Ok(()) => passed,
            Err(why) => Review::Held(format!(
                "{} takes no records, because the store has later ones: {why}.",
                partition.view().name()
            )),
        },
        Some(Ok(false)) => passed,
        Some(Err(_)) | None if matches!(before, Some(Review::Held(_))) => before.clone().unwrap_or(Review::Unread),
        // Tiering needs no right to list the bucket.
        Some(Err(StepError::Store(RemoteError::Refused(_)))) => passed,
        Some(Err(_)) | None => Review::Unread,
    };
    if let Review::Held(why) = &review
        && before.as_ref() != Some(&review)
    {
        tracing::warn!("{why}");
    }
    work.tier.intake.note(partition, review.clone());
    review
}

/// Returns whether the store has unknown segments from the last known one on. This takes one request.
async fn has_unknown_end(work: &Work, partition: &Partition) -> Result<bool, StepError> {
    let folder = work.folder(name_of(partition));
    for _ in 0..LOADING_POLLS {
        if work.tier.remote_log(partition).is_none() {
            work.host.sleep(PATIENCE / 2 / LOADING_POLLS).await;
        }
    }
    let known = match work.current(&folder.partition).await {
        Ok(known) => known,
        // The metadata topic may get its leaders later than this partition.
        Err(_) if folder.list(partition.view().end()).await?.exceeds(&RemoteLog::default()) => return Ok(true),
        Err(error) => return Err(error.into()),
    };
    let from =
        known.segments().rfind(|one| one.is_finished() && one.start <= partition.view().end()).map(|last| last.start);
    let listing = folder.list(from.unwrap_or_default()).await?;
    Ok(listing.exceeds(&known) && listing.exceeds(&*work.current(&folder.partition).await?))
}

async fn continue_behind(work: &Work, partition: &Arc<Partition>) -> Result<(), ahead::Obstacle> {
    claim::confirm(work).await?;
    let history = history(work, partition).await?;
    ahead::continue_behind(work, partition, &history).await?;
    Ok(adopt(work, partition, &history).await?)
}

/// Every copy is recorded before its objects exist, so the metadata is read after the listing.
async fn history(work: &Work, partition: &Partition) -> Result<History, StepError> {
    let folder = work.folder(name_of(partition));
    let listing = folder.list(Offset(0)).await?;
    Ok(folder.history(listing, &*work.current(&folder.partition).await?).await?)
}

/// Restores leader epochs, segments and the log start.
async fn repair(work: &Work, partition: &Partition) -> Result<Next, StepError> {
    let view = partition.view();
    if !view.has_remote_records() {
        return Ok(Next::Now);
    }
    let folder = work.folder(name_of(partition));
    let mut remote = work.current(&folder.partition).await?;
    work.tier.refresh_copied(partition).await;
    if plan::has_gap(&Lineage::of(view), &remote) {
        claim::confirm(work).await?;
        adopt(work, partition, &history(work, partition).await?).await?;
        remote = work.current(&folder.partition).await?;
    }
    // A log whose checkpoint is lost starts at 0.
    if view.start() == Offset(0) {
        let epoch = partition.leader_epoch();
        let saved = folder.saved_start(&remote, &Lineage::of(view)).await?;
        // The next leader has its own review.
        let _ = partition.expire_to(epoch, saved.min(view.local_start())).await;
    }
    Ok(if plan::has_gap(&Lineage::of(view), &remote) { Next::After(LONG_WAIT) } else { Next::Now })
}

/// Records the segments below the log's end as finished ones, the oldest first.
async fn adopt(work: &Work, partition: &Partition, history: &History) -> Result<(), StepError> {
    let name = name_of(partition);
    let view = partition.view();
    let mut count = 0;
    for segment in history.log.segments() {
        let state = |remote: &RemoteLog| remote.segment(segment.id).map(|known| known.state);
        let is_lost = match work.tier.remote_log(partition).and_then(|remote| state(&remote)) {
            // One of another history in the same epochs must not stand in for local records.
            None => segment.end <= view.local_start() || ahead::equals_local(work, partition, segment).await?,
            Some(state) => state == SegmentState::CopyStarted && segment.start < view.local_start(),
        };
        if !is_lost || segment.last_epoch() > partition.leader_epoch() {
            continue;
        }
        let started = RemoteSegment { state: SegmentState::CopyStarted, ..segment.clone() };
        work.record(&name, Change::Segment(started), |remote| state(remote).is_none()).await?;
        let RemoteSegment { id, broker, event_time, .. } = *segment;
        let finish = Update { id, state: SegmentState::CopyFinished, broker, event_time, custom: None };
        work.record(&name, Change::Update(finish), |remote| state(remote) == Some(SegmentState::CopyStarted)).await?;
        count += 1;
    }
    if count > 0 {
        tracing::warn!(partition = %name, count, "remote segments that the metadata topic lacked are restored from their manifests");
        work.tier.refresh_copied(partition).await;
    }
    Ok(())
}
