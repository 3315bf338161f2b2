//! Hands on the changes that wait in the cache of a store.

use super::{Flushed, Row, Store};
use crate::chain::{At, Cx, Fault};
use crate::stores::StoreKind;
use crate::stores::index::Waiting;
use std::rc::Rc;

impl Store {
    /// Sets who gets the changes of a cached store at a commit. Of several operators that share a store, the first is enough, as
    /// the same ones follow all of them.
    pub(crate) fn on_flush(
        &self,
        upstream: Vec<Rc<Store>>,
        has_readers: bool,
        listener: impl Fn(&Cx, Flushed<'_>) -> Result<(), Fault> + 'static,
    ) {
        self.upstream.borrow_mut().extend(upstream);
        self.has_readers.set(has_readers);
        self.listener.borrow_mut().get_or_insert_with(|| Rc::new(listener));
    }

    /// Hands on no further changes, so that nothing keeps the store alive.
    pub(crate) fn release(&self) {
        self.listener.take();
        self.upstream.take();
    }

    /// Whether a change of a row waits in the cache.
    pub(crate) fn is_waiting(&self, key: &[u8]) -> bool {
        self.rows.borrow().find(key).is_some_and(|entry| entry.waiting.is_some())
    }

    /// Whether a row waits in the cache, and is forwarded before another record or another cache can change it.
    pub(crate) fn forwards_next(&self, cx: &Cx, key: &[u8]) -> bool {
        let (flushing, rows) = (cx.flushing.get(), self.rows.borrow());
        let Some(change) = flushing.and_then(|_| rows.find(key)?.waiting.as_ref()) else { return false };
        let is_done = |store: &Rc<Store>| {
            if flushing == Some(store.id()) { change.flushed_by == flushing } else { store.waiting() == 0 }
        };
        self.upstream.borrow().iter().all(is_done)
    }

    /// Tells the stores of a task apart.
    fn id(&self) -> usize {
        std::ptr::from_ref(self).addr()
    }

    /// Whether operators get only the last change of a row at each flush.
    pub(crate) fn merges_changes(&self) -> bool {
        self.has_readers.get()
    }

    /// Hands on the changes that wait, in the order in which their keys changed last.
    pub(crate) fn flush(&self, cx: &Cx) -> Result<(), Fault> {
        if !self.is_cached {
            return Ok(());
        }
        let mut changes = self.rows.borrow_mut().take_waiting();
        if self.spec.kind == StoreKind::Withheld {
            changes.sort_by(|(one, _), (other, _)| one.cmp(other));
        }
        let expired: Vec<Rc<[u8]>> =
            changes.iter().filter(|(_, change)| change.is_expired).map(|(key, _)| key.clone()).collect();
        let outer = cx.source();
        let stamps = cx.stamps.as_ref().filter(|_| self.merges_changes());
        cx.flushing.set(Some(self.id()));
        let flushed = changes.into_iter().try_for_each(|(key, change)| match stamps.zip(change.stamp) {
            Some((stamps, stamp)) => stamps.uncached(stamp, || self.hand_on(cx, &key, *change)),
            None => self.hand_on(cx, &key, *change),
        });
        cx.flushing.set(None);
        cx.set_source(outer);
        flushed?;
        expired.iter().for_each(|key| self.rows.borrow_mut().put(key, None));
        Ok(())
    }

    fn hand_on(&self, cx: &Cx, key: &[u8], change: Waiting) -> Result<(), Fault> {
        let Waiting { old, cause, timestamp, headers, .. } = change;
        let (new, listener) = (self.with(key, Row::clone), self.listener.borrow().clone());
        if new.is_none() && old.is_none() && listener.is_some() {
            return Ok(());
        }
        cx.take_up(cause);
        let at = At { timestamp, headers: &headers };
        self.log(cx, key, new.as_ref(), at)?;
        listener.map_or(Ok(()), |listener| listener(cx, Flushed { key, new: new.as_ref(), old: old.as_ref(), at }))
    }
}
