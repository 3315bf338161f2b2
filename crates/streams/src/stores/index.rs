//! Rows of a store that are in memory, by key.

use super::rows::Row;
use crate::chain::{At, ChangeStamp, Cx, Headers, RawRecord};
use foldhash::fast::RandomState;
use ottla_host::CollectTree;
use std::cell::Cell;
use std::collections::{BTreeMap, HashMap};
use std::ops::{Bound, RangeBounds};
use std::rc::Rc;

/// A row in memory, or the knowledge that there is none.
pub(super) struct Entry {
    pub(super) key: Rc<[u8]>,
    pub(super) row: Option<Row>,
    /// Whether it differs from the committed row.
    pub(super) is_changed: bool,
    /// Whether it has its place among the committed rows in memory.
    pub(super) is_kept: bool,
    /// Whether it was read since the store has last looked for rows to forget.
    pub(super) is_used: Cell<bool>,
    /// The change that is not handed on yet.
    pub(super) waiting: Option<Box<Waiting>>,
}

/// A change that waits to be handed on.
pub(super) struct Waiting {
    /// Orders changes by the newest one of each row.
    pub(super) number: u64,
    /// The row as it was handed on last.
    pub(super) old: Option<Row>,
    /// The record that has caused the newest change.
    pub(super) cause: RawRecord,
    /// Whether a join has used the row, which must therefore be forwarded before it changes again.
    pub(super) is_read: Cell<bool>,
    pub(super) timestamp: i64,
    pub(super) headers: Headers,
    /// None without stamps.
    pub(super) stamp: Option<ChangeStamp>,
    /// Whether the row leaves the store once its change is handed on.
    pub(super) is_expired: bool,
}

impl Waiting {
    pub(super) fn new(number: u64, old: Option<Row>, cx: &Cx, at: At<'_>) -> Box<Waiting> {
        let (cause, timestamp, headers) = (cx.cause(), at.timestamp, at.headers.clone());
        let stamp = cx.stamps.as_ref().map(|stamps| stamps.cached(None));
        Box::new(Waiting {
            number,
            old,
            cause,
            is_read: Cell::new(false),
            timestamp,
            headers,
            stamp,
            is_expired: false,
        })
    }

    /// The row has changed again.
    pub(super) fn renew(&mut self, number: u64, cx: &Cx, at: At<'_>) {
        cx.renew_cause(&mut self.cause);
        (self.number, self.timestamp) = (number, at.timestamp);
        self.stamp = cx.stamps.as_ref().map(|stamps| stamps.cached(self.stamp));
        if self.headers != *at.headers {
            self.headers = at.headers.clone();
        }
    }
}

/// Rows by key. They are sorted if ranges of them are read.
pub(super) enum Index {
    Hashed(HashMap<Rc<[u8]>, Entry, RandomState>),
    Sorted(BTreeMap<Rc<[u8]>, Entry>),
}

impl Index {
    pub(super) fn get(&self, key: &[u8]) -> Option<&Entry> {
        match self {
            Index::Hashed(rows) => rows.get(key),
            Index::Sorted(rows) => rows.get(key),
        }
    }

    pub(super) fn get_mut(&mut self, key: &[u8]) -> Option<&mut Entry> {
        match self {
            Index::Hashed(rows) => rows.get_mut(key),
            Index::Sorted(rows) => rows.get_mut(key),
        }
    }

    pub(super) fn insert(&mut self, entry: Entry) {
        match self {
            Index::Hashed(rows) => drop(rows.insert(entry.key.clone(), entry)),
            Index::Sorted(rows) => drop(rows.insert(entry.key.clone(), entry)),
        }
    }

    pub(super) fn remove(&mut self, key: &[u8]) {
        match self {
            Index::Hashed(rows) => drop(rows.remove(key)),
            Index::Sorted(rows) => drop(rows.remove(key)),
        }
    }

    /// Takes out all rows.
    pub(super) fn take(&mut self) -> Box<dyn Iterator<Item = Entry>> {
        match self {
            Index::Hashed(rows) => Box::new(std::mem::take(rows).into_values()),
            Index::Sorted(rows) => Box::new(std::mem::take(rows).into_values()),
        }
    }

    /// Frees the room of rows that were removed, if that is most of it.
    pub(super) fn shrink(&mut self) {
        if let Index::Hashed(rows) = self
            && rows.capacity() > 4 * rows.len()
        {
            rows.shrink_to(2 * rows.len());
        }
    }

    pub(super) fn is_sorted(&self) -> bool {
        matches!(self, Index::Sorted(_))
    }

    /// Sorts the rows, and keeps them so.
    pub(super) fn sort(&mut self) {
        if let Index::Hashed(rows) = self {
            *self = Index::Sorted(std::mem::take(rows).into_iter().collect_tree());
        }
    }

    /// Returns the rows between two keys in their order. `sort` makes that quick.
    pub(super) fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Box<dyn Iterator<Item = (&[u8], &Entry)> + '_> {
        match self {
            Index::Hashed(rows) => {
                let range = (from, to);
                let is_within = |(key, _): &(&Rc<[u8]>, &Entry)| RangeBounds::<[u8]>::contains(&range, &***key);
                let within: BTreeMap<&[u8], &Entry> =
                    rows.iter().filter(is_within).map(|(key, entry)| (&**key, entry)).collect_tree();
                Box::new(within.into_iter())
            }
            Index::Sorted(rows) => Box::new(rows.range::<[u8], _>((from, to)).map(|(key, entry)| (&**key, entry))),
        }
    }
}
