//! Stops this broker's copies and deletions if its cluster is a stale copy, or was restored as another one.

use crate::tier::tasks::work::Work;
use ottla_tier::restore::Bucket;
use ottla_tier::storage::RemoteError;
use std::sync::atomic::Ordering;

/// Returns this cluster's folder in the store, or None if the layout allows no restore.
pub(super) fn bucket(work: &Work) -> Option<Bucket> {
    Some(Bucket::new(&work.tier.objects.archive()?, work.cluster.control.cluster_id()))
}

/// Fails unless it is certain that the objects still belong to this cluster.
pub(in crate::tier::tasks) async fn confirm(work: &Work) -> Result<(), RemoteError> {
    read(work).await?;
    ask_guard(work).await
}

/// Fails unless the store has this cluster's token.
pub(in crate::tier::tasks) async fn ask_guard(work: &Work) -> Result<(), RemoteError> {
    let guard = work.tier.guard.lock().clone();
    let guard = guard.ok_or_else(|| RemoteError::Unavailable("the metadata topic does not exist yet".to_owned()))?;
    let confirmed = Box::pin(guard.confirm()).await;
    // The guard logs its own verdicts.
    if let Err(error) = &confirmed
        && !work.is_in_doubt()
    {
        work.tier.objects.note_obstacle(error);
    }
    Ok(confirmed?)
}

/// Reads the claim of a restore, and fails unless there is none.
pub(in crate::tier::tasks) async fn read(work: &Work) -> Result<(), RemoteError> {
    if !work.is_fenced() {
        let Some(bucket) = bucket(work) else { return Ok(()) };
        let successor = bucket.successor().await.map_err(|error| RemoteError::Unavailable(error.to_string()))?;
        let Some(successor) = successor else { return Ok(()) };
        if !work.tier.fenced.swap(true, Ordering::Relaxed) {
            tracing::error!(
                "cluster {successor:.100} was restored from this cluster's object store and owns the objects now, so this \
                 broker copies and deletes no more; move the clients there, and stop this cluster"
            );
        }
    }
    Err(RemoteError::Refused("another cluster owns the objects".to_owned()))
}
