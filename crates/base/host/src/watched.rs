//! A value that tasks wait for.

use parking_lot::Mutex;
use tokio::sync::Notify;

/// A value whose changes wake waiting tasks in arrival order. A `watch` channel wakes them in random order, which would
/// make simulations nondeterministic.
#[derive(Debug)]
pub struct Watched<T> {
    /// Lock order: a leaf.
    value: Mutex<T>,
    changed: Notify,
}

impl<T: Copy> Watched<T> {
    /// Begins with `value`.
    pub fn new(value: T) -> Watched<T> {
        Watched { value: Mutex::new(value), changed: Notify::new() }
    }

    /// Returns the current value.
    pub fn get(&self) -> T {
        *self.value.lock()
    }

    /// Replaces the value with the result of `next`.
    pub fn change(&self, next: impl FnOnce(T) -> T) {
        let mut value = self.value.lock();
        *value = next(*value);
        drop(value);
        self.changed.notify_waiters();
    }

    /// Waits for a value that `is_wanted`, and returns it.
    pub async fn until(&self, is_wanted: impl Fn(T) -> bool) -> T {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            // Register before reading the value, so that no change is missed.
            changed.as_mut().enable();
            let value = self.get();
            if is_wanted(value) {
                return value;
            }
            changed.await;
        }
    }
}
