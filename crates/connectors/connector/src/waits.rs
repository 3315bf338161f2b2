//! The long waits, the notices and the skipped records of a task, which its status or the log shows.

use ottla_host::{BoxFuture, Host};
use parking_lot::Mutex;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A wait that is longer than this is announced. A group needs less to replace a lost worker.
pub const PATIENCE: Duration = Duration::from_secs(15);
/// Further announcements of one wait are this many times as far apart.
const REMINDER_FACTOR: u32 = 4;
/// The most reasons that a status shows.
const SHOWN_MAX: usize = 8;

/// What the parts of one task report beside their records.
#[derive(Clone, Default)]
pub struct Waits {
    /// The oldest first.
    reasons: watch::Sender<Vec<(Impact, Arc<str>)>>,
    /// Lock order: a leaf.
    skips: Arc<Mutex<SkipNotes>>,
}

// A panic cannot leave the notes half changed, because each change under their lock is one assignment.
impl UnwindSafe for Waits {}
impl RefUnwindSafe for Waits {}

/// Whether records move while a reason is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Impact {
    Blocks,
    /// They move, but the target lacks some of them.
    Omits,
    Informs,
}

/// What a task has reported since the last [`Waits::take_skips`].
#[derive(Default)]
pub struct SkipNotes {
    /// The records that the connector has skipped without the worker.
    pub uncounted: u64,
    pub last_reason: Option<String>,
}

/// Shows a reason in the status of a task until it is dropped. [`begin_wait`](crate::begin_wait) makes one.
#[must_use = "the wait ends when this value is dropped"]
pub struct Wait {
    waits: Waits,
    reason: Arc<str>,
}

impl Waits {
    pub(crate) fn begin(&self, impact: Impact, reason: Arc<str>) -> Wait {
        self.reasons.send_modify(|reasons| reasons.push((impact, reason.clone())));
        Wait { waits: self.clone(), reason }
    }

    /// Returns each different reason on a line, or None if nothing waits.
    pub fn text(&self) -> Option<String> {
        let reasons = self.reasons.borrow();
        let mut lines: Vec<&str> = Vec::new();
        for (_, reason) in reasons.iter() {
            if lines.len() < SHOWN_MAX && !lines.contains(&&**reason) {
                lines.push(reason);
            }
        }
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    /// Returns the oldest reason for which records do not move.
    pub fn blocker(&self) -> Option<Arc<str>> {
        self.oldest(Impact::Blocks)
    }

    /// Returns the oldest reason for which the target lacks rows.
    pub fn omission(&self) -> Option<Arc<str>> {
        self.oldest(Impact::Omits)
    }

    fn oldest(&self, wanted: Impact) -> Option<Arc<str>> {
        self.reasons.borrow().iter().find(|(impact, _)| *impact == wanted).map(|(_, reason)| reason.clone())
    }

    /// Notes why a record was skipped that the worker counts itself.
    pub fn explain_skip(&self, reason: String) {
        self.skips.lock().last_reason = Some(reason);
    }

    pub(crate) fn count_skip(&self, reason: &str) {
        self.explain_skip(reason.to_owned());
        self.skips.lock().uncounted += 1;
    }

    pub fn take_skips(&self) -> SkipNotes {
        std::mem::take(&mut *self.skips.lock())
    }

    /// Passes the text to `show` now and after each change. It never returns.
    pub async fn follow<T>(&self, show: impl Fn(Option<String>)) -> T {
        let mut changes = self.reasons.subscribe();
        loop {
            show(self.text());
            changes.changed().await.expect("this value holds the sender");
        }
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        self.waits.reasons.send_modify(|reasons| reasons.retain(|(_, reason)| !Arc::ptr_eq(reason, &self.reason)));
    }
}

/// Awaits `work`. While it takes long, calls `announce` with the time since its start.
pub async fn announced<T>(host: &Host, work: BoxFuture<'_, T>, announce: impl Fn(Duration) + Send) -> T {
    announced_after(host, PATIENCE, work, announce).await
}

/// Awaits `work`, and logs a warning while it takes long. `subject` completes "still waiting for".
pub async fn logged<T>(host: &Host, subject: &str, work: BoxFuture<'_, T>) -> T {
    announced(host, work, |waited| tracing::warn!(?waited, "still waiting for {subject}")).await
}

async fn announced_after<T>(
    host: &Host,
    patience: Duration,
    mut work: BoxFuture<'_, T>,
    announce: impl Fn(Duration) + Send,
) -> T {
    let mut waited = Duration::ZERO;
    loop {
        let interval = if waited.is_zero() { patience } else { patience * REMINDER_FACTOR };
        if let Some(result) = host.within(interval, &mut work).await {
            return result;
        }
        waited += interval;
        announce(waited);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn long_wait_is_announced_again_and_again_and_its_work_goes_on() {
        let host = ottla_host::real::host_of_caller().unwrap();
        let (sender, mut heard) = watch::channel(Vec::new());
        let work = Box::pin(async { heard.wait_for(|times| times.len() == 3).await.unwrap().clone() });
        let announce = |waited: Duration| sender.send_modify(|times| times.push(waited.as_millis()));
        assert_eq!(announced_after(&host, Duration::from_millis(1), work, announce).await, [1, 5, 9]);
    }

    #[test]
    fn wait_ends_with_a_panic_that_is_caught() {
        let waits = Waits::default();
        let wait = waits.begin(Impact::Blocks, "a lock".into());
        let failing = || {
            let _held = wait;
            panic!("{:?}", waits.text());
        };
        assert!(std::panic::catch_unwind(failing).is_err());
        assert_eq!(waits.text(), None);
    }

    #[test]
    fn reason_is_shown_once_and_until_its_last_wait_ends() {
        let waits = Waits::default();
        let [first, other, second] =
            ["a lock", "a slot", "a lock"].map(|reason| waits.begin(Impact::Blocks, reason.into()));
        assert_eq!(waits.text().unwrap(), "a lock\na slot");
        drop([first, other]);
        assert_eq!(waits.text().unwrap(), "a lock");
        drop(second);
        assert_eq!(waits.text(), None);
    }
}
