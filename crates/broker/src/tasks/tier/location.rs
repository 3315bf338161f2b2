//! Checks that the configured store is the one with this cluster's remote segments.
//!
//! After a change of bucket, directory or prefix, copies would put the rest of each log in another place, and local
//! retention would then delete it from the disks. No setting could serve both parts.

use super::work::Work;
use crate::tier::{name_of, segment_ref};
use ottla_tier::storage::{RemoteError, SegmentRef};
use std::sync::atomic::Ordering;

/// Segments that are looked for. One is enough, so a few lost objects do not end the copies.
const SAMPLES_MAX: usize = 8;
/// The part of these that is of one partition.
const SAMPLES_PER_PARTITION: usize = 2;

/// Succeeds if the store has a finished segment of this broker's partitions, or if they have none. Fails with
/// [`RemoteError::Missing`] if it has none of their newest ones.
pub(super) async fn confirm(work: &Work) -> Result<(), RemoteError> {
    // The settings of the store do not change while the broker runs.
    if work.is_located.load(Ordering::Relaxed) {
        return Ok(());
    }
    let mut outcome = Ok(());
    for segment in samples(work) {
        match work.tier.objects.indexes(&segment).await {
            Ok(_) | Err(RemoteError::Damaged(_)) => {
                work.is_located.store(true, Ordering::Relaxed);
                return Ok(());
            }
            Err(error @ RemoteError::Missing(_)) => outcome = Err(error),
            Err(error) => return Err(error),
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
            let newest = remote.segments().rev().filter(|segment| segment.is_finished()).take(room);
            samples.extend(newest.map(|segment| segment_ref(&name_of(partition), segment)));
        }
    });
    samples
}
