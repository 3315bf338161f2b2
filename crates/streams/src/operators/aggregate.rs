//! Aggregates of grouped streams: one row for each key.

use super::format::copy;
use super::updates::Updates;
use super::{made, next};
use crate::chain::{Act, At, Change, Changes, Cx, Data, Failure, Outputs, Values};
use crate::plan::{Maker, StepId};
use crate::stores::as_row;
use std::sync::Arc;

/// Makes an aggregate. The closure changes the row of a record's key, which is `None` before the first record and deleted by `None`.
pub(crate) fn aggregate<K: Data, V: Data, A: Data, F>(step: StepId, update: F) -> Maker
where
    F: Fn(&K, &V, &mut Option<A>) -> Result<(), Failure> + Send + Sync + 'static,
{
    let update = Arc::new(update);
    Maker::new::<()>(move |building, children| {
        let update = update.clone();
        let updates = Updates::<K, A>::new(building, next(children), step);
        made::<K, Values<V>>(Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
            if key.is_null() || value.is_null() {
                cx.drop_record();
                return Ok(());
            }
            let bytes = updates.table.key(key)?;
            let old = updates.old(&bytes)?;
            let (mut row, timestamp) = match updates.table.get(&bytes)? {
                Some((row, timestamp)) => (Some(row), timestamp.max(at.timestamp)),
                None => (None, at.timestamp),
            };
            update(key, value, &mut row)?;
            let row = row.and_then(as_row);
            updates.put(cx, (key, &bytes), (&row, &old), at.with_timestamp(timestamp))
        }))
    })
}

/// Makes the operator behind several aggregates that share a store.
pub(crate) fn merge_aggregates<K: 'static, A: 'static>() -> Maker {
    Maker::new::<()>(|_, children| {
        let next: Outputs<K, Changes<A>> = next(children);
        made::<K, Changes<A>>(Act(move |cx: &Cx, key: &K, change: Change<'_, A>, at: At<'_>| {
            next.forward(cx, key, change, at)
        }))
    })
}

/// Makes an aggregate that begins with the first value of a key.
pub(crate) fn reduce<K: Data, V: Data, F>(step: StepId, update: F) -> Maker
where
    F: Fn(&K, &V, &mut V) -> Result<(), Failure> + Send + Sync + 'static,
{
    aggregate::<K, V, V, _>(step, from_first(update))
}

/// Makes the first value of a key its row, and lets the closure change the row with each further one.
pub(crate) fn from_first<K, V: Data>(
    update: impl Fn(&K, &V, &mut V) -> Result<(), Failure> + Send + Sync + 'static,
) -> impl Fn(&K, &V, &mut Option<V>) -> Result<(), Failure> + Send + Sync + 'static {
    move |key, value, row| match row {
        Some(row) => update(key, value, row),
        None => {
            *row = copy(value)?;
            Ok(())
        }
    }
}
