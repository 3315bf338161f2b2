//! When windows leave a store.

use super::Store;
use crate::chain::{At, Cx, Fault, Headers};
use crate::stores::spans::WindowHold;

impl Store {
    /// Forgets the windows up to a time, all of which have been emitted, once their retention is over.
    pub(crate) fn forget_emitted(&self, until: i64) {
        self.spans.iter().for_each(|spans| spans.borrow_mut().emitted = until);
        self.expire();
    }

    /// Keeps windows beyond their retention, because the other side of a join can report a window later than this one.
    pub(crate) fn hold_windows(&self) {
        self.spans.iter().for_each(|spans| spans.borrow_mut().hold = Some(WindowHold::ALL));
    }

    /// Lets the older ones of the held windows expire. No change may wait in any cache of the task.
    pub(crate) fn advance_hold(&self) {
        self.spans.iter().for_each(|spans| spans.borrow_mut().advance_hold());
    }

    /// Whether the store has a window only for a join.
    pub(crate) fn is_only_held(&self, key: &[u8]) -> bool {
        self.spans.as_ref().is_some_and(|spans| spans.borrow().is_only_held(key)) && !self.is_waiting(key)
    }

    /// Lets windows leave only by `expire_behind`. The time of a row says nothing then about the rows that may still come.
    pub(crate) fn follow_watermark(&self) {
        self.spans.iter().for_each(|spans| spans.borrow_mut().follows_watermark = true);
    }

    /// Deletes the windows whose retention the watermark has passed, also in the changelog. No change may wait in the cache.
    pub(crate) fn expire_behind(&self, cx: &Cx, watermark: i64) -> Result<(), Fault> {
        let Some(spans) = &self.spans else { return Ok(()) };
        let expired = spans.borrow_mut().expire_behind(watermark);
        for key in expired {
            self.log(cx, &key, None, At { timestamp: -1, headers: &Headers::default() })?;
            self.rows.borrow_mut().put(&key, None);
        }
        Ok(())
    }

    pub(super) fn expire(&self) {
        let Some(spans) = &self.spans else { return };
        let expired = spans.borrow_mut().expire();
        let mut rows = self.rows.borrow_mut();
        for key in expired {
            // A change that waits for the commit is handed on first. Otherwise the results of old records would be lost if many are
            // read between two commits.
            if !rows.expire(&key) {
                rows.put(&key, None);
            }
        }
    }
}
