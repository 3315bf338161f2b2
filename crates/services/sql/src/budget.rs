//! The memory and the time of one bare `SELECT`. Every operator and every expression charges what it produces.

use crate::error::{Checked, ErrorClass, SqlError};
use crate::settings::MEMORY;
use std::sync::OnceLock;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// The bytes that are computed between two looks at the clock. A step that produces nothing counts as some bytes too.
const WORK_PER_LOOK: usize = 64 << 10;
const WORK_PER_STEP: usize = 256;

/// A query takes its memory from that of the process in multiples of this. The first one is free, so a small query always runs.
const SHARE_BYTES: usize = 1 << 20;

/// The entry of a row in the index of a store, and its change that waits in the cache.
const STORED_ROW_OVERHEAD_BYTES: usize = 640;

/// The bytes that all queries of the process have taken.
static PROCESS_BYTES: AtomicUsize = AtomicUsize::new(0);

#[derive(Clone, Copy)]
pub(crate) struct MemoryLimits {
    pub(crate) query_bytes: usize,
    /// For all queries of the process together.
    pub(crate) process_bytes: usize,
}

/// Returns why the query has to stop, if it has to.
pub(crate) type StopCheck = std::sync::Arc<dyn Fn() -> Option<String> + Send + Sync>;

/// Only one thread uses it. The fields are atomic because the closures of a topology must be `Sync`.
pub(crate) struct QueryBudget {
    limits: MemoryLimits,
    /// Its part of [`PROCESS_BYTES`], which it keeps to its end.
    share: AtomicUsize,
    /// The bytes that operators keep.
    held: AtomicUsize,
    /// The bytes that expressions have produced for the present row.
    passing: AtomicUsize,
    work: AtomicUsize,
    stop: Option<StopCheck>,
    /// An exceeded budget stays so, because no setting may take it for the fault of one record.
    exceeded: OnceLock<SqlError>,
}

fn add(counter: &AtomicUsize, bytes: usize) -> usize {
    let sum = counter.load(Relaxed).saturating_add(bytes);
    counter.store(sum, Relaxed);
    sum
}

impl QueryBudget {
    pub(crate) fn new(bytes_max: usize, stop: Option<StopCheck>) -> QueryBudget {
        QueryBudget::within(MemoryLimits { query_bytes: bytes_max, process_bytes: usize::MAX }, stop)
    }

    pub(crate) fn within(limits: MemoryLimits, stop: Option<StopCheck>) -> QueryBudget {
        let [share, held, passing, work] = Default::default();
        QueryBudget { limits, share, held, passing, work, stop, exceeded: OnceLock::new() }
    }

    /// Returns the memory of the stores of a topology that their own estimate lacks. Only a query in a server or in a small
    /// process is charged for it. Elsewhere, the setting keeps admitting the queries for which its value was chosen.
    pub(crate) fn store_overhead(&self, rows: usize) -> usize {
        if self.limits.process_bytes == usize::MAX { 0 } else { rows * STORED_ROW_OVERHEAD_BYTES }
    }

    pub(crate) fn bytes_max(&self) -> usize {
        self.limits.query_bytes
    }

    /// Charges bytes that stay until they are released.
    pub(crate) fn hold(&self, bytes: usize) -> Checked<()> {
        add(&self.held, bytes);
        self.admit(0)
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.held.store(self.held.load(Relaxed).saturating_sub(bytes), Relaxed);
    }

    /// Charges bytes that stay until the next row.
    pub(crate) fn produce(&self, bytes: usize) -> Checked<()> {
        add(&self.passing, bytes);
        add(&self.work, bytes);
        self.admit(0)
    }

    /// Forgets what the last row has produced.
    pub(crate) fn next_row(&self) -> Checked<()> {
        self.passing.store(0, Relaxed);
        self.admit(0)
    }

    /// Checks that there is room for so many further bytes, and time to compute them.
    #[inline]
    pub(crate) fn admit(&self, bytes: usize) -> Checked<()> {
        let needed = self.held.load(Relaxed).saturating_add(self.passing.load(Relaxed)).saturating_add(bytes);
        if needed > self.limits.query_bytes {
            self.exceeded.get_or_init(|| SqlError::new(format!(
                "the query needs more than {} bytes of memory ({}); narrow it, or store it with CREATE … AS, which keeps its state on disk",
                self.limits.query_bytes, MEMORY.name
            )).of_class(ErrorClass::OutOfMemory));
        } else if needed > self.share.load(Relaxed) + SHARE_BYTES {
            self.grow_share(needed / SHARE_BYTES * SHARE_BYTES - self.share.load(Relaxed));
        }
        if add(&self.work, WORK_PER_STEP.saturating_add(bytes)) >= WORK_PER_LOOK {
            return self.check_stop();
        }
        self.exceeded.get().map_or(Ok(()), |error| Err(error.clone()))
    }

    /// Checks at once whether the query has to stop.
    pub(crate) fn check_stop(&self) -> Checked<()> {
        self.work.store(0, Relaxed);
        if let Some(why) = self.stop.as_ref().and_then(|stop| stop()) {
            self.exceeded.get_or_init(|| SqlError::new(why).of_class(ErrorClass::Stopped));
        }
        self.exceeded.get().map_or(Ok(()), |error| Err(error.clone()))
    }

    fn grow_share(&self, bytes: usize) {
        let limit = self.limits.process_bytes;
        if PROCESS_BYTES.try_update(Relaxed, Relaxed, |all| all.checked_add(bytes).filter(|all| *all <= limit)).is_ok()
        {
            add(&self.share, bytes);
        } else {
            self.exceeded.get_or_init(|| SqlError::new(format!(
                "the queries of this server need more than {limit} bytes of memory together; try again later, or narrow this one"
            )).of_class(ErrorClass::OutOfMemory));
        }
    }
}

impl Drop for QueryBudget {
    fn drop(&mut self) {
        PROCESS_BYTES.fetch_sub(self.share.load(Relaxed), Relaxed);
    }
}
