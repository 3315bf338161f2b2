//! The waits for durability: until the journal holds a batch (`ottla.durable.acks`), and until it is synced (`flush.messages`).

use super::watch::ChangeSignal;
use super::{Partition, Unavailable};
use crate::fetch::{Position, kept_epoch_end};
use ottla_log::Log;
use ottla_log::epochs::EpochEnd;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

/// How much of a log is durable. Methods that wait take the partition that owns this state.
///
/// # Why an acknowledged record is as durable as the settings demand
///
/// - With durable acks, a leader counts only its journalled end towards the high watermark.
/// - A producer gets its response only after the sync that `flush.messages` demands.
/// - A follower fetches from an offset only after both waits for the records before it.
/// - With durable acks, a replica competes in an unclean election only with its journalled records.
/// - A truncation lowers `flushed` and `counted` while the writer is locked. So the records that are written at the same
///   offsets afterwards are not taken for durable.
pub(super) struct Durability {
    /// Everything before it is on the device.
    flushed: AtomicI64,
    /// `flush.messages`: so many records may be in memory alone.
    flush_messages: AtomicI64,
    /// Whether a request syncs the log at the moment.
    flushing: AtomicBool,
    /// Journalled end that the state has been told of.
    counted: AtomicI64,
}

impl Durability {
    pub(super) fn new(log: &Log) -> Durability {
        Durability {
            flushed: AtomicI64::new(log.recovery_point().0),
            flush_messages: AtomicI64::new(log.config().flush_messages),
            flushing: AtomicBool::new(false),
            counted: AtomicI64::new(-1),
        }
    }

    pub(super) fn flushed(&self) -> Offset {
        Offset(self.flushed.load(Ordering::SeqCst))
    }

    pub(super) fn set_flushed(&self, recovery_point: Offset) {
        self.flushed.store(recovery_point.0, Ordering::SeqCst);
    }

    pub(super) fn set_flush_messages(&self, limit: i64) {
        self.flush_messages.store(limit, Ordering::SeqCst);
    }

    pub(super) fn counted(&self) -> Offset {
        Offset(self.counted.load(Ordering::SeqCst))
    }

    pub(super) fn raise_counted(&self, end: Offset) {
        self.counted.fetch_max(end.0, Ordering::SeqCst);
    }

    /// Sets the counted end also to a lower value, because the log may have been truncated.
    pub(super) fn reset_counted(&self, end: Offset) {
        self.counted.store(end.0, Ordering::SeqCst);
    }

    fn needs_flush(&self, offset: Offset) -> bool {
        let limit = self.flush_messages.load(Ordering::SeqCst);
        limit != i64::MAX && offset.0.saturating_sub(self.flushed().0) >= limit
    }

    /// One request syncs, and those that come meanwhile are served by the next sync together.
    pub(super) async fn flush_to(&self, partition: &Arc<Partition>, offset: Offset) -> Result<(), Unavailable> {
        let signal = ChangeSignal::new();
        let _ringing = partition.ring_on_change(&signal);
        while self.flushed() < offset {
            if self.flushing.swap(true, Ordering::SeqCst) {
                signal.rung().await;
                continue;
            }
            let _turn = Flushing(partition);
            if !flush(partition).await? && self.flushed() < offset {
                // All there is was synced before: what was written has been cut away, or went with the partition.
                return Err(partition.leads().err().unwrap_or(Unavailable::NotLeader));
            }
        }
        Ok(())
    }
}

impl Partition {
    /// Waits until the batches before `offset` are on the device, if `flush.messages` wants them there by now.
    pub async fn flush_as_configured(self: &Arc<Self>, offset: Offset) -> Result<(), Unavailable> {
        if !self.durability.needs_flush(offset) {
            return Ok(());
        }
        Box::pin(self.durability.flush_to(self, offset)).await
    }

    /// Where a follower's next fetch may begin. The offset in a fetch is a promise to the leader that everything before it
    /// is kept, so this waits until the log is journalled (`ottla.durable.acks`) and synced (`flush.messages`) up to there.
    /// The log start is a promise too, and is checkpointed first.
    ///
    /// # Errors
    /// Why nothing can be promised.
    pub async fn promised(self: &Arc<Self>) -> Result<Position, Unavailable> {
        let position = self.queue.when_free(self, |writer| self.fetch_position(writer)).await;
        if self.context.durable {
            until_journalled(self, position.end).await?;
        }
        self.flush_as_configured(position.end.min(self.view.end())).await?;
        self.checkpoint_start(position.start).await;
        self.is_readable()?;
        Ok(position)
    }

    /// Waits until the journal has the records so far, if the log has one and stays readable.
    pub async fn await_journal(&self) {
        if self.context.durable {
            _ = until_journalled(self, self.view.end()).await;
        }
    }

    /// Returns where `epoch` ends, as a replica that does not lead tells the controller before an unclean election.
    ///
    /// With durable acks, only journalled records count. Otherwise this log could win over one that has the committed
    /// records on its device, and then lose them in a power loss.
    #[must_use]
    pub fn surveyed_epoch_end(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        let end = self.view.end();
        let kept = if self.context.durable { self.view.journalled_end() } else { end };
        kept_epoch_end(&self.view.epochs(), (kept, end), epoch)
    }
}

/// Syncs what was written; false if nothing was left to be synced.
async fn flush(partition: &Partition) -> Result<bool, Unavailable> {
    let dir = partition.view.log_dir();
    let flush = match partition.when_free(|log| log.flush(true)).await {
        Ok(Some(flush)) => flush,
        Ok(None) => return Ok(false),
        Err(error) => {
            dir.fail_unless_full("prepare a sync", &error);
            return Err(Unavailable::Offline);
        }
    };
    let through = flush.through;
    dir.sync(&mut [flush]).await.map_err(|_| Unavailable::Offline)?;
    partition.when_free(|log| log.flushed(through, partition.clock.wall())).await;
    Ok(true)
}

/// Waits until the journal has everything before `end`, or the log ends before: it was truncated.
async fn until_journalled(partition: &Partition, end: Offset) -> Result<(), Unavailable> {
    loop {
        let progress = partition.waiting.progress.notified();
        tokio::pin!(progress);
        progress.as_mut().enable();
        partition.is_readable()?;
        if partition.view.journalled_end() >= end.min(partition.view.end()) {
            return Ok(());
        }
        progress.await;
    }
}

/// The journal holds more. A leader counts it; whoever copies waits for it before it fetches on.
pub(super) fn journalled(partition: &Partition) {
    partition.write_queued();
    if !partition.published.leads() || partition.published.mirrors() {
        partition.waiting.progress.notify_waiters();
    }
}

/// The turn of the one request that syncs; the others are told when it ends, however it ends.
struct Flushing<'a>(&'a Partition);

impl Drop for Flushing<'_> {
    fn drop(&mut self) {
        self.0.durability.flushing.store(false, Ordering::SeqCst);
        self.0.ring();
    }
}
