//! The threads that keep a node in its cluster. They have their own epoll instance and timers, and serve no client.

use std::cell::Cell;
use std::io;
use tokio::runtime::{Builder, Handle, Runtime};

/// The second thread sends heartbeats while the first writes the metadata log or decides a large change.
const THREADS: usize = 2;
/// Turns between two looks at the sockets while tasks are ready. Tokio's 61 would add up during large changes.
const TURNS_PER_EPOLL: u32 = 4;

thread_local! {
    static IS_CONTROL_THREAD: Cell<bool> = const { Cell::new(false) };
}

pub(super) fn start(mut builder: Builder) -> io::Result<Runtime> {
    builder
        .worker_threads(THREADS)
        .event_interval(TURNS_PER_EPOLL)
        .on_thread_start(|| IS_CONTROL_THREAD.set(true))
        .build()
}

pub(super) fn is_calling() -> bool {
    IS_CONTROL_THREAD.get()
}

/// Returns the runtime for a new socket or timer: the control threads' if one of them calls, and otherwise `usual`.
pub(super) fn runtime_or(usual: &Handle) -> Handle {
    if is_calling() { Handle::current() } else { usual.clone() }
}
