//! Stores as closures see them while they handle a record.

use super::Hand;
use crate::chain::{Data, Fault, Session, Windowed, ends};
use crate::plan::Building;
use crate::stores::{
    Put, Row, Store, Table, first_window_row, key_bytes, prefix_bounds, session_rows, stored_key, window_rows,
};
use ottla_client::data::DataFault;
use ottla_client::{Encode, Place};
use std::ops::{Bound, Deref, DerefMut, RangeBounds};
use std::rc::Rc;

/// The rows of a store as a closure reads them while it handles a record.
///
/// The keys of windows are `Windowed<K>`, those of sessions `Session<K>`.
pub struct ReadOnlyStore<'a, K, V> {
    table: &'a Table<K, V>,
    hand: &'a Hand<'a>,
    found: Option<V>,
}

/// A store as a closure uses it while it handles a record.
pub struct KeyValueStore<'a, K, V>(ReadOnlyStore<'a, K, V>);

impl<'a, K, V> Deref for KeyValueStore<'a, K, V> {
    type Target = ReadOnlyStore<'a, K, V>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<K, V> DerefMut for KeyValueStore<'_, K, V> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl<K: Data, V: Data> ReadOnlyStore<'_, K, V> {
    /// Returns the value of a key.
    pub fn get(&mut self, key: &K) -> Option<&V> {
        let found = self.bytes(key).and_then(|bytes| Ok(self.table.get(&bytes)?));
        self.keep(found)
    }

    /// Returns the value that a key had at a time, in milliseconds since 1970, if the store is versioned and its history goes back
    /// that far. Any other store returns the newest value.
    pub fn get_at(&mut self, key: &K, time: i64) -> Option<&V> {
        let found = self.bytes(key).and_then(|bytes| Ok(self.table.get_at(&bytes, time)?));
        self.keep(found)
    }

    /// Returns the time from which the value of a key is valid, in milliseconds since 1970.
    pub fn time_of(&self, key: &K) -> Option<i64> {
        let bytes = self.hand.noted(self.bytes(key))?;
        self.table.store.with(&bytes, |row| row.timestamp)
    }

    /// Returns all rows in the order of their keys' bytes.
    pub fn all(&mut self) -> Vec<(K, V)> {
        self.typed(&self.table.store.all())
    }

    /// Returns the rows between two keys, in the order of their bytes.
    pub fn range(&mut self, keys: impl RangeBounds<K>) -> Vec<(K, V)> {
        let bound = |key: Bound<&K>| {
            Ok::<_, Fault>(match key {
                Bound::Included(key) => Bound::Included(self.table.key(key)?),
                Bound::Excluded(key) => Bound::Excluded(self.table.key(key)?),
                Bound::Unbounded => Bound::Unbounded,
            })
        };
        let bounds = bound(keys.start_bound()).and_then(|from| Ok((from, bound(keys.end_bound())?)));
        let Some((from, to)) = self.hand.noted(bounds) else { return Vec::new() };
        self.typed(&self.table.store.page(&from, &to, usize::MAX))
    }

    /// Returns the rows whose keys begin with the bytes of `prefix`, in the order of their bytes.
    pub fn prefix_scan(&mut self, prefix: impl Encode) -> Vec<(K, V)> {
        let prefix = self.hand.noted(key_bytes(&self.table.store, &prefix).map_err(Fault::from));
        let Some((from, to)) = prefix.map(prefix_bounds) else { return Vec::new() };
        self.typed(&self.table.store.page(&from, &to, usize::MAX))
    }

    /// Returns the bytes of a key. Null is refused, but a type without values, such as `()`, has a store with one row.
    fn bytes(&self, key: &K) -> Result<Vec<u8>, Fault> {
        if key.is_null() && size_of::<K>() > 0 {
            let text = "is null, which no store takes: filter such records out before they get here";
            return Err(Place::key(&self.table.store.topic).error(DataFault::Other(text.to_owned())).into());
        }
        Ok(self.table.key(key)?)
    }

    fn keep(&mut self, found: Result<Option<(V, i64)>, Fault>) -> Option<&V> {
        self.found = self.hand.noted(found).flatten().map(|(value, _)| value);
        self.found.as_ref()
    }

    fn typed(&self, rows: &[(Vec<u8>, Row)]) -> Vec<(K, V)> {
        let typed = |(key, row): &(Vec<u8>, Row)| -> Result<(K, V), Fault> {
            Ok((stored_key(&self.table.store, key)?, self.table.value(row)?))
        };
        self.hand.noted(rows.iter().map(typed).collect()).unwrap_or_default()
    }
}

impl<K: Data, V: Data> ReadOnlyStore<'_, Windowed<K>, V> {
    /// Returns the windows of a key that begin in a range of times, in milliseconds since 1970, from the oldest on.
    pub fn fetch(&mut self, key: &K, starts: impl RangeBounds<i64>) -> Vec<(Windowed<K>, V)> {
        let Some(key) = self.hand.noted(key_bytes(&self.table.store, key).map_err(Fault::from)) else {
            return Vec::new();
        };
        let (from, to) = ends(&starts);
        self.typed(&window_rows(&self.table.store, &key, from, to))
    }

    /// Returns the value of the oldest window of a key that begins in a range of times. It does not read the later windows.
    pub fn fetch_first(&mut self, key: &K, starts: impl RangeBounds<i64>) -> Option<V> {
        let key = self.hand.noted(key_bytes(&self.table.store, key).map_err(Fault::from))?;
        let (from, to) = ends(&starts);
        let row = first_window_row(&self.table.store, &key, from, to)?;
        self.hand.noted(self.table.value(&row).map_err(Fault::from))
    }

    /// Returns the windows of all keys that begin in a range of times, from the oldest on.
    pub fn fetch_all(&mut self, starts: impl RangeBounds<i64>) -> Vec<(Windowed<K>, V)> {
        let (from, to) = ends(&starts);
        self.typed(&self.table.store.between(from, to))
    }
}

impl<K: Data, V: Data> ReadOnlyStore<'_, Session<K>, V> {
    /// Returns the sessions of a key that overlap a range of times, in milliseconds since 1970, from the oldest on.
    pub fn fetch(&mut self, key: &K, times: impl RangeBounds<i64>) -> Vec<(Session<K>, V)> {
        let Some(key) = self.hand.noted(key_bytes(&self.table.store, key).map_err(Fault::from)) else {
            return Vec::new();
        };
        let (from, to) = ends(&times);
        self.typed(&session_rows(&self.table.store, &key, from, to))
    }
}

impl<K: Data, V: Data> KeyValueStore<'_, K, V> {
    /// Writes a value, which is valid from the time of the record at hand. A null value deletes the row.
    pub fn put(&mut self, key: &K, value: V) {
        self.write(key, &Some(value), self.hand.at.timestamp);
    }

    /// Writes a value that is valid from a time, in milliseconds since 1970. In a versioned store, it may be older than others.
    pub fn put_at(&mut self, key: &K, value: V, time: i64) {
        self.write(key, &Some(value), time);
    }

    /// Deletes a row.
    pub fn delete(&mut self, key: &K) {
        self.write(key, &None, self.hand.at.timestamp);
    }

    /// Deletes a row from a time on. In a versioned store, it keeps the values that it had before.
    pub fn delete_at(&mut self, key: &K, time: i64) {
        self.write(key, &None, time);
    }

    fn write(&mut self, key: &K, value: &Option<V>, time: i64) {
        let (table, hand) = (self.0.table, self.0.hand);
        let put = self.bytes(key).and_then(|bytes| table.put(hand.cx, &bytes, value, hand.at.with_timestamp(time)));
        if hand.noted(put) == Some(Put::Expired) {
            hand.cx.drop_record();
        }
    }
}

/// The stores that a closure names. They are open while it handles a record.
pub trait Opening: 'static {
    /// The stores of one task.
    #[doc(hidden)]
    type Found: 'static;
    /// What the closure gets.
    type Open<'a>;
    #[doc(hidden)]
    fn steps(&self) -> Vec<usize>;
    #[doc(hidden)]
    fn finding(&self) -> Finding<Self::Found>;
    #[doc(hidden)]
    fn open<'a>(found: &'a Self::Found, use_: Use<'a>) -> Self::Open<'a>;
}

/// Finds the stores of a closure in each task.
#[doc(hidden)]
pub type Finding<F> = Box<dyn Fn(&Finder<'_>) -> F + Send + Sync>;

/// Finds the stores of a task.
#[doc(hidden)]
pub struct Finder<'a>(&'a Building<'a>);

impl<'a> Finder<'a> {
    pub(super) fn new(building: &'a Building<'a>) -> Finder<'a> {
        Finder(building)
    }

    pub(crate) fn store(&self, step: usize) -> Rc<Store> {
        self.0.store_of(step).expect("a declared store exists in each task that uses it")
    }
}

/// The record for which stores are opened.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub struct Use<'a>(pub(super) &'a Hand<'a>);

impl<'a> Use<'a> {
    pub(crate) fn read<K: Data, V: Data>(self, table: &'a Table<K, V>) -> ReadOnlyStore<'a, K, V> {
        ReadOnlyStore { table, hand: self.0, found: None }
    }

    pub(crate) fn open<K: Data, V: Data>(self, table: &'a Table<K, V>) -> KeyValueStore<'a, K, V> {
        KeyValueStore(self.read(table))
    }
}
