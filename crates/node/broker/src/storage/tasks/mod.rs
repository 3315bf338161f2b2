//! Background tasks, one per table row. Each plans from a snapshot of the state, and applies one effect that is safe to
//! repeat.

mod checkpoints;
mod cleaner;
mod cleaners;
mod close;
mod facts;
mod mover;
mod reserves;
mod retention;
mod verifier;

pub(crate) use checkpoints::write_log_starts;
pub(crate) use close::close;
pub(crate) use reserves::keep_reserves;

use crate::storage::Storage;
use crate::storage::threads::on_directory_thread;
use facts::{InDir, active_by_dir, by_dir};
use ottla_host::tasks::TaskHandle;
use ottla_host::{Host, WallClock};
use ottla_log::{Flush, LogDir};
use ottla_metadata::BrokerConfig;
use ottla_replica::{CheckpointKind, Partition};
use std::sync::Arc;
use std::time::Duration;

/// Partitions whose files are synced together.
const SYNC_GROUP: usize = 64;
/// Descriptors for work that a process has for each partition of such a group. A sync opens about seven files.
const DESCRIPTORS_PER_SYNC: usize = 16;

/// The largest jump of the clock that needs no restart: a laptop's sleep over a weekend.
const ACCEPTED_JUMP_MS_MAX: i64 = 3 * 86_400_000;

/// A task of the table.
struct Row {
    name: &'static str,
    /// Time between the end of a run and the next; None when the settings turn it off.
    interval: fn(&BrokerConfig) -> Option<Duration>,
    run: fn(Arc<Storage>) -> ottla_host::BoxFuture<'static, ()>,
}

static TABLE: &[Row] = &[
    Row {
        name: "log retention",
        interval: |config| millis(config.tasks.retention_check_ms),
        run: |storage| Box::pin(async move { retention::delete_uncompacted(&storage).await }),
    },
    Row {
        name: "log retention on a full disk",
        interval: |config| millis(config.tasks.retention_check_ms).and(millis(5_000)),
        run: |storage| Box::pin(async move { retention::make_room(&storage).await }),
    },
    Row {
        name: "copies of removed records",
        interval: |config| millis(config.tasks.retention_check_ms.max(60_000)),
        run: |storage| Box::pin(async move { retention::expire_copies(&storage).await }),
    },
    Row {
        name: "log flusher",
        interval: |config| millis(config.tasks.flush_scheduler_ms.min(1_000)),
        run: |storage| Box::pin(async move { flush_due(&storage).await }),
    },
    Row {
        name: "idle files",
        interval: |_| millis(2_000),
        run: |storage| {
            Box::pin(async move { storage.context.active_partitions().iter().for_each(|one| one.rest_if_idle()) })
        },
    },
    Row {
        // Retention, compaction and searches open files without making their partitions active.
        name: "files of resting partitions",
        interval: |_| millis(60_000),
        run: |storage| Box::pin(async move { storage.registry().each(|_, partition| partition.rest_if_idle()) }),
    },
    Row {
        name: "stray logs",
        interval: |_| millis(3_000),
        run: |storage| Box::pin(async move { storage.review_other_files().await }),
    },
    Row {
        name: "suspected segments",
        interval: |_| millis(2_000),
        run: |storage| Box::pin(async move { verifier::verify_suspects(&storage).await }),
    },
    Row {
        name: "codec memory",
        interval: |_| millis(10_000),
        run: |_| Box::pin(async { ottla_wire::codec::release_memory() }),
    },
    Row {
        name: "file deletion",
        interval: |_| millis(1_000),
        run: |storage| Box::pin(async move { remove_doomed(&storage).await }),
    },
    Row {
        name: "high watermark checkpoint",
        interval: |config| millis(config.tasks.high_watermark_checkpoint_ms),
        run: |storage| Box::pin(async move { checkpoints::write_watermarks(&storage).await }),
    },
    Row {
        name: "recovery point checkpoint",
        interval: |config| millis(config.tasks.recovery_point_checkpoint_ms),
        run: |storage| Box::pin(async move { checkpoints::write_all(&storage, CheckpointKind::RecoveryPoint).await }),
    },
    Row {
        name: "log start checkpoint",
        interval: |config| millis(config.tasks.log_start_checkpoint_ms),
        run: |storage| Box::pin(async move { checkpoints::write_all(&storage, CheckpointKind::LogStart).await }),
    },
    Row {
        name: "lagging followers",
        interval: |config| millis(config.tasks.replica_lag_ms_max.unsigned_abs() / 2),
        run: |storage| Box::pin(async move { look_at_followers(&storage) }),
    },
    Row {
        name: "clock review",
        interval: |_| millis(60_000),
        run: |storage| Box::pin(async move { review_clock(storage.host()) }),
    },
    Row {
        name: "producer expiry",
        interval: |config| millis(config.tasks.producer_expiration_check_ms),
        run: |storage| Box::pin(async move { expire_producers(&storage).await }),
    },
];

fn sync_group(host: &Host) -> usize {
    (host.reserves.descriptors().work / DESCRIPTORS_PER_SYNC).clamp(1, SYNC_GROUP)
}

fn millis(millis: u64) -> Option<Duration> {
    (millis < i64::MAX as u64).then(|| Duration::from_millis(millis.max(1)))
}

/// Starts every task of the table. Each begins when all partitions are open and runs until it is aborted.
pub(crate) fn start(host: &Host, config: &BrokerConfig, storage: &Arc<Storage>) -> Vec<Arc<dyn TaskHandle>> {
    let rows = TABLE.iter().filter_map(|row| Some((row, (row.interval)(config)?)));
    let rows = rows.map(|(row, interval)| {
        host.tasks.spawn(row.name, Box::pin(repeat(host.clone(), storage.clone(), row, interval)))
    });
    let mover = host.tasks.spawn("log directory mover", Box::pin(mover::work(storage.clone())));
    let verifier = host.tasks.spawn("segment verifier", Box::pin(verifier::work(storage.clone())));
    rows.chain([cleaners::start(storage), mover, verifier]).collect()
}

async fn repeat(host: Host, storage: Arc<Storage>, row: &'static Row, interval: Duration) {
    while storage.until_open().await.is_ok() {
        host.tasks.sleep_until(host.clock.monotonic() + interval).await;
        (row.run)(storage.clone()).await;
    }
}

/// Starts the task that notices when the disk of a directory hangs.
pub(crate) fn watch_for_hangs(dir: Arc<LogDir>) -> Arc<dyn TaskHandle> {
    dir.host().tasks.clone().spawn("hangs of a log directory", Box::pin(dir.watch_for_hangs()))
}

fn review_clock(host: &Host) {
    let now = host.clock.wall();
    if is_acceptable(host, now) && host.review_clock() {
        tracing::info!("this broker trusts its clock again, because the clock has been steady for hours");
    }
    if let Some(doubt) = host.clock_doubt(now) {
        tracing::warn!(
            ahead_ms = now.0.saturating_sub(doubt.expected.0),
            "this broker's clock has jumped or differs from the controller's, so it deletes by the earlier time; `ottla health` \
             names the clock to correct"
        );
    }
}

/// Returns whether the clock may be accepted without an operator. A wrong one that is far ahead would delete every record.
fn is_acceptable(host: &Host, now: WallClock) -> bool {
    now.0.saturating_sub(host.expiry_time_at(now).0) <= ACCEPTED_JUMP_MS_MAX
}

/// Makes leaders propose ISRs without their lagging followers.
fn look_at_followers(storage: &Storage) {
    storage.registry().each(|_, partition| {
        if partition.leads().is_ok() {
            partition.look();
        }
    });
}

async fn remove_doomed(storage: &Storage) {
    for (dir, doomed) in storage.take_due() {
        let disk = dir.host().disk.clone();
        let work = move || doomed.remove(&*disk).map_err(|error| (doomed, error));
        if let Err((doomed, error)) = on_directory_thread(storage.host(), &dir, work).await {
            dir.fail_unless_full("remove deleted files", &error);
            if !dir.is_offline() {
                storage.doom(&dir, doomed);
            }
        }
    }
}

/// Syncs the logs that are due because of `flush.messages`, `flush.ms` or closed segments.
async fn flush_due(storage: &Storage) {
    let host = storage.host();
    for InDir { dir, partitions } in active_by_dir(storage) {
        let now = host.clock.wall();
        let mut due = Vec::new();
        for partition in partitions {
            let is_due = partition.when_free(|log| log.flush_due(now).then(|| log.active_flush_due(now))).await;
            due.extend(is_due.map(|active| (partition, active)));
        }
        for group in due.chunks(sync_group(host)) {
            sync(host, &dir, group).await;
        }
    }
}

/// Syncs partitions of a directory, including the active segment of each one whose flag is set.
async fn sync(host: &Host, dir: &Arc<LogDir>, group: &[(Arc<Partition>, bool)]) {
    let (own, group) = (dir.clone(), group.to_vec());
    // Preparing a flush opens and writes small files, which must not block an async worker.
    let prepare = move || {
        let mut flushes = Vec::with_capacity(group.len());
        for (partition, active) in group {
            match partition.on_thread(|log| log.flush(active)) {
                Ok(Some(flush)) => flushes.push((partition, flush)),
                Ok(None) => {}
                Err(error) => own.fail_unless_full("prepare a sync", &error),
            }
        }
        flushes
    };
    let flushes = on_directory_thread(host, dir, prepare).await;
    sync_flushes(host, dir, flushes).await;
}

/// Runs the prepared flushes and reports their completion to the logs.
async fn sync_flushes(host: &Host, dir: &Arc<LogDir>, flushes: Vec<(Arc<Partition>, Flush)>) {
    let (partitions, mut flushes): (Vec<_>, Vec<_>) = flushes.into_iter().unzip();
    let through: Vec<_> = flushes.iter().map(|flush| flush.through).collect();
    if dir.sync(&mut flushes).await.is_ok() {
        let now = host.clock.wall();
        for (partition, through) in partitions.into_iter().zip(through) {
            partition.when_free(|log| log.flushed(through, now)).await;
        }
    }
}

async fn expire_producers(storage: &Storage) {
    let now = storage.host().clock.wall();
    for InDir { partitions, .. } in by_dir(storage) {
        for partition in partitions {
            partition.when_free(|log| log.expire_producers(now)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::review_clock;
    use ottla_sim::Sim;
    use std::time::Duration;

    #[test]
    fn steady_clock_is_accepted_unless_it_has_jumped_days_ahead() {
        let is_accepted = |jump_ms: i64| {
            let story = async move |sim: Sim| {
                let node = sim.node("a");
                let host = node.host().with_watched_clock();
                node.clock().jump_wall(jump_ms);
                for _ in 0..8 {
                    review_clock(&host);
                    sim.sleep(Duration::from_secs(3_600)).await;
                }
                host.clock_doubt(host.clock.wall()).is_none()
            };
            Sim::run(1, story).answer
        };
        assert_eq!([600_000, -30 * 86_400_000, 4 * 86_400_000].map(is_accepted), [true, true, false]);
    }
}
