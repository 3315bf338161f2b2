//! Starts the writeback of appended bytes early, and no faster than the device completes it.
//!
//! A file system reads its own metadata through the queue of the same device, and appends wait for those reads.
//! Only a few ranges are therefore under writeback at once. Durability does not depend on any of this.

#[cfg(test)]
mod tests;

use ottla_host::{File, Tasks};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// Bytes whose writeback is started at once. While the file system allocates the blocks of a range, appends to the same file
/// wait for it: short ranges keep them from waiting long.
pub(crate) const RANGE_BYTES: u64 = 1 << 20;
/// Maximum number of ranges that the device writes at once.
const UNDER_WAY_MAX: usize = 3;
/// Maximum number of ranges that wait for their turn. Further ranges are left to the kernel's own writeback.
const WAITING_MAX: usize = 1024;

/// The early writeback of one log directory.
pub(crate) struct Writeback {
    lane: String,
    /// A leaf of the lock order. It is not held during a call to a file.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Range>,
    /// Ranges whose writeback was started and may not have ended, the oldest first.
    under_way: VecDeque<Range>,
    /// Whether the thread is working or has been woken.
    is_running: bool,
}

/// `RANGE_BYTES` of a file. It does not keep the file open, so a deleted segment frees its space at once.
#[derive(Clone)]
struct Range {
    file: Weak<dyn File>,
    at: u64,
}

/// The next work of the thread.
enum Step {
    Start(Range),
    Await(Range),
}

impl Writeback {
    /// Creates the writeback of the directory whose thread is named `lane`. It has a thread of its own, because it waits.
    pub(crate) fn new(lane: &str) -> Arc<Writeback> {
        Arc::new(Writeback { lane: format!("{lane} writeback"), state: Mutex::default() })
    }

    /// Queues `len` bytes from `at`, a multiple of `RANGE_BYTES`, and returns without waiting.
    pub(crate) fn add(self: &Arc<Writeback>, tasks: &dyn Tasks, file: &Arc<dyn File>, at: u64, len: u64) {
        let mut state = self.state();
        let room = WAITING_MAX - state.waiting.len();
        let starts = (0..len / RANGE_BYTES).map(|index| at + index * RANGE_BYTES).take(room);
        state.waiting.extend(starts.map(|at| Range { file: Arc::downgrade(file), at }));
        let was_running = std::mem::replace(&mut state.is_running, true);
        drop(state);
        if !was_running {
            let this = Arc::clone(self);
            // The work continues after its future is dropped.
            drop(tasks.offload(&self.lane, Box::new(move || this.run())));
        }
    }

    fn run(&self) {
        while let Some(step) = self.next_step() {
            match step {
                Step::Start(range) => range.start(),
                Step::Await(range) => range.wait(),
            }
        }
    }

    /// If this returns None, the next `add` has to wake the thread again.
    fn next_step(&self) -> Option<Step> {
        let mut state = self.state();
        state.is_running = !state.waiting.is_empty();
        if state.is_running && state.under_way.len() >= UNDER_WAY_MAX {
            return state.under_way.pop_front().map(Step::Await);
        }
        let range = state.waiting.pop_front()?;
        state.under_way.push_back(range.clone());
        Some(Step::Start(range))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Range {
    fn start(&self) {
        // If the device cannot write the range, the next sync of the file reports that.
        if let Some(file) = self.file.upgrade()
            && let Err(error) = file.start_writeback(self.at, RANGE_BYTES)
        {
            tracing::debug!(%error, "cannot start writeback");
        }
    }

    fn wait(&self) {
        if let Some(file) = self.file.upgrade() {
            file.wait_for_writeback(self.at, RANGE_BYTES);
        }
    }
}
