//! Rows as their task sees them: the committed ones, with its changes since then.

use super::Row;
use super::base::{Base, merge};
use super::cache::{CacheMemory, CacheShare};
use super::index::{Entry, Index, Waiting};
use crate::chain::{At, Cx};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::rc::Rc;

/// Memory of a row beside its bytes.
const ROW_BYTES: usize = 96;

/// Committed rows, and the changes of one task that are not committed yet.
///
/// A changed row is in memory until the commit, because the committed rows are only those that count. Committed rows on disk that
/// were used lately are in memory too, as far as the cache has room.
pub(super) struct Delta {
    base: Base,
    rows: Index,
    /// Keys of the rows that have changed since the last commit.
    changed: Vec<Rc<[u8]>>,
    /// Keys of the rows whose change was not handed on.
    waiting: Vec<Rc<[u8]>>,
    /// Keys of committed rows in memory, with the first to be forgotten in front.
    kept: VecDeque<Rc<[u8]>>,
    /// Bytes of the changed rows.
    bytes: usize,
    share: CacheShare,
    /// Number of the next change.
    next: u64,
}

impl Default for Delta {
    fn default() -> Delta {
        Delta::new(Base::default())
    }
}

fn size(key: &[u8], row: Option<&Row>) -> usize {
    ROW_BYTES + key.len() + row.map_or(0, |row| row.value.len())
}

impl Delta {
    /// Returns rows of which ranges are read.
    pub(super) fn new(base: Base) -> Delta {
        Delta::with_index(base, Index::Sorted(BTreeMap::new()), None)
    }

    /// Returns rows that are looked up by key, as long as nothing asks for a range. `memory` is that of committed rows and of
    /// changes that wait.
    pub(super) fn hashed(base: Base, memory: Option<Rc<CacheMemory>>) -> Delta {
        Delta::with_index(base, Index::Hashed(Default::default()), memory)
    }

    fn with_index(base: Base, rows: Index, memory: Option<Rc<CacheMemory>>) -> Delta {
        let (changed, waiting, kept, share) = (Vec::new(), Vec::new(), VecDeque::new(), CacheShare::new(memory));
        Delta { base, rows, changed, waiting, kept, bytes: 0, share, next: 0 }
    }

    pub(super) fn is_sorted(&self) -> bool {
        self.rows.is_sorted()
    }

    /// Makes ranges quick.
    pub(super) fn sort(&mut self) {
        self.rows.sort();
    }

    /// Whether committed rows may stay in memory.
    fn keeps(&self) -> bool {
        self.share.has_memory() && matches!(self.base, Base::Disk(_))
    }

    /// Returns what is in memory of a row.
    pub(super) fn find(&self, key: &[u8]) -> Option<&Entry> {
        self.rows.get(key).inspect(|entry| entry.is_used.set(true))
    }

    /// Reads a row in place.
    pub(super) fn with<R>(&self, key: &[u8], read: impl FnOnce(&Row) -> R) -> Option<R> {
        match self.find(key) {
            Some(entry) => entry.row.as_ref().map(read),
            None => self.base.with(key, read),
        }
    }

    /// Reads a row that is not in memory. Returns it if it may be kept there, which is up to the caller.
    pub(super) fn load<R>(&self, key: &[u8], read: impl FnOnce(&Row) -> R) -> (Option<R>, Option<Option<Row>>) {
        if !self.keeps() {
            return (self.base.with(key, read), None);
        }
        let row = self.base.get(key);
        (row.as_ref().map(read), Some(row))
    }

    /// Keeps a committed row that was just read, or that there is none.
    pub(super) fn keep(&mut self, key: &[u8], row: Option<Row>) {
        let key: Rc<[u8]> = key.into();
        self.share.keep(0, size(&key, row.as_ref()));
        self.kept.push_back(key.clone());
        self.rows.insert(Entry { key, row, is_changed: false, is_kept: true, is_used: true.into(), waiting: None });
        self.forget();
    }

    /// Forgets committed rows until the cache is small enough. Those that were used since the last look get another chance. The
    /// newest one stays, because it is the one at hand.
    fn forget(&mut self) {
        while self.share.is_crowded() && self.kept.len() > 1 {
            let Some(key) = self.kept.pop_front() else { return };
            match self.rows.get_mut(&key) {
                Some(entry) if entry.is_changed => entry.is_kept = false,
                Some(entry) if entry.is_used.take() => self.kept.push_back(key),
                Some(entry) => {
                    self.share.keep(size(&key, entry.row.as_ref()), 0);
                    self.rows.remove(&key);
                }
                None => {}
            }
        }
    }

    /// Writes or deletes a row.
    pub(super) fn put(&mut self, key: &[u8], row: Option<Row>) {
        self.change(key, row, None);
    }

    /// Writes or deletes a row. With the record that causes the change, it waits to be handed on. Returns whether the row is
    /// known to have existed before.
    pub(super) fn change(&mut self, key: &[u8], row: Option<Row>, cause: Option<(&Cx, At<'_>)>) -> bool {
        let Delta { base, rows, changed, waiting, bytes, share, next, .. } = self;
        let now = size(key, row.as_ref());
        *bytes += now;
        *next += 1;
        let Some(entry) = rows.get_mut(key) else {
            let key: Rc<[u8]> = key.into();
            changed.push(key.clone());
            let change = cause.map(|(cx, at)| {
                share.wait(0, now);
                waiting.push(key.clone());
                Waiting::new(*next, base.get(&key), cx, at)
            });
            let is_used = true.into();
            rows.insert(Entry { key, row, is_changed: true, is_kept: false, is_used, waiting: change });
            return false;
        };
        let before = size(key, entry.row.as_ref());
        let old = std::mem::replace(&mut entry.row, row);
        let has_existed = old.is_some() && entry.waiting.as_ref().is_none_or(|change| !change.is_expired);
        if entry.is_changed {
            *bytes -= before;
        } else {
            entry.is_changed = true;
            share.keep(before, 0);
            changed.push(entry.key.clone());
        }
        match (&mut entry.waiting, cause) {
            (Some(change), cause) => {
                share.wait(before, now);
                cause.into_iter().for_each(|(cx, at)| change.renew(*next, cx, at));
            }
            (None, Some((cx, at))) => {
                share.wait(0, now);
                waiting.push(entry.key.clone());
                entry.waiting = Some(Waiting::new(*next, old, cx, at));
            }
            (None, None) => {}
        }
        has_existed
    }

    /// Has a row leave the store once its change is handed on. Returns whether one waits.
    pub(super) fn expire(&mut self, key: &[u8]) -> bool {
        let waiting = self.rows.get_mut(key).and_then(|entry| entry.waiting.as_mut());
        waiting.map(|waiting| waiting.is_expired = true).is_some()
    }

    /// Takes the waiting change of a key if a join has read its row, and `next` has another value.
    pub(super) fn take_read(&mut self, key: &[u8], next: Option<&Row>) -> Option<Box<Waiting>> {
        let Entry { row, waiting, .. } = self.rows.get_mut(key)?;
        let differs = || row.as_ref().map(|row| &row.value) != next.map(|row| &row.value);
        let change = waiting.take_if(|change| change.is_read.get() && differs())?;
        self.share.wait(size(key, row.as_ref()), 0);
        Some(change)
    }

    /// Takes the changes that wait, in the order of the newest change of each row.
    pub(super) fn take_waiting(&mut self) -> Vec<(Rc<[u8]>, Box<Waiting>)> {
        self.share.wait(self.share.waiting(), 0);
        let rows = &mut self.rows;
        let change = |key: Rc<[u8]>| rows.get_mut(&key)?.waiting.take().map(|change| (change.number, key, change));
        let mut changes: Vec<_> = self.waiting.drain(..).filter_map(change).collect();
        changes.sort_unstable_by_key(|(number, ..)| *number);
        changes.into_iter().map(|(_, key, change)| (key, change)).collect()
    }

    /// Returns the bytes of the cache that changes take which wait.
    pub(super) fn waiting(&self) -> usize {
        if self.share.has_memory() { self.share.waiting() } else { 0 }
    }

    /// Returns the rows between two keys.
    pub(super) fn range<'a>(
        &'a self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
    ) -> impl Iterator<Item = (Vec<u8>, Row)> + use<'a> {
        let is_empty = match (from, to) {
            (Bound::Included(from), Bound::Included(to)) => from > to,
            (Bound::Included(from) | Bound::Excluded(from), Bound::Included(to) | Bound::Excluded(to)) => from >= to,
            (Bound::Unbounded, _) | (_, Bound::Unbounded) => false,
        };
        let merged = (!is_empty).then(|| {
            let rows = self.rows.range(from, to).map(|(key, entry)| (key.to_vec(), entry.row.clone()));
            merge(rows.peekable(), self.base.range(from, to).peekable())
        });
        merged.into_iter().flatten()
    }

    pub(super) fn changed_rows(&self) -> usize {
        self.changed.len()
    }

    /// Returns the memory that the uncommitted changes take.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Makes the changes committed rows. All of them were handed on before.
    pub(super) fn settle(&mut self) {
        debug_assert!(self.waiting.is_empty(), "a change was committed before it was handed on");
        self.bytes = 0;
        // The memory of a large commit would stay with each store that has had one.
        let changed = std::mem::take(&mut self.changed);
        self.waiting.shrink_to(changed.len());
        if !self.keeps() {
            let rows = self.rows.take();
            return self.base.apply(|put| rows.for_each(|entry| put(&entry.key, entry.row.as_ref())));
        }
        let Delta { base, rows, share, kept, .. } = self;
        base.apply(|put| {
            for key in changed {
                let Some(entry) = rows.get_mut(&key) else { continue };
                entry.is_changed = false;
                share.keep(0, size(&key, entry.row.as_ref()));
                put(&key, entry.row.as_ref());
                if !std::mem::replace(&mut entry.is_kept, true) {
                    kept.push_back(key);
                }
            }
        });
        self.forget();
        self.rows.shrink();
        self.kept.shrink_to(2 * self.kept.len());
    }

    /// Forgets the committed rows in memory, because others have taken their place.
    pub(super) fn reset(&mut self) {
        debug_assert!(self.changed.is_empty(), "rows are replaced before a task begins");
        self.share.clear();
        self.kept.clear();
        drop(self.rows.take());
    }

    pub(super) fn failure(&self) -> Option<String> {
        self.base.failure()
    }
}

#[cfg(test)]
mod tests {
    use super::{Bound, CacheMemory, Delta, Rc, Row};
    use crate::stores::{MemoryBudget, Place, StateDir};
    use ottla_host::{Monotonic, Runtime};
    use tempfile::TempDir;

    fn row(value: u8) -> Option<Row> {
        Some(Row { value: vec![value], timestamp: 0 })
    }

    fn values(delta: &Delta, from: &[u8]) -> Vec<u8> {
        delta.range(Bound::Included(from), Bound::Unbounded).map(|(_, row)| row.value[0]).collect()
    }

    #[test]
    fn changes_cover_the_committed_rows() {
        let mut delta = Delta::default();
        (1..=4).for_each(|key| delta.put(&[key], row(key)));
        delta.settle();
        assert_eq!(delta.bytes(), 0);
        delta.put(&[2], None);
        delta.put(&[3], row(30));
        delta.put(&[5], row(5));
        assert_eq!(values(&delta, &[]), [1, 30, 4, 5]);
        assert_eq!(values(&delta, &[3]), [30, 4, 5]);
        assert_eq!(delta.with(&[2], |_| ()), None);
        delta.settle();
        assert_eq!(values(&delta, &[]), [1, 30, 4, 5]);
        assert_eq!(delta.range(Bound::Included(&[4]), Bound::Included(&[3])).count(), 0);
    }
    #[test]
    fn committed_rows_stay_in_memory_once_and_as_far_as_there_is_room() {
        let (dir, disk) = (TempDir::new().unwrap(), Runtime::start(1).unwrap().host().disk);
        let state = StateDir::open(disk, dir.path(), &MemoryBudget::new(1 << 20)).unwrap();
        let base = state.bases(Place { store: "rows", partition: 0 }).rows;
        let mut delta = Delta::hashed(base, Some(Rc::new(CacheMemory::new(1000))));
        let mut write = |keys: std::ops::Range<u8>, value: u8| {
            keys.for_each(|key| delta.put(&[key], row(value)));
            state.commit(Monotonic::default(), || delta.settle()).unwrap();
            delta.kept.len()
        };
        assert_eq!([write(0..3, 1), write(0..3, 2), write(1..3, 3)], [3; 3]);
        assert_eq!(write(3..200, 4), 10);
        assert_eq!([0, 2, 199].map(|key| delta.with(&[key], |row| row.value[0])), [Some(2), Some(3), Some(4)]);
    }
}
