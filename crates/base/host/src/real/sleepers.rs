//! Runs a function on each sleeping thread of a runtime. An allocator needs that, because only a heap's own thread can trim it.

use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::sync::{Arc, RwLock};
use std::time::Duration;
use tokio::runtime::Handle;

/// Time between two checks whether a runtime still has a spare thread.
const SPARE_CHECK_INTERVAL: Duration = Duration::from_micros(500);

/// The threads of the workers and of the shards.
#[derive(Debug)]
pub struct RuntimeThreads(pub(super) Vec<Handle>);

impl RuntimeThreads {
    /// Runs `visit` on the threads that sleep. It blocks, so call it outside of tasks.
    pub fn visit_sleepers(&self, visit: fn()) {
        self.0.iter().filter(|runtime| has_sleeper(runtime)).for_each(|runtime| visit_threads(runtime, visit));
    }
}

/// Tokio wakes the thread that has slept last, so each thread is held to make the next task wake another one.
/// The hold ends when no thread is left for other tasks.
fn visit_threads(runtime: &Handle, visit: fn()) {
    let hold = Arc::new(RwLock::new(()));
    let _held = hold.write();
    for _ in 0..runtime.metrics().num_workers() {
        let (arrive, arrived) = sync_channel::<()>(0);
        let hold = hold.clone();
        // A runtime that has ended drops the task, and the sender with it.
        runtime.spawn(async move {
            drop(arrive);
            visit();
            drop(hold.read());
        });
        while arrived.recv_timeout(SPARE_CHECK_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            if !has_sleeper(runtime) {
                return;
            }
        }
    }
}

fn has_sleeper(runtime: &Handle) -> bool {
    let metrics = runtime.metrics();
    (0..metrics.num_workers()).any(|worker| metrics.worker_park_unpark_count(worker) % 2 == 1)
}

#[cfg(test)]
mod tests {
    use crate::Runtime;
    use std::cell::Cell;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[test]
    fn visits_reach_all_sleepers_and_do_not_wait_for_a_blocked_thread() {
        static VISITED: AtomicUsize = AtomicUsize::new(0);
        thread_local!(static IS_NEW: Cell<bool> = const { Cell::new(true) });
        let runtime = Runtime::start(8).unwrap();
        let (block, blocked) = std::sync::mpsc::sync_channel::<()>(0);
        runtime.host().tasks.spawn("blocked", Box::pin(async move { blocked.iter().for_each(drop) }));
        block.send(()).unwrap();
        while VISITED.load(Ordering::SeqCst) < 7 {
            runtime.threads().visit_sleepers(|| _ = VISITED.fetch_add(IS_NEW.replace(false).into(), Ordering::SeqCst));
        }
        assert_eq!(VISITED.load(Ordering::SeqCst), 7);
    }
}
