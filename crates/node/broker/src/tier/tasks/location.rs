//! Checks that the configured store is the one with this cluster's remote segments.
//!
//! After a change of bucket, directory or prefix, or while a directory is not mounted, copies would put the rest of each
//! log in another place. Local retention would then delete it from the disks, and no setting could serve both parts.
//! A deletion would find nothing and count as done, and the real objects would stay for ever.

use super::work::Work;
use crate::tier::{name_of, segment_ref};
use ottla_tier::RemoteSegment;
use ottla_tier::storage::{RemoteError, SegmentRef};
use std::time::Duration;

/// Segments that are looked for. One is enough, so a few lost objects do not end the copies.
const SAMPLES_MAX: usize = 8;
/// The part of these that is of one partition.
const SAMPLES_PER_PARTITION: usize = 2;
/// Time between two warnings about deletions.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// Succeeds if the store has a finished segment of this broker's partitions, or if they have none. Fails with
/// [`RemoteError::Missing`] if it has none of their newest ones.
pub(super) async fn confirm(work: &Work) -> Result<(), RemoteError> {
    find_sample(work, Ok(())).await
}

/// Succeeds if a deletion of the segment reaches its objects. A missing folder proves nothing while other segments are
/// there: the copy may have written no object, and the plug-in removes empty folders.
pub(super) async fn confirm_deletion(work: &Work, segment: &SegmentRef) -> Result<(), RemoteError> {
    let folder = work.tier.objects.find_folder(segment).await;
    let Err(RemoteError::Missing(what)) = &folder else { return folder };
    let outcome = find_sample(work, folder.clone()).await;
    let now = work.host.clock.monotonic();
    let mut warned = work.warned_of_deletions.lock();
    if matches!(outcome, Err(RemoteError::Missing(_))) && warned.is_none_or(|last| now.since(last) >= WARNING_INTERVAL)
    {
        *warned = Some(now);
        tracing::warn!(
            "deletions of remote segments wait, because {what}: mount the directory, or set rsm.config.key.prefix back; if \
             the objects are gone, create that folder"
        );
    }
    outcome
}

/// Looks for samples until one is found. Returns `outcome` if there are none.
async fn find_sample(work: &Work, mut outcome: Result<(), RemoteError>) -> Result<(), RemoteError> {
    for segment in samples(work) {
        match work.tier.objects.find(&segment).await {
            Err(missing @ RemoteError::Missing(_)) => outcome = Err(missing),
            // A rule of the bucket may withhold one topic's objects, which says nothing about the others.
            Err(RemoteError::Refused(_)) => {}
            found => return found,
        }
    }
    outcome
}

fn samples(work: &Work) -> Vec<SegmentRef> {
    let mut samples = Vec::new();
    work.storage.registry().each(|_, partition| {
        let room = SAMPLES_PER_PARTITION.min(SAMPLES_MAX - samples.len());
        if room > 0
            && partition.view().is_tiered()
            && let Some(remote) = work.tier.remote_log(partition)
        {
            // Segments before the log start may have been given up because their objects are lost.
            let is_kept = |segment: &&RemoteSegment| segment.is_finished() && segment.end > partition.view().start();
            let newest = remote.segments().rev().filter(is_kept).take(room);
            samples.extend(newest.map(|segment| segment_ref(&name_of(partition), segment)));
        }
    });
    samples
}
