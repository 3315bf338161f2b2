//! Shutdown: closes the logs, writes the checkpoints and marks the directories clean.

use super::facts::{InDir, by_dir};
use super::{SYNC_GROUP, checkpoints, mover, sync_flushes, sync_group};
use crate::storage::Storage;
use crate::storage::threads::on_directory_thread;
use ottla_host::Host;
use ottla_log::LogDir;
use ottla_log::dir::boot::LastEnd;
use ottla_replica::CheckpointKind::{Cleaner, HighWatermark, LogStart, RecoveryPoint};
use ottla_replica::Partition;
use std::sync::Arc;
use std::time::Duration;

/// Maximum time that shutdown waits for the logs that are being opened.
const LAST_OPENED_MAX: Duration = Duration::from_secs(5);
/// Time limit for closing a directory whose logs were not all opened, because its device may be stalled.
const CLOSE_MAX: Duration = Duration::from_secs(5);

/// Closes every log, writes the checkpoints and marks the directories clean. If logs are still being opened, shutdown
/// keeps its time limits and marks no directory, as in Kafka. The next startup treats that as an unclean shutdown.
pub(crate) async fn close(storage: &Arc<Storage>, broker_epoch: i64) {
    storage.stop_replication();
    let host = storage.host().clone();
    let after = |time| host.clock.monotonic() + time;
    let has_ended = storage.opening_ended(after(LAST_OPENED_MAX)).await;
    // Check this before listing the partitions, because logs opened later are not closed.
    let is_open = storage.is_open();
    if is_open {
        // No replica moves before all logs are open.
        mover::stop(storage).await;
        storage.remove_deleted().await;
    }
    for of_dir in by_dir(storage) {
        if is_open {
            close_dir(storage, &of_dir).await;
            mark_clean(storage, &of_dir.dir, broker_epoch);
            continue;
        }
        tokio::select! {
            biased;
            () = close_dir(storage, &of_dir) => {}
            () = host.tasks.sleep_until(after(CLOSE_MAX)) => {}
        }
        tracing::warn!(dir = %of_dir.dir.path().display(), "not all logs were opened: the directory is not marked clean");
    }
    if has_ended {
        storage.dirs().iter().for_each(|dir| dir.release());
    }
}

async fn close_dir(storage: &Arc<Storage>, of_dir: &InDir) {
    let host = storage.host();
    let InDir { dir, partitions } = of_dir;
    let (together, apart): (Vec<_>, Vec<_>) =
        partitions.iter().cloned().partition(|partition| dir.syncs_together(&partition.view().path()));
    let (together, apart) = match together.len() {
        0..SYNC_GROUP => (Vec::new(), [together, apart].concat()),
        _ => (together, apart),
    };
    for group in apart.chunks(sync_group(host)) {
        close_group(host, dir, group).await;
    }
    close_together(host, dir, together).await;
    for kind in [HighWatermark, RecoveryPoint, LogStart, Cleaner] {
        checkpoints::write(dir, kind, partitions.clone()).await;
    }
}

/// Marks a directory clean, unless one of its logs has not been validated since an unclean shutdown.
fn mark_clean(storage: &Storage, dir: &Arc<LogDir>, broker_epoch: i64) {
    if !storage.unopened(dir).is_empty() && dir.last_end() != LastEnd::Clean {
        tracing::warn!(dir = %dir.path().display(), "not marked clean: a log that cannot be opened was not checked");
        return;
    }
    if let Err(error) = dir.note_stop(broker_epoch) {
        tracing::warn!(dir = %dir.path().display(), %error, "the next start cannot tell an older copy of this directory");
    }
    if let Err(error) = dir.mark_clean(broker_epoch) {
        tracing::error!(dir = %dir.path().display(), %error, "cannot mark the log directory clean");
    }
}

/// Closes logs and syncs their file system with one call, because an fsync per file costs one device flush each.
async fn close_together(host: &Host, dir: &Arc<LogDir>, partitions: Vec<Arc<Partition>>) {
    let (own, clock) = (dir.clone(), host.clock.clone());
    let work = move || {
        let mut closed = Vec::new();
        for partition in &partitions {
            match partition.on_thread(|log| log.close_unsynced()) {
                Ok(Some(through)) => closed.push((partition, through)),
                Ok(None) => {}
                Err(error) => own.fail("close a log", &error),
            }
        }
        if !closed.is_empty() && own.sync_together().is_ok() {
            let now = clock.wall();
            closed.iter().for_each(|(partition, through)| partition.on_thread(|log| log.flushed(*through, now)));
        }
    };
    on_directory_thread(host, dir, work).await;
}

async fn close_group(host: &Host, dir: &Arc<LogDir>, group: &[Arc<Partition>]) {
    let (own, partitions) = (dir.clone(), group.to_vec());
    let work = move || {
        let mut flushes = Vec::new();
        for partition in partitions {
            match partition.on_thread(|log| log.close()) {
                Ok(Some(flush)) => flushes.push((partition, flush)),
                Ok(None) => {}
                Err(error) => own.fail("close a log", &error),
            }
        }
        flushes
    };
    let flushes = on_directory_thread(host, dir, work).await;
    sync_flushes(host, dir, flushes).await;
}
