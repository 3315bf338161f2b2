//! One partition on one disk: a single writer that publishes a view for readers.

mod active;
mod append;
mod blocks;
mod compaction;
mod epoch_check;
mod first_copy;
mod flush;
mod follow;
mod gaps;
mod header_epochs;
mod journalled;
mod new_copy;
mod recall;
mod recover;
mod relocation;
mod repair;
mod replay;
mod retention;
mod roll;
mod tier;
mod truncate;

#[cfg(test)]
mod tests;

pub use append::{Append, Appended};
pub use compaction::Swapped;
pub use first_copy::FirstCopy;
pub use follow::{FollowError, Followed};
pub use new_copy::{ExtendError, NewCopy};
pub use recover::{OpenError, Opening};
pub use relocation::{MoveError, Relocation, finish_moves};
pub use repair::VerifySource;
pub use retention::{DeletePlan, DeleteReason, plan as plan_retention};
pub use tier::{BehindError, TierEnd};

pub use crate::view::SegmentFacts;

use crate::config::LogConfig;
use crate::dir::LogDir;
use crate::dir::entries::Entries;
use crate::dir::meta::write_partition_metadata;
use crate::dir::names::{DirKind, LEADER_EPOCHS, PARTITION_METADATA, PartitionName};
use crate::dir::{CheckpointRevision, checkpoint};
use crate::epochs::Epochs;
use crate::home::Home;
use crate::producers::{FirstBatch, Guard, Producers, Refusal, changes_cluster};
use crate::view::View;
use active::Active;
use gaps::GapEnds;
use ottla_host::WallClock;
use ottla_host::reserves::ProducerCount;
use ottla_wire::Uuid;
use ottla_wire::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// The writer of one partition. It is synchronous and has no lock, so its owner must serialize all calls.
#[derive(Debug)]
pub struct Log {
    view: Arc<View>,
    config: Arc<LogConfig>,
    topic_id: Option<Uuid>,
    /// None until the log has a segment. The file of an empty segment may not exist yet.
    active: Option<Box<Active>>,
    producers: Producers,
    producer_count: ProducerCount,
    /// Number of the newest guard that was issued by `begin_verification`.
    last_guard: u64,
    /// Offset of the newest producer snapshot on disk, or the offset where a replay would start without one.
    snapshot: i64,
    /// Whether there may be a producer snapshot on disk.
    has_snapshot: bool,
    /// Outdated producer snapshots. They have the suffix `.deleted` and still have to be removed.
    outdated: Vec<PathBuf>,
    /// All records below this offset are synced. `≤ end`
    recovery_point: i64,
    /// The log is compacted up to this offset: after that compaction, no key occurred twice below it.
    cleaned: Option<Offset>,
    gaps: GapEnds,
    /// The offsets in the name of their file, if there is one.
    stored_gaps: Option<GapEnds>,
    first_copy: Option<FirstCopy>,
    /// See [`Log::set_holds_deletions`].
    holds_deletions: bool,
    /// See [`Log::take_marked`].
    marked: Vec<Offset>,
    /// After a truncation, the log appends nothing until this revision of the checkpoints is durable.
    awaited_checkpoints: Option<CheckpointRevision>,
    /// When a sync last finished, or the log was opened.
    last_flush: WallClock,
    /// Whether leader epochs changed since their file was written.
    epochs_dirty: bool,
    /// Counts files that were created, renamed or replaced, and which of these changes a flush has synced.
    entries: Entries,
    /// Flushes that were returned to the caller and not yet reported as successful by `flushed`.
    flushes: u32,
    /// Lowest offset that a truncation has changed while flushes were in progress. These flushes cannot raise the
    /// recovery point above it.
    flush_limit: i64,
    /// The partition is deleted. A new partition may already have its name, so this log must not write to the journal
    /// any more.
    is_removed: bool,
    /// Closed for a clean shutdown. Later appends are refused, because they would not be synced when the clean-shutdown
    /// marker is written.
    is_closed: bool,
    /// A segment of a tiered log was closed since `take_rolled` was called.
    has_rolled: bool,
}

/// State of a producer, as DescribeProducers returns it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerFacts {
    /// The producer.
    pub producer_id: ProducerId,
    /// Its epoch.
    pub epoch: ProducerEpoch,
    /// Sequence number of its last record, -1 for none.
    pub last_sequence: i32,
    /// Timestamp of its last batch or marker, ms since 1970.
    pub last_timestamp: i64,
    /// Coordinator epoch of its last marker, -1 for none.
    pub coordinator_epoch: i32,
    /// First offset of its open transaction.
    pub open_transaction: Option<Offset>,
}

impl Log {
    /// Creates the directory of a new partition and its `partition.metadata`. The first append creates the other files.
    pub fn create(
        dir: &Arc<LogDir>,
        name: &PartitionName,
        topic_id: Option<Uuid>,
        config: Arc<LogConfig>,
        now: WallClock,
    ) -> io::Result<Log> {
        let home = Home::new(Arc::clone(dir), name.clone(), &name.dir_name(DirKind::Current, ""));
        // The files may still have the entries of a deleted log of this name.
        dir.settle_removal(name)?;
        home.disk().create_dir_all(&home.path())?;
        let view = View::new(home, Vec::new(), Epochs::default(), 0, 0);
        view.set_tiered(config.tiering.is_some());
        let mut log = Log {
            producer_count: dir.host().reserves.producers.add_log(),
            view: Arc::new(view),
            config,
            topic_id: None,
            active: None,
            producers: Producers::default(),
            last_guard: 0,
            snapshot: 0,
            has_snapshot: false,
            outdated: Vec::new(),
            recovery_point: 0,
            cleaned: None,
            gaps: GapEnds::at(Offset(0)),
            stored_gaps: None,
            first_copy: None,
            holds_deletions: false,
            marked: Vec::new(),
            awaited_checkpoints: None,
            last_flush: now,
            epochs_dirty: false,
            entries: Entries::default(),
            flushes: 0,
            flush_limit: i64::MAX,
            is_removed: false,
            is_closed: false,
            has_rolled: false,
        };
        log.entries.change();
        if let Some(topic_id) = topic_id {
            log.assign_topic_id(topic_id)?;
        }
        log.refresh_gap_file()?;
        dir.note_opened(name);
        Ok(log)
    }

    /// Returns the view that readers use.
    #[must_use]
    pub fn view(&self) -> &Arc<View> {
        &self.view
    }

    /// Returns the current settings.
    #[must_use]
    pub fn config(&self) -> &Arc<LogConfig> {
        &self.config
    }

    /// Replaces the settings. They apply from the next append on. If they end tiering, the log starts with its local
    /// records.
    pub fn set_config(&mut self, config: Arc<LogConfig>) {
        if self.config.tiering.is_some() && config.tiering.is_none() {
            self.raise_start(self.view.local_start());
            self.set_copied(Offset(0));
        }
        self.view.set_tiered(config.tiering.is_some());
        self.config = config;
    }

    /// Returns the topic id from `partition.metadata`.
    #[must_use]
    pub fn topic_id(&self) -> Option<Uuid> {
        self.topic_id
    }

    /// Writes the topic id to `partition.metadata` unless the file already contains it (KIP-516).
    pub fn assign_topic_id(&mut self, topic_id: Uuid) -> io::Result<()> {
        if self.topic_id == Some(topic_id) {
            return Ok(());
        }
        let path = self.home().path().join(PARTITION_METADATA);
        self.home().disk().replace(&path, write_partition_metadata(topic_id).as_bytes(), false)?;
        self.topic_id = Some(topic_id);
        self.entries.change();
        Ok(())
    }

    /// Returns the recovery point: all records below it are synced.
    #[must_use]
    pub fn recovery_point(&self) -> Offset {
        Offset(self.recovery_point)
    }

    /// Records that a leader epoch starts at the end of the log (KIP-101). The next flush or producer snapshot writes
    /// it to the file of leader epochs.
    pub fn assign_epoch(&mut self, epoch: LeaderEpoch) {
        let end = self.view.end();
        if changes_cluster(epoch, || self.view.epoch_before(end)) {
            self.producers.forget_idle();
        }
        self.update_epochs(|epochs| epochs.assign(epoch, end));
    }

    /// Removes a leader epoch that has begun behind the last record, so that the latest epoch is that of this record.
    pub fn drop_empty_epoch(&mut self) {
        let end = self.view.end();
        if self.view.start() < end {
            self.update_epochs(|epochs| epochs.truncate_end(end));
        }
    }

    /// Updates the last stable offset after the high watermark has moved: all records below `high_watermark` are
    /// replicated.
    pub fn watermark_moved(&mut self, high_watermark: Offset) {
        if self.producers.replicated(high_watermark.0) {
            self.view.set_unstable(self.producers.first_unstable());
        }
    }

    /// Returns the producers whose state is known.
    pub fn producers(&self) -> impl ExactSizeIterator<Item = ProducerFacts> {
        self.producers.iter().map(|(id, producer)| ProducerFacts {
            producer_id: ProducerId(id),
            epoch: ProducerEpoch(producer.epoch),
            last_sequence: producer.last().map_or(-1, |batch| batch.last_sequence),
            last_timestamp: producer.timestamp,
            coordinator_epoch: producer.coordinator_epoch,
            open_transaction: producer.open_transaction.map(Offset),
        })
    }

    /// Returns whether the log checks the sequence numbers of this producer.
    #[must_use]
    pub fn knows_producer(&self, producer: ProducerId) -> bool {
        self.producers.get(producer.0).is_some()
    }

    /// Starts to verify that a producer may open a transaction here (KIP-890). The caller then asks the transaction
    /// coordinator. Returns the guard that the verified batch must carry, or None if the transaction is already open.
    ///
    /// # Errors
    /// Returns a refusal if a newer producer epoch fences the producer.
    pub fn begin_verification(&mut self, first: &FirstBatch, now: WallClock) -> Result<Option<Guard>, Refusal> {
        self.last_guard += 1;
        self.producers.begin_verification(first, Guard(self.last_guard), now.0)
    }

    /// Removes expired producers (`producer.id.expiration.ms`).
    pub fn expire_producers(&mut self, now: WallClock) {
        self.producers.expire(self.expiry_time(now).0, self.config.producer_expiration_ms);
        self.count_producers();
    }

    /// Removes expired producers after a follower has appended `batches`, as far as the producers of the process exceed `bytes_max`.
    pub fn forget_history(&mut self, batches: &[u8], bytes_max: usize) {
        let host = self.view.log_dir().host();
        let excess_bytes = host.reserves.producers.bytes().saturating_sub(bytes_max);
        self.producers.forget_history(batches, excess_bytes, host, &self.config);
        self.count_producers();
    }

    /// Updates the count of the process. Every addition is followed by it, and the next expiry covers the rare removals.
    fn count_producers(&mut self) {
        self.producer_count.set(self.producers.iter().len());
    }

    /// Asserts the invariants of the log in debug builds.
    pub fn check(&self) {
        if !cfg!(debug_assertions) {
            return;
        }
        let (start, local_start, end) = (self.view.start(), self.view.local_start(), self.view.end());
        debug_assert!(start <= local_start || self.view.segment_count() == 0, "log start {start} ≤ {local_start}");
        debug_assert!(local_start <= end, "local start {local_start} ≤ end {end} in {}", self.view.name());
        debug_assert!(self.recovery_point <= end.0, "recovery point {} ≤ end {end}", self.recovery_point);
        if let Some(active) = &self.active {
            debug_assert!(active.segment.end() == end.0, "the active segment ends with the log");
            let segments = self.view.segments();
            debug_assert!(segments.last().is_some_and(|last| Arc::ptr_eq(last, &active.segment)), "active is last");
            debug_assert!(segments.windows(2).all(|pair| pair[0].end() <= pair[1].base()), "segments do not overlap");
        }
    }

    fn home(&self) -> &Home {
        self.view.home()
    }

    fn end(&self) -> i64 {
        self.view.end().0
    }

    fn update_epochs(&mut self, change: impl FnOnce(&mut Epochs) -> bool) {
        let mut epochs = Epochs::clone(&self.view.epochs());
        if change(&mut epochs) {
            self.view.set_epochs(epochs);
            self.epochs_dirty = true;
        }
    }

    /// Writes the file of leader epochs if they changed. The epochs of remote records cannot be rebuilt from local
    /// batches, so a log with such records syncs the file.
    fn write_epochs(&mut self) -> io::Result<()> {
        if self.epochs_dirty { self.replace_epochs(self.view.has_remote_records()) } else { Ok(()) }
    }

    fn replace_epochs(&mut self, durable: bool) -> io::Result<()> {
        let path = self.home().path().join(LEADER_EPOCHS);
        let text = checkpoint::write_epochs(self.view.epochs().entries());
        self.home().disk().replace(&path, text.as_bytes(), durable)?;
        self.epochs_dirty = false;
        self.entries.change();
        Ok(())
    }
}
