//! Reads that miss the page cache: how a task avoids them, and the threads that wait for them in its place.

use crate::Host;
use parking_lot::Mutex;
use std::cell::Cell;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// Threads that read one disk. A cloud disk is fast only with several reads in flight.
pub const READER_THREADS: u32 = 8;

/// Whether the reads of a thread may wait for a device.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DeviceWait {
    Allowed,
    Forbidden,
    /// Waiting is forbidden, and a read has failed for that reason.
    Missed,
}

thread_local! {
    static DEVICE_WAIT: Cell<DeviceWait> = const { Cell::new(DeviceWait::Allowed) };
}

/// Restores the thread's former rule, also after a panic.
struct FormerWait(DeviceWait);

impl Drop for FormerWait {
    fn drop(&mut self) {
        DEVICE_WAIT.set(self.0);
    }
}

/// Runs `read` while `Disk::open`, `Disk::stat` and `File::read_at` fail with `WouldBlock` instead of waiting for a device.
/// Returns None after such a failure, whatever `read` has made of the error. `read` must write no file.
pub fn without_waiting<T>(read: impl FnOnce() -> T) -> Option<T> {
    let _former = FormerWait(DEVICE_WAIT.replace(DeviceWait::Forbidden));
    let result = read();
    (DEVICE_WAIT.get() == DeviceWait::Forbidden).then_some(result)
}

/// Returns false inside [`without_waiting`]. A disk calls it before it would wait.
#[must_use]
pub fn may_wait() -> bool {
    DEVICE_WAIT.get() == DeviceWait::Allowed
}

/// Makes the surrounding [`without_waiting`] return None, and returns the error for the operation that would have waited.
#[must_use]
pub fn miss() -> io::Error {
    debug_assert!(!may_wait(), "only a read that may not wait can miss");
    DEVICE_WAIT.set(DeviceWait::Missed);
    io::ErrorKind::WouldBlock.into()
}

/// The threads that wait for the reads of one disk. Reads begin in the order of their arrival.
#[derive(Debug)]
pub struct ReaderPool {
    name: String,
    permits: Arc<Semaphore>,
    /// A leaf of the lock order.
    usage: Arc<Mutex<ReaderUsage>>,
}

/// What the threads of a [`ReaderPool`] have done.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct ReaderUsage {
    /// One bit for each thread that is reading.
    reading: u32,
    /// The time of all reads that have ended.
    pub busy: Duration,
}

/// The right to one thread. The read owns it, so it outlives a caller that stops waiting.
struct ReaderPermit {
    number: u32,
    usage: Arc<Mutex<ReaderUsage>>,
    _permit: OwnedSemaphorePermit,
}

impl ReaderPool {
    /// Returns a pool whose threads start when they are needed. Their names begin with `name`.
    #[must_use]
    pub fn new(name: &str) -> ReaderPool {
        let permits = Arc::new(Semaphore::new(READER_THREADS as usize));
        ReaderPool { name: name.to_owned(), permits, usage: Arc::default() }
    }

    /// Runs `read` on one of the threads. Dropping the future cancels a read that has not begun.
    pub async fn run<T: Send + 'static>(&self, host: &Host, read: impl FnOnce() -> T + Send + 'static) -> T {
        let permit = self.acquire().await;
        let thread = format!("{} read {}", self.name, permit.number);
        let clock = host.clock.clone();
        let begun = clock.monotonic();
        let (done, result) = oneshot::channel();
        let work = move || {
            drop(done.send(read()));
            permit.usage.lock().busy += clock.monotonic().since(begun);
            drop(permit);
        };
        host.tasks.offload(&thread, Box::new(work)).await;
        result.await.expect("offloaded work has run when its future ends")
    }

    /// Returns what the threads have done so far.
    #[must_use]
    pub fn usage(&self) -> ReaderUsage {
        *self.usage.lock()
    }

    /// Returns whether a read was under way at `before`, and none has ended since.
    #[must_use]
    pub fn is_stuck_since(&self, before: ReaderUsage) -> bool {
        before.reading != 0 && self.usage().busy == before.busy
    }

    /// Takes the free thread with the lowest number, so that a light load starts only one.
    async fn acquire(&self) -> ReaderPermit {
        let permit = self.permits.clone().acquire_owned().await.expect("the semaphore is never closed");
        let mut usage = self.usage.lock();
        let number = usage.reading.trailing_ones();
        usage.reading |= 1 << number;
        ReaderPermit { number, usage: self.usage.clone(), _permit: permit }
    }
}

impl Drop for ReaderPermit {
    fn drop(&mut self) {
        self.usage.lock().reading &= !(1 << self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::{may_wait, miss, without_waiting};

    #[test]
    fn a_miss_counts_although_its_error_is_swallowed() {
        assert_eq!(without_waiting(|| drop(miss())), None);
        assert_eq!(without_waiting(may_wait), Some(false));
        assert!(may_wait());
    }
}
