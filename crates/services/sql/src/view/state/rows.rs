//! The changes of the state since the last commit, over the rows of a store.

use crate::topology::{read_values, write_values};
use ottla_connector::{Done, Fault, Value};
use std::collections::BTreeMap;
use std::ops::Bound;

/// The memory of a key in the map of changes, beside its bytes.
const ENTRY_BYTES: usize = 160;

/// The rows that a cursor reads at first, and at most. Most ranges are short.
const PAGE_ROWS_MIN: usize = 4;
const PAGE_ROWS_MAX: usize = 256;

/// A key and its value.
pub(crate) type StateRow = (Vec<u8>, Vec<u8>);

/// Keys in their order, each with its new value. None deletes a key.
pub(crate) type StateChanges = Vec<(Vec<u8>, Option<Vec<u8>>)>;

/// Where a view keeps its state and writes its result. All writes between two commits count together or not at all.
pub(crate) trait ViewStore {
    fn get(&self, key: &[u8]) -> Done<Option<Vec<u8>>>;

    /// Returns the first rows from a key on, up to an end that is excluded.
    fn page(&self, from: &[u8], end: &[u8], count: usize) -> Done<Vec<StateRow>>;

    /// Returns the memory for changes that the store does not have yet. `used` is what the last ones took.
    fn bytes_max(&self, used: usize) -> usize;

    /// Takes changes before the commit, because they exceed that memory. Later reads return them.
    fn spill(&mut self, changes: StateChanges) -> Done;

    /// Fails if the step has to be given up. One record can meet billions of rows, so operators call it for each row.
    fn check_stop(&self) -> Done {
        Ok(())
    }

    /// Returns the most bytes of a key and a value in the result. The next record has `wanted` bytes.
    fn record_bytes_max(&mut self, wanted: usize) -> Done<usize>;

    /// Writes a record of the result. None deletes its key.
    fn publish(&mut self, key: &[u8], value: Option<&[u8]>) -> Done;
}

struct UsedRow {
    value: Option<Vec<u8>>,
    /// The value in the store, if it may differ. A row that changes and changes back is not written.
    stored: Option<Option<Vec<u8>>>,
    is_rewritten: bool,
}

pub(in crate::view) struct ViewState<S: ?Sized = dyn ViewStore> {
    used: BTreeMap<Vec<u8>, UsedRow>,
    bytes: usize,
    /// That of the store, as of the last commit.
    pub(in crate::view) bytes_max: usize,
    pub(in crate::view) store: S,
}

/// Reads the rows of a range in their order. Rows before its position may change meanwhile, and other maps too.
pub(in crate::view) struct StateCursor {
    /// None at the end.
    next: Option<Vec<u8>>,
    end: Vec<u8>,
    page: std::vec::IntoIter<StateRow>,
    count: usize,
}

/// Returns the fault for a state that this plan cannot have written.
pub(in crate::view) fn damaged() -> Fault {
    Fault::stuck("its state does not fit its query; REFRESH MATERIALIZED VIEW computes it again")
}

impl<S: ViewStore> ViewState<S> {
    pub(in crate::view) fn new(store: S) -> ViewState<S> {
        ViewState { used: BTreeMap::new(), bytes: 0, bytes_max: store.bytes_max(0), store }
    }
}

impl<S: ViewStore + ?Sized> ViewState<S> {
    pub(in crate::view) fn bytes(&self) -> usize {
        self.bytes
    }

    fn row(&mut self, key: &[u8]) -> Done<&mut UsedRow> {
        if self.bytes > self.bytes_max {
            let changes = self.take_changes();
            self.store.spill(changes)?;
        }
        if !self.used.contains_key(key) {
            let value = self.store.get(key)?;
            self.bytes += ENTRY_BYTES + key.len() + value.as_ref().map_or(0, Vec::len);
            return Ok(self.used.entry(key.to_vec()).or_insert(UsedRow { value, stored: None, is_rewritten: false }));
        }
        Ok(self.used.get_mut(key).expect("the map has this key"))
    }

    pub(in crate::view) fn get(&mut self, key: &[u8]) -> Done<Option<&[u8]>> {
        Ok(self.row(key)?.value.as_deref())
    }

    /// Replaces or deletes the value of a key.
    pub(in crate::view) fn set(&mut self, key: &[u8], value: Option<Vec<u8>>) -> Done {
        let added = value.as_ref().map_or(0, Vec::capacity);
        let row = self.row(key)?;
        let old = std::mem::replace(&mut row.value, value);
        let freed = if row.stored.is_some() { old.as_ref().map_or(0, Vec::capacity) } else { 0 };
        row.stored.get_or_insert(old);
        self.bytes = (self.bytes + added).saturating_sub(freed);
        Ok(())
    }

    /// Writes a key again at the next commit, although the store has its value.
    pub(in crate::view) fn rewrite(&mut self, key: &[u8]) -> Done {
        self.row(key)?.is_rewritten = true;
        Ok(())
    }

    pub(in crate::view) fn values(&mut self, key: &[u8]) -> Done<Option<Vec<Value>>> {
        self.get(key)?.map(|bytes| read_values(bytes).ok_or_else(damaged)).transpose()
    }

    pub(in crate::view) fn set_values(&mut self, key: &[u8], values: Option<&[Value]>) -> Done {
        let bytes = values.map(|values| {
            let mut bytes = Vec::new();
            write_values(values, &mut bytes);
            bytes
        });
        self.set(key, bytes)
    }

    pub(in crate::view) fn count(&mut self, key: &[u8]) -> Done<i64> {
        self.values(key)?.map_or(Ok(0), |values| values.first().and_then(Value::as_i64).ok_or_else(damaged))
    }

    /// Adds to the count of a key, and returns the count before. A count of 0 takes no room.
    pub(in crate::view) fn add_count(&mut self, key: &[u8], weight: i64) -> Done<i64> {
        let before = self.count(key)?;
        let count = before.checked_add(weight).filter(|count| *count >= 0).ok_or_else(damaged)?;
        self.set_values(key, (count > 0).then_some(&[Value::Int64(count)]))?;
        Ok(before)
    }

    /// Returns the rows that differ from those of the store. The store must have them before the next read.
    pub(in crate::view) fn take_changes(&mut self) -> StateChanges {
        self.bytes_max = self.store.bytes_max(std::mem::take(&mut self.bytes));
        let is_changed =
            |row: &UsedRow| row.is_rewritten || row.stored.as_ref().is_some_and(|stored| *stored != row.value);
        let used = std::mem::take(&mut self.used).into_iter();
        used.filter(|(_, row)| is_changed(row)).map(|(key, row)| (key, row.value)).collect()
    }

    /// Returns some rows from a key on, and the key at which further rows may follow.
    fn page(&self, from: &[u8], end: &[u8], count: usize) -> Done<(Vec<StateRow>, Option<Vec<u8>>)> {
        let behind = |rows: &[StateRow]| rows.last().map(|(key, _)| [key, &[0][..]].concat());
        let mut rows = self.store.page(from, end, count)?;
        let mut next = behind(&rows).filter(|_| rows.len() == count);
        rows.retain(|(key, _)| !self.used.contains_key(key));
        let used = self.used.range::<[u8], _>((Bound::Included(from), Bound::Excluded(next.as_deref().unwrap_or(end))));
        rows.extend(used.filter_map(|(key, row)| Some((key.clone(), row.value.clone()?))).take(count));
        rows.sort_unstable_by(|(left, _), (right, _)| left.cmp(right));
        if rows.len() >= count {
            rows.truncate(count);
            next = behind(&rows);
        }
        Ok((rows, next))
    }
}

impl StateCursor {
    /// Returns a cursor over the keys with a prefix.
    pub(in crate::view) fn within(prefix: &[u8]) -> StateCursor {
        let mut end = prefix.to_vec();
        while end.pop_if(|last| *last == u8::MAX).is_some() {}
        *end.last_mut().expect("no map begins with the byte 255") += 1;
        StateCursor { end, ..StateCursor::from(prefix.to_vec()) }
    }

    /// Returns a cursor over all keys from one on.
    pub(in crate::view) fn from(first: Vec<u8>) -> StateCursor {
        StateCursor { next: Some(first), end: vec![u8::MAX], page: Vec::new().into_iter(), count: PAGE_ROWS_MIN }
    }

    /// Leaves out the keys before one.
    pub(in crate::view) fn skip_to(self, first: Vec<u8>) -> StateCursor {
        StateCursor { next: Some(first), ..self }
    }

    pub(in crate::view) fn next(&mut self, state: &ViewState) -> Done<Option<StateRow>> {
        loop {
            if let Some(row) = self.page.next() {
                return Ok(Some(row));
            }
            let Some(from) = self.next.take() else { return Ok(None) };
            let (rows, next) = state.page(&from, &self.end, self.count)?;
            self.page = rows.into_iter();
            self.next = next;
            self.count = (2 * self.count).min(PAGE_ROWS_MAX);
        }
    }
}
