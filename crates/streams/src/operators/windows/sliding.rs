//! Aggregates of sliding windows. A window exists for each distinct set of records that lie within the time difference, so a
//! record changes the windows that it falls into and creates those that begin or end with it.

use super::made;
use super::panes::{Closing, Panes};
use crate::chain::{Act, At, Cx, Data, Failure, Fault, SlidingWindows, Values, Windowed};
use crate::plan::{Maker, StepId};
use crate::stores::{Row, Table, key_bytes, window_rows, window_start, with_start};
use std::sync::Arc;

/// Makes an aggregate with a row for each key and sliding window.
pub(crate) fn aggregate_sliding<K: Data, V: Data, A: Data, F>(step: StepId, windows: SlidingWindows, update: F) -> Maker
where
    F: Fn(&K, &V, &mut Option<A>) -> Result<(), Failure> + Send + Sync + 'static,
{
    let update = Arc::new(update);
    Maker::new::<()>(move |building, children| {
        let update = update.clone();
        let range = Box::new(move |last, closed| closing(windows, last, closed));
        let closing = Closing { grace_ms: windows.grace_ms, includes_end: true, range };
        building.need_order();
        let panes = Panes::<Windowed<K>, A>::new(building, children, step, closing);
        made::<K, Values<V>>(Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
            if key.is_null() || value.is_null() {
                cx.drop_record();
                return Ok(());
            }
            let closed = panes.advance(cx, at.timestamp);
            if at.timestamp.saturating_add(windows.within_ms) < closed {
                cx.drop_record();
                return Ok(());
            }
            let key_bytes = key_bytes(&panes.table.store, key)?;
            let apply = |row: &mut Option<A>| update(key, value, row);
            let arrival = Arrival { panes: &panes, cx, at, key: &key_bytes, size: windows.within_ms, closed, apply };
            if at.timestamp < windows.within_ms {
                return arrival.early();
            }
            arrival.usual()?;
            panes.close(cx, closed, at)
        }))
    })
}

/// Returns the starts of the windows that have closed since the last time. Their ends are included in them.
fn closing(windows: SlidingWindows, last: i64, closed: i64) -> Option<(i64, i64)> {
    let to = closed - windows.within_ms - 1;
    let from = if last == -1 { 0 } else { (last - windows.within_ms).max(0) };
    (to >= 0).then_some((from, to))
}

/// A record that meets the windows of its key.
struct Arrival<'a, K, A: 'static, F> {
    panes: &'a Panes<Windowed<K>, A>,
    cx: &'a Cx,
    at: At<'a>,
    key: &'a [u8],
    size: i64,
    closed: i64,
    apply: F,
}

impl<K: Data, A: Data, F: Fn(&mut Option<A>) -> Result<(), Failure>> Arrival<'_, K, A, F> {
    fn table(&self) -> &Table<Windowed<K>, A> {
        &self.panes.table
    }

    /// Returns the windows that begin between two times, by their start.
    fn windows(&self, from: i64, to: i64) -> Vec<(i64, Row)> {
        let rows = window_rows(&self.table().store, self.key, from, to);
        rows.into_iter().map(|(window, row)| (window_start(&window), row)).collect()
    }

    /// Adds the record to a window that held `base` before.
    fn add(&self, start: i64, base: Option<&Row>) -> Result<(), Fault> {
        if start.saturating_add(self.size) < self.closed {
            self.cx.drop_record();
            return Ok(());
        }
        self.panes.change(self.cx, &with_start(self.key, start), base, &self.apply, self.at)
    }

    /// Creates the window behind the record, which holds the records after it.
    fn create_right(&self, right: Option<&Row>) -> Result<(), Fault> {
        let timestamp = self.at.timestamp;
        let Some(row) = right.filter(|row| row.timestamp > timestamp) else { return Ok(()) };
        let value = Some(self.table().value(row)?);
        let window = with_start(self.key, timestamp + 1);
        self.panes.put(self.cx, &window, &value, self.at.with_timestamp(row.timestamp))
    }

    fn usual(&self) -> Result<(), Fault> {
        let (timestamp, size) = (self.at.timestamp, self.size);
        let windows = self.windows((timestamp - 2 * size).max(0), timestamp + 1);
        let (mut left, mut right, mut before) = (None, None, None);
        let (mut has_left, mut has_right) = (false, false);
        let mut seen = Vec::new();
        for (start, row) in windows.iter().rev() {
            seen.push(*start);
            let end = start + size;
            if *start == timestamp + 1 {
                has_right = true;
            } else if end > timestamp {
                right = right.or(Some(row));
                self.add(*start, Some(row))?;
            } else if end == timestamp {
                has_left = true;
                self.add(*start, Some(row))?;
                if row.timestamp >= timestamp {
                    return Ok(());
                }
                before = Some(row.timestamp);
            } else {
                left = Some(row);
                before = Some(row.timestamp);
                break;
            }
        }
        if let Some(start) = before.map(|before| before + 1)
            && !seen.contains(&start)
            && start + size >= timestamp
        {
            self.add(start, None)?;
        }
        if !has_left {
            let holds_more = before.is_some_and(|before| timestamp - size <= before);
            let base = left.filter(|_| holds_more).map(|row| Row { timestamp, ..row.clone() });
            self.add(timestamp - size, base.as_ref())?;
        }
        if has_right { Ok(()) } else { self.create_right(right) }
    }

    /// Records younger than the time difference share the window that begins at 0, as none begins earlier.
    fn early(&self) -> Result<(), Fault> {
        let timestamp = self.at.timestamp;
        let (mut first, mut right, mut before, mut has_right) = (None, None, None, false);
        let windows = self.windows(0, timestamp + 1);
        for (start, row) in &windows {
            if *start == 0 {
                first = Some(row);
                before = Some(row.timestamp).filter(|before| *before < timestamp);
            } else if *start <= timestamp {
                right = Some(row);
                self.add(*start, Some(row))?;
            } else {
                has_right = true;
            }
        }
        if !has_right {
            self.create_right(right.or(first))?;
        }
        if let Some(start) = before.map(|before| before + 1)
            && !windows.iter().any(|(known, _)| *known == start)
        {
            self.add(start, None)?;
        }
        self.add(0, first)
    }
}
