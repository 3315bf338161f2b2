//! Decides which blocks may be in memory. A block is the unit of download: one chunk, or several small ones.
//!
//! ```text
//! Waiting ── admit ──▶ Loading ── land ──▶ Ready ── evicted, or idle ──▶ gone
//! ```
//! A ready block gives way when its reader has passed it. For a block that a reader waits for, it also gives way when
//! its own reader has paused or has had its turn. So more readers than blocks take turns, and each makes progress.

use super::flight::FAILURE_LASTS;
use ottla_host::Monotonic;
use ottla_wire::ids::Uuid;
use std::collections::BTreeMap;
use std::time::Duration;

/// A reader that has not returned for this long has paused.
const PAUSE: Duration = Duration::from_secs(1);
/// The time for which a slow reader may keep a block from others.
const TURN: Duration = Duration::from_secs(5);
/// An unused block is dropped after this time, and so is a request that no reader repeats.
const IDLE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct BlockId {
    pub(super) segment: Uuid,
    pub(super) number: u32,
}

/// Why a block is downloaded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Need {
    /// A reader waits for it.
    Now,
    /// A reader will probably reach it.
    Ahead,
}

/// The blocks with their values, which are flights.
pub(super) struct Slots<T> {
    slots: BTreeMap<BlockId, Slot<T>>,
    capacity: u64,
    /// The bytes of all slots: `bytes ≤ capacity`, unless one block is larger than that.
    bytes: u64,
    loading: usize,
    waiting: usize,
    pub(super) downloads_max: usize,
}

struct Slot<T> {
    value: T,
    state: State,
    bytes: u64,
    used: Monotonic,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Waiting,
    Loading,
    Ready { since: Monotonic },
    Passed,
    Failed { at: Monotonic },
}

impl<T> Slots<T> {
    pub(super) fn new(capacity: u64, downloads_max: usize) -> Slots<T> {
        Slots { slots: BTreeMap::new(), capacity, bytes: 0, loading: 0, waiting: 0, downloads_max }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting
    }

    pub(super) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    pub(super) fn contains(&self, id: BlockId) -> bool {
        self.slots.contains_key(&id)
    }

    /// Returns the value of a block for a reader, unless its failure is old.
    pub(super) fn touch(&mut self, now: Monotonic, id: BlockId) -> Option<&T> {
        if matches!(self.slots.get(&id)?.state, State::Failed { at } if now.since(at) >= FAILURE_LASTS) {
            self.remove(id);
        }
        let slot = self.slots.get_mut(&id)?;
        slot.used = now;
        if slot.state == State::Passed {
            slot.state = State::Ready { since: now };
        }
        Some(&slot.value)
    }

    /// Records that a reader has taken the last bytes of a block.
    pub(super) fn pass(&mut self, id: BlockId) {
        if let Some(slot) = self.slots.get_mut(&id).filter(|slot| matches!(slot.state, State::Ready { .. })) {
            slot.state = State::Passed;
        }
    }

    /// Adds a block that waits for memory.
    pub(super) fn insert(&mut self, now: Monotonic, id: BlockId, value: T) {
        let before = self.slots.insert(id, Slot { value, state: State::Waiting, bytes: 0, used: now });
        assert!(before.is_none(), "a block has one download");
        self.waiting += 1;
    }

    /// Gives a waiting block its memory and a download, if both are free or can be freed.
    pub(super) fn admit(&mut self, now: Monotonic, id: BlockId, bytes: u64, need: Need) -> bool {
        if self.loading >= self.downloads_max || !self.make_room(now, bytes.min(self.capacity), need) {
            return false;
        }
        self.change(id, State::Loading, bytes);
        true
    }

    /// Returns the memory of a loading block, which has turned out to need more.
    pub(super) fn requeue(&mut self, id: BlockId) {
        self.change(id, State::Waiting, 0);
    }

    /// Ends a download with the size of its block, or with None for a failure.
    pub(super) fn land(&mut self, now: Monotonic, id: BlockId, bytes: Option<u64>) {
        let state = if bytes.is_some() { State::Ready { since: now } } else { State::Failed { at: now } };
        self.change(id, state, bytes.unwrap_or(0));
        self.slots.entry(id).and_modify(|slot| slot.used = now);
    }

    /// Returns whether no reader has asked for a block for a long time.
    pub(super) fn is_abandoned(&self, now: Monotonic, id: BlockId) -> bool {
        self.slots.get(&id).is_none_or(|slot| now.since(slot.used) >= IDLE)
    }

    /// Drops a block. Only the task of a download may drop a block that waits or loads.
    pub(super) fn remove(&mut self, id: BlockId) {
        self.change(id, State::Passed, 0);
        self.slots.remove(&id);
    }

    /// Drops the downloaded blocks of a segment.
    pub(super) fn forget(&mut self, segment: Uuid) {
        self.remove_landed(|id, _| id.segment == segment);
    }

    /// Drops idle blocks.
    pub(super) fn sweep(&mut self, now: Monotonic) {
        self.remove_landed(|_, slot| now.since(slot.used) >= IDLE);
    }

    fn remove_landed(&mut self, fits: impl Fn(&BlockId, &Slot<T>) -> bool) {
        let landed = self.slots.iter().filter(|(_, slot)| !matches!(slot.state, State::Waiting | State::Loading));
        let ids: Vec<BlockId> = landed.filter(|(id, slot)| fits(id, slot)).map(|(id, _)| *id).collect();
        ids.into_iter().for_each(|id| self.remove(id));
    }

    fn change(&mut self, id: BlockId, state: State, bytes: u64) {
        let Some(slot) = self.slots.get_mut(&id) else { return };
        self.loading = self.loading + usize::from(state == State::Loading) - usize::from(slot.state == State::Loading);
        self.waiting = self.waiting + usize::from(state == State::Waiting) - usize::from(slot.state == State::Waiting);
        self.bytes = self.bytes + bytes - slot.bytes;
        slot.state = state;
        slot.bytes = bytes;
    }

    fn make_room(&mut self, now: Monotonic, bytes: u64, need: Need) -> bool {
        while self.bytes + bytes > self.capacity {
            let gives_way = |slot: &Slot<T>| match slot.state {
                State::Passed => true,
                State::Ready { since } => {
                    need == Need::Now && (now.since(slot.used) >= PAUSE || now.since(since) >= TURN)
                }
                State::Waiting | State::Loading | State::Failed { .. } => false,
            };
            let candidates = self.slots.iter().filter(|(_, slot)| gives_way(slot));
            let Some((&id, _)) = candidates.min_by_key(|(_, slot)| (slot.state != State::Passed, slot.used)) else {
                return false;
            };
            self.remove(id);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::{BlockId, Duration, Monotonic, Need, Slots, Uuid};

    fn at(ms: u64) -> Monotonic {
        Monotonic(0) + Duration::from_millis(ms)
    }

    fn block(number: u32) -> BlockId {
        BlockId { segment: Uuid::ZERO, number }
    }

    /// Returns a pool that block 0 fills, and in which block 1 waits.
    fn full() -> Slots<()> {
        let mut slots = Slots::new(4, 10);
        slots.insert(at(0), block(0), ());
        assert!(slots.admit(at(0), block(0), 4, Need::Now));
        slots.land(at(0), block(0), Some(4));
        slots.insert(at(0), block(1), ());
        slots
    }

    #[test]
    fn read_ahead_displaces_only_passed_blocks() {
        let mut slots = full();
        assert!(!slots.admit(at(9000), block(1), 4, Need::Ahead));
        slots.pass(block(0));
        assert!(slots.admit(at(9000), block(1), 4, Need::Ahead));
        assert_eq!(slots.bytes(), 4);
    }

    #[test]
    fn slow_reader_keeps_its_block_for_one_turn() {
        let mut slots = full();
        let admitted = (1..20).map(|tick| tick * 500).find(|ms| {
            slots.touch(at(*ms), block(0));
            slots.admit(at(*ms), block(1), 4, Need::Now)
        });
        assert_eq!(admitted, Some(5000));
    }
}
