//! A store of typed rows.

use super::rows::{Row, Store};
use super::spans::{SEQUENCE, number_before_end};
use super::{Put, StoreKind};
use crate::chain::{At, Cx, Data, Fault};
use ottla_client::{DataError, Decode, Encode, Encoded, Place};
use std::marker::PhantomData;
use std::ops::Bound;
use std::rc::Rc;

/// A store whose keys and values have types.
pub(crate) struct Table<K, V> {
    pub(crate) store: Rc<Store>,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K, V> Clone for Table<K, V> {
    fn clone(&self) -> Self {
        Table { store: self.store.clone(), types: PhantomData }
    }
}

impl<K: Encode, V: Data> Table<K, V> {
    pub(crate) fn new(store: Rc<Store>) -> Table<K, V> {
        Table { store, types: PhantomData }
    }

    /// Returns the bytes of a key.
    pub(crate) fn key(&self, key: &K) -> Result<Vec<u8>, DataError> {
        let mut bytes = Vec::new();
        let _: Encoded = key.encode(&Place::key(&self.store.topic), &mut bytes)?;
        if matches!(self.store.spec.kind, StoreKind::Windows(_)) {
            bytes.extend(SEQUENCE);
        }
        Ok(bytes)
    }

    /// Reads a row and its timestamp.
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<(V, i64)>, DataError> {
        self.store.with(key, |row| self.value(row).map(|value| (value, row.timestamp))).transpose()
    }

    /// Reads the row that was valid at a time, if the table has a history.
    pub(crate) fn get_at(&self, key: &[u8], timestamp: i64) -> Result<Option<(V, i64)>, DataError> {
        self.decoded(self.store.at(key, timestamp))
    }

    /// Reads the value and the timestamp of a row.
    pub(crate) fn decoded(&self, row: Option<Row>) -> Result<Option<(V, i64)>, DataError> {
        row.map(|row| self.value(&row).map(|value| (value, row.timestamp))).transpose()
    }

    /// Reads the value of a row.
    pub(crate) fn value(&self, row: &Row) -> Result<V, DataError> {
        V::decode(&Place::value(&self.store.topic), Some(&row.value))
    }

    /// Writes a row that is valid from a time, or deletes it if the value is null.
    pub(crate) fn put(&self, cx: &Cx, key: &[u8], value: &Option<V>, at: At<'_>) -> Result<Put, Fault> {
        let row = value.as_ref().map(|value| self.encoded(value, at.timestamp)).transpose()?.flatten();
        self.store.put(cx, key, row, at)
    }

    /// Returns a value as a row. Null has none.
    pub(crate) fn encoded(&self, value: &V, timestamp: i64) -> Result<Option<Row>, DataError> {
        let mut bytes = Vec::new();
        Ok(match value.encode(&Place::value(&self.store.topic), &mut bytes)? {
            Encoded::Bytes => Some(Row { value: bytes, timestamp }),
            Encoded::Null => None,
        })
    }
}

/// Returns a value as the row of a table: null is no row.
pub(crate) fn as_row<V: Encode>(value: V) -> Option<V> {
    if value.is_null() { None } else { Some(value) }
}

/// Reads a key that a store holds.
pub(crate) fn stored_key<K: for<'a> Decode<'a>>(store: &Store, bytes: &[u8]) -> Result<K, DataError> {
    let is_windowed = matches!(store.spec.kind, StoreKind::Windows(_));
    let bytes = if is_windowed { bytes.strip_suffix(&SEQUENCE).unwrap_or(bytes) } else { bytes };
    let window_ms = store.spec.window_size.map(|size| size.ms(number_before_end(bytes, 8)));
    K::decode(&Place::key(&store.topic).with_windows(window_ms), Some(bytes))
}

/// Returns the range of the keys that begin with some bytes.
pub(crate) fn prefix_bounds(prefix: Vec<u8>) -> (Bound<Vec<u8>>, Bound<Vec<u8>>) {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX);
    let behind = last.map(|last| [&prefix[..last], &[prefix[last] + 1]].concat());
    (Bound::Included(prefix), behind.map_or(Bound::Unbounded, Bound::Excluded))
}
