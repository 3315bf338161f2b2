//! Deletion of old segments. As in Kafka, the workers of compaction do it for compacted logs, and a task for all others.

use super::checkpoints;
use super::facts::{InDir, by_dir};
use crate::storage::Storage;
use crate::storage::holds::Retention;
use crate::storage::threads::on_thread;
use ottla_log::{Log, LogConfig, removed};
use ottla_replica::Partition;
use ottla_wire::ids::Offset;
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
        let dir = of_dir.dir.clone();
        // A disk that hangs must not let the others fill up. The next run completes what is begun here.
        tokio::select! {
            biased;
            () = dir.until_hung() => {}
            () = delete(storage, of_dir.partitions, dir.lane(), move |_, log| !has_cleaner || !log.config().compact) => {}
        }
    }
}

/// Applies retention ahead of its interval while a disk is full, so that a lowered limit frees space within seconds.
/// Deletions that have lacked space are repeated too, although the others may have made room.
pub(super) async fn make_room(storage: &Arc<Storage>) {
    if storage.dirs().iter().any(|dir| dir.needs_room()) {
        delete_uncompacted(storage).await;
    }
}

/// Deletes segments of compacted logs that are past retention or below the log start offset. A log being compacted is
/// skipped, because its compaction would have to restart.
pub(super) async fn delete_compacted(storage: &Arc<Storage>, of_dir: InDir, lane: &str) {
    let cleaner = storage.cleaner().clone();
    delete(storage, of_dir.partitions, lane, move |partition, log| log.config().compact && cleaner.is_free(partition))
        .await;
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
///
/// The log starts rise and are checkpointed before the files go. After a crash, a log may be opened with tiering, and it
/// would then take the records between its checkpoint and its first file for remote ones.
async fn delete(
    storage: &Arc<Storage>,
    mut partitions: Vec<Arc<Partition>>,
    lane: &str,
    is_due: impl Fn(&Partition, &Log) -> bool + Clone + Send + 'static,
) {
    let own = storage.clone();
    let due = is_due.clone();
    let expire = move || {
        partitions.retain(|partition| partition.view().segment_count() > 0 && expire(&own, partition, &due));
        partitions
    };
    let expired = on_thread(storage.host(), lane, expire).await;
    if expired.is_empty() {
        return;
    }
    checkpoints::write_log_starts(storage, &expired).await;
    let own = storage.clone();
    let remove = move || {
        for partition in &expired {
            // The checkpoint covers only the segments before the log start.
            remove_below(&own, partition, partition.view().start(), &is_due);
        }
    };
    on_thread(storage.host(), lane, remove).await;
}

/// Raises the log start past expired segments, and returns whether there are any. Copied segments are removed at once,
/// because the log start stays.
fn expire(storage: &Storage, partition: &Partition, is_due: &impl Fn(&Partition, &Log) -> bool) -> bool {
    let due = partition.on_thread(|log| is_due(partition, log).then(|| log.config().clone()));
    let Some(config) = due else { return false };
    let now = storage.host().clock.wall();
    let limit = match deletable_end(storage, partition, &config) {
        Ok(limit) => limit,
        Err(error) => {
            partition.view().log_dir().fail_unless_full("find the segments that a table needs", &error);
            return false;
        }
    };
    let pass = |log: &mut Log| if is_due(partition, log) { log.pass_expired(limit, now) } else { Ok(false) };
    match partition.view().confirm_expired(&config, now).and_then(|()| partition.on_thread(pass)) {
        Ok(true) => return true,
        Ok(false) if config.tiering.is_some() => remove_below(storage, partition, limit, is_due),
        Ok(false) => {}
        Err(error) => partition.view().log_dir().fail_unless_full("expire old segments", &error),
    }
    false
}

/// Returns the high watermark, or less if the topic's table needs records. It can read copied ones from the tier.
fn deletable_end(storage: &Storage, partition: &Partition, config: &LogConfig) -> io::Result<Offset> {
    let watermark = partition.watermark();
    let is_final = config.delete && !config.tiering.is_some_and(|tiering| tiering.copies);
    let Some(hold) = storage.hold_on(partition).filter(|_| is_final) else { return Ok(watermark) };
    let retention = Retention {
        ms: Some(config.retention_ms).filter(|ms| *ms >= 0),
        bytes: config.retention_bytes.try_into().ok(),
    };
    Ok(watermark.min(hold.first_local(partition.view(), retention, storage.host().clock.wall())?))
}

/// Removes the old segments that end at or below `limit`, which is at most the high watermark.
fn remove_below(storage: &Storage, partition: &Partition, limit: Offset, is_due: &impl Fn(&Partition, &Log) -> bool) {
    let now = storage.host().clock.wall();
    match partition.on_thread(|log| is_due(partition, log).then(|| log.delete_old_segments(limit, now))) {
        Some(Ok(doomed)) => storage.doom(partition.view().log_dir(), doomed),
        Some(Err(error)) => partition.view().log_dir().fail_unless_full("delete old segments", &error),
        None => {}
    }
}
