//! Tables from topics and streams, and tables computed row by row.

use super::exposure::Exposure;
use super::format::copy;
use super::updates::Updates;
use super::{made, next};
use crate::chain::{Act, At, Change, Changes, Cx, Data, Failure, Fault, Node, Outputs, Values};
use crate::plan::{Building, Maker, StepId};
use crate::stores::as_row;
use std::sync::Arc;

/// A table of records, each of which replaces the row of its key.
pub(super) enum Holder<K, V: 'static> {
    Stored(Updates<K, V>),
    /// Nothing needs the rows, only their changes.
    Passing(Outputs<K, Changes<V>>),
}

impl<K: Data, V: Data> Holder<K, V> {
    pub(super) fn new(building: &Building<'_>, next: Outputs<K, Changes<V>>, step: StepId) -> Holder<K, V> {
        match building.store_of(step) {
            Some(_) => Holder::Stored(Updates::new(building, next, step)),
            None => Holder::Passing(next),
        }
    }
}

/// A table whose rows are computed from those of another one.
pub(super) struct Computed<K, V: 'static> {
    holder: Holder<K, V>,
    sends_old: bool,
}

impl<K: Data, V: Data> Computed<K, V> {
    pub(super) fn new(building: &Building<'_>, next: Outputs<K, Changes<V>>, step: StepId) -> Computed<K, V> {
        Computed { holder: Holder::new(building, next, step), sends_old: building.sends_old(step) }
    }

    /// Takes in a change of the other table. The old row is computed anew only if a later operator needs it and nothing holds it.
    pub(super) fn take<P>(
        &self,
        cx: &Cx,
        (key, change): (&K, Change<'_, P>),
        at: At<'_>,
        compute: impl Fn(&Option<P>) -> Result<Option<V>, Fault>,
    ) -> Result<(), Fault> {
        let new = compute(change.new)?;
        match &self.holder {
            Holder::Stored(updates) => {
                let bytes = updates.table.key(key)?;
                let old = updates.old(&bytes)?;
                updates.put(cx, (key, &bytes), (&new, &old), at)
            }
            Holder::Passing(next) => {
                let old = if self.sends_old { compute(change.old)? } else { None };
                next.forward(cx, key, Change { new: &new, old: &old, latest: change.latest }, at)
            }
        }
    }
}

impl<K: Data, V: Data> Node<K, Values<Option<V>>> for Holder<K, V> {
    fn process(&self, cx: &Cx, key: &K, new: &Option<V>, at: At<'_>) -> Result<(), Fault> {
        if key.is_null() {
            cx.drop_record();
            return Ok(());
        }
        match self {
            Holder::Stored(updates) => {
                let bytes = updates.table.key(key)?;
                let old = updates.old(&bytes)?;
                updates.put(cx, (key, &bytes), (new, &old), at)
            }
            Holder::Passing(next) => next.forward(cx, key, Change { new, old: &None, latest: true }, at),
        }
    }
}

/// Makes the table of a topic.
pub(crate) fn table_source<K: Data, V: Data>(step: StepId) -> Maker {
    Maker::new::<()>(move |building, children| {
        made::<K, Values<Option<V>>>(Holder::<K, V>::new(building, next(children), step))
    })
}

/// Makes the table of a stream.
pub(crate) fn to_table<K: Data, V: Data>(step: StepId) -> Maker {
    Maker::new::<()>(move |building, children| {
        let holder = Holder::<K, V>::new(building, next(children), step);
        made::<K, Values<V>>(Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
            let row = copy(value)?;
            holder.process(cx, key, &row, at)
        }))
    })
}

/// Makes a table of the rows that fulfil a condition.
pub(crate) fn filter_rows<K: Data, V: Data, F>(step: StepId, holds: Arc<F>) -> Maker
where
    F: Fn(&K, &V) -> Result<bool, Failure> + Send + Sync + 'static,
{
    Maker::new::<()>(move |building, children| {
        let holds = holds.clone();
        let holder = Holder::<K, V>::new(building, next(children), step);
        let sends_old = building.sends_old(step);
        // Rows of a history are never left out, as any of them may end an older one.
        let leaves_out = sends_old && !building.has_history(step);
        let exposure = Exposure::of(building, step);
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            let passes = |value: &Option<V>| value.as_ref().map_or(Ok(false), |value| holds(key, value));
            let new = if passes(change.new)? { change.new } else { &None };
            match &holder {
                Holder::Stored(updates) => {
                    let bytes = updates.table.key(key)?;
                    let old = if sends_old { updates.table.get(&bytes)?.map(|(old, _)| old) } else { None };
                    if leaves_out && old.is_none() && new.is_none() {
                        return Ok(());
                    }
                    updates.put(cx, (key, &bytes), (new, &old), at)
                }
                Holder::Passing(next) => {
                    let old = if sends_old && passes(change.old)? { change.old } else { &None };
                    let was_exposed = exposure.as_ref().map_or(Ok(None), |it| it.replace(cx, key, new.is_some()))?;
                    if leaves_out && old.is_none() && new.is_none() && was_exposed != Some(true) {
                        return Ok(());
                    }
                    next.forward(cx, key, Change { new, old, latest: change.latest }, at)
                }
            }
        }))
    })
}

/// Makes a table with computed values; a null value is no row.
pub(crate) fn map_rows<K: Data, V: Data, R: Data, F>(step: StepId, compute: Arc<F>) -> Maker
where
    F: Fn(&K, &V) -> Result<R, Failure> + Send + Sync + 'static,
{
    Maker::new::<()>(move |building, children| {
        let compute = compute.clone();
        let table = Computed::<K, R>::new(building, next(children), step);
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            table.take(cx, (key, change), at, |value| {
                let Some(value) = value else { return Ok(None) };
                Ok(as_row(compute(key, value)?))
            })
        }))
    })
}

/// Makes a stream of a table's changes; a deleted row is `None`.
pub(crate) fn to_stream<K: 'static, V: 'static>() -> Maker {
    Maker::new::<()>(|_, children| {
        let next: Outputs<K, Values<Option<V>>> = next(children);
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            next.forward(cx, key, change.new, at)
        }))
    })
}

/// Makes a stream of a table's new values, without deletions.
pub(crate) fn updates_only<K: 'static, V: 'static>() -> Maker {
    Maker::new::<()>(|_, children| {
        let next: Outputs<K, Values<V>> = next(children);
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| match change.new {
            Some(value) => next.forward(cx, key, value, at),
            None => Ok(()),
        }))
    })
}
