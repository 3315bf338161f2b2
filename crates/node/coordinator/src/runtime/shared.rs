//! Shares a partition's state between the driver and callers. A command that writes no record can run in the caller's
//! task, without waking the driver.

use super::state::{AtOnce, State};
use crate::machine::{Machine, Now};
use ottla_host::Clock;
use parking_lot::Mutex;
use std::sync::Arc;
use std::task::Poll;
use tokio::sync::Notify;

/// The answer to a command of the machine `M`.
pub(super) type Answered<M> = Result<<M as Machine>::Answer, <M as Machine>::Refusal>;

/// The state that the driver and the callers share.
pub(super) struct Shared<M: Machine> {
    /// None unless the driver runs. Lock order: a leaf, held for one event. Callers use only `try_lock`.
    open: Mutex<Option<Open<M>>>,
    /// Wakes the driver when the next deadline moves earlier.
    sooner: Notify,
}

struct Open<M: Machine> {
    clock: Arc<dyn Clock>,
    state: State<M>,
}

impl<M: Machine> Shared<M> {
    pub(super) fn new() -> Arc<Shared<M>> {
        Arc::new(Shared { open: Mutex::new(None), sooner: Notify::new() })
    }

    /// The driver begins.
    pub(super) fn open(&self, clock: Arc<dyn Clock>, state: State<M>) {
        *self.open.lock() = Some(Open { clock, state });
    }

    /// Drops the machine after the driver has ended.
    pub(super) fn close(&self) {
        let machine = self.open.lock().take();
        // Dropping a large machine is slow, so it happens outside the lock.
        drop(machine);
    }

    /// Works on the state; for the driver, between `open` and `close`.
    pub(super) fn with<R>(&self, work: impl FnOnce(&mut State<M>) -> R) -> R {
        let mut open = self.open.lock();
        work(&mut open.as_mut().expect("the driver opens before it works, and closes when it has ended").state)
    }

    /// Decides a command at once. Returns None if the command must go through the queue.
    pub(super) fn answer_at_once(&self, command: &M::Command) -> Option<Answered<M>>
    where
        M::Command: Clone,
    {
        let mut open = self.open.try_lock()?;
        let Open { clock, state } = open.as_mut()?;
        // Only timers expire anything, so a command needs no check of the clock.
        let now = Now { monotonic: clock.monotonic(), wall: clock.wall(), doubted_ms: i64::MAX };
        let AtOnce { answer, is_sooner } = state.answer_at_once(command, now)?;
        if is_sooner {
            self.sooner.notify_one();
        }
        Some(answer)
    }

    /// Reads the machine if it serves, unless another thread works on it.
    pub(super) fn try_read<T>(&self, read: impl FnOnce(&M) -> T) -> Poll<Option<T>> {
        let Some(open) = self.open.try_lock() else { return Poll::Pending };
        Poll::Ready(open.as_ref().and_then(|open| open.state.machine()).map(read))
    }

    /// Waits until the next deadline moves earlier.
    pub(super) async fn sooner(&self) {
        self.sooner.notified().await;
    }
}
