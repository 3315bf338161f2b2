//! Lets a leader with an empty or shortened log serve: behind its remote records, if it has any.
//!
//! Its disk may have been replaced. If it went on at its own end, new records would take the offsets of the remote ones.

use super::restore::review;
use super::work::{Next, Work};
use crate::tier::intake::Review;
use crate::tier::name_of;
use ottla_replica::{CopyError, Partition};
use ottla_tier::storage::RemoteError;
use ottla_tier::{Lineage, plan};
use std::sync::Arc;
use std::time::Duration;

/// Wait while the metadata topic elects its leaders or is being read.
const SHORT_WAIT: Duration = Duration::from_millis(100);
/// Wait after a failure that needs a person.
const LONG_WAIT: Duration = Duration::from_secs(60);

pub(super) async fn resume(work: &Work, partition: &Arc<Partition>) -> Next {
    let Some(epoch) = partition.awaits_tier() else { return Next::Now };
    let name = name_of(partition);
    // An older image may lack the metadata topic, which would look like a partition without remote records.
    let shown = work.cluster.leader_of(&name.topic, name.topic_id, name.index.0);
    if shown.is_none_or(|(_, shown)| shown < epoch) {
        return Next::After(SHORT_WAIT);
    }
    if work.current(&name).await.is_err() {
        return Next::After(SHORT_WAIT);
    }
    // The metadata topic may have been on the lost disks too.
    let is_held = |review| matches!(review, Review::Held(_));
    let is_asked = work.tier.objects.trouble().is_none() || work.tier.intake.review(partition).is_some_and(is_held);
    if is_asked && is_held(review::compare_end(work, partition).await) {
        return Next::After(work.backoff(2));
    }
    let Ok(remote) = work.current(&name).await else { return Next::After(SHORT_WAIT) };
    let tier_end = match plan::resume_behind(&remote, partition.view().end()) {
        None => None,
        Some(newest) => match work.folder(name.clone()).end_behind(&remote, newest, partition.view().start()).await {
            Ok((tier_end, stored)) => is_prefix(partition, &stored).then_some(tier_end),
            Err(RemoteError::Unavailable(_) | RemoteError::Refused(_)) => return Next::After(work.backoff(2)),
            Err(error @ (RemoteError::Missing(_) | RemoteError::Damaged(_) | RemoteError::Local(_))) => {
                return stay_offline(partition, &error);
            }
        },
    };
    let behind = tier_end.as_ref().map(|tier_end| tier_end.end);
    match partition.resume(epoch, tier_end).await {
        Ok(()) => behind.inspect(|end| {
            tracing::error!(
                partition = %name,
                "the local log was empty or shortened, so it continues behind its remote records; records from offset \
                 {end} on are lost if there were any"
            );
        }),
        Err(CopyError::Changed) => return Next::After(SHORT_WAIT),
        Err(error) => return stay_offline(partition, &error),
    };
    Next::Now
}

/// Returns whether the store's history begins with all local records, so that the log loses none by continuing behind it.
fn is_prefix(partition: &Partition, stored: &Lineage) -> bool {
    let own = Lineage::of(partition.view());
    let last = own.end.plus(-1);
    let is_prefix = own.start == own.end
        || (stored.start <= own.local_start && stored.epochs.of_offset(last) == own.epochs.of_offset(last));
    if !is_prefix {
        tracing::error!(
            partition = %partition.view().name(),
            "the shortened log has records that the store lacks, so it continues at its own end, offset {}",
            own.end
        );
    }
    is_prefix
}

fn stay_offline(partition: &Partition, error: &dyn std::fmt::Display) -> Next {
    tracing::error!(
        partition = %partition.view().name(),
        %error,
        "the partition is offline, because its empty or shortened log cannot continue behind its remote records: restore the objects, or \
         give the records up with remote.storage.enable=false and remote.log.delete.on.disable=true"
    );
    Next::After(LONG_WAIT)
}
