//! When a caller does not write although the writer is free: a directory or a journal that is behind, a simulated thread.

use super::Partition;
use super::queue::Writer;
use ottla_log::journal::Wake;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Partition {
    /// Lets a thread of the directory write what waits. It looks at the queue after it has taken the mark back, so that one
    /// call is enough for all that comes until then.
    pub(super) fn hand_over(&self) {
        if self.handed_over.swap(true, Ordering::SeqCst) {
            return;
        }
        let (this, tasks) = (self.this.clone(), self.tasks.clone());
        let lane = format!("{} appends", self.view.log_dir().lane());
        let write = move || {
            if let Some(partition) = this.upgrade() {
                partition.handed_over.store(false, Ordering::SeqCst);
                partition.drive_here();
            }
        };
        let task = async move { tasks.offload(&lane, Box::new(write)).await };
        self.tasks.spawn("append on a thread of the directory", Box::pin(task));
    }

    /// Whether the journal takes more at the moment. Where it does not, what waits stays in the queue, and the queue's
    /// bound makes the connections wait, until a task of its own goes on.
    pub(super) fn has_room(&self, writer: &Writer) -> bool {
        let wake = || -> Wake {
            let (this, tasks) = (self.this.clone(), self.tasks.clone());
            Box::new(move || {
                // Not on the thread that writes the journal.
                tasks
                    .spawn("append after the journal", Box::pin(async move { this.upgrade().iter().for_each(unpark) }));
            })
        };
        !self.context.durable || writer.log.has_room_or_wakes(wake)
    }

    /// Plays a thread that holds the writer until `release`; false if another has it. For simulations, in which all runs
    /// in one thread and nobody is ever found with the lock. It has no effect in a build without planted bugs.
    pub fn hold(&self) -> bool {
        self.submit.hold()
    }

    /// Lets go of the writer and writes what has come meanwhile, as a thread does that has held it. Whether there was any.
    pub fn release(&self) -> bool {
        let had_to_wait = self.submit.release();
        self.drive();
        had_to_wait
    }
}

/// Writes what has waited for the journal.
fn unpark(partition: &Arc<Partition>) {
    partition.submit.unpark();
    partition.drive();
}
