//! Checks that the configured store is the one with this cluster's remote segments.
//!
//! After a change of bucket, directory or prefix, or while a directory is not mounted, copies would put the rest of each
//! log in another place. Local retention would then delete it from the disks, and no setting could serve both parts.
//! A deletion would find nothing and count as done, and the real objects would stay for ever.

use super::work::Work;
use crate::tier::{name_of, segment_ref};
use ottla_tier::storage::{RemoteError, SegmentRef};
use ottla_tier::{RemoteSegment, TierPartition};
use ottla_wire::Uuid;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// Segments that are looked for. One is enough, so a few lost objects do not end the copies.
const SAMPLES_MAX: usize = 8;
/// Time between two warnings about deletions.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// Succeeds if the store has a finished segment of this broker's partitions, or if they have none. Fails with
/// [`RemoteError::Missing`] if it has none of their newest ones.
pub(super) async fn confirm(work: &Work, copied: &TierPartition) -> Result<(), RemoteError> {
    find_sample(work, copied.topic_id, Ok(())).await
}

/// Succeeds if a deletion of the segment reaches its objects. A missing folder proves nothing while other segments are
/// there: the copy may have written no object, and the plug-in removes empty folders.
pub(super) async fn confirm_deletion(work: &Work, segment: &SegmentRef) -> Result<(), RemoteError> {
    let folder = work.tier.objects.find_folder(segment).await;
    let Err(RemoteError::Missing(what)) = &folder else { return folder };
    let outcome = find_sample(work, segment.topic_id, folder.clone()).await;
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
async fn find_sample(work: &Work, own: Uuid, mut outcome: Result<(), RemoteError>) -> Result<(), RemoteError> {
    for segment in samples(work, own) {
        match work.tier.objects.find(&segment).await {
            Err(missing @ RemoteError::Missing(_)) => outcome = Err(missing),
            // A rule of the bucket may withhold one topic's objects, which says nothing about the others.
            Err(RemoteError::Refused(_)) => {}
            found => return found,
        }
    }
    outcome
}

/// Returns the newest segment of each topic, then each second newest, and so on. A rule of the bucket removes the objects of
/// whole topics, or the oldest ones. So the topic `own` comes first, and then those with the latest copies.
fn samples(work: &Work, own: Uuid) -> Vec<SegmentRef> {
    let mut logs = Vec::new();
    work.storage.registry().each(|_, partition| {
        let remote = work.tier.remote_log(partition).filter(|_| partition.view().is_tiered());
        logs.extend(remote.map(|remote| (partition.clone(), remote)));
    });
    let mut newest = Vec::new();
    for (partition, remote) in &logs {
        // Segments before the log start may have been given up because their objects are lost.
        let is_kept = |segment: &&RemoteSegment| segment.is_finished() && segment.end > partition.view().start();
        newest.extend(remote.segments().rev().filter(is_kept).take(2).map(|segment| (partition, segment)));
    }
    newest.sort_by_key(|(partition, segment)| (partition.topic_id() != own, Reverse(segment.event_time)));
    let mut counts: BTreeMap<Uuid, usize> = BTreeMap::new();
    let mut ranked = Vec::new();
    for (partition, segment) in newest {
        let rank = counts.entry(partition.topic_id()).or_default();
        ranked.push((*rank, partition, segment));
        *rank += 1;
    }
    ranked.sort_by_key(|(rank, ..)| *rank);
    ranked.iter().take(SAMPLES_MAX).map(|(_, partition, segment)| segment_ref(&name_of(partition), segment)).collect()
}
