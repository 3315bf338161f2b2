//! The pages that a simulated page cache has evicted. Only a dedicated thread may wait for them.

use super::content::PAGE;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

thread_local! {
    static IS_DEDICATED_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// Runs the work of a dedicated thread.
pub(crate) fn on_dedicated_thread(work: impl FnOnce()) {
    IS_DEDICATED_THREAD.set(true);
    work();
    IS_DEDICATED_THREAD.set(false);
}

/// The ids of files, each with the number of a page.
#[derive(Default)]
pub(super) struct EvictedPages(BTreeSet<(u64, u64)>);

impl EvictedPages {
    pub(super) fn evict(&mut self, file: u64, bytes: Range<u64>) {
        self.0.extend(pages(file, bytes));
    }

    pub(super) fn has_any(&self, file: u64, bytes: Range<u64>) -> bool {
        !self.0.is_empty() && pages(file, bytes).any(|page| self.0.contains(&page))
    }

    /// Waits for the pages of a range.
    ///
    /// # Panics
    /// A task waits, which would block a worker or a control thread.
    pub(super) fn load(&mut self, file: u64, bytes: Range<u64>, path: &Path) {
        if self.has_any(file, bytes.clone()) {
            assert!(IS_DEDICATED_THREAD.get(), "a task waits for the disk to read {bytes:?} of {}", path.display());
            for page in pages(file, bytes) {
                self.0.remove(&page);
            }
        }
    }
}

fn pages(file: u64, bytes: Range<u64>) -> impl Iterator<Item = (u64, u64)> {
    (bytes.start / PAGE as u64..bytes.end.div_ceil(PAGE as u64)).map(move |page| (file, page))
}
