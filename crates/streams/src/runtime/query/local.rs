//! The rows of a store as the program around the application reads them.

use super::{Queries, QueryError, Reading, Rows};
use crate::chain::{Data, Session, Windowed, ends};
use crate::stores::{Bases, Store, StoreSpec, Table, key_bytes, prefix_bounds, session_rows, stored_key, window_rows};
use ottla_client::Encode;
use std::collections::VecDeque;
use std::marker::PhantomData;
use std::ops::{Bound, RangeBounds};
use std::rc::Rc;
use std::sync::Arc;

/// Rows that are read at a time.
const PAGE_ROWS: usize = 500;

/// The rows of a store that are on this instance. Other instances have the others.
///
/// A row is as new as the last record that was processed, also if that is not committed yet. After [`committed`](Self::committed),
/// it is that of the last commit, and reading does not disturb the tasks.
pub struct LocalStore<K, V> {
    queries: Arc<Queries>,
    spec: StoreSpec,
    topic: String,
    wanted: Wanted,
    types: PhantomData<fn() -> (K, V)>,
}

/// Which rows are read.
#[derive(Clone, Copy)]
enum Wanted {
    Newest,
    Committed,
    Stale,
}

impl<K, V> Clone for LocalStore<K, V> {
    fn clone(&self) -> Self {
        let LocalStore { queries, spec, topic, wanted, .. } = self;
        let (queries, spec, topic) = (queries.clone(), spec.clone(), topic.clone());
        LocalStore { queries, spec, topic, wanted: *wanted, types: PhantomData }
    }
}

impl<K: Data, V: Data> LocalStore<K, V> {
    pub(in crate::runtime) fn new(queries: Arc<Queries>, spec: StoreSpec, topic: String) -> LocalStore<K, V> {
        LocalStore { queries, spec, topic, wanted: Wanted::Newest, types: PhantomData }
    }

    /// Reads the rows as of the last commit.
    #[must_use]
    pub fn committed(self) -> Self {
        LocalStore { wanted: Wanted::Committed, ..self }
    }

    /// Also reads the rows of tasks that other instances run, as far as this one is their standby (`num.standby.replicas`). They may
    /// be older than those of the task. Rows can be read while tasks move, as of the last commit.
    #[must_use]
    pub fn stale(self) -> Self {
        LocalStore { wanted: Wanted::Stale, ..self }
    }

    /// Returns a store without rows, which knows the formats.
    fn table(&self) -> Table<K, V> {
        Table::new(Rc::new(Store::new(self.spec.clone(), self.topic.clone(), None, Bases::default())))
    }

    fn read(&self, reading: impl Fn(&Store) -> Rows + Send + Sync + 'static) -> Result<Rows, QueryError> {
        let reading: Reading = Arc::new(reading);
        match self.wanted {
            Wanted::Newest => self.queries.newest(&self.spec.name, &reading),
            Wanted::Committed => Ok(self.queries.committed(&self.spec.name, &reading)),
            Wanted::Stale => self.queries.stale(&self.spec.name, &reading),
        }
    }

    fn typed(&self, rows: &Rows) -> Result<Vec<(K, V)>, QueryError> {
        let table = self.table();
        rows.iter().map(|(key, row)| Ok((stored_key(&table.store, key)?, table.value(row)?))).collect()
    }

    /// Returns the value of a key, if this instance has it.
    ///
    /// # Errors
    /// Tasks are moving, or the row has another type.
    pub fn get(&self, key: &K) -> Result<Option<V>, QueryError> {
        let table = self.table();
        let key = table.key(key)?;
        let rows = self.read(move |store| store.with(&key, |row| (key.clone(), row.clone())).into_iter().collect())?;
        Ok(rows.first().map(|(_, row)| table.value(row)).transpose()?)
    }

    /// Returns all rows in the order of their keys' bytes.
    ///
    /// # Errors
    /// As [`get`](Self::get), for the first row.
    pub fn all(&self) -> Result<LocalRows<K, V>, QueryError> {
        self.range(..)
    }

    /// Returns the rows whose keys begin with the bytes of `prefix`, in the order of their bytes.
    ///
    /// # Errors
    /// The prefix cannot be encoded.
    pub fn prefix_scan(&self, prefix: impl Encode) -> Result<LocalRows<K, V>, QueryError> {
        let (from, to) = prefix_bounds(key_bytes(&self.table().store, &prefix)?);
        Ok(LocalRows { store: self.clone(), next: Some(from), to, page: VecDeque::new() })
    }

    /// Returns the rows between two keys, in the order of their bytes. They are read in pages while they are used.
    ///
    /// # Errors
    /// A key cannot be encoded.
    pub fn range(&self, keys: impl RangeBounds<K>) -> Result<LocalRows<K, V>, QueryError> {
        let table = self.table();
        let bound = |key: Bound<&K>| {
            Ok::<_, QueryError>(match key {
                Bound::Included(key) => Bound::Included(table.key(key)?),
                Bound::Excluded(key) => Bound::Excluded(table.key(key)?),
                Bound::Unbounded => Bound::Unbounded,
            })
        };
        let (next, to) = (Some(bound(keys.start_bound())?), bound(keys.end_bound())?);
        Ok(LocalRows { store: self.clone(), next, to, page: VecDeque::new() })
    }
}

impl<K: Data, V: Data> LocalStore<Windowed<K>, V> {
    /// Returns the windows of a key that begin in a range of times, in milliseconds since 1970.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn fetch(&self, key: &K, starts: impl RangeBounds<i64>) -> Result<Vec<(Windowed<K>, V)>, QueryError> {
        let (key, (from, to)) = (key_bytes(&self.table().store, key)?, ends(&starts));
        self.typed(&self.read(move |store| window_rows(store, &key, from, to))?)
    }
}

impl<K: Data, V: Data> LocalStore<Session<K>, V> {
    /// Returns the sessions of a key that overlap a range of times, in milliseconds since 1970.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn fetch(&self, key: &K, times: impl RangeBounds<i64>) -> Result<Vec<(Session<K>, V)>, QueryError> {
        let (key, (from, to)) = (key_bytes(&self.table().store, key)?, ends(&times));
        self.typed(&self.read(move |store| session_rows(store, &key, from, to))?)
    }
}

/// Rows of a store, which are read in pages.
pub struct LocalRows<K, V> {
    store: LocalStore<K, V>,
    /// Where the next page begins. None behind the last one.
    next: Option<Bound<Vec<u8>>>,
    to: Bound<Vec<u8>>,
    page: VecDeque<(K, V)>,
}

impl<K: Data, V: Data> LocalRows<K, V> {
    fn turn(&mut self, from: Bound<Vec<u8>>) -> Result<(), QueryError> {
        let to = self.to.clone();
        let mut rows = self.store.read(move |store| store.page(&from, &to, PAGE_ROWS))?;
        rows.truncate(PAGE_ROWS);
        self.next = rows.last().filter(|_| rows.len() == PAGE_ROWS).map(|(key, _)| Bound::Excluded(key.clone()));
        self.page = self.store.typed(&rows)?.into();
        Ok(())
    }
}

impl<K: Data, V: Data> Iterator for LocalRows<K, V> {
    type Item = Result<(K, V), QueryError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.page.is_empty()
            && let Some(from) = self.next.take()
            && let Err(error) = self.turn(from)
        {
            return Some(Err(error));
        }
        self.page.pop_front().map(Ok)
    }
}
