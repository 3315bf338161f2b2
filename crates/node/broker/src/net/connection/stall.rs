//! Notices a client that holds memory or a descriptor and makes no progress.

use ottla_host::{BoxFuture, Host};
use std::task::Context;
use std::time::Duration;

/// Time over which progress is measured. Windows are counted, so that a pause of this process counts as one only.
const WINDOW: Duration = Duration::from_secs(3);
/// Bytes that must move in each window while other requests wait for memory.
const CONTENDED_BYTES_MIN: u64 = 32 << 10;
/// Windows without a byte after which a connection ends.
const SILENT_WINDOWS_MAX: u32 = 10;

/// What a connection waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Awaited {
    /// The rest of a request, or the end of the requests of a client that has left.
    Request,
    /// A client that reads its responses. A busy consumer may take minutes, so only contention ends this wait.
    Reader,
}

/// The progress of one connection. Its timer outlives the waits, so a busy connection starts only one in each window.
#[derive(Default)]
pub(super) struct StallWatch {
    window: Option<BoxFuture<'static, ()>>,
    /// Bytes read or sent in this window.
    moved: u64,
    /// Whether the wait has ended within this window.
    is_excused: bool,
    silent_windows: u32,
}

impl StallWatch {
    pub(super) fn note_moved(&mut self, bytes: usize) {
        self.moved += bytes as u64;
    }

    /// Notes that the connection does not wait for its client at the moment.
    pub(super) fn excuse(&mut self) {
        self.is_excused = true;
    }

    /// Returns whether the wait has lasted too long, and otherwise arms the timer.
    pub(super) fn has_stalled(
        &mut self,
        host: &Host,
        task: &mut Context<'_>,
        awaited: Awaited,
        is_contended: impl Fn() -> bool,
    ) -> bool {
        loop {
            if let Some(window) = &mut self.window {
                if window.as_mut().poll(task).is_pending() {
                    return false;
                }
                let is_silent = !self.is_excused && self.moved == 0 && awaited == Awaited::Request;
                self.silent_windows = if is_silent { self.silent_windows + 1 } else { 0 };
                let is_slow = !self.is_excused && self.moved < CONTENDED_BYTES_MIN;
                if self.silent_windows >= SILENT_WINDOWS_MAX || (is_slow && is_contended()) {
                    self.window = None;
                    return true;
                }
            }
            self.moved = 0;
            self.is_excused = false;
            self.window = Some(host.tasks.sleep_until(host.clock.monotonic() + WINDOW));
        }
    }
}
