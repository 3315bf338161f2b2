//! The records of one partition that one fetch has acquired. They have one lock time, and are renewed together.

use super::{Acknowledged, Kind, Place};
use ottla_host::Monotonic;
use std::time::Duration;

/// A lock that is due but not needed is looked at so many times within its duration, because it may be needed later.
const LOOKS: u32 = 10;

#[derive(Debug)]
pub(super) struct Lot {
    pub(super) place: Place,
    /// The offsets of the records, ascending; None once a record is decided.
    offsets: Vec<Option<i64>>,
    /// Records that were handed to the application. They are the first ones.
    taken: usize,
    undecided: usize,
    lock: Duration,
    /// When the response to the fetch or to the last renewal came. The broker's lock began a moment earlier.
    locked_at: Monotonic,
    /// When the application last took, decided or renewed one of the records.
    touched_at: Monotonic,
    /// False after the broker has refused a renewal.
    pub(super) is_renewable: bool,
}

impl Lot {
    pub(super) fn new(now: Monotonic, place: Place, offsets: impl Iterator<Item = i64>, lock: Duration) -> Lot {
        let offsets: Vec<_> = offsets.map(Some).collect();
        let undecided = offsets.len();
        Lot { place, offsets, taken: 0, undecided, lock, locked_at: now, touched_at: now, is_renewable: true }
    }

    /// Returns whether a record is undecided and still locked.
    pub(super) fn is_held(&self, now: Monotonic) -> bool {
        self.undecided > 0 && now < self.locked_at + self.lock
    }

    /// Returns how many records the application has yet to take.
    pub(super) fn waiting(&self) -> usize {
        self.offsets.len() - self.taken
    }

    /// Returns the index of the next record for the application.
    pub(super) fn take(&mut self, now: Monotonic) -> Option<usize> {
        if self.waiting() == 0 || !self.is_held(now) {
            return None;
        }
        self.touch(now);
        self.taken += 1;
        Some(self.taken - 1)
    }

    /// Returns the offset of a record that is decided by this call; None if its lock has ended.
    pub(super) fn decide(&mut self, now: Monotonic, index: usize) -> Option<i64> {
        if !self.is_held(now) {
            return None;
        }
        let offset = self.offsets.get_mut(index)?.take()?;
        self.undecided -= 1;
        self.touch(now);
        Some(offset)
    }

    pub(super) fn touch(&mut self, now: Monotonic) {
        self.touched_at = now;
    }

    pub(super) fn renewed(&mut self, now: Monotonic) {
        self.locked_at = now;
    }

    /// Returns the undecided records, each with the same acknowledgement.
    pub(super) fn undecided(&self, kind: Kind) -> impl Iterator<Item = Acknowledged> {
        self.offsets.iter().flatten().map(move |offset| Acknowledged { first: *offset, last: *offset, kind })
    }

    /// Returns whether to renew the lock now: half of it has passed, and it would end within `patience` of the last progress.
    /// Records that wait for their turn count progress on any record, the others only progress within the lot.
    pub(super) fn is_to_renew(&self, now: Monotonic, progress_at: Monotonic, patience: Option<Duration>) -> bool {
        let progress_at = if self.waiting() > 0 { progress_at.max(self.touched_at) } else { self.touched_at };
        let is_needed = self.locked_at + self.lock < progress_at + patience.unwrap_or(self.lock);
        self.is_renewable && is_needed && now >= self.locked_at + self.lock / 2
    }

    /// Returns when to look at the lot again.
    pub(super) fn due(&self, now: Monotonic) -> Monotonic {
        (self.locked_at + self.lock / 2).max(now + self.lock / LOOKS)
    }
}
