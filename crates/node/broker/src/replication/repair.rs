//! Repairs damaged segments from other replicas, one at a time. [`Repair`] states which records that keeps.
//!
//! A damaged leader first hands its partition over, so that readers need not wait for the repair.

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
use ottla_replica::{CheckpointKind, Partition};
use ottla_wire::batch::StoredBatches;
use ottla_wire::ids::{BrokerId, Offset};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Pause between two looks for work.
const PAUSE: Duration = Duration::from_secs(1);
/// Time limit of a fetch, and of each wait for the partition.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which a leader appends nothing while the controller elects its successor.
const CHANGE_MAX: Duration = Duration::from_secs(3);
/// Bytes of one fetch.
const FETCH_BYTES: i32 = 1 << 20;

/// Why an attempt has failed.
#[derive(Debug, thiserror::Error)]
enum RepairError {
    #[error("no other replica that is running and in sync has an intact batch at offset {0}")]
    NoSource(Offset),
    #[error(
        "the replica on broker {0} lacks the record at offset {1}, of which this replica may have the last copy. \
         If its key was deleted, remove this replica with `ottla reassign-partitions`, and add it again"
    )]
    Hole(BrokerId, Offset),
    #[error("the records are not committed and synced yet, or this replica is out of sync")]
    Unsettled,
    #[error("a replica was compacted, truncated or moved meanwhile")]
    Changed,
    #[error("this broker leads a compacted partition of which a replica is out of sync; elect another leader")]
    Leading,
    #[error("the new segment cannot be written: {0}")]
    Io(#[from] io::Error),
}

/// One attempt to repair a segment.
struct RepairAttempt<'a> {
    around: &'a Around,
    storage: &'a Storage,
    brokers: &'a Brokers,
    partition: Arc<Partition>,
    damage: SegmentDamage,
    scope: RepairScope,
    thread: String,
}

/// Repairs segments for as long as the broker runs.
pub(super) async fn run(around: Arc<Around>, storage: Arc<Storage>, brokers: Brokers) {
    loop {
        around.host.sleep(PAUSE).await;
        while let Some(known) = storage.damages.next_due(around.host.clock.monotonic()) {
            brokers.follow(&around.image.load_full());
            let KnownDamage { partition, damage, .. } = known.clone();
            let file = damage.path(partition.view());
            let thread = format!("{} verifier", partition.view().log_dir().lane());
            let mut attempt = RepairAttempt {
                around: &around,
                storage: &storage,
                brokers: &brokers,
                partition,
                damage,
                scope: RepairScope::Segment,
                thread,
            };
            match attempt.run().await {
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

impl RepairAttempt<'_> {
    async fn run(&mut self) -> Result<(), RepairError> {
        let intact = self.intact_sources().await?;
        if self.partition.leads().is_ok() && intact.iter().any(|id| self.is_in_sync(*id)) {
            self.hand_over().await;
        }
        let _taken = self.storage.cleaner().take(&self.partition).ok_or(RepairError::Changed)?;
        // This replica may have the only intact copy of another batch.
        let sources = [self.others(), vec![self.around.node]].concat();
        let is_compactable = self.partition.when_free(|log| log.is_compactable(&self.damage)).await;
        match self.replace(self.settle().await?, &sources).await {
            // The others may have compacted the damaged batch, or too little is left to recognize it.
            Err(RepairError::NoSource(_)) if is_compactable => {
                self.scope = RepairScope::Prefix;
                self.replace_from_any(self.settle().await?, &intact).await?;
            }
            replaced => replaced?,
        }
        self.storage.cleaner().forget(&self.partition);
        Ok(self.on_log(|log, damage| log.unmark(damage)).await?)
    }

    /// Returns the running brokers with another replica.
    fn others(&self) -> Vec<BrokerId> {
        let image = self.around.image.load();
        let fact = image.partition(self.partition.topic(), self.partition.index());
        let is_other =
            |id: &BrokerId| *id != self.around.node && image.broker(*id).is_some_and(|broker| broker.is_active());
        fact.iter().flat_map(|fact| fact.replicas.as_slice()).copied().filter(is_other).collect()
    }

    fn is_in_sync(&self, broker: BrokerId) -> bool {
        self.partition.absences().iter().all(|(absent, _)| *absent != broker)
    }

    /// Returns the replicas that can serve the damaged offset; there is at least one.
    async fn intact_sources(&self) -> Result<Vec<BrokerId>, RepairError> {
        let offset = self.damage.offset.max(self.partition.view().start());
        let mut intact = Vec::new();
        for broker in self.others() {
            let batches = self.fetch(broker, offset).await;
            let first = StoredBatches::new(&batches).next().and_then(Result::ok);
            if first.is_some_and(|(header, bytes)| header.verify(bytes).is_ok()) {
                intact.push(broker);
            }
        }
        if intact.is_empty() { Err(RepairError::NoSource(offset)) } else { Ok(intact) }
    }

    /// Returns a replica's batches, or none if it does not serve them.
    async fn fetch(&self, broker: BrokerId, from: Offset) -> Bytes {
        let read = ReplicaRead { partition: self.partition.id(), from, bytes_max: FETCH_BYTES };
        read.fetch(self.brokers, broker, self.around.host.clock.monotonic() + TIMEOUT).await.unwrap_or_default()
    }

    /// Has another member of the ISR elected, as for a full disk.
    async fn hand_over(&self) {
        if !self.around.image.load().metadata_version().has_directories() {
            return;
        }
        hand_over::prepare(&self.around.host, vec![self.partition.clone()], CHANGE_MAX).await;
        if self.partition.successor_behind().await.is_some() {
            return;
        }
        self.storage.tell_directory(&self.partition, DIRECTORY_LOST);
        if !self.until(CHANGE_MAX, || self.partition.leads().is_err()).await {
            // The pause is ending, so a later election could lose records with acks=1.
            self.storage.withdraw_directory(&self.partition, &self.around.image.load());
        }
    }

    /// Waits for a condition, and returns false after the timeout.
    async fn until(&self, timeout: Duration, holds: impl Fn() -> bool) -> bool {
        let deadline = self.around.host.clock.monotonic() + timeout;
        while !holds() && self.around.host.clock.monotonic() < deadline {
            self.around.host.sleep(PAUSE / 10).await;
        }
        holds()
    }

    /// Closes the segments to replace, waits until they are committed and synced, and returns their end.
    async fn settle(&self) -> Result<Offset, RepairError> {
        if self.scope == RepairScope::Prefix {
            if !is_not_copied(&self.partition) {
                return Err(RepairError::Leading);
            }
            // The source may have dropped values for the sake of any committed record.
            if !self.until(TIMEOUT, || self.is_in_sync(self.around.node)).await {
                return Err(RepairError::Unsettled);
            }
        }
        let now = self.around.host.clock.wall();
        let scope = self.scope;
        let end = self.on_log(move |log, damage| log.close_for_repair(damage, scope, now)).await?;
        let is_settled =
            self.until(TIMEOUT, || self.partition.watermark().min(self.partition.recovery_point()) >= end).await;
        if is_settled { Ok(end) } else { Err(RepairError::Unsettled) }
    }

    async fn replace_from_any(&self, end: Offset, sources: &[BrokerId]) -> Result<(), RepairError> {
        let mut outcome = Err(RepairError::NoSource(self.damage.offset));
        for source in sources {
            if outcome.is_err() && self.is_in_sync(*source) {
                outcome = self.replace(end, &[*source]).await;
            }
        }
        outcome
    }

    /// Replaces the segments before `end`. Each source is read until it fails, and then the next one.
    async fn replace(&self, end: Offset, sources: &[BrokerId]) -> Result<(), RepairError> {
        let host = &self.around.host;
        let scope = self.scope;
        let mut repair: Repair =
            self.on_log(move |log, damage| log.begin_repair(damage, scope, end)).await?.ok_or(RepairError::Changed)?;
        let mut sources = sources.to_vec();
        let mut refusals = 0;
        let outcome = loop {
            let batches = self.fetch(sources[0], repair.needed()).await;
            let step;
            (step, repair) = on_thread(host, &self.thread, move || (repair.take(&batches), repair)).await;
            match step {
                Ok(RepairStep::Advanced) => refusals = 0,
                Ok(RepairStep::Refused) if refusals == sources.len() => {
                    break Err(RepairError::NoSource(repair.needed()));
                }
                Ok(RepairStep::Refused) => {
                    refusals += 1;
                    sources.rotate_left(1);
                    // A follower learns the high watermark one fetch later.
                    host.sleep(PAUSE).await;
                }
                Ok(RepairStep::Outdated) => break Err(RepairError::Changed),
                Ok(RepairStep::Hole(offset)) => break Err(RepairError::Hole(sources[0], offset)),
                Ok(RepairStep::Ready(group)) => break self.swap(group).await,
                Err(error) => break Err(error.into()),
            }
        };
        let cleaned_up = on_thread(host, &self.thread, move || repair.clean_up()).await;
        outcome.and(cleaned_up.map_err(RepairError::from))
    }

    async fn swap(&self, group: Group) -> Result<(), RepairError> {
        let is_allowed: fn(&Partition) -> bool = match self.scope {
            RepairScope::Segment => |_| true,
            RepairScope::Prefix => {
                self.forget_compaction(group.end()).await?;
                is_not_copied
            }
        };
        let is_swapped = self.storage.swap_in(&self.partition, group, &self.thread, is_allowed).await?;
        if is_swapped { Ok(()) } else { Err(RepairError::Changed) }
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
