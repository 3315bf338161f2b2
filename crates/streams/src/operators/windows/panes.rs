//! The rows of windows, and when their changes are handed on: each at once, or only the last when the window closes.

use super::Updates;
use crate::chain::{At, Change, Changes, Child, Cx, Data, Failure, Fault, Headers, Outputs};
use crate::plan::{Building, StepId};
use crate::stores::{Row, Table, as_row, stored_key};
use std::cell::Cell;
use std::rc::Rc;

/// The rows of one aggregate. `W` is a key with its window.
pub(super) struct Panes<W, A: 'static> {
    pub(super) table: Table<W, A>,
    out: Out<W, A>,
    /// Largest timestamp, or stamp, that the aggregate has seen.
    newest: Cell<i64>,
    /// The same, or later if the clock has moved on without records. With stamps, only the clock moves it.
    stream_time: Cell<i64>,
    closing: Closing,
}

/// Returns the first and the last time of the windows that have closed. It gets the time up to which they were closed before, or -1,
/// and the one up to which they are closed now.
type Range = Box<dyn Fn(i64, i64) -> Option<(i64, i64)>>;

/// When windows close.
pub(super) struct Closing {
    /// Stream time between the end of a window and its last change.
    pub(super) grace_ms: i64,
    /// Whether a window includes the time of its end.
    pub(super) includes_end: bool,
    pub(super) range: Range,
}

enum Out<W, A: 'static> {
    Each(Updates<W, A>),
    Final { next: Outputs<W, Changes<A>>, emits_after: Cell<i64> },
}

impl<W: Data, A: Data> Panes<W, A> {
    pub(super) fn new(building: &Building<'_>, children: &[Child], step: StepId, closing: Closing) -> Rc<Panes<W, A>> {
        let next: Outputs<W, Changes<A>> = Outputs::new(children);
        let store = building.store_of(step).expect("an aggregate has a store");
        let table = Table::new(store.clone());
        let out = match store.spec.kind.emits_final() {
            true => Out::Final { next, emits_after: Cell::new(0) },
            false => Out::Each(Updates::new(building, next, step)),
        };
        let panes = Rc::new(Panes { table, out, newest: Cell::new(-1), stream_time: Cell::new(-1), closing });
        let idle = panes.clone();
        building.when_idle(step, move |cx, by_ms| idle.close_idle(cx, by_ms));
        let behind = panes.clone();
        building.on_watermark(move |cx, watermark| {
            behind.emit(
                cx,
                watermark - behind.closing.grace_ms,
                At { timestamp: watermark, headers: &Headers::default() },
            )
        });
        panes
    }

    /// Takes note of a record's time, and returns the time up to which windows are closed.
    pub(super) fn advance(&self, cx: &Cx, timestamp: i64) -> i64 {
        if let Some(stamp) = cx.stamp() {
            self.newest.set(self.newest.get().max(stamp));
            return self.stream_time.get().max(stamp) - self.closing.grace_ms;
        }
        // After a restart, a late record would otherwise open an expired window again, and replace its result.
        let timestamp = timestamp.max(self.table.store.restored_time().unwrap_or(-1));
        self.newest.set(self.newest.get().max(timestamp));
        self.stream_time.set(self.stream_time.get().max(timestamp));
        self.stream_time.get() - self.closing.grace_ms
    }

    /// Closes windows as if stream time had moved on by so much since the last record. Records that come later than that are late.
    fn close_idle(&self, cx: &Cx, by_ms: i64) -> Result<(), Fault> {
        // After a restart, only the task knows how late it is.
        let newest = if self.newest.get() == -1 { cx.stream_time.get() } else { self.newest.get() };
        if newest == -1 {
            return Ok(());
        }
        self.stream_time.set(self.stream_time.get().max(newest.saturating_add(by_ms)));
        let closed = self.stream_time.get() - self.closing.grace_ms;
        self.emit(cx, closed, At { timestamp: newest, headers: &Headers::default() })
    }

    /// Changes the row of a window, which begins as `base`.
    pub(super) fn change(
        &self,
        cx: &Cx,
        window: &[u8],
        base: Option<&Row>,
        change: impl FnOnce(&mut Option<A>) -> Result<(), Failure>,
        at: At<'_>,
    ) -> Result<(), Fault> {
        let mut row = base.map(|row| self.table.value(row)).transpose()?;
        let timestamp = base.map_or(at.timestamp, |row| row.timestamp.max(at.timestamp));
        change(&mut row)?;
        self.put(cx, window, &row.and_then(as_row), at.with_timestamp(timestamp))
    }

    /// Writes the row of a window.
    pub(super) fn put(&self, cx: &Cx, window: &[u8], new: &Option<A>, at: At<'_>) -> Result<(), Fault> {
        match &self.out {
            Out::Each(updates) => updates.put_window(cx, window, new, at),
            Out::Final { .. } => self.table.put(cx, window, new, at).map(|_| ()),
        }
    }

    /// Emits the final rows of the windows that a record has closed. With stamps, only the watermark closes windows.
    pub(super) fn close(&self, cx: &Cx, closed: i64, at: At<'_>) -> Result<(), Fault> {
        if cx.stamps.is_some() { Ok(()) } else { self.emit(cx, closed, at) }
    }

    fn emit(&self, cx: &Cx, closed: i64, at: At<'_>) -> Result<(), Fault> {
        let Out::Final { next, emits_after } = &self.out else { return Ok(()) };
        let (now, store) = (cx.wall_clock.get(), &self.table.store);
        if now < emits_after.get() && cx.stamps.is_none() {
            return Ok(());
        }
        emits_after.set(now.saturating_add(cx.emit_interval_ms.get()));
        let last = cx.closed_until(&store.spec.name);
        if last != -1 && last >= closed {
            return Ok(());
        }
        let Some((from, to)) = (self.closing.range)(last, closed) else { return Ok(()) };
        let closed_at = |window: &[u8]| {
            let end = store.split(window).1.map_or(0, |(_, end)| end);
            end.saturating_add(self.closing.grace_ms).saturating_add(self.closing.includes_end.into())
        };
        let windows = store.between(from, to);
        windows.iter().for_each(|(window, _)| store.remember(cx, window, || None));
        let windows = windows.into_iter().map(|window| (closed_at(&window.0), window));
        cx.emit_closed(windows, |(window, row)| {
            let key: W = stored_key(store, &window)?;
            let new = Some(self.table.value(&row)?);
            let timestamp = store.time_of(&window, row.timestamp);
            next.forward(cx, &key, Change { new: &new, old: &None, latest: true }, at.with_timestamp(timestamp))
        })?;
        cx.close_until(&store.spec.name, closed);
        store.forget_emitted(to);
        Ok(())
    }
}
