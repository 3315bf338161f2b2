//! Background log compaction. In each round a worker finds the logs that are due, and compacts them in the order of their
//! dirty ratios, on a dedicated thread of their directory. Then it deletes old segments of compacted logs.

use super::facts::{InDir, compacted_by_dir};
use super::retention;
use crate::storage::Storage;
use crate::storage::cleaner::Look;
use crate::storage::holds::Retention;
use crate::storage::threads::on_thread;
use ottla_host::Host;
use ottla_log::compact::{CompactError, Compaction, Limits, Plan, Progress};
use ottla_log::{Log, LogDir};
use ottla_metadata::settings::config::cleaner::CleanerConfig;
use ottla_replica::{CheckpointKind, Partition};
use ottla_wire::ids::Offset;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Bytes that a thread compacts between checks of the clock and the partition.
const TURN_BYTES: u64 = 8 << 20;
/// Steps per second when throttled.
const TURNS_A_SECOND: u64 = 10;
/// A round lasts for `log.cleaner.backoff.ms`, and for at least this many times its look at all logs.
const ROUND_PER_SCAN: u32 = 10;
/// During a round, the checkpoint of compaction is written after one compaction for this many of its entries. An entry that a
/// crash loses only makes that log be compacted again.
const ENTRIES_PER_COMPACTION: usize = 16;

/// One of `log.cleaner.threads`.
struct Worker {
    storage: Arc<Storage>,
    host: Host,
    config: CleanerConfig,
    number: usize,
}

/// The part of a log that can be compacted.
struct PlannedLog {
    plan: Plan,
    is_due: bool,
}

/// Why a compaction ended early.
enum Ended {
    /// The partition was removed, or its log was truncated. Any remaining data is compacted later.
    Changed,
    Failed(CompactError),
}

impl From<io::Error> for Ended {
    fn from(error: io::Error) -> Ended {
        Ended::Failed(error.into())
    }
}

/// Compacts logs, one after the other, until the task is aborted.
pub(super) async fn work(storage: Arc<Storage>, number: usize, settings_changed: Arc<Notify>) {
    while storage.until_open().await.is_ok() {
        let config = current_config(&storage);
        if number >= config.threads {
            settings_changed.notified().await;
            continue;
        }
        let worker = Worker { storage: storage.clone(), host: storage.host().clone(), config, number };
        let has_compacted = worker.compact_round().await;
        for of_dir in compacted_by_dir(&worker.storage) {
            let lane = worker.lane(&of_dir.dir);
            retention::delete_compacted(&worker.storage, of_dir, &lane).await;
        }
        if !has_compacted {
            let backoff = Duration::from_millis(worker.config.backoff_ms.max(1));
            tokio::select! {
                biased;
                () = settings_changed.notified() => {}
                () = worker.host.tasks.sleep_until(worker.host.clock.monotonic() + backoff) => {}
            }
        }
    }
}

fn current_config(storage: &Storage) -> CleanerConfig {
    let settings = storage.settings();
    settings.cleaner.fitted(&settings.given, &storage.host().reserves)
}

impl Worker {
    fn lane(&self, dir: &LogDir) -> String {
        format!("{} cleaner {}", dir.lane(), self.number)
    }

    /// Compacts the logs that are due, until it is time to look at all logs again. Returns false if it has compacted none.
    async fn compact_round(&self) -> bool {
        let begun = self.host.clock.monotonic();
        let due = self.find_due().await;
        let found = self.host.clock.monotonic();
        let end = found + Duration::from_millis(self.config.backoff_ms).max(found.since(begun) * ROUND_PER_SCAN);
        let mut has_compacted = false;
        for partition in due {
            has_compacted |= self.compact_if_due(&partition).await;
            let is_over = self.host.clock.monotonic() > end || self.config != current_config(&self.storage);
            if has_compacted && is_over {
                break;
            }
        }
        for dir in self.storage.dirs().iter().filter(|dir| !dir.is_offline()) {
            if dir.checkpoint_load(CheckpointKind::Cleaner.file()).unwritten > 0 {
                self.save_checkpoint(dir, CheckpointKind::Cleaner).await;
            }
        }
        has_compacted
    }

    /// Returns the logs that are due, the dirtiest first.
    async fn find_due(&self) -> Vec<Arc<Partition>> {
        let mut due = Vec::new();
        let mut look = Look::default();
        for InDir { dir, mut partitions } in compacted_by_dir(&self.storage) {
            partitions.retain(|partition| partition.view().segment_count() > 1);
            let storage = self.storage.clone();
            let plans = move || partitions.into_iter().map(|one| (plan(&storage, &one), one)).collect::<Vec<_>>();
            for (planned, partition) in on_thread(&self.host, &self.lane(&dir), plans).await {
                let Some(PlannedLog { plan, is_due }) = planned else { continue };
                look.note(&plan);
                if is_due && self.storage.cleaner().is_free(&partition) {
                    due.push((plan.dirty_ppm(), partition));
                }
            }
        }
        self.storage.cleaner().looked(&look, self.host.clock.monotonic());
        due.sort_by_key(|(dirty_ppm, _)| std::cmp::Reverse(*dirty_ppm));
        due.into_iter().map(|(_, partition)| partition).collect()
    }

    /// Compacts one log. Returns false if another worker has it, if it is no longer due, or if that could not be done.
    async fn compact_if_due(&self, partition: &Arc<Partition>) -> bool {
        let cleaner = self.storage.cleaner();
        let Some(taken) = cleaner.is_free(partition).then(|| cleaner.take(partition)).flatten() else { return false };
        let dir = partition.view().log_dir().clone();
        let generation = partition.view().generation();
        let storage = self.storage.clone();
        let own = partition.clone();
        let planned = on_thread(&self.host, &self.lane(&dir), move || plan(&storage, &own)).await;
        let Some(PlannedLog { plan, is_due: true }) = planned else { return false };
        // Recovery after a power loss drops records after an offset gap, unless the recovery point covers them. The first
        // write of a round has the recovery points of all its logs.
        if !self.save_checkpoint(&dir, CheckpointKind::RecoveryPoint).await {
            return false;
        }
        let begun = self.host.clock.monotonic();
        let ended = self.compact(partition, plan, generation).await;
        let name = partition.view().name();
        match ended {
            Ok(stats) => {
                let took = self.host.clock.monotonic() - begun;
                tracing::info!(partition = %name, ?took, ?stats, "log compacted");
                taken.done(stats, took);
                partition.note_checkpoint(CheckpointKind::Cleaner);
                let load = dir.checkpoint_load(CheckpointKind::Cleaner.file());
                if load.unwritten * ENTRIES_PER_COMPACTION >= load.entries {
                    self.save_checkpoint(&dir, CheckpointKind::Cleaner).await;
                }
                return true;
            }
            Err(Ended::Changed) => tracing::info!(partition = %name, "the log has changed, its compaction begins anew"),
            // A full disk does not fail the directory. The partial output is removed, and the next attempt may find
            // more space.
            Err(Ended::Failed(CompactError::Io(error))) => dir.fail_unless_full("compact a log", &error),
            // The next attempt would end in the same way.
            Err(Ended::Failed(
                error @ (CompactError::Damaged { .. } | CompactError::NoRoom(_) | CompactError::TooLarge { .. }),
            )) => {
                tracing::error!(partition = %name, %error, "the log cannot be compacted and grows from now on");
                taken.is_uncleanable(plan.dirty_bytes);
                if let CompactError::Damaged { segment, .. } = error {
                    partition.view().report_damage(segment);
                }
            }
        }
        false
    }

    /// Returns whether the file of a checkpoint has all changes now.
    async fn save_checkpoint(&self, dir: &Arc<LogDir>, kind: CheckpointKind) -> bool {
        let own = dir.clone();
        let saved = on_thread(&self.host, &self.lane(dir), move || own.save_checkpoint(kind.file())).await;
        saved.inspect_err(|error| dir.fail_unless_full("write a checkpoint", error)).is_ok()
    }

    /// Carries out a plan that was made for this generation of the log.
    async fn compact(
        &self,
        partition: &Arc<Partition>,
        plan: Plan,
        generation: u64,
    ) -> Result<ottla_log::compact::Stats, Ended> {
        let threads = self.config.threads.max(1);
        let limits = Limits {
            keys_bytes: self.config.dedupe_bytes / threads,
            keys_load_ppm: self.config.dedupe_load_ppm,
            buffer_bytes: self.config.io_buffer_bytes / threads,
        };
        let (watermark, now) = (partition.watermark(), self.host.clock.wall());
        let mut compaction =
            partition.when_free(|log: &mut Log| log.begin_compaction(plan, watermark, limits, now)).await;
        let lane = self.lane(partition.view().log_dir());
        let bytes_a_second = (self.config.io_bytes_per_second / threads as u64).max(1);
        let turn_bytes = TURN_BYTES.min(bytes_a_second / TURNS_A_SECOND);
        let mut may_go_on = self.host.clock.monotonic();
        let ended = loop {
            let (before, begun) = (bytes_of(&compaction), self.host.clock.monotonic());
            let (same, progress) = on_thread(&self.host, &lane, move || turn(compaction, turn_bytes)).await;
            compaction = same;
            // A truncation removes files, which is no fault of the disk. The writer is free only when it has ended.
            let is_same = |log: &mut Log| log.view().generation() == generation;
            if partition.is_readable().is_err() || !partition.when_free(is_same).await {
                break Err(Ended::Changed);
            }
            match progress {
                Ok(Progress::Working) => {}
                Ok(Progress::Ready(group)) => match self.storage.swap_in(partition, group, &lane, |_| true).await {
                    Ok(true) => {}
                    Ok(false) => break Err(Ended::Changed),
                    Err(error) => break Err(error.into()),
                },
                Ok(Progress::Done(cleaned)) => {
                    partition.when_free(|log| is_same(log).then(|| log.set_cleaned(cleaned))).await;
                    return Ok(compaction.stats());
                }
                Err(error) => break Err(Ended::Failed(error)),
            }
            let took = Duration::from_secs_f64((bytes_of(&compaction) - before) as f64 / bytes_a_second as f64);
            may_go_on = may_go_on.max(begun) + took;
            if may_go_on > self.host.clock.monotonic() {
                self.host.tasks.sleep_until(may_go_on).await;
            }
        };
        let given_up = on_thread(&self.host, &lane, move || compaction.give_up()).await;
        if let Err(error) =
            given_up.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
        {
            tracing::warn!(partition = %partition.view().name(), %error, "files of an unfinished compaction are left");
        }
        ended
    }
}

/// Plans the compaction of a log, and notes the recovery point that a due plan depends on. Call it on a thread that may wait.
fn plan(storage: &Storage, partition: &Partition) -> Option<PlannedLog> {
    let now = storage.host().clock.wall();
    let dir = partition.view().log_dir();
    let plan_up_to = |end, log: &Log| -> io::Result<_> {
        let plan = if log.config().compact && !dir.is_offline() { log.plan_compaction(end, now)? } else { None };
        let planned = plan.map(|plan| PlannedLog { plan, is_due: plan.is_due(log.config()) });
        let is_uncovered = |plan: Plan| dir.recovery_point(partition.view().name()) < Some(plan.first_uncleanable);
        if planned.as_ref().is_some_and(|planned| planned.is_due && is_uncovered(planned.plan)) {
            partition.note_checkpoint(CheckpointKind::RecoveryPoint);
        }
        Ok(planned)
    };
    let planned = compactable_end(storage, partition).and_then(|end| partition.on_thread(|log| plan_up_to(end, log)));
    planned.inspect_err(|error| dir.fail_unless_full("look at a log to compact", error)).ok()?
}

/// Returns the last stable offset, or less if the topic's table needs records. The time of a tombstone begins with its
/// first compaction, so the table sees each one.
fn compactable_end(storage: &Storage, partition: &Partition) -> io::Result<Offset> {
    let stable = partition.stable();
    let Some(hold) = storage.hold_on(partition) else { return Ok(stable) };
    let at_once = Retention { ms: Some(0), bytes: None };
    Ok(stable.min(hold.first_local(partition.view(), at_once, storage.host().clock.wall())?))
}

fn bytes_of(compaction: &Compaction) -> u64 {
    let stats = compaction.stats();
    stats.bytes_indexed + stats.bytes_read + stats.bytes_written
}

/// Compacts about `bytes` bytes, or fewer if the caller has to act first.
fn turn(mut compaction: Compaction, bytes: u64) -> (Compaction, Result<Progress, CompactError>) {
    let upto = bytes_of(&compaction) + bytes;
    loop {
        match compaction.step() {
            Ok(Progress::Working) if bytes_of(&compaction) < upto => {}
            progress => return (compaction, progress),
        }
    }
}
