//! Young segments whose objects this broker has deleted, and whose deletion it finishes later.
//!
//! A request that timed out during a copy may still reach the store, and bring a deleted object back. So a segment stays
//! in DELETE_SEGMENT_STARTED until `ottla.tier.leftover.delay.ms` after its copy. Its objects are then deleted once more.

use ottla_host::WallClock;
use ottla_wire::Uuid;
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// A broker that has forgotten a segment only repeats its deletion.
#[derive(Default)]
pub(crate) struct Cleared {
    /// When the deletion of each segment can finish. Lock order: a leaf.
    until: Mutex<BTreeMap<Uuid, WallClock>>,
}

impl Cleared {
    pub(crate) fn insert(&self, id: Uuid, until: WallClock) {
        self.until.lock().insert(id, until);
    }

    pub(crate) fn contains(&self, id: Uuid) -> bool {
        self.until.lock().contains_key(&id)
    }

    /// Forgets the segments whose deletion can finish now.
    pub(crate) fn release(&self, now: WallClock) {
        self.until.lock().retain(|_, until| now < *until);
    }
}
