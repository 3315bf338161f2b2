//! Holds changes of a table back: for some time, or until their window has closed. Only the newest change of a row is handed on.

use super::format::encoded;
use super::view::{Lookup, RowVersion, View};
use super::{made, next};
use crate::chain::{Act, At, Cause, Change, Changes, Closes, Cx, Data, Fault, Outputs};
use crate::plan::{Building, Maker, StepId};
use crate::stores::{Row, Store, Table, Withheld, stored_key};
use ottla_client::data::DataFault;
use ottla_client::{DataError, Place};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// For how long changes of a table are held back, and how many.
#[derive(Debug)]
pub struct Suppressed<K> {
    wait_ms: i64,
    /// Returns the end of a key's window, if changes wait for it.
    pub(crate) end: Option<fn(&K) -> i64>,
    rows: usize,
    bytes: usize,
}

impl<K> Clone for Suppressed<K> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K> Copy for Suppressed<K> {}

impl<K> Suppressed<K> {
    /// Hands on the newest change of a row once so much stream time has passed since the first one that was held back.
    pub fn until(wait: Duration) -> Suppressed<K> {
        let wait_ms = i64::try_from(wait.as_millis()).unwrap_or(i64::MAX);
        Suppressed { wait_ms, end: None, rows: usize::MAX, bytes: usize::MAX }
    }

    /// Holds back changes of so many rows at most. One more hands on the oldest, or stops the application if it waits for the end
    /// of windows.
    pub fn rows(self, rows: usize) -> Suppressed<K> {
        Suppressed { rows, ..self }
    }

    /// Holds back so many bytes at most, and otherwise does as [`rows`](Self::rows).
    pub fn bytes(self, bytes: usize) -> Suppressed<K> {
        Suppressed { bytes, ..self }
    }
}

impl<K: Closes> Suppressed<K> {
    /// Hands on the last row of each window when the window has closed.
    pub fn until_close() -> Suppressed<K> {
        Suppressed { end: Some(K::end), ..Suppressed::until(Duration::ZERO) }
    }
}

/// The withheld rows in the order in which they leave.
#[derive(Default)]
struct Waiting {
    order: BTreeSet<(i64, Vec<u8>)>,
    bytes: usize,
}

struct Suppressor<K, V: 'static> {
    store: Rc<Store>,
    table: Table<K, V>,
    next: Outputs<K, Changes<V>>,
    limits: Suppressed<K>,
    wait_ms: i64,
    /// Largest timestamp of a change.
    newest: Cell<i64>,
    waiting: OnceCell<RefCell<Waiting>>,
}

/// Makes the operator that holds changes back.
pub(crate) fn suppress<K: Data, V: Data>(step: StepId, limits: Suppressed<K>) -> Maker {
    Maker::new::<()>(move |building, children| {
        let store = building.store_of(step).expect("a suppression has a store");
        building.need_order();
        let suppressor = Suppressor::<K, V> {
            table: Table::new(store.clone()),
            store,
            next: next(children),
            limits,
            wait_ms: if limits.end.is_some() { building.grace_ms(step) } else { limits.wait_ms },
            newest: Cell::new(-1),
            waiting: OnceCell::new(),
        };
        let suppressor = Rc::new(suppressor);
        let idle = suppressor.clone();
        building.when_idle(step, move |cx, by_ms| idle.close_idle(cx, by_ms));
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            suppressor.process(cx, key, change, at)
        }))
    })
}

impl<K: Data, V: Data> Suppressor<K, V> {
    /// Returns the order of the rows. It is made when the first record arrives, as the store has been restored by then.
    fn waiting(&self) -> &RefCell<Waiting> {
        self.waiting.get_or_init(|| {
            let mut waiting = Waiting::default();
            for (key, row) in self.store.all() {
                let time = Withheld::read(&row).map_or(0, |withheld| withheld.time);
                waiting.bytes += key.len() + row.value.len();
                waiting.order.insert((time, key));
            }
            RefCell::new(waiting)
        })
    }

    fn process(&self, cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>) -> Result<(), Fault> {
        self.newest.set(self.newest.get().max(at.timestamp));
        self.withhold(cx, key, change, at)?;
        self.release_until(cx, self.newest.get())?;
        while self.is_full() {
            if self.limits.end.is_some() {
                return Err(Fault::Open(Cause::Full { store: self.store.spec.name.clone() }));
            }
            self.release(cx)?;
        }
        Ok(())
    }

    /// Hands on what is due at a stream time.
    fn release_until(&self, cx: &Cx, time: i64) -> Result<(), Fault> {
        let due = time.saturating_sub(self.wait_ms);
        while self.waiting().borrow().order.first().is_some_and(|(time, _)| *time <= due) {
            self.release(cx)?;
        }
        Ok(())
    }

    /// Hands on what would be due if stream time had moved on by so much since the last change.
    fn close_idle(&self, cx: &Cx, by_ms: i64) -> Result<(), Fault> {
        // After a restart, only the task knows how late it is.
        let newest = if self.newest.get() == -1 { cx.stream_time.get() } else { self.newest.get() };
        if newest == -1 { Ok(()) } else { self.release_until(cx, newest.saturating_add(by_ms)) }
    }

    fn is_full(&self) -> bool {
        let waiting = self.waiting().borrow();
        waiting.order.len() > self.limits.rows || waiting.bytes > self.limits.bytes
    }

    fn withhold(&self, cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>) -> Result<(), Fault> {
        let bytes = self.table.key(key)?;
        let place = Place::value(&self.store.topic);
        let (old, new) = (encoded(change.old, &place)?, encoded(change.new, &place)?);
        let known = self.store.with(&bytes, |row| (Withheld::read(row), row.value.len()));
        let length = known.as_ref().map_or(0, |(_, length)| bytes.len() + length);
        let (before, time) = match known.and_then(|(known, _)| known) {
            Some(known) => (known.before, known.time),
            None => (old.clone(), self.limits.end.map_or(at.timestamp, |end| end(key))),
        };
        let mut cause = cx.cause();
        (cause.timestamp, cause.headers, cause.key, cause.value) = (at.timestamp, at.headers.clone(), None, None);
        let row = Withheld { cause, before, old, new, time }.row();
        let waiting = self.waiting();
        let mut waiting = waiting.borrow_mut();
        waiting.bytes = waiting.bytes + bytes.len() + row.value.len() - length;
        waiting.order.insert((time, bytes.clone()));
        drop(waiting);
        self.store.put(cx, &bytes, Some(row), at)?;
        Ok(())
    }

    /// Hands on the change that has waited longest.
    fn release(&self, cx: &Cx) -> Result<(), Fault> {
        let Some((_, bytes)) = self.waiting().borrow_mut().order.pop_first() else { return Ok(()) };
        let Some(row) = self.store.with(&bytes, Clone::clone) else { return Ok(()) };
        self.waiting().borrow_mut().bytes -= bytes.len() + row.value.len();
        let damaged =
            || Place::value(&self.store.topic).error(DataFault::Other("is not a withheld change of a row".to_owned()));
        let withheld = Withheld::read(&row).ok_or_else(damaged)?;
        if withheld.new.is_some() || self.limits.end.is_none() {
            let key: K = stored_key(&self.store, &bytes)?;
            // Later operators know the row as it was before all withheld changes. Kafka Streams forwards the old value of the last one.
            let (new, old) = (self.value(withheld.new.as_deref())?, self.value(withheld.before.as_deref())?);
            let (timestamp, headers) = (withheld.cause.timestamp, withheld.cause.headers.clone());
            if self.store.tracks_changes() {
                let row = withheld.new.map(|value| Row { value, timestamp });
                cx.propagation.forwarded.set(self.store.spec.owner, &bytes, Rc::new(row));
            }
            let outer = cx.set_source(Rc::new(withheld.cause));
            let change = Change { new: &new, old: &old, latest: true };
            let handed_on = self.next.forward(cx, &key, change, At { timestamp, headers: &headers });
            let cause = cx.set_source(outer);
            handed_on?;
            self.store.put(cx, &bytes, None, At { timestamp: cause.timestamp, headers: &headers })?;
            return Ok(());
        }
        let cause = withheld.cause;
        self.store.put(cx, &bytes, None, At { timestamp: cause.timestamp, headers: &cause.headers })?;
        Ok(())
    }

    fn value(&self, bytes: Option<&[u8]>) -> Result<Option<V>, DataError> {
        let place = Place::value(&self.store.topic);
        bytes.map(|bytes| V::decode(&place, Some(bytes))).transpose()
    }
}

struct Released<K, V> {
    table: Table<K, V>,
    parent: Rc<dyn View<K, V>>,
}

impl<K: Data, V: Data> View<K, V> for Released<K, V> {
    fn get(&self, cx: &Cx, key: &K, version: RowVersion) -> Result<Option<(V, i64)>, Fault> {
        let (store, bytes) = (&self.table.store, self.table.key(key)?);
        let version = match version {
            // The parent's change may not have reached the suppression yet, so only a release counts.
            RowVersion::Certain | RowVersion::Forwarded if store.tracks_changes() => {
                match cx.propagation.forwarded.get(store.spec.owner, &bytes) {
                    Some(released) => return Ok(self.table.decoded(Rc::unwrap_or_clone(released))?),
                    None => RowVersion::Before,
                }
            }
            // The suppression may withhold a row that its parent forwards next.
            RowVersion::Certain | RowVersion::Forwarded => RowVersion::Forwarded,
            RowVersion::Newest | RowVersion::At(_) => RowVersion::Newest,
            RowVersion::Before => version,
        };
        let row = if version == RowVersion::Before { store.before(cx, &bytes) } else { store.with(&bytes, Row::clone) };
        let Some(withheld) = row.as_ref().and_then(Withheld::read) else { return self.parent.get(cx, key, version) };
        Ok(self.table.decoded(withheld.before.map(|value| Row { value, timestamp: -1 }))?)
    }
}

/// Reads the rows of a suppressed table as they were handed on last.
pub(crate) fn released<K: Data, V: Data>(step: StepId, parent: Lookup<K, V>) -> Lookup<K, V> {
    Arc::new(move |building: &Building<'_>| {
        let store = building.store_of(step).expect("a suppression has a store");
        Rc::new(Released { table: Table::new(store), parent: parent(building) })
    })
}
