//! Background log compaction. Each worker takes the log with the highest dirty ratio, and compacts it on a dedicated
//! thread of its directory. Then it deletes old segments of compacted logs.

use super::checkpoints::{self, CLEANED, RECOVERY_POINTS};
use super::facts::{InDir, by_dir};
use super::retention;
use crate::storage::Storage;
use crate::storage::cleaner::{Look, Taken};
use crate::storage::holds::Retention;
use crate::storage::threads::on_thread;
use ottla_host::Host;
use ottla_host::reserves::MemoryUse;
use ottla_log::compact::{CompactError, Compaction, Group, Limits, Plan, Progress};
use ottla_log::log::Swapped;
use ottla_log::{Log, LogDir};
use ottla_metadata::settings::config::cleaner::CleanerConfig;
use ottla_replica::Partition;
use ottla_wire::ids::Offset;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Bytes that a thread compacts between checks of the clock and the partition.
const TURN_BYTES: u64 = 8 << 20;
/// Steps per second when throttled.
const TURNS_A_SECOND: u64 = 10;
/// Interval between checks whether the journal has recorded a segment swap.
const ANNOUNCED_INTERVAL: Duration = Duration::from_millis(1);

/// One of `log.cleaner.threads`.
struct Worker {
    storage: Arc<Storage>,
    host: Host,
    config: CleanerConfig,
    number: usize,
}

/// A log that is to be compacted.
struct Candidate {
    of_dir: InDir,
    partition: Arc<Partition>,
    plan: Plan,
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
        let config = storage.settings().cleaner.clone();
        if number >= config.threads {
            settings_changed.notified().await;
            continue;
        }
        let worker = Worker { storage: storage.clone(), host: storage.host().clone(), config, number };
        let has_compacted = worker.compact_dirtiest().await;
        for of_dir in by_dir(&worker.storage) {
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

impl Worker {
    fn lane(&self, dir: &LogDir) -> String {
        format!("{} cleaner {}", dir.lane(), self.number)
    }

    /// Compacts one log. False if there was none to compact, or it could not be done.
    async fn compact_dirtiest(&self) -> bool {
        let Some((candidate, taken)) = self.choose().await else { return false };
        let Candidate { of_dir, partition, plan } = candidate;
        // Recovery after a power loss drops records after an offset gap, unless the recovery point covers them.
        checkpoints::write(&self.storage, &of_dir.dir, &RECOVERY_POINTS).await;
        let begun = self.host.clock.monotonic();
        let ended = self.compact(&partition, plan).await;
        let name = partition.view().name();
        match ended {
            Ok(stats) => {
                let took = self.host.clock.monotonic() - begun;
                tracing::info!(partition = %name, ?took, ?stats, "log compacted");
                taken.done(stats, took);
                checkpoints::write(&self.storage, &of_dir.dir, &CLEANED).await;
                true
            }
            Err(Ended::Changed) => {
                tracing::info!(partition = %name, "the log has changed, its compaction begins anew");
                false
            }
            // A full disk does not fail the directory. The partial output is removed, and the next attempt may find
            // more space.
            Err(Ended::Failed(CompactError::Io(error))) => {
                of_dir.dir.fail_unless_full("compact a log", &error);
                false
            }
            // The next attempt would end in the same way.
            Err(Ended::Failed(
                error @ (CompactError::Damaged { .. } | CompactError::NoRoom(_) | CompactError::TooLarge { .. }),
            )) => {
                tracing::error!(partition = %name, %error, "the log cannot be compacted and grows from now on");
                taken.is_uncleanable(plan.dirty_bytes);
                false
            }
        }
    }

    /// Claims the log that most needs compaction.
    async fn choose(&self) -> Option<(Candidate, Taken)> {
        let mut found: Vec<Candidate> = Vec::new();
        let mut look = Look::default();
        for of_dir in by_dir(&self.storage) {
            let (partitions, now) = (of_dir.partitions.clone(), self.host.clock.wall());
            let storage = self.storage.clone();
            let plans = move || {
                let plan = |partition: Arc<Partition>| {
                    let planned = compactable_end(&storage, &partition).and_then(|end| {
                        partition.on_thread(|log| match log.config().compact {
                            true => Ok(log.plan_compaction(end, now)?.map(|plan| (plan, plan.is_due(log.config())))),
                            false => Ok(None),
                        })
                    });
                    (partition, planned)
                };
                let closed = partitions.into_iter().filter(|partition| partition.view().segment_count() > 1);
                closed.map(plan).collect::<Vec<(_, io::Result<_>)>>()
            };
            for (partition, planned) in on_thread(&self.host, &self.lane(&of_dir.dir), plans).await {
                match planned {
                    Ok(Some((plan, is_due))) => {
                        look.note(&plan);
                        if is_due && self.storage.cleaner().is_free(&partition) {
                            found.push(Candidate { of_dir: of_dir.clone(), partition, plan });
                        }
                    }
                    Ok(None) => {}
                    Err(error) => of_dir.dir.fail_unless_full("look at a log to compact", &error),
                }
            }
        }
        self.storage.cleaner().looked(&look, self.host.clock.monotonic());
        found.sort_by_key(|candidate| std::cmp::Reverse(candidate.plan.dirty_ppm()));
        let take = |candidate: Candidate| {
            let taken = self.storage.cleaner().take(&candidate.partition)?;
            Some((candidate, taken))
        };
        found.into_iter().find_map(take)
    }

    async fn compact(&self, partition: &Arc<Partition>, plan: Plan) -> Result<ottla_log::compact::Stats, Ended> {
        let threads = self.config.threads.max(1);
        let mut keys_bytes = self.config.dedupe_bytes;
        if !self.storage.settings().given.contains_key("log.cleaner.dedupe.buffer.size") {
            keys_bytes = keys_bytes.min(self.host.reserves.memory_for(MemoryUse::Compaction));
        }
        let limits = Limits {
            keys_bytes: keys_bytes / threads,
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
            if partition.is_readable().is_err() {
                break Err(Ended::Changed);
            }
            match progress {
                Ok(Progress::Working) => {}
                Ok(Progress::Ready(group)) => {
                    if let Err(ended) = self.swap(partition, group).await {
                        break Err(ended);
                    }
                }
                Ok(Progress::Done(cleaned)) => {
                    partition.when_free(|log| log.set_cleaned(cleaned)).await;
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

    /// Replaces the original segments with the compacted ones.
    async fn swap(&self, partition: &Arc<Partition>, mut group: Group) -> Result<(), Ended> {
        if !partition.when_free(|log| log.announce(&mut group)).await {
            return Err(Ended::Changed);
        }
        while !group.is_announced() {
            if partition.view().log_dir().is_offline() {
                return Err(Ended::Changed);
            }
            self.host.tasks.sleep_until(self.host.clock.monotonic() + ANNOUNCED_INTERVAL).await;
        }
        let (dir, now) = (partition.view().log_dir().clone(), self.host.clock.wall());
        let (own, partition) = (dir.clone(), partition.clone());
        let work = move || -> io::Result<_> {
            let Some(Swapped { flush, doomed }) = partition.on_thread(|log| log.swap_in(&group, now))? else {
                return Ok(None);
            };
            own.sync_now(&flush).map_err(io::Error::other)?;
            Ok(Some(doomed))
        };
        let doomed = on_thread(&self.host, &self.lane(&dir), work).await?.ok_or(Ended::Changed)?;
        self.storage.doom(&dir, doomed);
        Ok(())
    }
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
