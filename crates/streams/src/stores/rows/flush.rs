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
        has_readers: bool,
        listener: impl Fn(&Cx, Flushed<'_>) -> Result<(), Fault> + 'static,
    ) {
        self.has_readers.set(has_readers);
        self.listener.borrow_mut().get_or_insert_with(|| Rc::new(listener));
    }

    /// Hands on no further changes, so that nothing keeps the store alive.
    pub(crate) fn release(&self) {
        self.listener.take();
    }

    /// Whether the next operators get changes from the cache. For final windows and suppressions, it delays only the changelog.
    pub(super) fn forwards_at_flush(&self) -> bool {
        self.listener.borrow().is_some()
    }

    /// Whether a change of a row waits in the cache to be forwarded.
    pub(crate) fn is_waiting(&self, key: &[u8]) -> bool {
        self.forwards_at_flush() && self.rows.borrow().find(key).is_some_and(|entry| entry.waiting.is_some())
    }

    /// Makes sure that the running flush forwards the row that a key has now.
    pub(crate) fn mark_read(&self, key: &[u8]) {
        if let Some(change) = self.rows.borrow().find(key).and_then(|entry| entry.waiting.as_ref()) {
            change.is_read.set(true);
        }
    }

    /// Forwards a row that is marked as read, before `next` replaces it. No mark outlasts the flush of the task.
    pub(super) fn forward_read(&self, cx: &Cx, key: &[u8], next: Option<&Row>) -> Result<(), Fault> {
        let change = if cx.is_flushing.get() { self.rows.borrow_mut().take_read(key, next) } else { None };
        change.map_or(Ok(()), |change| self.forward(cx, vec![(key.into(), change)]))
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
        self.forward(cx, changes)
    }

    fn forward(&self, cx: &Cx, changes: Vec<(Rc<[u8]>, Box<Waiting>)>) -> Result<(), Fault> {
        if self.forwards_at_flush() {
            changes.iter().for_each(|(key, change)| self.remember(cx, key, || change.old.clone()));
        }
        let expired: Vec<Rc<[u8]>> =
            changes.iter().filter(|(_, change)| change.is_expired).map(|(key, _)| key.clone()).collect();
        let outer = cx.source();
        let stamps = cx.stamps.as_ref().filter(|_| self.merges_changes());
        let flushed = changes.into_iter().try_for_each(|(key, change)| match stamps.zip(change.stamp) {
            Some((stamps, stamp)) => stamps.uncached(stamp, || self.hand_on(cx, &key, *change)),
            None => self.hand_on(cx, &key, *change),
        });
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
