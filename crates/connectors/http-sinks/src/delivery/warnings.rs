//! Warnings about what the originals ignore or lose in silence. Their configs stay valid, and a validation has only errors.

use ottla_connector::context::Context;
use ottla_connector::host;
use ottla_host::Monotonic;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

/// The least time between two warnings of a kind that recurs.
const INTERVAL: Duration = Duration::from_secs(60);

/// The writers of a task share them. The locks are leaves.
#[derive(Default)]
pub(crate) struct Warnings {
    /// Those about the config, until the first writer opens. So a validation logs none.
    noted: Mutex<Vec<String>>,
    /// When each kind was last logged.
    logged: Mutex<BTreeMap<&'static str, Monotonic>>,
}

impl Warnings {
    pub(crate) fn note(&self, text: impl Into<String>) {
        self.noted.lock().push(text.into());
    }

    pub(crate) fn note_if(&self, applies: bool, text: &str) {
        if applies {
            self.note(text);
        }
    }

    pub(crate) fn log_noted(&self) {
        let noted = std::mem::take(&mut *self.noted.lock());
        noted.iter().for_each(|text| log(text));
    }

    pub(crate) fn once(&self, text: &'static str) {
        if self.is_due(text, Duration::MAX) {
            log(text);
        }
    }

    /// Logs at most one warning of this kind in a minute.
    pub(crate) fn seldom(&self, kind: &'static str, text: impl FnOnce() -> String) {
        if self.is_due(kind, INTERVAL) {
            log(&text());
        }
    }

    fn is_due(&self, kind: &'static str, interval: Duration) -> bool {
        let now = host().clock.monotonic();
        let mut logged = self.logged.lock();
        let is_due = logged.get(kind).is_none_or(|last| now.since(*last) >= interval);
        if is_due {
            logged.insert(kind, now);
        }
        is_due
    }
}

fn log(text: &str) {
    tracing::warn!("{}", Context::current().hide(text));
}
