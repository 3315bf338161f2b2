//! Passes items to a task that fetches from one broker.

use parking_lot::Mutex;
use tokio::sync::Notify;

/// Items that the task has not taken yet. Their senders bound their number.
pub(crate) struct Inbox<T> {
    /// Lock order: a leaf.
    items: Mutex<Vec<T>>,
    arrived: Notify,
}

impl<T> Default for Inbox<T> {
    fn default() -> Inbox<T> {
        Inbox { items: Mutex::default(), arrived: Notify::new() }
    }
}

impl<T> Inbox<T> {
    pub(crate) fn put(&self, item: T) {
        self.items.lock().push(item);
        self.arrived.notify_one();
    }

    pub(crate) fn take(&self) -> Vec<T> {
        std::mem::take(&mut *self.items.lock())
    }

    /// Waits until an item has been put since the last such wait.
    pub(crate) async fn arrived(&self) {
        self.arrived.notified().await;
    }
}
