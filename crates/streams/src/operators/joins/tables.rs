//! Joins of two tables, row by row: a change of either side meets the row that the other side has for its key.

use crate::chain::{Act, At, Change, Changes, Cx, Data, Failure, Fault, Outputs};
use crate::operators::table::Holder;
use crate::operators::view::{Lookup, RowVersion, View};
use crate::operators::{made, next};
use crate::plan::{Building, Maker, StepId};
use crate::stores::{Store, Table, as_row};
use std::rc::Rc;
use std::sync::Arc;

/// Returns the joined row, or `None` if a side is missing that has to be there.
pub(crate) type Pairing<K, V, T, R> =
    Arc<dyn Fn(&K, Option<&V>, Option<&T>) -> Result<Option<R>, Failure> + Send + Sync>;

/// Makes the operator that gets the changes of one side. `keeps` says of this side and of the other whether its rows have a result
/// without a partner.
pub(crate) fn meet_row<K: Data, V: Data, T: Data, R: Data>(
    step: StepId,
    other: Lookup<K, T>,
    keeps: [bool; 2],
    pair: Pairing<K, V, T, R>,
) -> Maker {
    Maker::new::<()>(move |building, children| {
        let (pair, other, sends_old) = (pair.clone(), other(building), building.sends_old(step));
        let next: Outputs<K, Changes<R>> = next(children);
        let stores = Vec::from_iter(building.node.stores.iter().filter_map(|name| building.stores.get(name).cloned()));
        made::<K, Changes<V>>(Act(move |cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>| {
            if key.is_null() || !change.latest {
                cx.drop_record();
                return Ok(());
            }
            // An old value must be one that was forwarded.
            let version = if sends_old { RowVersion::Forwarded } else { RowVersion::Certain };
            let (row, timestamp) = match other.get(cx, key, version)? {
                Some((row, timestamp)) => (Some(row), timestamp.max(at.timestamp)),
                // If both sides of an inner join lose the key, the later deletion finds no partner, so this one removes the result.
                None if keeps == [false; 2] && change.new.is_none() && is_waiting(&stores, key)? => {
                    (None, at.timestamp)
                }
                None if !keeps[0] || change.new.is_none() && change.old.is_none() => return Ok(()),
                None => (None, at.timestamp),
            };
            let pair = |side: &Option<V>| Ok::<_, Failure>(pair(key, side.as_ref(), row.as_ref())?.and_then(as_row));
            let new = pair(change.new)?;
            let old = if sends_old { pair(change.old)? } else { None };
            let change = Change { new: &new, old: &old, latest: change.latest };
            next.forward(cx, key, change, at.with_timestamp(timestamp))
        }))
    })
}

/// Whether a change of a key waits in the cache of any of some stores.
fn is_waiting<K: Data>(stores: &[Rc<Store>], key: &K) -> Result<bool, Fault> {
    for store in stores {
        if store.is_waiting(&Table::<K, ()>::new(store.clone()).key(key)?) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Makes the operator that gets the results of both sides, and keeps them if the joined table has a store.
pub(crate) fn merge_rows<K: Data, R: Data>(step: StepId) -> Maker {
    Maker::new::<()>(move |building, children| {
        let holder = Holder::<K, R>::new(building, next(children), step);
        made::<K, Changes<R>>(Act(move |cx: &Cx, key: &K, change: Change<'_, R>, at: At<'_>| match &holder {
            Holder::Stored(updates) => {
                let bytes = updates.table.key(key)?;
                updates.put(cx, (key, &bytes), (change.new, change.old), at)
            }
            Holder::Passing(next) => next.forward(cx, key, change, at),
        }))
    })
}

struct Joined<K, V, T, R> {
    left: Rc<dyn View<K, V>>,
    right: Rc<dyn View<K, T>>,
    pair: Pairing<K, V, T, R>,
    sends_old: bool,
}

impl<K: Data, V: Data, T: Data, R: Data> View<K, R> for Joined<K, V, T, R> {
    fn get(&self, cx: &Cx, key: &K, version: RowVersion) -> Result<Option<(R, i64)>, Fault> {
        let version = match version {
            // The result of a join has no history.
            RowVersion::At(_) => RowVersion::Newest,
            // This join pairs only forwarded rows, so it may never forward a result of a waiting one.
            RowVersion::Certain if self.sends_old => RowVersion::Forwarded,
            RowVersion::Certain | RowVersion::Forwarded | RowVersion::Newest => version,
        };
        let (left, right) = (self.left.get(cx, key, version)?, self.right.get(cx, key, version)?);
        let timestamp = left.as_ref().map(|row| row.1).max(right.as_ref().map(|row| row.1));
        let row = (self.pair)(key, left.as_ref().map(|row| &row.0), right.as_ref().map(|row| &row.0))?;
        Ok(row.and_then(as_row).zip(timestamp))
    }
}

/// Reads the rows of a joined table.
pub(crate) fn joined<K: Data, V: Data, T: Data, R: Data>(
    step: StepId,
    left: Lookup<K, V>,
    right: Lookup<K, T>,
    pair: Pairing<K, V, T, R>,
) -> Lookup<K, R> {
    Arc::new(move |building: &Building<'_>| match building.store_of(step) {
        Some(store) => Rc::new(Table::<K, R>::new(store)),
        None => Rc::new(Joined {
            left: left(building),
            right: right(building),
            pair: pair.clone(),
            sends_old: building.sends_old(step),
        }),
    })
}
