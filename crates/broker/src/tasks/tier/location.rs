//! Checks that the configured store is the one with this cluster's remote segments.
//!
//! After a change of bucket, directory or prefix, or while a directory is not mounted, copies would put the rest of each
//! log in another place. Local retention would then delete it from the disks, and no setting could serve both parts.

use super::work::Work;
use crate::tier::{name_of, segment_ref};
use ottla_tier::storage::{RemoteError, SegmentRef};

/// Segments that are looked for. One is enough, so a few lost objects do not end the copies.
const SAMPLES_MAX: usize = 8;
/// The part of these that is of one partition.
const SAMPLES_PER_PARTITION: usize = 2;

/// Succeeds if the store has a finished segment of this broker's partitions, or if they have none. Fails with
/// [`RemoteError::Missing`] if it has none of their newest ones.
pub(super) async fn confirm(work: &Work) -> Result<(), RemoteError> {
    let mut outcome = Ok(());
    for segment in samples(work) {
        outcome = work.tier.objects.find(&segment).await;
        if !matches!(outcome, Err(RemoteError::Missing(_))) {
            break;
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
