//! Repairs damaged segments from other replicas, one at a time. [`RepairAttempt`] decides, and this file carries out its effects.

use super::Around;
use crate::partitions::hand_over;
use crate::peers::brokers::Brokers;
use crate::peers::replica_reads::ReplicaRead;
use crate::storage::Storage;
use crate::storage::damages::KnownDamage;
use crate::storage::threads::on_thread;
use bytes::Bytes;
use ottla_log::Log;
use ottla_log::compact::{Group, Repair, RepairScope, RepairStep};
use ottla_log::verify::SegmentDamage;
use ottla_metadata::image::partition::DIRECTORY_LOST;
use ottla_replica::repair::{CHANGE_MAX, RepairAttempt, RepairEffect, RepairError, RepairEvent, ReplicaSnapshot};
use ottla_replica::{CheckpointKind, Partition};
use ottla_wire::ErrorCode;
use ottla_wire::batch::StoredBatches;
use ottla_wire::ids::{BrokerId, Offset};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Time limit of a fetch.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes of one fetch.
const FETCH_BYTES: i32 = 1 << 20;
const CHANGED: RepairEvent = RepairEvent::Failed(RepairError::Changed);

/// The resources of one attempt.
struct RepairDriver<'a> {
    around: &'a Around,
    storage: &'a Storage,
    brokers: &'a Brokers,
    partition: Arc<Partition>,
    damage: SegmentDamage,
    thread: String,
    /// Keeps compaction and moves away from the log.
    exclusion: Option<Box<dyn Send + Sync>>,
    /// The replacements that are being written, and then their files.
    repair: Option<Repair>,
    group: Option<Group>,
}

/// Repairs segments for as long as the broker runs.
pub(super) async fn run(around: Arc<Around>, storage: Arc<Storage>, brokers: Brokers) {
    loop {
        storage.damages.until_changed(&around.host).await;
        while let Some(known) = storage.damages.next_due(around.host.clock.monotonic()) {
            brokers.follow(&around.image.load_full());
            let KnownDamage { partition, damage, .. } = known.clone();
            let file = damage.path(partition.view());
            let driver = RepairDriver {
                around: &around,
                storage: &storage,
                brokers: &brokers,
                thread: format!("{} verifier", partition.view().log_dir().lane()),
                partition,
                damage,
                exclusion: None,
                repair: None,
                group: None,
            };
            match driver.run().await {
                Ok(()) => tracing::info!(file = %file.display(), "damaged segment repaired from other replicas"),
                Err(error) => storage.damages.postpone(known, error.to_string(), around.host.clock.monotonic()),
            }
        }
    }
}

/// Returns whether no follower can be in the middle of a copy of this log. Such a copy would mix two compacted logs.
fn is_not_copied(partition: &Partition) -> bool {
    partition.leads().is_err() || partition.absences().is_empty()
}

impl RepairDriver<'_> {
    async fn run(mut self) -> Result<(), RepairError> {
        let is_compactable = self.partition.when_free(|log| log.is_compactable(&self.damage)).await;
        let mut attempt = RepairAttempt::new(self.offset(), is_compactable);
        let mut event = RepairEvent::Continued;
        let failed = |error: io::Error| RepairError::Disk(error.to_string());
        loop {
            let now = self.around.host.clock.monotonic();
            let replica = self.snapshot();
            let outcome = match attempt.step(now, &replica, event) {
                RepairEffect::Probe(source) => Ok(self.probe(source).await),
                RepairEffect::HandOver => Ok(self.hand_over().await),
                RepairEffect::Withdraw => {
                    self.storage.withdraw_directory(&self.partition, &self.around.image.load());
                    Ok(RepairEvent::Continued)
                }
                RepairEffect::Close(scope) => self.close(scope).await,
                RepairEffect::Begin(scope, end) => self.begin(scope, end).await,
                RepairEffect::Copy(source) => self.copy(source).await,
                RepairEffect::Swap(scope) => self.swap(scope).await,
                RepairEffect::AwaitChange(until) => {
                    let changed = self.partition.until(|| self.snapshot() != replica);
                    self.around.host.within(until.since(now), changed).await;
                    Ok(RepairEvent::Continued)
                }
                RepairEffect::Wait(until) => {
                    self.around.host.tasks.sleep_until(until).await;
                    Ok(RepairEvent::Continued)
                }
                RepairEffect::End(outcome) => return outcome.and(self.discard().await.map_err(failed)),
            };
            event = outcome.unwrap_or_else(|error| RepairEvent::Failed(failed(error)));
        }
    }

    /// Returns the first damaged offset that the log still serves.
    fn offset(&self) -> Offset {
        self.damage.offset.max(self.partition.view().start())
    }

    fn snapshot(&self) -> ReplicaSnapshot {
        let image = self.around.image.load();
        let fact = image.partition(self.partition.topic(), self.partition.index());
        let is_other =
            |id: &BrokerId| *id != self.around.node && image.broker(*id).is_some_and(|broker| broker.is_active());
        ReplicaSnapshot {
            own: self.around.node,
            leads: self.partition.leads().is_ok(),
            others: fact.iter().flat_map(|fact| fact.replicas.as_slice()).copied().filter(is_other).collect(),
            absent: self.partition.absences().into_iter().map(|(id, _)| id).collect(),
            settled_end: self.partition.watermark().min(self.partition.recovery_point()),
        }
    }

    /// Returns a replica's batches, or the event that stands for its error.
    async fn fetch(&self, source: BrokerId, from: Offset) -> Result<Bytes, RepairEvent> {
        let read = ReplicaRead { partition: self.partition.id(), from, bytes_max: FETCH_BYTES };
        let fetched = read.fetch(self.brokers, source, self.around.host.clock.monotonic() + TIMEOUT).await;
        fetched.map_err(|code| match code {
            ErrorCode::KAFKA_STORAGE_ERROR | ErrorCode::OFFSET_OUT_OF_RANGE => RepairEvent::Lacking(from),
            code => RepairEvent::Unanswered(code),
        })
    }

    async fn probe(&self, source: BrokerId) -> RepairEvent {
        let batches = match self.fetch(source, self.offset()).await {
            Ok(batches) => batches,
            Err(event) => return event,
        };
        let first = StoredBatches::new(&batches).next().and_then(Result::ok);
        let is_intact = first.is_some_and(|(header, bytes)| header.verify(bytes).is_ok());
        if is_intact { RepairEvent::Served } else { RepairEvent::Lacking(self.offset()) }
    }

    /// Has another member of the ISR elected, as for a full disk.
    async fn hand_over(&self) -> RepairEvent {
        if !self.around.image.load().metadata_version().has_directories() {
            return RepairEvent::Continued;
        }
        hand_over::prepare(&self.around.host, vec![self.partition.clone()], CHANGE_MAX).await;
        if self.partition.successor_behind().await.is_some() {
            return RepairEvent::Continued;
        }
        self.storage.tell_directory(&self.partition, DIRECTORY_LOST);
        RepairEvent::Offered
    }

    async fn close(&mut self, scope: RepairScope) -> io::Result<RepairEvent> {
        if self.exclusion.is_none() {
            let Some(taken) = self.storage.cleaner().take(&self.partition) else { return Ok(CHANGED) };
            self.exclusion = Some(Box::new(taken));
        }
        let now = self.around.host.clock.wall();
        self.on_log(move |log, damage| log.close_for_repair(damage, scope, now)).await.map(RepairEvent::Closed)
    }

    async fn begin(&mut self, scope: RepairScope, end: Offset) -> io::Result<RepairEvent> {
        self.discard().await?;
        self.repair = self.on_log(move |log, damage| log.begin_repair(damage, scope, end)).await?;
        Ok(if self.repair.is_some() { RepairEvent::Continued } else { CHANGED })
    }

    async fn copy(&mut self, source: BrokerId) -> io::Result<RepairEvent> {
        let Some(needed) = self.repair.as_ref().map(Repair::needed) else { return Ok(CHANGED) };
        let batches = match self.fetch(source, needed).await {
            Ok(batches) => batches,
            Err(event) => return Ok(event),
        };
        let mut repair = self.repair.take();
        let take = move || (repair.as_mut().map(|repair| repair.take(&batches)), repair);
        let step;
        (step, self.repair) = on_thread(&self.around.host, &self.thread, take).await;
        Ok(match step.transpose()? {
            Some(RepairStep::Advanced) => RepairEvent::Served,
            Some(RepairStep::Refused) => RepairEvent::Lacking(needed),
            Some(RepairStep::Outdated) | None => CHANGED,
            Some(RepairStep::Hole(offset)) => RepairEvent::Failed(RepairError::Hole(source, offset)),
            Some(RepairStep::Ready(group)) => {
                self.group = Some(group);
                RepairEvent::Copied
            }
        })
    }

    async fn swap(&mut self, scope: RepairScope) -> io::Result<RepairEvent> {
        let Some(group) = self.group.take() else { return Ok(CHANGED) };
        let is_allowed: fn(&Partition) -> bool = match scope {
            RepairScope::Segment => |_| true,
            RepairScope::Prefix => {
                self.forget_compaction(group.end()).await?;
                is_not_copied
            }
        };
        if !self.storage.swap_in(&self.partition, group, &self.thread, is_allowed).await? {
            return Ok(CHANGED);
        }
        self.storage.cleaner().forget(&self.partition);
        self.on_log(|log, damage| log.unmark(damage)).await.map(|()| RepairEvent::Continued)
    }

    /// Removes the replacements that were not swapped in.
    async fn discard(&mut self) -> io::Result<()> {
        let Some(repair) = self.repair.take() else { return Ok(()) };
        on_thread(&self.around.host, &self.thread, move || repair.clean_up()).await
    }

    /// Prepares the log for segments that are compacted more, or less, than its own. The next compaction has to read all their keys,
    /// and a start after a power loss has to accept their gaps.
    async fn forget_compaction(&self, end: Offset) -> io::Result<()> {
        self.on_log(move |log, _| log.expect_gaps(end).map(|()| log.set_cleaned(log.view().start()))).await?;
        for kind in [CheckpointKind::Cleaner, CheckpointKind::RecoveryPoint] {
            self.partition.note_checkpoint(kind);
            let dir = self.partition.view().log_dir().clone();
            on_thread(&self.around.host, &self.thread, move || dir.save_checkpoint(kind.file())).await?;
        }
        Ok(())
    }

    async fn on_log<R: Send + 'static>(&self, work: impl Fn(&mut Log, &SegmentDamage) -> R + Send + 'static) -> R {
        let partition = self.partition.clone();
        let damage = self.damage.clone();
        on_thread(&self.around.host, &self.thread, move || partition.on_thread(|log| work(log, &damage))).await
    }
}
