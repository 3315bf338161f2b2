//! Deletion of old segments. As in Kafka, the workers of compaction do it for compacted logs, and a task for all others.

use super::facts::{InDir, by_dir};
use crate::storage::Storage;
use crate::threads::on_thread;
use ottla_log::{Log, removed};
use ottla_replica::Partition;
use std::io;
use std::sync::Arc;

/// Deletes old segments of the logs that are not compacted, and of all if there is no compaction.
pub(super) async fn delete_uncompacted(storage: &Arc<Storage>) {
    let has_cleaner = storage.settings().cleaner.threads > 0;
    for of_dir in by_dir(storage) {
        if let Some(tier) = storage.tier() {
            // Followers learn here what their leaders have copied.
            for partition in of_dir.partitions.iter().filter(|partition| partition.view().is_tiered()) {
                tier.refresh_copied(partition).await;
            }
        }
        let lane = of_dir.dir.lane().to_owned();
        delete(storage, of_dir, &lane, move |_, log| !has_cleaner || !log.config().compact).await;
    }
}

/// Deletes segments of compacted logs that are past retention or below the log start offset. A log being compacted is
/// skipped, because its compaction would have to restart.
pub(super) async fn delete_compacted(storage: &Arc<Storage>, of_dir: InDir, lane: &str) {
    let cleaner = storage.cleaner().clone();
    delete(storage, of_dir, lane, move |partition, log| log.config().compact && cleaner.is_free(partition)).await;
}

/// Deletes old copies of the records that truncations have removed.
pub(super) async fn expire_copies(storage: &Storage) {
    for dir in storage.dirs().into_iter().filter(|dir| !dir.is_offline()) {
        let lane = dir.lane().to_owned();
        let now = storage.host().clock.wall();
        let work = move || {
            if let Err(error) = removed::expire(&dir, now) {
                tracing::warn!(dir = %dir.path().display(), %error, "old copies of removed records stay; delete them");
            }
        };
        on_thread(storage.host(), &lane, work).await;
    }
}

/// Deletes old segments on the thread `lane`, in each log for which `is_due` returns true.
async fn delete(
    storage: &Arc<Storage>,
    InDir { partitions, .. }: InDir,
    lane: &str,
    is_due: impl Fn(&Partition, &Log) -> bool + Send + 'static,
) {
    let (own, clock) = (storage.clone(), storage.host().clock.clone());
    let work = move || {
        for partition in partitions.iter().filter(|partition| partition.view().segment_count() > 0) {
            let watermark = partition.watermark();
            let due = partition.on_thread(|log| is_due(partition, log).then(|| log.config().clone()));
            let Some(config) = due else { continue };
            let now = clock.wall();
            if let Err(error) = partition.view().confirm_expired(&config, now) {
                partition.view().log_dir().fail_unless_full("read the timestamps of old segments", &error);
                continue;
            }
            let deleted = partition.on_thread(|log| -> io::Result<_> {
                if !is_due(partition, log) {
                    return Ok(None);
                }
                log.delete_old_segments(watermark, now).map(Some)
            });
            match deleted {
                Ok(Some(doomed)) => own.doom(partition.view().log_dir(), doomed),
                Ok(None) => {}
                Err(error) => partition.view().log_dir().fail_unless_full("delete old segments", &error),
            }
        }
    };
    on_thread(storage.host(), lane, work).await;
}
