//! The timers of the console and the proxy. Their threads use the broker's timers, and may still have a task when the broker's
//! runtime ends. Tokio panics if a task waits for a timer of a runtime that has ended.

use ottla_host::tasks::TaskHandle;
use ottla_host::{BoxFuture, Host, Monotonic, Tasks};
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

/// A host whose timers never fire once this is dropped. Drop it before the runtime ends.
pub(super) struct Timers {
    pub(super) host: Host,
    are_halted: Arc<AtomicBool>,
}

struct Halting {
    tasks: Arc<dyn Tasks>,
    are_halted: Arc<AtomicBool>,
}

impl Timers {
    pub(super) fn of(host: &Host) -> Timers {
        let are_halted = Arc::new(AtomicBool::new(false));
        let tasks = Arc::new(Halting { tasks: host.tasks.clone(), are_halted: are_halted.clone() });
        Timers { host: Host { tasks, ..host.clone() }, are_halted }
    }
}

impl Drop for Timers {
    fn drop(&mut self) {
        self.are_halted.store(true, Ordering::SeqCst);
    }
}

impl Tasks for Halting {
    fn spawn(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        self.tasks.spawn(name, task)
    }

    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        let are_halted = self.are_halted.clone();
        let mut sleep = self.tasks.sleep_until(deadline);
        Box::pin(poll_fn(
            move |task| if are_halted.load(Ordering::SeqCst) { Poll::Pending } else { sleep.as_mut().poll(task) },
        ))
    }

    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        self.tasks.offload(lane, work)
    }
}
