//! The partitions of a session that a fetch must read. Partitions add themselves when they change, so idle ones cost
//! nothing.

use ottla_replica::{Change, Watcher};
use parking_lot::Mutex;
use smallvec::SmallVec;
use std::collections::VecDeque;
use tokio::sync::Notify;

/// The slots of one fetch. A usual fetch needs no allocation for them.
pub(super) type SlotList = SmallVec<[u32; 16]>;

/// The kind of reader that a session serves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Audience {
    /// Reads up to the high watermark.
    Consumers,
    /// Reads to the log's end.
    Followers,
}

/// The list of ready partitions, by their slots, in the order in which they became ready.
pub(super) struct Ready {
    audience: Audience,
    /// Lock order: a leaf. It is taken while a partition is written.
    queue: Mutex<Queue>,
    woken: Notify,
}

#[derive(Default)]
struct Queue {
    slots: VecDeque<u32>,
    /// By slot, whether it is in `slots`.
    is_in: Vec<bool>,
    /// A change that ends a wait has come since the last wait ended or the list was taken.
    has_rung: bool,
    /// A fetch waits for such a change.
    is_awaited: bool,
    /// A new high watermark also ends the wait of a follower.
    wakes_at_commits: bool,
}

impl Queue {
    /// Returns whether the slot was not in the list.
    fn enter(&mut self, slot: u32) -> bool {
        let at = slot as usize;
        if at >= self.is_in.len() {
            self.grow(at + 1);
        }
        !std::mem::replace(&mut self.is_in[at], true)
    }

    #[cold]
    fn grow(&mut self, slots: usize) {
        self.is_in.resize(slots, false);
    }

    fn push(&mut self, slot: u32) {
        if self.enter(slot) {
            self.slots.push_back(slot);
        }
    }
}

impl Ready {
    pub(super) fn new(audience: Audience) -> Ready {
        Ready { audience, queue: Mutex::default(), woken: Notify::new() }
    }

    /// Adds slots at the end, without ending a wait.
    pub(super) fn add(&self, slots: impl Iterator<Item = u32>) {
        let mut queue = self.queue.lock();
        slots.for_each(|slot| queue.push(slot));
    }

    /// Puts unserved slots back at the front, in their order.
    pub(super) fn put_first(&self, slots: &[u32]) {
        let mut queue = self.queue.lock();
        for slot in slots.iter().rev() {
            if queue.enter(*slot) {
                queue.slots.push_front(*slot);
            }
        }
    }

    /// Lets new high watermarks end waits from now on.
    pub(super) fn wake_at_commits(&self) {
        self.queue.lock().wakes_at_commits = true;
    }

    /// Returns a copy of the list. Only a change from now on ends a wait.
    pub(super) fn peek(&self) -> SlotList {
        let mut queue = self.queue.lock();
        queue.has_rung = false;
        queue.slots.iter().copied().collect()
    }

    /// Takes the list. A partition that changes from now on enters it again.
    pub(super) fn take(&self) -> SlotList {
        let mut queue = self.queue.lock();
        queue.has_rung = false;
        let slots: SlotList = queue.slots.iter().copied().collect();
        queue.slots.clear();
        for slot in &slots {
            queue.is_in[*slot as usize] = false;
        }
        slots
    }

    /// Waits for a change that may complete the fetch. Each change ends one wait; a fetch that finds too little data
    /// waits again.
    pub(super) async fn rung(&self) {
        loop {
            {
                let mut queue = self.queue.lock();
                if std::mem::take(&mut queue.has_rung) {
                    return;
                }
                queue.is_awaited = true;
            }
            self.woken.notified().await;
        }
    }
}

impl Watcher for Ready {
    fn changed(&self, place: u32, change: Change) {
        let wakes = match (change, self.audience) {
            (Change::Grown, Audience::Consumers) | (Change::FollowerTrimmed, _) => return,
            // A follower learns of a new high watermark with the next records, or when its fetch ends, as in Kafka.
            (Change::Committed, Audience::Followers) | (Change::Trimmed, _) => false,
            (Change::Grown, Audience::Followers) | (Change::Committed, Audience::Consumers) | (Change::Other, _) => {
                true
            }
        };
        let mut queue = self.queue.lock();
        let wakes = wakes || (change == Change::Committed && queue.wakes_at_commits);
        queue.push(place);
        queue.has_rung |= wakes;
        if wakes && std::mem::take(&mut queue.is_awaited) {
            drop(queue);
            self.woken.notify_one();
        }
    }
}
