//! Waiting for a partition: until a batch is committed, until records are deleted, until something changes.
//!
//! # What an acknowledgement with acks=all stands on
//!
//! A producer is answered once the watermark of the leader that has written its batch has passed the batch. Then every
//! member of the ISR holds it, the proposed ones included (`state/leader.rs` says why that is enough for every leader that is
//! elected later). "Holds" means that the member has fetched from an offset behind it, and a follower names an offset only
//! once everything before is as durable as its settings demand: see [`super::durability::Durability`].
//!
//! The watermark alone is no answer. If another broker has led meanwhile, the log may have been truncated, and another record
//! may lie at the same offset. So [`Partition::is_committed`] looks at the watermark first, and then at whether this replica
//! has led without a break since the batch was written. A new role is published before the watermark moves in it.

use super::watch::{Change, ChangeSignal, Watcher, Watching};
use super::{Partition, Unavailable, Written};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::sync::Arc;

impl Partition {
    /// Wakes everybody who waits, for a look at what has changed outside.
    pub fn ring(&self) {
        self.waiting.progress.notify_waiters();
        self.waiting.tell(Change::Other);
    }

    /// Rings `signal` when the watermark moves or the partition goes away, until the guard is dropped.
    #[must_use]
    pub fn ring_on_change(self: &Arc<Self>, signal: &Arc<ChangeSignal>) -> Watching {
        self.watch(signal.clone(), 0)
    }

    /// Reports every change to `watcher`, which knows the partition as `place`, until the guard is dropped.
    #[must_use]
    pub fn watch(self: &Arc<Self>, watcher: Arc<dyn Watcher>, place: u32) -> Watching {
        Watching::new(self.clone(), watcher, place)
    }

    /// Whether the watermark has reached `offset`, the end of a batch that was written in `epoch`; Err when it never will.
    pub fn is_committed(&self, offset: Offset, epoch: LeaderEpoch) -> Result<bool, Unavailable> {
        let is_committed = self.watermark() >= offset;
        if !self.published.has_led_since(epoch) {
            return Err(Unavailable::NotLeader);
        }
        if !is_committed {
            self.leads()?;
        }
        Ok(is_committed)
    }

    /// Waits until a batch is committed. The caller limits the time.
    ///
    /// # Errors
    /// Why it never will be since another broker leads.
    pub async fn committed(self: &Arc<Self>, written: &Written) -> Result<(), Unavailable> {
        self.committed_to(written.next_offset, written.leader_epoch).await
    }

    /// Waits until the records before `end`, which the log had in `epoch`, are committed. The caller limits the time.
    ///
    /// # Errors
    /// As [`Partition::committed`].
    pub async fn committed_to(self: &Arc<Self>, end: Offset, epoch: LeaderEpoch) -> Result<(), Unavailable> {
        if self.is_committed(end, epoch)? {
            return Ok(());
        }
        let signal = ChangeSignal::new();
        let _ringing = self.ring_on_change(&signal);
        while !self.is_committed(end, epoch)? {
            signal.rung().await;
        }
        Ok(())
    }

    /// Waits until a condition on the role, the ISR, the high watermark or the recovery point holds. The caller limits the time.
    pub async fn until(self: &Arc<Self>, holds: impl Fn() -> bool) {
        let signal = ChangeSignal::new();
        let _ringing = self.ring_on_change(&signal);
        loop {
            let progress = self.waiting.progress.notified();
            if holds() {
                return;
            }
            tokio::select! {
                biased;
                () = signal.rung() => {}
                () = progress => {}
            }
        }
    }

    /// Which follower a consumer at `offset` reads from, of those that `is_near` names; None for this broker.
    pub async fn nearest(&self, offset: Offset, is_near: impl Fn(BrokerId) -> bool) -> Option<BrokerId> {
        self.queue.when_free(self, |writer| writer.replica.leader()?.nearest(offset, &is_near)).await
    }

    /// Whether the high watermark has reached the start of this leader's epoch. Until then a former leader may have committed
    /// more, and a consumer that asks for the end would go back (KIP-207).
    #[must_use]
    pub fn knows_committed(&self) -> bool {
        self.watermark() >= self.published.epoch_start()
    }

    /// Whether fewer replicas are in sync than `min.insync.replicas`. A batch that is committed at such a moment has lost the
    /// replicas that its producer has asked for since it was appended.
    #[must_use]
    pub fn lacks_replicas(&self) -> bool {
        self.published.lacks_replicas()
    }

    /// Offset before which no replica on a living broker has records: the low watermark of DeleteRecords (KIP-107).
    ///
    /// # Errors
    /// Why this broker cannot know.
    pub fn low_watermark(&self) -> Result<Offset, Unavailable> {
        self.leads()?;
        Ok(self.view.start().min(self.published.followers_start()))
    }

    /// Waits until the low watermark has reached `offset`, and returns it. The caller limits the time.
    ///
    /// # Errors
    /// Why it never will be reached here.
    pub async fn deleted(self: &Arc<Self>, offset: Offset) -> Result<Offset, Unavailable> {
        let signal = ChangeSignal::new();
        let _ringing = self.ring_on_change(&signal);
        loop {
            let low = self.low_watermark()?;
            if low >= offset {
                return Ok(low);
            }
            signal.rung().await;
        }
    }
}
