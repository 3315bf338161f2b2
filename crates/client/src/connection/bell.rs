//! Waking the callers of a connection. The socket knows one waker, and any caller may be the one that reads it.

use parking_lot::Mutex;
use std::mem;
use std::sync::Arc;
use std::task::{Wake, Waker};

/// Wakers of the callers that wait, by their requests. The lock is a leaf, and nobody is woken under it.
#[derive(Default)]
pub(super) struct Bell(Mutex<Vec<(i32, Waker)>>);

impl Bell {
    /// Notes whom to wake for a request. Called before the socket is read, so that no arrival is missed.
    pub(super) fn wait(&self, id: i32, waker: &Waker) {
        let mut waiting = self.0.lock();
        match waiting.iter_mut().find(|(other, _)| *other == id) {
            Some((_, known)) => known.clone_from(waker),
            None => waiting.push((id, waker.clone())),
        }
    }

    /// The caller of a request waits no longer.
    pub(super) fn leave(&self, id: i32) {
        self.0.lock().retain(|(other, _)| *other != id);
    }

    /// Wakes the caller of a request.
    pub(super) fn ring_for(&self, id: i32) {
        let mut waiting = self.0.lock();
        let at = waiting.iter().position(|(other, _)| *other == id);
        let found = at.map(|at| waiting.swap_remove(at).1);
        drop(waiting);
        found.into_iter().for_each(Waker::wake);
    }

    /// Wakes every caller. One of them would do, but a caller may be busy with something else, or about to leave.
    pub(super) fn ring(&self) {
        let waiting = mem::take(&mut *self.0.lock());
        waiting.into_iter().for_each(|(_, waker)| waker.wake());
    }
}

impl Wake for Bell {
    fn wake(self: Arc<Bell>) {
        self.ring();
    }

    fn wake_by_ref(self: &Arc<Bell>) {
        self.ring();
    }
}
