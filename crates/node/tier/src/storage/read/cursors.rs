//! Remembers where reads have ended, so that the next read of a consumer needs no index and has its blocks already.
//!
//! A consumer is known only by the offset that it will request next.

use crate::layout::scan::Place;
use bytes::Bytes;
use ottla_host::Monotonic;
use ottla_wire::ids::{Offset, Uuid};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Most blocks that are downloaded ahead of one reader.
const AHEAD_MAX: u32 = 8;
/// Most cursors.
const CURSORS_MAX: usize = 4096;
/// Cursors that are kept after their use, for a repeated fetch or a second consumer close behind.
const USED_MAX: usize = 256;
/// A reader shares the memory while it has returned within this time.
const ACTIVE: Duration = Duration::from_secs(2);
/// A cursor is dropped after this time.
const IDLE: Duration = Duration::from_secs(30);

/// A segment and the offset that a read begins with.
pub(super) type CursorId = (Uuid, Offset);

/// Where a read begins.
#[derive(Clone)]
pub(super) struct Cursor {
    pub(super) place: Place,
    /// The bytes from the place to the end of a block that was passed. With them, a reader never needs two blocks at
    /// once, and readers cannot block each other.
    pub(super) carry: Bytes,
    /// Blocks to download ahead: 0 for a first read, then doubled whenever the reader has to wait.
    pub(super) ahead: u32,
}

pub(super) struct Cursors {
    open: BTreeMap<CursorId, Open>,
    used: VecDeque<(CursorId, Place)>,
    carried_bytes: usize,
    carried_bytes_max: usize,
}

struct Open {
    cursor: Cursor,
    saved: Monotonic,
}

impl Cursor {
    pub(super) fn at(place: Place) -> Cursor {
        Cursor { place, carry: Bytes::new(), ahead: 0 }
    }
}

/// Returns the read-ahead of a reader that had to wait.
pub(super) fn widened(ahead: u32) -> u32 {
    (ahead * 2).min(AHEAD_MAX)
}

impl Cursors {
    pub(super) fn new(carried_bytes_max: usize) -> Cursors {
        Cursors { open: BTreeMap::new(), used: VecDeque::new(), carried_bytes: 0, carried_bytes_max }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn find(&self, id: CursorId) -> Option<Cursor> {
        let used = || self.used.iter().rfind(|(other, _)| *other == id).map(|(_, place)| Cursor::at(*place));
        self.open.get(&id).map(|open| open.cursor.clone()).or_else(used)
    }

    pub(super) fn save(&mut self, now: Monotonic, id: CursorId, cursor: Cursor) {
        self.remove(id);
        self.carried_bytes += cursor.carry.len();
        while self.open.len() >= CURSORS_MAX || self.carried_bytes > self.carried_bytes_max {
            let Some((&oldest, _)) = self.open.iter().min_by_key(|(_, open)| open.saved) else { break };
            self.remove(oldest);
        }
        self.open.insert(id, Open { cursor, saved: now });
    }

    /// Records that the read from `id`, whose first batch lay at `place`, has returned batches.
    pub(super) fn finish(&mut self, id: CursorId, place: Place) {
        self.remove(id);
        if self.used.len() == USED_MAX {
            self.used.pop_front();
        }
        self.used.push_back((id, place));
    }

    /// Returns how many of `blocks` each reader may use ahead of its present one.
    pub(super) fn share(&self, now: Monotonic, blocks: u32) -> u32 {
        let readers = self.open.values().filter(|open| now.since(open.saved) < ACTIVE).take(blocks as usize).count();
        (blocks / readers.max(1) as u32).saturating_sub(1)
    }

    pub(super) fn forget(&mut self, segment: Uuid) {
        self.used.retain(|(id, _)| id.0 != segment);
        self.remove_where(|id, _| id.0 == segment);
    }

    pub(super) fn sweep(&mut self, now: Monotonic) {
        self.remove_where(|_, open| now.since(open.saved) >= IDLE);
    }

    fn remove_where(&mut self, fits: impl Fn(&CursorId, &Open) -> bool) {
        let removed = self.open.extract_if(.., |id, open| fits(id, open));
        self.carried_bytes -= removed.map(|(_, open)| open.cursor.carry.len()).sum::<usize>();
    }

    fn remove(&mut self, id: CursorId) {
        self.carried_bytes -= self.open.remove(&id).map_or(0, |open| open.cursor.carry.len());
    }
}
