//! What the holder of the writer does: it appends queued batches, and tells the state what has arrived meanwhile.

mod mirror;
mod order;

pub(super) use order::DeferredBatches;

use super::Partition;
use super::answers::{AppendError, RequiredAcks, Ticket, Unavailable, Written, outcome};
use super::queue::{Entry, Writer};
use super::watch::Change;
use crate::state::Leader;
use ottla_host::planted::{self, Bug};
use ottla_log::{Append, Origin};
use ottla_wire::batch::SharedBatch;
use ottla_wire::ids::LeaderEpoch;
use std::collections::VecDeque;
use tokio::sync::oneshot;

impl Partition {
    /// Puts a batch into the queue, waiting for room; the ticket tells when it is written. The caller then calls
    /// [`Partition::write_queued`].
    pub async fn submit(&self, batch: SharedBatch, origin: Origin, acks: RequiredAcks) -> Ticket {
        let (done, ticket) = oneshot::channel();
        let entry = Entry { batch, origin, acks, epoch: None, done };
        if let Err(entry) = self.queue.try_push(entry) {
            Box::pin(self.queue.push_when_room(self, entry)).await;
        }
        ticket
    }

    /// The same for a batch that follows from what the log was in the leader epoch `epoch`: in a later one it is not written.
    pub async fn submit_in_term(
        &self,
        batch: SharedBatch,
        origin: Origin,
        acks: RequiredAcks,
        epoch: LeaderEpoch,
    ) -> Ticket {
        let (done, ticket) = oneshot::channel();
        let entry = Entry { batch, origin, acks, epoch: Some(epoch), done };
        if let Err(entry) = self.queue.try_push(entry) {
            Box::pin(self.queue.push_when_room(self, entry)).await;
        }
        ticket
    }

    /// Writes what waits in the queue, and tells the state what the journal holds and what was reported, unless another
    /// thread is at it: whoever has held the writer looks at all of it again after unlocking. Where appends to the directory
    /// take long, another thread writes, and the caller has its own for others.
    pub fn write_queued(&self) {
        self.queue.write_queued(self);
    }

    /// Plays a thread that holds the writer until `release`; false if another has it. For simulations, in which all runs
    /// in one thread and nobody is ever found with the lock. It has no effect in a build without planted bugs.
    pub fn hold(&self) -> bool {
        self.queue.hold()
    }

    /// Lets go of the writer and writes what has come meanwhile, as a thread does that has held it. Whether there was any.
    pub fn release(&self) -> bool {
        self.queue.release(self)
    }

    /// Tells the state what the journal holds by now, and what was reported; whether the writer was held for it.
    pub(super) fn take_news(&self) -> bool {
        let is_behind = self.context.durable && self.durability.counted() < self.view.journalled_end();
        if !is_behind && !self.reports.are_there() {
            return false;
        }
        let told = self.queue.try_writer(|writer| {
            if self.context.durable {
                let end = self.view.journalled_end();
                self.durability.raise_counted(end);
                self.count(writer, end);
            }
            self.take_reports(writer);
        });
        told.is_some()
    }

    /// Appends a group, and completes the ticket of each of its entries.
    pub(super) fn write(&self, writer: &mut Writer, group: &mut VecDeque<Entry>) {
        while !group.is_empty() {
            let count = self.admit(writer, group);
            if count > 0 {
                self.append(writer, group, count);
            }
        }
    }

    /// Completes and removes entries that are not to be appended. Returns how many entries at the front are appended together.
    fn admit(&self, writer: &mut Writer, group: &mut VecDeque<Entry>) -> usize {
        let leads = self.leads();
        let is_yielding = writer.replica.is_yielding(|| self.clock.monotonic());
        let mut count = 0;
        while let Some(entry) = group.get(count) {
            let mut outcome = match leads.and(writer.replica.leader().ok_or(Unavailable::NotLeader)) {
                Ok(leader) => mirror::outcome(leader, entry).or_else(|| refusal(leader, is_yielding, entry).map(Err)),
                Err(why) => Some(Err(why.into())),
            };
            if outcome.is_none() && order::skips_unnoticed(&writer.log, entry) {
                if count > 0 {
                    // The entries before this one may make its producer known.
                    break;
                }
                outcome = self.defers(writer, entry).then_some(Err(AppendError::Overtaking));
            }
            match outcome {
                None => count += 1,
                Some(outcome) => self.complete(writer, group.remove(count).expect("it was just looked at"), outcome),
            }
        }
        count
    }

    /// Appends, completes and removes the first `count` entries.
    fn append(&self, writer: &mut Writer, group: &mut VecDeque<Entry>, count: usize) {
        let epoch = writer.replica.leader_epoch();
        let batches = group.range(..count).map(|entry| Append { batch: entry.batch.get(), origin: entry.origin });
        writer.appended.clear();
        self.activate();
        let end = self.view.end();
        self.view.log_dir().appends().note(
            || self.clock.monotonic(),
            || {
                writer.log.append(epoch, self.clock.wall(), batches, &mut writer.appended);
            },
        );
        if self.view.end() > end {
            self.waiting.tell(Change::Grown);
        }
        if !self.context.durable || planted::active(Bug::EarlyWatermark) {
            self.count(writer, self.view.end());
        }
        self.leave_aside(writer);
        for (at, entry) in group.drain(..count).enumerate() {
            // Another broker may have taken over while the disk hung.
            let outcome = if self.published.leads() {
                outcome(writer.appended[at], epoch)
            } else {
                Err(Unavailable::NotLeader.into())
            };
            if let (RequiredAcks::Leader, Ok(written)) = (entry.acks, &outcome) {
                writer.replica.acknowledge_alone(written.next_offset);
            }
            self.complete(writer, entry, outcome);
        }
    }

    fn complete(&self, writer: &mut Writer, entry: Entry, outcome: Result<Written, AppendError>) {
        let outcome = outcome.map_err(|error| self.refuse(writer, &entry, error));
        let _ = entry.done.send(outcome);
    }
}

/// Returns why `entry` may not be written in this epoch or with these replicas.
fn refusal(leader: &Leader, is_yielding: bool, entry: &Entry) -> Option<AppendError> {
    match entry.acks {
        _ if entry.epoch.is_some_and(|epoch| epoch != leader.epoch()) => Some(Unavailable::NotLeader.into()),
        RequiredAcks::InSync(least) if !leader.has_enough(least) => Some(AppendError::NotEnoughReplicas),
        RequiredAcks::Leader if is_yielding => Some(Unavailable::NotLeader.into()),
        RequiredAcks::InSync(_) | RequiredAcks::Leader | RequiredAcks::Nothing => None,
    }
}
