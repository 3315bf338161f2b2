//! Moves replicas between this broker's log directories, one at a time. The log is copied while in use, and then
//! switches to the copy.

use crate::storage::Storage;
use crate::storage::moves::{Copied, Wanted};
use crate::storage::threads::{on_directory_thread, on_thread};
use ottla_host::{Host, Monotonic};
use ottla_log::LogDir;
use ottla_log::log::{MoveError, Relocation};
use ottla_replica::Partition;
use std::sync::Arc;
use std::time::Duration;

/// Bytes copied between checks whether the move is still requested.
const TURN_BYTES: u64 = 8 << 20;
/// Steps per second when throttled.
const TURNS_A_SECOND: u64 = 10;
/// Maximum bytes copied while appends are blocked.
const LAST_BYTES_MAX: u64 = 1 << 20;
/// Retry delay for a move that is temporarily impossible and still requested.
const SOON: Duration = Duration::from_millis(100);
/// Retry delay for a move that lacked disk space.
const LATER: Duration = Duration::from_secs(30);

struct Mover {
    storage: Arc<Storage>,
    host: Host,
}

/// Moves replicas until the task is aborted.
pub(super) async fn work(storage: Arc<Storage>) {
    let host = storage.host().clone();
    let mover = Mover { storage, host };
    while mover.storage.until_open().await.is_ok() {
        let now = mover.host.clock.monotonic();
        match mover.next(now) {
            Ok((partition, wanted)) => mover.make(&partition, &wanted).await,
            Err(until) => tokio::select! {
                biased;
                () = mover.storage.moves().more() => {}
                () = mover.host.tasks.sleep_until(until) => {}
            },
        }
    }
}

/// Waits for I/O left by the aborted task, and empties unfinished copies. In a directory marked clean, Kafka would
/// trust such a copy up to its end. The empty directory makes the next startup restart the move.
pub(super) async fn stop(storage: &Storage) {
    let dirs = storage.dirs();
    for dir in dirs.iter().filter(|_| dirs.len() > 1) {
        on_thread(storage.host(), &lane(dir), || ()).await;
        let own = dir.clone();
        if let Err(error) = on_directory_thread(storage.host(), dir, move || own.empty_copies()).await {
            dir.fail_unless_full("remove an unfinished copy", &error);
        }
    }
}

/// Returns the name of the thread that copies to a directory. The directory's main thread stays free for records.
fn lane(to: &LogDir) -> String {
    format!("{} mover", to.lane())
}

impl Mover {
    /// Returns a move that can start, or the time to check again.
    fn next(&self, now: Monotonic) -> Result<(Arc<Partition>, Wanted), Monotonic> {
        let mut until = now + LATER;
        for (name, due) in self.storage.moves().all() {
            // A partition that is not here will be made in the right directory.
            let hosted = self.storage.registry().by_name(&name.topic);
            let Some(partition) = hosted.as_ref().and_then(|hosted| hosted.partition(name.partition.0)) else {
                continue;
            };
            let Some(wanted) = self.storage.moves().of(&name) else { continue };
            if Arc::ptr_eq(partition.view().log_dir(), &wanted.to) {
                self.storage.moves().forget(&name);
            } else if due <= now {
                return Ok((partition.clone(), wanted));
            } else {
                until = until.min(due);
            }
        }
        Err(until)
    }

    async fn make(&self, partition: &Arc<Partition>, wanted: &Wanted) {
        let (name, from, to) = (partition.view().name(), partition.view().log_dir().clone(), &wanted.to);
        let generation = partition.view().generation();
        // Block compaction, which would replace the segments being copied.
        let ended = match self.storage.cleaner().take(partition) {
            Some(_taken) => self.copy(partition, to).await,
            None => Ok(false),
        };
        // A truncation removes files, which is no fault of the disk. The writer is free only when it has ended.
        let is_truncated = partition.when_free(|log| log.view().generation() != generation).await;
        let after = match ended {
            Ok(true) => {
                tracing::info!(partition = %name, from = %from.path().display(), to = %to.path().display(), "replica moved");
                return;
            }
            Ok(false) => SOON,
            Err(MoveError::From(_)) if is_truncated => SOON,
            Err(error) => {
                self.storage.moves().note_failure(name, to, &error);
                match &error {
                    MoveError::From(error) => from.fail_unless_full("copy a log", error),
                    MoveError::To(error) => to.fail_unless_full("copy a log", error),
                }
                LATER
            }
        };
        if from.is_offline() || to.is_offline() {
            self.storage.moves().forget(name);
        } else {
            self.storage.moves().put_off(name, to, self.host.clock.monotonic() + after);
        }
    }

    /// Copies the log and switches to the copy. Returns false if that is currently impossible or no longer requested.
    async fn copy(&self, partition: &Arc<Partition>, to: &Arc<LogDir>) -> Result<bool, MoveError> {
        let (name, lane) = (partition.view().name(), lane(to));
        let (view, dir, unique) = (partition.view().clone(), to.clone(), self.storage.unique());
        let mut relocation = on_thread(&self.host, &lane, move || Relocation::begin(&view, &dir, &unique)).await?;
        let mut may_go_on = self.host.clock.monotonic();
        let ended = loop {
            let copied = Copied { bytes: relocation.copied(), end: relocation.end() };
            if partition.is_readable().is_err() || !self.storage.moves().goes_on(name, to, copied) {
                break Ok(false);
            }
            if relocation.left() <= LAST_BYTES_MAX {
                let ended;
                (relocation, ended) = self.finish(partition, relocation, &lane).await;
                break ended;
            }
            let limit = self.storage.moves().limit();
            let bytes = limit.map_or(TURN_BYTES, |limit| TURN_BYTES.min(limit / TURNS_A_SECOND).max(1));
            let begun = self.host.clock.monotonic();
            let done;
            (relocation, done) = on_thread(&self.host, &lane, move || {
                let done = relocation.copy(bytes);
                (relocation, done)
            })
            .await;
            if let Err(error) = done {
                break Err(error);
            }
            if let Some(limit) = limit {
                let took = relocation.copied().saturating_sub(copied.bytes) as f64 / limit as f64;
                may_go_on = may_go_on.max(begun) + Duration::from_secs_f64(took);
                self.host.tasks.sleep_until(may_go_on).await;
            }
        };
        if !matches!(ended, Ok(true))
            && let Err(error) = on_thread(&self.host, &lane, move || relocation.abandon()).await
        {
            tracing::warn!(partition = %name, %error, "an unfinished copy is left until the next start");
        }
        ended
    }

    /// Switches the log to the copy. Most data is synced first, because appends are blocked during the last step.
    async fn finish(
        &self,
        partition: &Arc<Partition>,
        relocation: Relocation,
        lane: &str,
    ) -> (Relocation, Result<bool, MoveError>) {
        let (relocation, synced) = on_thread(&self.host, lane, move || {
            let synced = relocation.sync_newest();
            (relocation, synced)
        })
        .await;
        if let Err(error) = synced {
            return (relocation, Err(error));
        }
        let (to, from) = (relocation.to().clone(), partition.view().log_dir().clone());
        let (unique, now, own) = (self.storage.unique(), self.host.clock.wall(), partition.clone());
        let mut relocation = relocation;
        let (relocation, moved) = on_directory_thread(&self.host, &to, move || {
            let moved = own.on_thread(|log| log.relocate(&mut relocation, (own.watermark(), &unique), now));
            (relocation, moved)
        })
        .await;
        let ended = moved.map(|doomed| {
            let has_moved = doomed.is_some();
            if let Some(doomed) = doomed {
                self.storage.has_moved(partition, &from, doomed);
            }
            has_moved
        });
        (relocation, ended)
    }
}
