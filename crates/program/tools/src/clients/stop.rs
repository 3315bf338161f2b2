//! Ctrl-C, SIGTERM and the end of whoever reads the output, noticed between two steps so that a member can commit and
//! leave.

use crate::failure::{Failure, While};
use crate::output;
use ottla_host::real::{Runtime, stop_signal};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Exit code of a process that a second signal ends at once.
const INTERRUPTED: i32 = 130;
/// Longest time for which a wait does not notice a signal.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// Whether the user wants it to end.
#[derive(Clone)]
pub(crate) struct Stop {
    asked: Arc<AtomicBool>,
}

impl Stop {
    /// Listens for signals and watches the output from now on. The second ends the process where it stands.
    pub(crate) fn listen() -> Result<Stop, Failure> {
        Stop::listen_with_last_words("")
    }

    /// Like [`Stop::listen`]. The second signal prints `words`, which say what the command leaves unfinished.
    pub(crate) fn listen_with_last_words(words: &'static str) -> Result<Stop, Failure> {
        let runtime = Runtime::start(1).during(|| "start threads".to_owned())?;
        let asked = Arc::new(AtomicBool::new(false));
        let shared = Arc::clone(&asked);
        let first = runtime.block_on(async { stop_signal() }).during(|| "listen for signals".to_owned())?;
        let listen = move || {
            runtime.block_on(async {
                first.await;
                shared.store(true, Ordering::Relaxed);
                // Where nobody listens any more, the system itself ends the process.
                if let Ok(second) = stop_signal() {
                    second.await;
                    if !words.is_empty() {
                        output::note(format_args!("\n{words}"));
                    }
                    std::process::exit(INTERRUPTED);
                }
            });
        };
        std::thread::Builder::new()
            .name("signals".to_owned())
            .spawn(listen)
            .during(|| "start the thread that listens for signals".to_owned())?;
        let shared = Arc::clone(&asked);
        let watch = move || {
            output::until_unread();
            shared.store(true, Ordering::Relaxed);
        };
        std::thread::Builder::new()
            .name("reader".to_owned())
            .spawn(watch)
            .during(|| "start the thread that watches standard output".to_owned())?;
        Ok(Stop { asked })
    }

    /// Whether a signal has come, or nobody reads the output any more.
    pub(crate) fn is_asked(&self) -> bool {
        self.asked.load(Ordering::Relaxed)
    }

    /// Waits for the time, or until the end is asked for. Returns whether it is.
    pub(crate) fn is_asked_within(&self, time: Duration) -> bool {
        let since = Instant::now();
        while !self.is_asked() && since.elapsed() < time {
            std::thread::sleep(time.saturating_sub(since.elapsed()).min(LOOK_AGAIN));
        }
        self.is_asked()
    }
}
