//! Threads for the heavy turns of clients. The kernel preempts them, so a turn of any length delays no worker.
//!
//! Members share the threads by time (start-time fair queueing). The queue's virtual time advances by the share of one member
//! that is always ready. A member is queued at that time, or later if it has used more. So a client with one costly request
//! waits only for a turn that is under way, however many others keep the threads busy.

use super::member::Member;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

/// A thread ends after this time without a turn, which returns its heap.
const IDLE_MAX: Duration = Duration::from_secs(5);
/// If no turn has begun for this long, the running ones may be waiting for a hung disk, and a further one begins.
const STUCK_AFTER: Duration = Duration::from_millis(250);
/// Threads beyond the number of processors, for those further turns.
const SPARE_THREADS: usize = 2;
/// Longest time that a dropped pool waits for its turns.
const DROP_MAX: Duration = Duration::from_secs(10);

/// The owner of the threads. No turn begins once it is dropped.
#[derive(Debug)]
pub(in crate::real) struct HeavyPool(Arc<HeavyQueue>);

/// The members that wait for a heavy turn. Each waits at most once, so the number of connections bounds the queue.
#[derive(Debug)]
pub(in crate::real) struct HeavyQueue {
    processors: usize,
    /// A leaf of the lock order.
    state: Mutex<QueueState>,
    queued: Condvar,
    thread_ended: Condvar,
}

#[derive(Debug, Default)]
struct QueueState {
    /// By virtual start time in nanoseconds, and then by the number of the member.
    waiting: BTreeMap<(u64, u64), Arc<Member>>,
    virtual_ns: u64,
    threads: usize,
    /// Threads that are in a turn.
    running: usize,
    turns_begun: u64,
    busy: Duration,
    is_stopped: bool,
}

impl HeavyPool {
    /// Returns a pool that runs one turn for each processor. Its threads start as turns need them.
    pub(in crate::real) fn new(processors: usize) -> HeavyPool {
        let queue =
            HeavyQueue { processors, state: Mutex::default(), queued: Condvar::new(), thread_ended: Condvar::new() };
        HeavyPool(Arc::new(queue))
    }

    pub(in crate::real) fn queue(&self) -> Arc<HeavyQueue> {
        self.0.clone()
    }

    /// Lets no further turn begin. The first call waits at most `timeout` for the turns that are under way.
    pub(in crate::real) fn stop(&self, timeout: Duration) {
        let mut state = self.0.state.lock();
        if !std::mem::replace(&mut state.is_stopped, true) {
            self.0.queued.notify_all();
            self.0.thread_ended.wait_while_for(&mut state, |state| state.threads > 0, timeout);
        }
        // Dropping a member can wake another one, which takes the lock.
        let _waiting = std::mem::take(&mut state.waiting);
        drop(state);
    }
}

impl Drop for HeavyPool {
    fn drop(&mut self) {
        self.stop(DROP_MAX);
    }
}

impl HeavyQueue {
    /// Returns the time of all turns that have ended.
    pub(in crate::real) fn busy_time(&self) -> Duration {
        self.state.lock().busy
    }

    /// Queues a member. Returns false if the system has no thread for it.
    pub(super) fn push(self: &Arc<Self>, member: &Arc<Member>) -> bool {
        let mut state = self.state.lock();
        if state.is_stopped {
            return true;
        }
        if state.running + state.waiting.len() >= state.threads && state.threads < self.processors + SPARE_THREADS {
            let queue = self.clone();
            let started = thread::Builder::new().name("ottla-heavy".to_owned()).spawn(move || queue.serve());
            state.threads += usize::from(started.is_ok());
        }
        if state.threads == 0 {
            return false;
        }
        state.insert(member.clone());
        drop(state);
        self.queued.notify_one();
        true
    }

    fn serve(&self) {
        let mut state = self.state.lock();
        while let Some(((start_ns, _), member)) = self.next(&mut state) {
            let begun = Instant::now();
            state.turns_begun += 1;
            state.virtual_ns = state.virtual_ns.max(start_ns);
            state.running += 1;
            let again = MutexGuard::unlocked(&mut state, || member.heavy_turn(start_ns));
            let took = begun.elapsed();
            state.busy += took;
            state.virtual_ns += took.as_nanos() as u64 / (state.running + state.waiting.len()) as u64;
            state.running -= 1;
            again.into_iter().for_each(|member| state.insert(member));
        }
        state.threads -= 1;
        self.thread_ended.notify_all();
    }

    /// Waits for the next member. Returns None if the thread is to end.
    fn next(&self, state: &mut MutexGuard<'_, QueueState>) -> Option<((u64, u64), Arc<Member>)> {
        while !state.is_stopped {
            let before = state.turns_begun;
            if state.waiting.is_empty() {
                if self.queued.wait_for(state, IDLE_MAX).timed_out() && state.waiting.is_empty() {
                    break;
                }
            } else if state.running < self.processors {
                return state.waiting.pop_first();
            } else {
                let is_blocked = |state: &mut QueueState| state.running >= self.processors && !state.is_stopped;
                if self.queued.wait_while_for(state, is_blocked, STUCK_AFTER).timed_out() && state.turns_begun == before
                {
                    return state.waiting.pop_first();
                }
            }
        }
        None
    }
}

impl QueueState {
    fn insert(&mut self, member: Arc<Member>) {
        self.waiting.insert((self.virtual_ns.max(member.virtual_end_ns()), member.number), member);
    }
}

#[cfg(test)]
mod tests;
