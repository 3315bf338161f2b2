//! The sections of a journal. They are written in turn, and a section is overwritten once the files that it refers to
//! are synced.

use super::block::{Touched, UNIT};
use std::collections::{BTreeSet, VecDeque};

/// Sections of a journal file.
pub(super) const SECTIONS: u64 = 4;

/// A section that is full.
pub(super) struct Full {
    /// Number of its last block.
    pub(super) last: u64,
    pub(super) touched: Vec<Touched>,
}

/// Determines where the next block is written, and which files must be synced before a section can be reused.
pub(super) struct Sections {
    /// Size of each section in bytes.
    size: u64,
    current: u64,
    /// Used bytes of the current section.
    used: u64,
    last: u64,
    touched: Vec<Touched>,
    /// Full sections, the oldest first.
    full: VecDeque<Full>,
    /// Blocks up to this number are settled: the files that they refer to are synced.
    settled: u64,
}

impl Sections {
    /// Creates sections of `size` bytes. The section `current` is written next, and all blocks up to `settled` are
    /// settled.
    pub(super) fn new(size: u64, current: u64, settled: u64) -> Sections {
        Sections {
            size: size / UNIT as u64 * UNIT as u64,
            current: current % SECTIONS,
            used: 0,
            last: settled,
            touched: Vec::new(),
            full: VecDeque::new(),
            settled,
        }
    }

    pub(super) fn settled(&self) -> u64 {
        self.settled
    }

    /// Whether a block of `size` bytes needs the next section.
    pub(super) fn is_full_for(&self, size: u64) -> bool {
        self.used + size > self.size
    }

    /// Returns whether the next section still contains blocks that are not settled.
    pub(super) fn next_is_needed(&self) -> bool {
        self.full.len() as u64 + 1 >= SECTIONS
    }

    /// Switches to the next section.
    pub(super) fn advance(&mut self) {
        self.full.push_back(Full { last: self.last, touched: std::mem::take(&mut self.touched) });
        self.current = (self.current + 1) % SECTIONS;
        self.used = 0;
    }

    /// Reserves space for a block of `size` bytes and returns its position in the file.
    pub(super) fn place(&mut self, number: u64, size: u64, touched: &mut Vec<Touched>) -> u64 {
        let at = self.current * self.size + self.used;
        self.used += size;
        self.last = number;
        for file in touched.drain(..) {
            if !self.touched.iter().any(|known| known.id == file.id) {
                self.touched.push(file);
            }
        }
        at
    }

    /// Returns all full sections as one, which names each file once. A sync writes all of a file, so it settles them all.
    pub(super) fn all_full(&self) -> Option<Full> {
        let last = self.full.back()?.last;
        let mut ids = BTreeSet::new();
        let all = self.full.iter().flat_map(|full| &full.touched);
        Some(Full { last, touched: all.filter(|file| ids.insert(file.id)).cloned().collect() })
    }

    /// Returns the number of the last block that was placed.
    pub(super) fn last(&self) -> u64 {
        self.last
    }

    /// Records that the files that blocks up to `last` refer to are synced.
    pub(super) fn settle(&mut self, last: u64) {
        self.settled = self.settled.max(last);
        while self.full.front().is_some_and(|full| full.last <= self.settled) {
            self.full.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Sections, Touched, UNIT};
    use crate::dir::journal::JournalledFile;
    use ottla_host::File;
    use std::io;
    use std::path::PathBuf;
    use std::sync::Arc;

    struct Gone;

    impl JournalledFile for Gone {
        fn open(&self) -> io::Result<Arc<dyn File>> {
            Err(io::ErrorKind::NotFound.into())
        }

        fn entry_is_synced(&self) -> bool {
            true
        }

        fn note_entry_synced(&self) {}

        fn directory(&self) -> Option<PathBuf> {
            None
        }
    }

    #[test]
    fn one_sync_of_each_file_settles_all_full_sections_and_not_the_current_one() {
        let mut sections = Sections::new(UNIT as u64, 0, 0);
        for (block, ids) in (1..).zip([[1, 2], [2, 3], [1, 4], [4, 5]]) {
            if sections.is_full_for(UNIT as u64) {
                sections.advance();
            }
            sections.place(block, UNIT as u64, &mut ids.map(|id| Touched { id, file: Arc::new(Gone) }).to_vec());
        }
        assert!(sections.next_is_needed());
        let full = sections.all_full().unwrap();
        assert_eq!(full.touched.iter().map(|file| file.id).collect::<Vec<_>>(), [1, 2, 3, 4]);
        sections.settle(full.last);
        assert_eq!(sections.settled(), 3);
        assert!(sections.all_full().is_none());
    }
}
