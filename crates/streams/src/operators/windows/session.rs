//! Aggregates of sessions. A record that closes the gap between sessions merges them.

use super::made;
use super::panes::{Closing, Panes};
use crate::chain::{Act, At, Cx, Data, Failure, Session, SessionWindows, Values};
use crate::plan::{Maker, StepId};
use crate::stores::{as_row, key_bytes, session_key, session_rows, session_times};
use std::sync::Arc;

/// Makes an aggregate with a row for each key and session. `merge` joins the row so far with that of an earlier session.
pub(crate) fn aggregate_sessions<K: Data, V: Data, A: Data, I, F, M>(
    step: StepId,
    windows: SessionWindows,
    (init, update, merge): (I, F, M),
) -> Maker
where
    I: Fn() -> Option<A> + Send + Sync + 'static,
    F: Fn(&K, &V, &mut Option<A>) -> Result<(), Failure> + Send + Sync + 'static,
    M: Fn(&K, Option<A>, A) -> Result<Option<A>, Failure> + Send + Sync + 'static,
{
    let functions = Arc::new((init, update, merge));
    Maker::new::<()>(move |building, children| {
        let functions = functions.clone();
        let grace_ms = windows.grace_ms.saturating_add(windows.gap_ms);
        let closing = Closing { grace_ms, includes_end: true, range: Box::new(closing) };
        building.need_order();
        let panes = Panes::<Session<K>, A>::new(building, children, step, closing);
        made::<K, Values<V>>(Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
            if key.is_null() {
                cx.drop_record();
                return Ok(());
            }
            let (init, update, merge) = &*functions;
            let closed = panes.advance(cx, at.timestamp);
            let key_bytes = key_bytes(&panes.table.store, key)?;
            let (mut start, mut end) = (at.timestamp, at.timestamp);
            let mut row = init();
            // With stamps, a closed session stays closed, also while the store still has it.
            let from = cx.stamp().map_or(i64::MIN, |_| closed).max(start - windows.gap_ms);
            let mut merged = session_rows(&panes.table.store, &key_bytes, from, end + windows.gap_ms);
            merged.retain(|(session, _)| !panes.table.store.is_only_held(session));
            for (session, old) in &merged {
                let (first, last) = session_times(session);
                (start, end) = (start.min(first), end.max(last));
                row = merge(key, row, panes.table.value(old)?)?.and_then(as_row);
            }
            if end < closed {
                cx.drop_record();
            } else {
                if start != end {
                    merged.iter().try_for_each(|(session, _)| panes.put(cx, session, &None, at))?;
                }
                update(key, value, &mut row)?;
                panes.put(cx, &session_key(&key_bytes, start, end), &row.and_then(as_row), at)?;
            }
            panes.close(cx, closed, at)
        }))
    })
}

/// Returns the ends of the sessions that have closed since the last time.
fn closing(last: i64, closed: i64) -> Option<(i64, i64)> {
    (closed > last.max(0)).then_some((last.max(0), closed - 1))
}
