//! The wait of a partition whose target refuses every record.

use crate::{TopicPartition, Wait, begin_wait};
use ottla_host::{Backoff, Monotonic};
use std::time::Duration;

const BACKOFF: Backoff = Backoff::up_to(Duration::from_secs(1), Duration::from_secs(10));

/// It lasts over all retries, until the target accepts a record.
pub(super) struct Hold {
    /// The offset at which the next writer begins.
    pub(super) from: i64,
    /// None while a writer tries again.
    retry_at: Option<Monotonic>,
    tries: u32,
    _shown: Wait,
}

impl Hold {
    pub(super) fn begin(place: &TopicPartition, from: i64, why: &str) -> Hold {
        let shown = begin_wait(&format!(
            "The task waits and tries again, because the target refuses every record of {place} from offset {from}: {why}. \
             Correct the target or the config. If these records are all bad, raise errors.consecutive.max to skip them."
        ));
        Hold { from, retry_at: None, tries: 0, _shown: shown }
    }

    pub(super) fn schedule_retry(&mut self, now: Monotonic) {
        self.tries = self.tries.saturating_add(1);
        self.retry_at = Some(now + BACKOFF.after(self.tries));
    }

    /// Returns true once for each scheduled retry, when its time has come.
    pub(super) fn take_retry(&mut self, now: Monotonic) -> bool {
        self.retry_at.take_if(|at| *at <= now).is_some()
    }
}
