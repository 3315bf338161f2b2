//! The rows of a store as they were before the running propagation.

use super::{Row, Store};
use crate::chain::Cx;
use std::rc::Rc;

impl Store {
    /// Makes the store remember each row that changes, until the propagation ends.
    pub(crate) fn track_changes(&self) {
        self.tracks_changes.set(true);
    }

    pub(crate) fn tracks_changes(&self) -> bool {
        self.tracks_changes.get()
    }

    /// Remembers the row that the next operators know, before they get the first change of its key.
    pub(crate) fn remember(&self, cx: &Cx, key: &[u8], known: impl FnOnce() -> Option<Row>) {
        let before = &cx.propagation.before;
        if self.tracks_changes() && before.get::<Row>(self.spec.owner, key).is_none() {
            before.set(self.spec.owner, key, Rc::new(known()));
        }
    }

    /// Returns a row as the next operators knew it before the running propagation.
    pub(crate) fn before(&self, cx: &Cx, key: &[u8]) -> Option<Row> {
        cx.propagation.before.get(self.spec.owner, key).map_or_else(|| self.forwarded(key), Rc::unwrap_or_clone)
    }
}
