//! The rows of the state: those in memory over those in the files, and when they move from memory to the files.

use super::cache::{CacheSlot, RowCache};
use super::keys::StateMap;
use super::store::{StateRow, ViewStore};
use crate::topology::{read_integers, read_values, write_values};
use crate::view::planted::ViewBug;
use foldhash::HashSet;
use ottla_connector::{Done, Fault, Value};

/// The memory of a view is divided into so many parts.
const PARTS: usize = 8;
/// The most that the cache takes. The rest is for the changes that operators combine.
const CACHE_PARTS: usize = 7;
/// The most that the cache keeps behind a commit, so that the next step has room.
const KEPT_PARTS: usize = 6;

pub(in crate::view) struct ViewState<S: ?Sized = dyn ViewStore> {
    cache: RowCache,
    /// How often the cache has been emptied.
    generation: u32,
    /// The maps of which the files have been found to have rows, since the cache was emptied.
    in_files: HashSet<StateMap>,
    /// One of [`PARTS`]. It changes with the memory of the other views that share the budget.
    part_bytes: usize,
    /// The size of the cache that those views know of.
    reported_bytes: usize,
    /// Memory in which values are encoded.
    encoded: Vec<u8>,
    pub(in crate::view) store: S,
}

/// Finds a row again without its key, unless the cache has been emptied since. That saves the cache misses of a lookup.
#[derive(Clone, Copy)]
pub(in crate::view) struct RowHandle {
    slot: CacheSlot,
    generation: u32,
}

/// Returns the fault for a state that this plan cannot have written.
pub(in crate::view) fn damaged() -> Fault {
    Fault::stuck("its state does not fit its query; REFRESH MATERIALIZED VIEW computes it again")
}

fn count_in(value: Option<&[u8]>) -> Done<i64> {
    value.map_or(Some([0]), read_integers).map(|[count]| count).ok_or_else(damaged)
}

/// Returns the first key behind all keys with a prefix.
pub(super) fn end_of(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while end.pop_if(|last| *last == u8::MAX).is_some() {}
    *end.last_mut().expect("no map begins with the byte 255") += 1;
    end
}

impl<S: ViewStore> ViewState<S> {
    pub(in crate::view) fn new(store: S) -> ViewState<S> {
        ViewState {
            cache: RowCache::default(),
            generation: 0,
            in_files: HashSet::default(),
            part_bytes: store.bytes_max(0) / PARTS,
            reported_bytes: 0,
            encoded: Vec::new(),
            store,
        }
    }
}

impl<S: ViewStore + ?Sized> ViewState<S> {
    /// Returns the memory in which one operator may combine changes.
    pub(in crate::view) fn held_bytes_max(&self) -> usize {
        self.part_bytes
    }

    /// Returns whether the cache would have to spill if it got so many further bytes.
    pub(in crate::view) fn lacks_room_for(&self, bytes: usize) -> bool {
        self.cache.bytes() + bytes > CACHE_PARTS * self.part_bytes
    }

    /// Finds out whether the cache has all rows of a map.
    fn probe_map(&mut self, map: StateMap) -> Done<bool> {
        if self.cache.is_complete(map.prefix()) || self.in_files.contains(&map) {
            return Ok(!self.in_files.contains(&map));
        }
        let is_empty = self.store.page(map.prefix(), &end_of(map.prefix()), 1)?.is_empty();
        if is_empty || ViewBug::IgnoredFiles.is_planted() {
            self.cache.note_complete(map.prefix());
        } else {
            self.in_files.insert(map);
        }
        Ok(is_empty)
    }

    fn report_memory(&mut self) {
        self.reported_bytes = self.cache.bytes();
        self.part_bytes = self.store.bytes_max(self.reported_bytes) / PARTS;
    }

    fn make_room_for(&mut self, bytes: usize) -> Done {
        if self.cache.bytes() > self.reported_bytes + self.part_bytes / PARTS {
            self.report_memory();
        }
        if self.lacks_room_for(bytes) { self.empty_cache() } else { Ok(()) }
    }

    fn slot(&mut self, key: &[u8]) -> Done<CacheSlot> {
        self.make_room_for(0)?;
        if let Some(slot) = self.cache.find(key) {
            return Ok(slot);
        }
        let is_new = self.probe_map(StateMap::of_key(key).ok_or_else(damaged)?)?;
        let value = if is_new { None } else { self.store.get(key)? };
        self.cache.load(key, value.as_deref()).ok_or_else(damaged)
    }

    pub(in crate::view) fn get(&mut self, key: &[u8]) -> Done<Option<&[u8]>> {
        let slot = self.slot(key)?;
        Ok(self.cache.value(slot))
    }

    /// Replaces or deletes the value of a key.
    pub(in crate::view) fn set(&mut self, key: &[u8], value: Option<&[u8]>) -> Done {
        self.slot(key).map(|slot| self.cache.set(slot, value))
    }

    /// Writes a key again at the next commit, although the changelog has its value.
    pub(in crate::view) fn rewrite(&mut self, key: &[u8]) -> Done {
        self.slot(key).map(|slot| self.cache.rewrite(slot))
    }

    pub(in crate::view) fn values(&mut self, key: &[u8]) -> Done<Option<Vec<Value>>> {
        Ok(self.values_and_handle(key)?.0)
    }

    pub(in crate::view) fn values_and_handle(&mut self, key: &[u8]) -> Done<(Option<Vec<Value>>, RowHandle)> {
        let slot = self.slot(key)?;
        let values = self.cache.value(slot).map(|bytes| read_values(bytes).ok_or_else(damaged)).transpose()?;
        Ok((values, RowHandle { slot, generation: self.generation }))
    }

    /// Like [`ViewState::set_values`]. `key` returns the row's key, which an outdated handle needs.
    pub(in crate::view) fn set_values_at(
        &mut self,
        handle: RowHandle,
        key: impl FnOnce() -> Vec<u8>,
        values: Option<&[Value]>,
    ) -> Done {
        self.make_room_for(0)?;
        let slot = if handle.generation == self.generation { handle.slot } else { self.slot(&key())? };
        self.write_slot(slot, values);
        Ok(())
    }

    pub(in crate::view) fn set_values(&mut self, key: &[u8], values: Option<&[Value]>) -> Done {
        self.slot(key).map(|slot| self.write_slot(slot, values))
    }

    fn write_slot(&mut self, slot: CacheSlot, values: Option<&[Value]>) {
        self.encoded.clear();
        values.into_iter().for_each(|values| write_values(values, &mut self.encoded));
        self.cache.set(slot, values.map(|_| &self.encoded[..]));
    }

    pub(in crate::view) fn count(&mut self, key: &[u8]) -> Done<i64> {
        count_in(self.get(key)?)
    }

    /// Adds to the count of a key, and returns the count before. A count of 0 takes no room.
    pub(in crate::view) fn add_count(&mut self, key: &[u8], weight: i64) -> Done<i64> {
        let slot = self.slot(key)?;
        let before = count_in(self.cache.value(slot))?;
        let count = before.checked_add(weight).filter(|count| *count >= 0).ok_or_else(damaged)?;
        self.write_slot(slot, (count > 0).then_some(&[Value::Int64(count)]));
        Ok(before)
    }

    /// Returns some rows with a prefix from a key on, and the key at which further rows may follow.
    pub(super) fn page(&mut self, prefix: &[u8], from: &[u8], count: usize) -> Done<(Vec<StateRow>, Option<Vec<u8>>)> {
        let map = StateMap::of_key(prefix).ok_or_else(damaged)?;
        self.make_room_for(self.cache.sorting_bytes(map))?;
        let end = end_of(prefix);
        let behind = |rows: &[StateRow]| rows.last().map(|(key, _)| [key, &[0][..]].concat());
        let is_cached = self.probe_map(map)? || self.cache.is_complete(prefix);
        let mut rows = if is_cached { Vec::new() } else { self.store.page(from, &end, count)? };
        let mut next = behind(&rows).filter(|_| rows.len() == count);
        rows.retain(|(key, _)| self.cache.find(key).is_none());
        // A short range stays in memory, so that a join reads the files once for each key.
        if !is_cached && from == prefix && next.is_none() {
            for (key, value) in rows.drain(..) {
                self.cache.load(&key, Some(&value)).ok_or_else(damaged)?;
            }
            self.cache.note_complete(prefix);
        }
        let is_merged = !rows.is_empty();
        let cached = self.cache.range(map, from, next.as_deref().unwrap_or(&end));
        rows.extend(cached.take(count).map(|(key, value)| (key.to_vec(), value.to_vec())));
        if is_merged {
            rows.sort_unstable_by(|(left, _), (right, _)| left.cmp(right));
        }
        if rows.len() >= count {
            rows.truncate(count);
            next = behind(&rows);
        }
        Ok((rows, next))
    }

    /// Frees the memory that a scan of a map has taken. It is for maps that are seldom scanned.
    pub(in crate::view) fn forget_order(&mut self, map: StateMap) {
        self.cache.forget_order(map);
    }

    /// Sends the changed rows to the changelog.
    pub(in crate::view) fn log_changes(&mut self) -> Done {
        self.store.log(&mut self.cache.uncommitted())?;
        self.cache.note_logged();
        Ok(())
    }

    fn write_files(&mut self) -> Done {
        self.store.write(&self.cache.unwritten())?;
        self.cache.note_written();
        Ok(())
    }

    /// Moves all rows to the files.
    pub(in crate::view) fn empty_cache(&mut self) -> Done {
        self.log_changes()?;
        if self.cache.unwritten_rows() > 0 {
            self.write_files()?;
        }
        self.cache = RowCache::default();
        self.generation = self.generation.wrapping_add(1);
        self.in_files.clear();
        self.report_memory();
        Ok(())
    }

    /// Writes files if that is due, and frees memory if the next step or another view needs it. It runs between two steps.
    pub(in crate::view) fn maintain(&mut self) -> Done {
        self.report_memory();
        if self.cache.bytes() > KEPT_PARTS * self.part_bytes {
            self.empty_cache()?;
        }
        if self.store.is_write_due(self.cache.unwritten_rows()) {
            self.log_changes()?;
            self.write_files()?;
        }
        Ok(())
    }

    /// Gives up the present step, and writes the rows of the last commit to the files.
    pub(in crate::view) fn write_last_commit(&mut self) -> Done {
        self.cache.roll_back();
        self.write_files()
    }
}
