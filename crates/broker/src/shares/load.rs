//! Reads the stored state of a share partition, and chooses its start if it has none.

use super::error::ShareError;
use super::services::{Services, Warning};
use ottla_coordinator::share::{ShareKey, StateBatch};
use ottla_metadata::settings::config::shares::{ShareSettings, ShareStart};
use ottla_replica::Partition;
use ottla_share::{StoredRange, StoredState};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::time::Duration;
use tokio::sync::oneshot;

/// The start offset of a share partition that no leader has resolved.
const UNRESOLVED: i64 = -1;

/// Returns the state and its epoch. The read fences the leaders of earlier epochs.
pub(super) async fn read(
    services: &Services,
    key: &ShareKey,
    partition: &Partition,
    epoch: LeaderEpoch,
) -> Result<(StoredState, i32), ShareError> {
    let stored = services.states.read(key, epoch.0).await?;
    let settings = services.settings(&key.group);
    warn_of_retention(services, key, &settings);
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

fn warn_of_retention(services: &Services, key: &ShareKey, settings: &ShareSettings) {
    let image = services.image.load();
    let (Some(delay), Some(topic)) = (settings.delay, image.topic_by_id(&key.topic)) else { return };
    let config = services.storage.topic_config(&image, topic);
    let is_deleted_first = u128::try_from(config.retention_ms).is_ok_and(|retention| retention <= delay.as_millis());
    if config.delete && is_deleted_first && services.may_warn(Warning::DelayBeyondRetention, &key.group) {
        tracing::warn!(
            group = &*key.group,
            topic = &*topic.name,
            "ottla.share.delay.ms={} is not below retention.ms={}, so records may be deleted before they are delivered: \
             raise the retention",
            delay.as_millis(),
            config.retention_ms
        );
    }
}
