//! A member of a share group, for as long as it has a session on this broker.

use ottla_share::Holder;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A member with a session.
#[derive(Debug)]
pub(crate) struct Member {
    pub(super) group: Arc<str>,
    pub(super) holder: Holder,
    is_closed: AtomicBool,
}

impl Member {
    pub(super) fn new(group: Arc<str>, holder: Holder) -> Member {
        Member { group, holder, is_closed: AtomicBool::new(false) }
    }

    /// Marks the end of the session. The member acquires nothing afterwards.
    pub(super) fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }
}
