//! Reads the stored state of a share partition, and chooses its start if it has none.

mod warnings;

use super::error::ShareError;
use super::services::Services;
use ottla_coordinator::share::{ShareKey, StateBatch};
use ottla_metadata::settings::config::shares::ShareStart;
use ottla_replica::Partition;
use ottla_share::{StoredRange, StoredState};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The start offset of a share partition that no leader has resolved.
const UNRESOLVED: i64 = -1;

/// Returns the state and its epoch. The read fences the leaders of earlier epochs.
pub(super) async fn read(
    services: &Arc<Services>,
    key: &ShareKey,
    partition: &Partition,
    epoch: LeaderEpoch,
) -> Result<(StoredState, i32), ShareError> {
    let stored = services.states.read(key, epoch.0).await?;
    let settings = services.settings(&key.group);
    warnings::check(services, key, &settings);
    let range = |batch: &StateBatch| StoredRange {
        first: Offset(batch.first),
        last: Offset(batch.last),
        state: batch.state,
        deliveries: batch.deliveries,
    };
    let state = match stored.start {
        UNRESOLVED => StoredState::Fresh(match settings.start {
            ShareStart::Earliest => partition.view().start(),
            ShareStart::Latest => partition.watermark(),
            ShareStart::Ago(age) => first_younger_than(services, partition, age).await?,
        }),
        start => StoredState::Written { start: Offset(start), ranges: stored.batches.iter().map(range).collect() },
    };
    Ok((state, stored.state_epoch))
}

/// Searches on the thread of the log directory, because index and batch may have to come from the disk.
async fn first_younger_than(services: &Services, partition: &Partition, age: Duration) -> Result<Offset, ShareError> {
    let (view, end) = (partition.view().clone(), partition.watermark());
    let timestamp = services.host.clock.wall().0.saturating_sub(i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
    let (done, found) = oneshot::channel();
    let search = move || drop(done.send(view.offset_for_timestamp(timestamp.max(0))));
    services.host.tasks.offload(partition.view().log_dir().lane(), Box::new(search)).await;
    match found.await {
        Ok(Ok(found)) => Ok(found.map_or(end, |found| found.offset.min(end))),
        Ok(Err(_)) | Err(_) => Err(ErrorCode::KAFKA_STORAGE_ERROR.into()),
    }
}
