//! The queue of batches in front of a partition's writer, and the gate that decides when and on which thread they are written.

use super::Partition;
use super::answers::{AppendError, RequiredAcks, Written};
use super::deletions::MetLeader;
use super::new_copy::PendingCopy;
use super::write::DeferredBatches;
use crate::state::{Effect, Replica};
use crate::submit::{Submit, Weigh};
use ottla_log::journal::Wake;
use ottla_log::{Appended, Log, Origin};
use ottla_wire::batch::SharedBatch;
use ottla_wire::ids::LeaderEpoch;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::oneshot;

/// Number of tries for a busy writer that follow each other without a pause.
const QUICK_TRIES: u32 = 64;
/// The pause between later tries doubles this often, from 1 ms to 16 ms.
const DOUBLINGS_MAX: u32 = 4;

/// A batch waiting for the writer.
pub(super) struct Entry {
    pub(super) batch: SharedBatch,
    pub(super) origin: Origin,
    pub(super) acks: RequiredAcks,
    /// The only leader epoch in which it may be written; None for any.
    pub(super) epoch: Option<LeaderEpoch>,
    pub(super) done: oneshot::Sender<Result<Written, AppendError>>,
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
    pub(super) deferred: DeferredBatches,
    /// It is a replica of a mirror topic, as a leader or as a follower.
    pub(super) is_copy: bool,
    pub(super) met_leader: Option<MetLeader>,
    pub(super) new_copy: Option<Box<PendingCopy>>,
    /// The size at which the last new copy has run out of room.
    pub(super) outgrown_bytes: u64,
}

/// The only way to a partition's writer. Methods that may write take the partition that owns the queue.
///
/// # Why no batch is lost, reordered or acknowledged early
///
/// - Batches leave the queue in the order of their arrival, and only while the writer is locked.
/// - [`Partition::write`] alone completes a ticket, with the result of the append or with a refusal. It checks the role and
///   the leader epoch under the same lock, so a former leader appends nothing.
/// - Each holder of the writer looks at the queue again after unlocking, so no batch stays behind (see `submit.rs`).
/// - The gate only delays batches. If the directory is slow, the journal is full or the leader pauses, a task writes them later.
pub(super) struct WriteQueue {
    submit: Submit<Entry, Writer>,
    /// Whether a thread of the directory will write what waits.
    handed_over: AtomicBool,
}

impl WriteQueue {
    pub(super) fn new(log: Log, replica: Replica) -> WriteQueue {
        let writer = Writer {
            log,
            replica,
            appended: Vec::new(),
            effects: Vec::new(),
            deferred: DeferredBatches::default(),
            is_copy: false,
            met_leader: None,
            new_copy: None,
            outgrown_bytes: 0,
        };
        WriteQueue { submit: Submit::new(writer), handed_over: AtomicBool::new(false) }
    }

    /// Puts an entry into the queue, or gives it back if the queue is full.
    pub(super) fn try_push(&self, entry: Entry) -> Result<(), Entry> {
        self.submit.submit(entry)
    }

    /// Puts an entry into the queue once there is room.
    pub(super) async fn push_when_room(&self, partition: &Partition, mut entry: Entry) {
        loop {
            let room = partition.waiting.progress.notified();
            tokio::pin!(room);
            room.as_mut().enable();
            self.write_queued(partition);
            entry = match self.try_push(entry) {
                Ok(()) => return,
                Err(entry) => entry,
            };
            room.await;
            entry = match self.try_push(entry) {
                Ok(()) => return,
                Err(entry) => entry,
            };
        }
    }

    /// Writes what waits: on this thread, or on one of the directory if the append may wait for the disk.
    pub(super) fn write_queued(&self, partition: &Partition) {
        // Reports need no disk. Each look at the queue comes after the writer was unlocked.
        while !self.submit.has_entries() {
            if !partition.take_news() {
                return;
            }
        }
        let now = partition.clock.monotonic();
        if partition.view.log_dir().appends().take_long(|| now) || partition.has_cold_tail(now) {
            self.hand_over(partition);
        } else {
            self.write_here(partition);
        }
    }

    fn write_here(&self, partition: &Partition) {
        loop {
            self.submit.drive(
                |writer| !is_paused(partition, writer) && has_room(partition, writer),
                |writer, group| {
                    partition.write(writer, group);
                    partition.waiting.progress.notify_waiters();
                },
            );
            if !partition.take_news() {
                return;
            }
        }
    }

    /// Lets a thread of the directory write what waits. It looks at the queue after it has taken the mark back, so that one
    /// call is enough for all that comes until then.
    fn hand_over(&self, partition: &Partition) {
        if self.handed_over.swap(true, Ordering::SeqCst) {
            return;
        }
        let this = partition.this.clone();
        let task = async move {
            let Some(partition) = this.upgrade() else { return };
            // All appends of the directory may need that thread, so it waits for no read.
            if partition.has_cold_tail(partition.clock.monotonic()) {
                partition.load_tail().await;
            }
            let own = partition.clone();
            let write = move || {
                own.queue.handed_over.store(false, Ordering::SeqCst);
                own.queue.write_here(&own);
            };
            partition.on_append_thread(write).await;
        };
        partition.tasks.spawn("append on a thread of the directory", Box::pin(task));
    }

    /// Runs `work` if the writer is free. The caller then looks at the queue, because batches may have come meanwhile.
    pub(super) fn try_writer<R>(&self, work: impl FnOnce(&mut Writer) -> R) -> Option<R> {
        self.submit.with_writer(work)
    }

    /// Runs `work` once the writer is free; for threads of log directories, which may wait.
    pub(super) fn on_thread<R>(&self, partition: &Partition, work: impl FnOnce(&mut Writer) -> R) -> R {
        let done = self.submit.wait_for_writer(work);
        self.write_queued(partition);
        done
    }

    /// Runs `work` once the writer is free.
    pub(super) async fn when_free<R>(&self, partition: &Partition, mut work: impl FnMut(&mut Writer) -> R) -> R {
        let mut tries = Tries::default();
        loop {
            if let Some(done) = self.try_writer(&mut work) {
                self.write_queued(partition);
                return done;
            }
            match tries.next_pause() {
                None => tokio::task::yield_now().await,
                Some(pause) => partition.tasks.sleep_until(partition.clock.monotonic() + pause).await,
            }
        }
    }

    /// Lets the gate decide again. The caller then looks at the queue.
    pub(super) fn unpark(&self) {
        self.submit.unpark();
    }

    pub(super) fn hold(&self) -> bool {
        self.submit.hold()
    }

    pub(super) fn release(&self, partition: &Partition) -> bool {
        let had_to_wait = self.submit.release();
        self.write_queued(partition);
        had_to_wait
    }
}

/// Counts the failed tries for a writer. A write normally takes microseconds, but one that waits for the device can take seconds.
#[derive(Default)]
struct Tries(u32);

impl Tries {
    /// Returns the pause before the next try, or None if yielding is enough.
    fn next_pause(&mut self) -> Option<Duration> {
        let doublings = self.0.checked_sub(QUICK_TRIES);
        self.0 = self.0.saturating_add(1);
        doublings.map(|doublings| Duration::from_millis(1 << doublings.min(DOUBLINGS_MAX)))
    }
}

/// Returns whether batches wait for a planned change of leader. A partition that is gone refuses them at once.
fn is_paused(partition: &Partition, writer: &Writer) -> bool {
    writer.replica.is_paused(|| partition.clock.monotonic()) && partition.leads().is_ok()
}

/// Whether the journal takes more at the moment. Where it does not, what waits stays in the queue, and the queue's
/// bound makes the connections wait, until a task of its own goes on.
fn has_room(partition: &Partition, writer: &Writer) -> bool {
    let wake = || -> Wake {
        let this = partition.this.clone();
        let tasks = partition.tasks.clone();
        Box::new(move || {
            // Not on the thread that writes the journal.
            tasks.spawn("append after the journal", Box::pin(async move { this.upgrade().iter().for_each(unpark) }));
        })
    };
    !partition.context.durable || writer.log.has_room_or_wakes(wake)
}

/// Writes what has waited for the journal.
fn unpark(partition: &Arc<Partition>) {
    partition.queue.unpark();
    partition.queue.write_queued(partition);
}
