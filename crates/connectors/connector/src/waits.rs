//! The long waits of a task, which its status shows.

use std::sync::Arc;
use tokio::sync::watch;

/// The most reasons that a status shows.
const SHOWN_MAX: usize = 8;

/// The reasons for which the parts of one task wait now, the oldest first.
#[derive(Clone, Default)]
pub struct Waits(watch::Sender<Vec<Arc<str>>>);

/// Shows a reason in the status of a task until it is dropped. [`begin_wait`](crate::begin_wait) makes one.
#[must_use = "the wait ends when this value is dropped"]
pub struct Wait {
    waits: Waits,
    reason: Arc<str>,
}

impl Waits {
    pub(crate) fn begin(&self, reason: Arc<str>) -> Wait {
        self.0.send_modify(|reasons| reasons.push(reason.clone()));
        Wait { waits: self.clone(), reason }
    }

    /// Returns each different reason on a line, or None if nothing waits.
    pub fn text(&self) -> Option<String> {
        let reasons = self.0.borrow();
        let mut lines: Vec<&str> = Vec::new();
        for reason in reasons.iter() {
            if lines.len() < SHOWN_MAX && !lines.contains(&&**reason) {
                lines.push(reason);
            }
        }
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    /// Passes the text to `show` now and after each change. It never returns.
    pub async fn follow<T>(&self, show: impl Fn(Option<String>)) -> T {
        let mut changes = self.0.subscribe();
        loop {
            show(self.text());
            changes.changed().await.expect("this value holds the sender");
        }
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        self.waits.0.send_modify(|reasons| reasons.retain(|reason| !Arc::ptr_eq(reason, &self.reason)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_is_shown_once_and_until_its_last_wait_ends() {
        let waits = Waits::default();
        let [first, other, second] = ["a lock", "a slot", "a lock"].map(|reason| waits.begin(reason.into()));
        assert_eq!(waits.text().unwrap(), "a lock\na slot");
        drop([first, other]);
        assert_eq!(waits.text().unwrap(), "a lock");
        drop(second);
        assert_eq!(waits.text(), None);
    }
}
