//! Writes rows to a store and hands the changes on: at once, or with the next commit if the store is cached.

use crate::chain::{At, Change, Changes, Cx, Data, Fault, Headers, Outputs};
use crate::plan::{Building, StepId};
use crate::stores::{Flushed, Put, StoreKind, Table, stored_key};
use ottla_client::DataError;
use std::rc::Rc;

/// A store and the operators that get its changes.
pub(super) struct Updates<K, V: 'static> {
    pub(super) table: Table<K, V>,
    next: Rc<Outputs<K, Changes<V>>>,
    sends_old: bool,
    is_joined: bool,
}

impl<K: Data, V: Data> Updates<K, V> {
    pub(super) fn new(building: &Building<'_>, next: Outputs<K, Changes<V>>, step: StepId) -> Updates<K, V> {
        let (store, sends_old) = (building.store_of(step).expect("the step has a store"), building.sends_old(step));
        let is_joined = building.plan.settled[step].is_joined;
        let updates = Updates { table: Table::new(store.clone()), next: Rc::new(next), sends_old, is_joined };
        if store.is_cached() {
            let (table, next) = (updates.table.clone(), updates.next.clone());
            store.on_flush(!next.is_empty(), move |cx, flushed| hand_on(cx, &table, &next, sends_old, &flushed));
        }
        updates
    }

    /// Returns the old value of a row if later operators need it now. A cached store finds it itself.
    pub(super) fn old(&self, key: &[u8]) -> Result<Option<V>, DataError> {
        if !self.sends_old || self.table.store.is_cached() {
            return Ok(None);
        }
        Ok(self.table.get(key)?.map(|(old, _)| old))
    }

    /// Writes a row, which `None` deletes, and hands the change on unless the store is cached.
    pub(super) fn put(
        &self,
        cx: &Cx,
        (key, bytes): (&K, &[u8]),
        (new, old): (&Option<V>, &Option<V>),
        at: At<'_>,
    ) -> Result<(), Fault> {
        // Caches and responses deliver the changes of a join's sides out of the order of their times, but its last result counts.
        let earliest = if self.is_joined { self.table.store.latest_from(bytes) } else { i64::MIN };
        let at = at.with_timestamp(at.timestamp.max(earliest));
        let put = self.table.put(cx, bytes, new, at)?;
        if put == Put::Expired {
            cx.drop_record();
        }
        if put == Put::Expired || self.table.store.is_cached() {
            return Ok(());
        }
        let old = if self.sends_old { old } else { &None };
        self.next.forward(cx, key, Change { new, old, latest: put == Put::Latest }, at)
    }

    /// Like `put`, for the row of a window, whose key is read from its bytes if it is handed on.
    pub(super) fn put_window(&self, cx: &Cx, bytes: &[u8], new: &Option<V>, at: At<'_>) -> Result<(), Fault> {
        let old = &self.old(bytes)?;
        self.table.put(cx, bytes, new, at)?;
        let store = &self.table.store;
        if store.is_cached() {
            return Ok(());
        }
        let none = Headers::default();
        let headers = if matches!(store.spec.kind, StoreKind::Sessions(_)) { &none } else { at.headers };
        let at = At { timestamp: store.time_of(bytes, at.timestamp), headers };
        self.next.forward(cx, &stored_key(store, bytes)?, Change { new, old, latest: true }, at)
    }
}

fn hand_on<K: Data, V: Data>(
    cx: &Cx,
    table: &Table<K, V>,
    next: &Outputs<K, Changes<V>>,
    sends_old: bool,
    flushed: &Flushed<'_>,
) -> Result<(), Fault> {
    let key: K = stored_key(&table.store, flushed.key)?;
    let new = flushed.new.map(|row| table.value(row)).transpose()?;
    let old = flushed.old.filter(|_| sends_old).map(|row| table.value(row)).transpose()?;
    let timestamp = flushed.new.map_or(flushed.at.timestamp, |row| row.timestamp);
    let timestamp = table.store.time_of(flushed.key, timestamp);
    let change = Change { new: &new, old: &old, latest: true };
    next.forward(cx, &key, change, flushed.at.with_timestamp(timestamp))
}
