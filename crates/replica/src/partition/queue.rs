//! The queue of batches, and whoever holds the writer: appends, and tells the state what has come meanwhile.

use super::Partition;
use super::answers::{AppendError, Promise, Ticket, Unavailable, Written, outcome};
use super::watch::Change;
use crate::state::{Effect, Leader, Replica};
use crate::submit::Weigh;
use ottla_host::planted::{self, Bug};
use ottla_log::{Append, Appended, Log, Origin};
use ottla_wire::batch::SharedBatch;
use ottla_wire::ids::LeaderEpoch;
use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use tokio::sync::oneshot;

/// A batch waiting for the writer.
pub(super) struct Entry {
    batch: SharedBatch,
    origin: Origin,
    promise: Promise,
    /// The only leader epoch in which it may be written; None for any.
    epoch: Option<LeaderEpoch>,
    done: oneshot::Sender<Result<Written, AppendError>>,
}

impl Weigh for Entry {
    fn size(&self) -> usize {
        self.batch.size()
    }
}

/// What only the holder of the writer's lock touches.
pub(super) struct Writer {
    pub(super) log: Log,
    pub(super) replica: Replica,
    pub(super) appended: Vec<Appended>,
    pub(super) effects: Vec<Effect>,
}

impl Partition {
    /// Puts a batch into the queue, waiting for room; the ticket tells when it is written. The caller drives afterwards.
    pub async fn submit(&self, batch: SharedBatch, origin: Origin, promise: Promise) -> Ticket {
        let (done, ticket) = oneshot::channel();
        let entry = Entry { batch, origin, promise, epoch: None, done };
        if let Err(entry) = self.submit.submit(entry) {
            Box::pin(self.enqueue(entry)).await;
        }
        ticket
    }

    /// The same for a batch that follows from what the log was in the leader epoch `epoch`: in a later one it is not written.
    pub async fn submit_in_term(
        &self,
        batch: SharedBatch,
        origin: Origin,
        promise: Promise,
        epoch: LeaderEpoch,
    ) -> Ticket {
        let (done, ticket) = oneshot::channel();
        let entry = Entry { batch, origin, promise, epoch: Some(epoch), done };
        if let Err(entry) = self.submit.submit(entry) {
            Box::pin(self.enqueue(entry)).await;
        }
        ticket
    }

    /// Puts an entry into the queue once there is room.
    async fn enqueue(&self, mut entry: Entry) {
        loop {
            let room = self.progress.notified();
            tokio::pin!(room);
            room.as_mut().enable();
            self.drive();
            entry = match self.submit.submit(entry) {
                Ok(()) => return,
                Err(entry) => entry,
            };
            room.await;
            entry = match self.submit.submit(entry) {
                Ok(()) => return,
                Err(entry) => entry,
            };
        }
    }

    /// Writes what waits in the queue, and tells the state what the journal holds and what was reported, unless another
    /// thread is at it: whoever has held the writer looks at all of it again after unlocking. Where appends to the directory
    /// take long, another thread writes, and the caller has its own for others.
    pub fn drive(&self) {
        if self.view.log_dir().appends().take_long(|| self.clock.monotonic()) {
            self.hand_over();
        } else {
            self.drive_here();
        }
    }

    pub(super) fn drive_here(&self) {
        loop {
            self.submit.drive(
                |writer| self.has_room(writer),
                |writer, group| {
                    self.write(writer, group);
                    self.progress.notify_waiters();
                },
            );
            if !self.take_news() {
                return;
            }
        }
    }

    /// Tells the state what the journal holds by now, and what was reported; whether the writer was held for it.
    fn take_news(&self) -> bool {
        let is_behind = self.context.durable && self.counted.load(Ordering::SeqCst) < self.view.journalled_end().0;
        if !is_behind && !self.reports.are_there() {
            return false;
        }
        let told = self.submit.with_writer(|writer| {
            if self.context.durable {
                let end = self.view.journalled_end();
                self.counted.fetch_max(end.0, Ordering::SeqCst);
                self.count(writer, end);
            }
            self.take_reports(writer);
        });
        told.is_some()
    }

    fn write(&self, writer: &mut Writer, group: &mut VecDeque<Entry>) {
        let Some(leader) = self.leads().ok().and_then(|()| writer.replica.leader()) else {
            let why = self.leads().err().unwrap_or(Unavailable::NotLeader);
            for entry in group.drain(..) {
                let _ = entry.done.send(Err(why.into()));
            }
            return;
        };
        let epoch = leader.epoch();
        refuse_some(leader, writer.replica.is_yielding(|| self.clock.monotonic()), group);
        let batches = group.iter().map(|entry| Append { batch: entry.batch.get(), origin: entry.origin });
        writer.appended.clear();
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
        for (entry, appended) in group.drain(..).zip(&writer.appended) {
            let outcome = outcome(*appended, epoch);
            if let (Promise::Leader, Ok(written)) = (entry.promise, &outcome) {
                writer.replica.acknowledge_alone(written.next_offset);
            }
            let _ = entry.done.send(outcome);
        }
    }

    pub(super) fn writer_on_thread<R>(&self, mut work: impl FnMut(&mut Writer) -> R) -> R {
        loop {
            if let Some(done) = self.submit.with_writer(&mut work) {
                self.drive();
                return done;
            }
            std::thread::yield_now();
        }
    }

    pub(super) async fn when_writer_free<R>(&self, mut work: impl FnMut(&mut Writer) -> R) -> R {
        loop {
            if let Some(done) = self.submit.with_writer(&mut work) {
                // Batches may have come while the writer was ours.
                self.drive();
                return done;
            }
            // A write takes microseconds: another turn of the runtime is wait enough.
            tokio::task::yield_now().await;
        }
    }
}

/// Takes out of `group` what may not be written in this epoch or with these replicas, and tells so.
fn refuse_some(leader: &Leader, is_yielding: bool, group: &mut VecDeque<Entry>) {
    let refusal = |entry: &Entry| match entry.promise {
        _ if entry.epoch.is_some_and(|epoch| epoch != leader.epoch()) => Some(Unavailable::NotLeader.into()),
        Promise::InSync(least) if !leader.has_enough(least) => Some(AppendError::NotEnoughReplicas),
        Promise::Leader if is_yielding => Some(Unavailable::NotLeader.into()),
        Promise::InSync(_) | Promise::Leader | Promise::Nothing => None,
    };
    let mut at = 0;
    while let Some(entry) = group.get(at) {
        match refusal(entry) {
            None => at += 1,
            Some(error) => {
                let refused = group.remove(at).expect("it was just looked at");
                let _ = refused.done.send(Err(error));
            }
        }
    }
}
