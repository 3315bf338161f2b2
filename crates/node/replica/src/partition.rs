//! One partition on one broker: batches in through a queue, slices out through the published view, waits in between.
//!
//! This file has what a partition is, and what it publishes of its state. `queue` orders batches, `write` appends them,
//! `role` decides, `durability` and `waits` wait, and `follow` copies from a leader.

mod activity;
mod answers;
mod aside;
mod checkpoints;
mod context;
mod deletions;
mod durability;
mod follow;
mod markers;
mod new_copy;
mod pause;
mod queue;
mod removed;
mod reports;
mod role;
mod stalls;
mod tail;
#[cfg(test)]
mod tests;
mod tier;
mod waits;
mod watch;
mod write;

pub use answers::{
    AppendError, CopyError, FetchError, NotFollower, ReadLimit, ReadOptions, RequiredAcks, Ticket, Unavailable, Written,
};
pub use checkpoints::CheckpointKind;
pub use context::{BrokerContext, Proposals};
pub use deletions::{CatchUpStep, LeaderTail};
pub use follow::FetchedRecords;
pub use markers::TransactionEnd;
pub use new_copy::CopyPlan;
pub use removed::PartingPoint;
pub use stalls::StalledRead;
pub use watch::{Change, ChangeSignal, Watcher, Watching};

use crate::fetch::PartitionId;
use crate::state::Replica;
use durability::Durability;
use ottla_host::{Clock, Host, Tasks};
use ottla_log::{Log, LogConfig, Slice, View};
use ottla_wire::Uuid;
use ottla_wire::ids::{LeaderEpoch, Offset, PartitionIndex};
use queue::{WriteQueue, Writer};
use reports::Reports;
use role::Published;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use watch::Waiting;

/// A replica of a partition.
pub struct Partition {
    identity: Identity,
    context: Arc<BrokerContext>,
    clock: Arc<dyn Clock>,
    tasks: Arc<dyn Tasks>,
    /// Itself, for those who call back.
    this: Weak<Partition>,

    /// The readers' side of the log.
    view: Arc<View>,
    /// What the state says, for readers.
    published: Published,
    /// It is compacted up to here; -1 if it is not.
    cleaned: AtomicI64,
    /// Log end when it was last asked whether the log is idle.
    seen_end: AtomicI64,
    /// Its number among the active partitions, or [`activity::RESTING`].
    active_as: AtomicU64,
    /// Its log is deleted, so its name may belong to another log.
    is_log_deleted: AtomicBool,
    /// The log starts here or later after a crash.
    checkpointed_start: AtomicI64,
    /// See [`Partition::lost_watermark`]; -1 for none.
    lost_watermark: AtomicI64,
    /// See [`Partition::caught_up_at`], in nanoseconds.
    caught_up_at: AtomicU64,

    queue: WriteQueue,
    durability: Durability,
    /// What the writer's holder is to tell the state.
    reports: Reports,
    reads: stalls::ReadHistory,
    absences: deletions::Absences,
    /// The monotonic time in nanoseconds until which the log's last page counts as cached.
    tail_cached_until: AtomicU64,
    waiting: Waiting,
}

/// Which partition a [`Partition`] is.
#[derive(Clone, Debug)]
pub struct Identity {
    /// Name of its topic.
    pub topic: Arc<str>,
    /// Id of its topic.
    pub topic_id: Uuid,
    /// Index in its topic.
    pub index: PartitionIndex,
}

impl Partition {
    /// A partition over an open log. `watermark` is the checkpointed one; it is put between start and end of the log.
    #[must_use]
    pub fn new(
        identity: Identity,
        context: &Arc<BrokerContext>,
        host: &Host,
        mut log: Log,
        watermark: Offset,
    ) -> Arc<Partition> {
        let view = log.view().clone();
        let lost_watermark = if watermark > view.end() { watermark.0 } else { -1 };
        // Only committed records leave the disk.
        let least = if view.has_remote_records() { view.local_start() } else { view.start() };
        let watermark = watermark.clamp(least, view.end());
        // It may never move again, and transactions that ended before it are stable.
        log.watermark_moved(watermark);
        let replica = Replica::new(context.broker, watermark, context.lag_max);
        let cleaned = log.cleaned().map_or(-1, |offset| offset.0);
        let partition = Arc::new_cyclic(|this| Partition {
            identity,
            context: context.clone(),
            clock: host.clock.clone(),
            tasks: host.tasks.clone(),
            this: this.clone(),
            checkpointed_start: AtomicI64::new(view.start().0),
            lost_watermark: AtomicI64::new(lost_watermark),
            caught_up_at: AtomicU64::new(0),
            view,
            published: Published::new(watermark),
            cleaned: AtomicI64::new(cleaned),
            seen_end: AtomicI64::new(-1),
            active_as: AtomicU64::new(activity::RESTING),
            is_log_deleted: AtomicBool::new(false),
            durability: Durability::new(&log),
            queue: WriteQueue::new(log, replica),
            reports: Reports::default(),
            tail_cached_until: AtomicU64::new(0),
            reads: stalls::ReadHistory::default(),
            absences: deletions::Absences::default(),
            waiting: Waiting::default(),
        });
        partition.view.set_damage_sink(Box::new(stalls::PartitionSink(partition.this.clone())));
        if context.durable {
            let weak = partition.this.clone();
            partition.view.on_journalled(Box::new(move || {
                if let Some(partition) = weak.upgrade() {
                    durability::journalled(&partition);
                }
            }));
        }
        partition
    }

    /// Name of its topic.
    #[must_use]
    pub fn topic(&self) -> &Arc<str> {
        &self.identity.topic
    }

    /// Id of its topic.
    #[must_use]
    pub fn topic_id(&self) -> Uuid {
        self.identity.topic_id
    }

    /// Returns the id of its topic together with its index.
    #[must_use]
    pub fn id(&self) -> PartitionId {
        PartitionId { topic: self.topic_id(), index: self.index() }
    }

    /// Index in its topic.
    #[must_use]
    pub fn index(&self) -> PartitionIndex {
        self.identity.index
    }

    /// The readers' side of its log.
    #[must_use]
    pub fn view(&self) -> &Arc<View> {
        &self.view
    }

    /// Offset before which everything is committed.
    #[must_use]
    pub fn watermark(&self) -> Offset {
        self.published.watermark()
    }

    /// Returns the checkpointed high watermark if the log has come back shorter than that, and no leader was elected since.
    #[must_use]
    pub fn lost_watermark(&self) -> Option<Offset> {
        Some(Offset(self.lost_watermark.load(Ordering::SeqCst))).filter(|offset| offset.0 >= 0)
    }

    /// Last stable offset: no record before it belongs to an open transaction.
    #[must_use]
    pub fn stable(&self) -> Offset {
        self.view.stable(self.watermark())
    }

    /// Epoch of the leader that it knows.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.published.leader_epoch()
    }

    /// Everything before it is on the device: what the checkpoint of recovery points has to say.
    #[must_use]
    pub fn recovery_point(&self) -> Offset {
        self.durability.flushed()
    }

    /// Offset up to which it is compacted, if it is.
    #[must_use]
    pub fn cleaned(&self) -> Option<Offset> {
        Some(Offset(self.cleaned.load(Ordering::SeqCst))).filter(|offset| offset.0 >= 0)
    }

    /// Whether this replica serves as the leader, or why not.
    pub fn leads(&self) -> Result<(), Unavailable> {
        self.is_readable()?;
        if self.published.leads() { Ok(()) } else { Err(Unavailable::NotLeader) }
    }

    /// Whether committed records can be read here, or why not. Consumers may read from followers, too (KIP-392).
    pub fn is_readable(&self) -> Result<(), Unavailable> {
        if self.published.is_deleted() {
            Err(Unavailable::Deleted)
        } else if self.published.has_moved_away() || self.published.awaits_tier() {
            Err(Unavailable::NotLeader)
        } else if self.view.log_dir().is_offline() {
            Err(Unavailable::Offline)
        } else {
            Ok(())
        }
    }

    /// A slice of committed batches, or what a follower may have. The caller has checked whether it may read here: see
    /// [`Partition::leads`].
    pub fn read(&self, reading: ReadOptions) -> Result<Slice, FetchError> {
        self.is_readable()?;
        let upto = match reading.upto {
            ReadLimit::Watermark => self.watermark(),
            ReadLimit::Stable => self.stable(),
            ReadLimit::End => self.view.end(),
        };
        let slice = self.view.read(reading.from, upto, reading.max_bytes, reading.at_least_one)?;
        if reading.from < upto {
            self.note_read(reading.upto, &slice);
        }
        if slice.file.is_some() {
            self.activate();
        }
        Ok(slice)
    }

    /// Works on the log when no other thread does.
    pub async fn when_free<R>(&self, mut work: impl FnMut(&mut Log) -> R) -> R {
        self.queue.when_free(self, |writer| self.on_log(writer, &mut work)).await
    }

    /// Works on the log when no other thread does; for threads of log directories, which may wait.
    pub fn on_thread<R>(&self, mut work: impl FnMut(&mut Log) -> R) -> R {
        self.queue.on_thread(self, |writer| self.on_log(writer, &mut work))
    }

    /// The work may have told the log of a sync, compacted it, or removed old records.
    fn on_log<R>(&self, writer: &mut Writer, work: &mut impl FnMut(&mut Log) -> R) -> R {
        let start = self.view.start();
        let done = work(&mut writer.log);
        self.publish_progress(&writer.log);
        self.tell_rolled(writer);
        if writer.log.awaits_flush() {
            self.activate();
        }
        if self.view.start() != start {
            self.waiting.tell(Change::Trimmed);
        }
        done
    }

    fn publish_progress(&self, log: &Log) {
        if self.recovery_point() != log.recovery_point() {
            self.durability.set_flushed(log.recovery_point());
            self.waiting.progress.notify_waiters();
        }
        self.cleaned.store(log.cleaned().map_or(-1, |offset| offset.0), Ordering::SeqCst);
    }

    /// The topic is gone: everybody who waits is told.
    pub fn delete(&self) {
        self.published.delete();
        self.queue.unpark();
        self.write_queued();
        self.ring();
    }

    /// Another broker has the replica now, or this one stops: everybody who waits is told to look there.
    pub fn move_away(&self) {
        self.published.move_away();
        self.queue.unpark();
        self.write_queued();
        self.ring();
    }

    /// Puts other settings in force.
    pub async fn set_config(&self, config: &Arc<LogConfig>) {
        self.durability.set_flush_messages(config.flush_messages);
        let start = self.view.start();
        self.when_free(|log| log.set_config(config.clone())).await;
        // The end of tiering gives up the remote records, which must not return after a crash.
        if self.view.start() > start {
            self.note_checkpoint(CheckpointKind::LogStart);
            drop(self.settle_checkpoints());
        }
        if config.tiering.is_none() {
            self.published.set_awaits_tier(false);
        }
    }
}
