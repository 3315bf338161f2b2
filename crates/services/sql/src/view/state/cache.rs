//! The rows of a view's state in memory: all that it has used since the cache was last emptied.
//!
//! A row is first uncommitted, then in the changelog, and at last in a file. No single row is evicted. When the memory is used
//! up, the changed rows go to a file and the cache begins anew. So if the files had no row with some prefix, the cache has all
//! rows with that prefix, and the files need not be read.

use super::chunked::ChunkedList;
use super::keys::StateMap;
use super::row_bytes::CachedBytes;
use super::sorting::sorted_by_key;
use foldhash::fast::RandomState;
use foldhash::{HashMap, HashSet};
use hashbrown::HashTable;
use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::ops::{Bound, Range};

/// The memory of a row beside its own allocation: its [`CachedRow`], and its part of a hash table that doubles.
const ROW_BYTES: usize = 80;

/// The memory of a key in a set or in a sorted map, beside its bytes.
const KEY_BYTES: usize = 56;

/// The further memory of a key while a sorted map is built.
const SORTING_BYTES: usize = 40;

/// A key with its value. None deletes the key.
pub(crate) type RowChange<'a> = (&'a [u8], Option<&'a [u8]>);

/// The position of a row in the cache. It is valid until the cache is emptied.
#[derive(Clone, Copy)]
pub(super) struct CacheSlot(u32);

#[derive(Default)]
pub(super) struct RowCache {
    rows: ChunkedList<CachedRow>,
    /// Each has the hash of its key, so that the table grows without reading the rows.
    slots: HashTable<(u32, CacheSlot)>,
    hasher: RandomState,
    /// Each row that has changed since the last commit, as it was then.
    committed: Vec<CommittedRow>,
    committed_values: Vec<u8>,
    /// The rows that differ from those in the files.
    unwritten: Vec<CacheSlot>,
    /// The keys with a value, for each map of which a range has been read.
    orders: HashMap<StateMap, BTreeMap<Box<[u8]>, CacheSlot>>,
    /// The prefixes all of whose rows are in the cache.
    complete: HashSet<Box<[u8]>>,
    bytes: usize,
}

/// The rows that the files lack.
pub(crate) struct UnwrittenRows<'a> {
    cache: &'a RowCache,
    slots: Vec<CacheSlot>,
}

struct CachedRow {
    /// The key, and then the value.
    bytes: CachedBytes,
    key_bytes: u16,
    flags: u8,
}

struct CommittedRow {
    slot: CacheSlot,
    flags: u8,
    /// Its part of [`RowCache::committed_values`].
    value: Range<usize>,
}

const HAS_VALUE: u8 = 1;
/// The row is in [`RowCache::committed`].
const IS_UNCOMMITTED: u8 = 2;
/// The changelog gets the row even if it has its former value again.
const IS_REWRITTEN: u8 = 4;
/// The row is in [`RowCache::unwritten`].
const IS_UNWRITTEN: u8 = 8;
/// The files have a value for the key, so a deletion has to be written there.
const IS_IN_FILES: u8 = 16;

/// The hash table takes its bucket from the low bits, and a tag from the high ones.
fn spread(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

impl CachedRow {
    fn key(&self) -> &[u8] {
        &self.bytes[..self.key_bytes.into()]
    }

    fn value(&self) -> Option<&[u8]> {
        self.is(HAS_VALUE).then(|| &self.bytes[self.key_bytes.into()..])
    }

    fn has_value_in(&self, map: StateMap) -> bool {
        self.is(HAS_VALUE) && self.key().starts_with(map.prefix())
    }

    fn is(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }
}

impl UnwrittenRows<'_> {
    /// Returns them in the order of their keys.
    pub(crate) fn iter(&self) -> impl Iterator<Item = RowChange<'_>> + Clone {
        self.slots.iter().map(|slot| (self.cache.row(*slot).key(), self.cache.value(*slot)))
    }
}

impl CommittedRow {
    fn value<'a>(&self, values: &'a [u8]) -> Option<&'a [u8]> {
        (self.flags & HAS_VALUE != 0).then(|| &values[self.value.clone()])
    }
}

impl RowCache {
    pub(super) fn bytes(&self) -> usize {
        self.bytes + self.committed.len() * size_of::<CommittedRow>() + self.committed_values.len()
    }

    pub(super) fn unwritten_rows(&self) -> usize {
        self.unwritten.len()
    }

    fn row(&self, slot: CacheSlot) -> &CachedRow {
        &self.rows[slot.0 as usize]
    }

    pub(super) fn find(&self, key: &[u8]) -> Option<CacheSlot> {
        let hash = self.hasher.hash_one(key) as u32;
        self.slots.find(spread(hash), |(own, slot)| *own == hash && self.row(*slot).key() == key).map(|(_, slot)| *slot)
    }

    pub(super) fn value(&self, slot: CacheSlot) -> Option<&[u8]> {
        self.row(slot).value()
    }

    /// Adds a key that the cache lacks, with the value that the files have. Returns None if the key is too long for a file.
    pub(super) fn load(&mut self, key: &[u8], value: Option<&[u8]>) -> Option<CacheSlot> {
        let slot = CacheSlot(self.rows.len().try_into().ok()?);
        let row = CachedRow {
            key_bytes: key.len().try_into().ok()?,
            bytes: CachedBytes::of(key, value.unwrap_or_default()),
            flags: if value.is_some() { HAS_VALUE | IS_IN_FILES } else { 0 },
        };
        self.bytes += ROW_BYTES + row.bytes.allocated();
        let hash = self.hasher.hash_one(key) as u32;
        self.slots.insert_unique(spread(hash), (hash, slot), |(hash, _)| spread(*hash));
        self.rows.push(row);
        if value.is_some() {
            self.update_order(slot);
        }
        Some(slot)
    }

    pub(super) fn set(&mut self, slot: CacheSlot, value: Option<&[u8]>) {
        if self.value(slot) != value {
            self.keep_committed(slot);
            self.replace(slot, value);
        }
    }

    /// Has the next commit write a row, although it has not changed.
    pub(super) fn rewrite(&mut self, slot: CacheSlot) {
        self.keep_committed(slot);
        self.rows[slot.0 as usize].flags |= IS_REWRITTEN;
    }

    fn keep_committed(&mut self, slot: CacheSlot) {
        let row = &mut self.rows[slot.0 as usize];
        if !row.is(IS_UNCOMMITTED) {
            let start = self.committed_values.len();
            self.committed_values.extend(row.value().unwrap_or_default());
            self.committed.push(CommittedRow { slot, flags: row.flags, value: start..self.committed_values.len() });
            row.flags |= IS_UNCOMMITTED;
        }
    }

    fn replace(&mut self, slot: CacheSlot, value: Option<&[u8]>) {
        let row = &mut self.rows[slot.0 as usize];
        self.bytes -= row.bytes.allocated();
        row.bytes.replace_from(row.key_bytes.into(), value.unwrap_or_default());
        self.bytes += row.bytes.allocated();
        if row.is(HAS_VALUE) != value.is_some() {
            row.flags ^= HAS_VALUE;
            self.update_order(slot);
        }
    }

    /// Follows a row that has got or lost its value.
    fn update_order(&mut self, slot: CacheSlot) {
        let row = &self.rows[slot.0 as usize];
        let Some(order) = StateMap::of_key(row.key()).and_then(|map| self.orders.get_mut(&map)) else { return };
        if row.is(HAS_VALUE) {
            order.insert(row.key().into(), slot);
            self.bytes += KEY_BYTES + row.key().len();
        } else {
            order.remove(row.key());
            self.bytes -= KEY_BYTES + row.key().len();
        }
    }

    /// Returns the memory that the next [`RowCache::range`] of a map takes.
    pub(super) fn sorting_bytes(&self, map: StateMap) -> usize {
        if self.orders.contains_key(&map) {
            return 0;
        }
        let rows = self.rows.iter().filter(|row| row.has_value_in(map));
        rows.map(|row| KEY_BYTES + SORTING_BYTES + row.key().len()).sum()
    }

    /// Returns the rows with a value between two keys of a map, in their order.
    pub(super) fn range<'a>(
        &'a mut self,
        map: StateMap,
        from: &'a [u8],
        end: &'a [u8],
    ) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let RowCache { rows, orders, bytes, .. } = self;
        let order = orders.entry(map).or_insert_with(|| {
            let row = |slot: CacheSlot| &rows[slot.0 as usize];
            let slots = (0..rows.len() as u32).map(CacheSlot);
            let slots = slots.filter(|slot| row(*slot).has_value_in(map));
            let keys = sorted_by_key(slots, |slot| row(slot).key()).into_iter().map(|slot| (row(slot).key(), slot));
            keys.inspect(|(key, _)| *bytes += KEY_BYTES + key.len()).map(|(key, slot)| (key.into(), slot)).collect()
        });
        let slots = order.range::<[u8], _>((Bound::Included(from), Bound::Excluded(end)));
        slots.filter_map(|(key, slot)| Some((&**key, rows[slot.0 as usize].value()?)))
    }

    /// Stops keeping the keys of a map sorted, until a range of it is read again.
    pub(super) fn forget_order(&mut self, map: StateMap) {
        let keys = self.orders.remove(&map).unwrap_or_default().into_keys();
        self.bytes -= keys.map(|key| KEY_BYTES + key.len()).sum::<usize>();
    }

    pub(super) fn is_complete(&self, prefix: &[u8]) -> bool {
        self.complete.contains(prefix)
    }

    /// Notes that each row with a prefix that the files have has been loaded.
    pub(super) fn note_complete(&mut self, prefix: &[u8]) {
        self.bytes += usize::from(self.complete.insert(prefix.into())) * (KEY_BYTES + prefix.len());
    }

    /// Returns the rows that the changelog lacks. A row that has changed and changed back is not among them.
    pub(super) fn uncommitted(&self) -> impl Iterator<Item = RowChange<'_>> {
        let changed = self.committed.iter().filter(|old| self.is_changed(old)).map(|old| self.row(old.slot));
        changed.map(|row| (row.key(), row.value()))
    }

    fn is_changed(&self, old: &CommittedRow) -> bool {
        let row = self.row(old.slot);
        row.is(IS_REWRITTEN) || row.value() != old.value(&self.committed_values)
    }

    /// Notes that the changelog has all rows.
    pub(super) fn note_logged(&mut self) {
        for old in std::mem::take(&mut self.committed) {
            if old.flags & IS_UNWRITTEN == 0 && self.is_changed(&old) {
                self.rows[old.slot.0 as usize].flags |= IS_UNWRITTEN;
                self.unwritten.push(old.slot);
            }
            self.rows[old.slot.0 as usize].flags &= !(IS_UNCOMMITTED | IS_REWRITTEN);
        }
        self.committed_values = Vec::new();
    }

    /// Undoes the changes that the changelog lacks.
    pub(super) fn roll_back(&mut self) {
        let values = std::mem::take(&mut self.committed_values);
        for old in std::mem::take(&mut self.committed) {
            self.replace(old.slot, old.value(&values));
            self.rows[old.slot.0 as usize].flags = old.flags;
        }
    }

    /// The changelog must have all rows.
    pub(super) fn unwritten(&self) -> UnwrittenRows<'_> {
        assert!(self.committed.is_empty(), "the files are never ahead of the changelog");
        let slots = self.unwritten.iter().copied().filter(|slot| self.row(*slot).is(HAS_VALUE | IS_IN_FILES));
        UnwrittenRows { cache: self, slots: sorted_by_key(slots, |slot| self.row(slot).key()) }
    }

    /// Notes that the files have all rows.
    pub(super) fn note_written(&mut self) {
        for slot in std::mem::take(&mut self.unwritten) {
            let row = &mut self.rows[slot.0 as usize];
            row.flags = if row.is(HAS_VALUE) { HAS_VALUE | IS_IN_FILES } else { 0 };
        }
    }
}
