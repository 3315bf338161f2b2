//! The durable journal of a log directory. Appends and truncations are durable here before they are acknowledged.
//!
//! ```text
//! appends ─┬─ segment files (page cache) ──────────── synced later ──┐
//!          └─ filling block → thread → `.ottla-journal` (O_DSYNC)    └─ section settled, then reused
//! ```
//! The journal is one regular file, preallocated and recycled in sections. Each write is a block, and block numbers
//! increase by one, so that a replay detects where a power loss interrupted the journal. A section is settled when
//! every file that its blocks refer to is synced. Only then is it overwritten.

mod block;
mod entry;
mod replaced;
mod replay;
mod section;
mod write;

pub(crate) use entry::{Entry, Kind};
pub use replay::Replayed;
pub(crate) use replay::{Found, settle_at_start};

use crate::dir::LogDir;
use block::{BLOCK_MAX, Block};
use ottla_host::File;
use ottla_host::planted::{self, Bug};
use section::Sections;
use std::collections::VecDeque;
use std::fmt;
use std::io::{self, IoSlice};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// Name of the journal in a log directory. A regular file, which Apache Kafka ignores.
pub const JOURNAL: &str = ".ottla-journal";
/// Maximum number of blocks that wait to be written. Above it, appends wait for room.
const WAITING_MAX: usize = 32;
/// Number of waiting blocks at which appends that wait for room are woken.
const WAITING_LOW: usize = WAITING_MAX / 2;

/// Default size of each of the four sections in bytes. Syncing the files of one section in the background takes less
/// time than filling the other three.
pub const SECTION_BYTES: u64 = 32 << 20;

/// The journal's interface to a log.
pub(crate) trait JournalledLog: Send + Sync {
    /// Reports that the log is durable up to `end`, unless it was truncated after `generation`.
    fn journalled_to(&self, end: i64, generation: u64);

    /// Returns the number of truncations of the log so far.
    fn generation(&self) -> u64;
}

/// The journal's interface to a file of a log. The journal syncs the file before it overwrites the entries for it.
pub(crate) trait JournalledFile: Send + Sync {
    /// Opens the file. Returns `NotFound` if the file no longer exists, and if its log was closed or its partition
    /// deleted.
    fn open(&self) -> io::Result<Arc<dyn File>>;

    /// Returns whether the directory of the file was synced after the file was created.
    fn entry_is_synced(&self) -> bool;

    /// Records that the directory was synced. Call it only after the sync has finished, because two syncs of a section
    /// may run at once.
    fn note_entry_synced(&self);

    /// Returns the directory of the file, or None if its log no longer exists.
    fn directory(&self) -> Option<PathBuf>;
}

/// A callback that is called once, when a journal has room again.
pub type Wake = Box<dyn FnOnce() + Send>;

/// The log and the file that a journal entry changes.
pub(crate) struct Change<'a> {
    pub(crate) log: &'a Arc<dyn JournalledLog>,
    /// Identifies the file among those that the journal holds.
    pub(crate) file_id: usize,
    /// Returns the file with this id. No other file gets the id while the journal holds this one.
    pub(crate) file: &'a dyn Fn() -> Arc<dyn JournalledFile>,
    /// Log end that is durable once the entry is written.
    pub(crate) end: i64,
}

/// The journal of one log directory.
pub struct Journal {
    lane: String,
    dir: Weak<LogDir>,
    file: Arc<dyn File>,
    /// Blocks up to this number are durable.
    durable: AtomicU64,
    /// Locked by appends while they copy data, and by the journal's thread while it exchanges buffers. A log's writer
    /// may take this lock, and no other lock is taken while it is held.
    state: Mutex<State>,
    /// Locked only by the journal's thread and by the task that settles a section. A leaf of the lock order.
    sections: Mutex<Sections>,
}

/// Entries that must be durable before another step may happen.
#[derive(Clone, Debug)]
pub(crate) struct Awaited {
    journal: Arc<Journal>,
    block: u64,
}

impl Awaited {
    /// Returns whether the entries are durable.
    pub(crate) fn are_durable(&self) -> bool {
        self.journal.durable_block() >= self.block
    }
}

struct State {
    filling: Block,
    waiting: VecDeque<Block>,
    spare: Vec<Block>,
    /// Whether the journal's thread is writing or has been woken.
    writing: bool,
    next_number: u64,
    failed: bool,
    /// Callbacks that are called once when fewer blocks wait. There is at most one for each waiting log.
    for_room: Vec<Wake>,
}

impl fmt::Debug for Journal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Journal").field("lane", &self.lane).field("durable", &self.durable).finish_non_exhaustive()
    }
}

impl Journal {
    /// Returns whether the journal has room for more entries. If too many blocks wait to be written, the callback that
    /// `wake` creates is called once, on the journal's thread, when there is room again. A failed journal always has
    /// room, because its logs refuse all appends.
    pub(crate) fn has_room_or_wakes(&self, wake: impl FnOnce() -> Wake) -> bool {
        let mut state = self.state();
        let has_room = state.failed || state.waiting.len() < WAITING_MAX;
        if !has_room {
            state.for_room.push(wake());
        }
        has_room
    }

    /// Returns whether the journal has failed. Its logs refuse all appends then.
    pub(crate) fn has_failed(&self) -> bool {
        self.state().failed
    }

    /// Adds an entry with the data in `parts`. The journalled end of the log moves when the entry is durable.
    pub(crate) fn append(self: &Arc<Journal>, change: &Change<'_>, entry: &Entry<'_>, parts: &[IoSlice<'_>]) {
        if planted::active(Bug::AckBeforeFlush) {
            change.log.journalled_to(change.end, change.log.generation());
        }
        let mut state = self.state();
        let mut rest = entry::Parts::new(parts);
        let mut at = entry.position;
        loop {
            let room = state.filling.room_for(entry);
            if room == 0 || (rest.left() > 0 && room < rest.left().min(4096)) {
                self.next_block(&mut state);
                continue;
            }
            let taken = rest.left().min(room);
            state.filling.push(&Entry { position: at, ..*entry }, &mut rest, taken);
            at += taken as u64;
            state.filling.touches(change);
            if rest.left() == 0 {
                break;
            }
        }
        state.filling.completes(change);
        let sleeps = !state.writing && !state.failed;
        state.writing |= sleeps;
        drop(state);
        if sleeps {
            self.wake();
        }
    }

    fn next_block(&self, state: &mut State) {
        let number = state.next_number;
        state.next_number += 1;
        let fresh = match state.spare.pop() {
            Some(mut block) => {
                block.restart(number);
                block
            }
            None => Block::new(number),
        };
        let full = std::mem::replace(&mut state.filling, fresh);
        state.waiting.push_back(full);
    }

    /// Wakes the journal's thread.
    fn wake(self: &Arc<Journal>) {
        let Some(dir) = self.dir.upgrade() else { return };
        let journal = Arc::clone(self);
        // The work continues after its future is dropped.
        drop(dir.host().tasks.offload(&self.lane, Box::new(move || journal.write_all())));
    }

    /// Returns a handle to check whether all entries appended so far are durable.
    pub(crate) fn await_newest(self: &Arc<Journal>) -> Awaited {
        let state = self.state();
        let block = state.filling.number - u64::from(state.filling.is_empty());
        drop(state);
        Awaited { journal: Arc::clone(self), block }
    }

    /// Returns the number of the last durable block.
    #[must_use]
    pub fn durable_block(&self) -> u64 {
        self.durable.load(Ordering::Acquire)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn sections(&self) -> MutexGuard<'_, Sections> {
        self.sections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

const _: () = assert!(BLOCK_MAX.is_multiple_of(block::UNIT), "blocks are written past the page cache");
