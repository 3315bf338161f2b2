//! Joins of two tables, row by row: a change of either side meets the row that the other side has for its key.

use crate::chain::{Act, At, Change, Changes, Cx, Data, Failure, Fault, Node, Outputs};
use crate::operators::exposure::{Exposure, exposed};
use crate::operators::table::Holder;
use crate::operators::view::{Lookup, RowVersion, View};
use crate::operators::{made, next};
use crate::plan::{Building, Maker, Settled, StepId};
use crate::stores::{Store, Table, as_row};
use std::rc::Rc;
use std::sync::Arc;

/// Returns the joined row, or `None` if a side is missing that has to be there.
pub(crate) type Pairing<K, V, T, R> =
    Arc<dyn Fn(&K, Option<&V>, Option<&T>) -> Result<Option<R>, Failure> + Send + Sync>;

/// The operator that gets the changes of one side.
struct TableSide<K, V, T, R: 'static> {
    step: StepId,
    other: Rc<dyn View<K, T>>,
    other_stores: Vec<Rc<Store>>,
    exposure: Option<Exposure<K>>,
    /// Whether the rows of this side, and those of the other, have a result without a partner.
    keeps: [bool; 2],
    sends_old: bool,
    shares_source: bool,
    pair: Pairing<K, V, T, R>,
    next: Outputs<K, Changes<R>>,
}

/// Makes the operator that gets the changes of one side.
pub(crate) fn meet_row<K: Data, V: Data, T: Data, R: Data>(
    step: StepId,
    other: Lookup<K, T>,
    keeps: [bool; 2],
    pair: Pairing<K, V, T, R>,
) -> Maker {
    Maker::new::<()>(move |building, children| {
        let Settled { sends_old, shares_source, .. } = building.plan.settled[step];
        let other_stores =
            Vec::from_iter(building.node.stores.iter().filter_map(|it| building.stores.get(it).cloned()));
        for store in &other_stores {
            store.hold_windows();
            if shares_source {
                store.track_changes();
            }
        }
        let (other, exposure, pair, next) =
            (other(building), Exposure::of(building, step), pair.clone(), next(children));
        made(TableSide { step, other, other_stores, exposure, keeps, sends_old, shares_source, pair, next })
    })
}

/// Returns which row of the other side a join reads. An old value that is computed from that row must be one that was forwarded.
fn partner_version(sends_old: bool, shares_source: bool) -> RowVersion {
    if sends_old && !shares_source { RowVersion::Forwarded } else { RowVersion::Certain }
}

impl<K: Data, V: Data, T: Data, R: Data> Node<K, Changes<V>> for TableSide<K, V, T, R> {
    fn process(&self, cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>) -> Result<(), Fault> {
        if key.is_null() || !change.latest {
            cx.drop_record();
            return Ok(());
        }
        let exposure = self.exposure.as_ref();
        let bytes = exposure.filter(|_| self.sends_old && self.shares_source).map(|it| it.key(key)).transpose()?;
        let last = bytes.as_ref().map(|bytes| self.last_result(cx, (key, bytes), change.old)).transpose()?;
        let (partner, timestamp) =
            self.other.get(cx, key, partner_version(self.sends_old, self.shares_source))?.unzip();
        if partner.is_none() && !self.forwards_alone(cx, key, change, last.as_deref())? {
            return Ok(());
        }
        let at = at.with_timestamp(at.timestamp.max(timestamp.unwrap_or(at.timestamp)));
        let forward = |new: &_, old: &_| self.next.forward(cx, key, Change { new, old, latest: true }, at);
        let new = self.pair(key, change.new, &partner)?;
        if let Some(exposure) = exposure {
            exposure.replace(cx, key, new.is_some())?;
        }
        let Some((bytes, last)) = bytes.zip(last) else {
            return forward(&new, &if self.sends_old { self.pair(key, change.old, &partner)? } else { None });
        };
        let new = Rc::new(new);
        cx.propagation.forwarded.set(self.step, &bytes, new.clone());
        forward(&new, &last)
    }
}

impl<K: Data, V: Data, T: Data, R: Data> TableSide<K, V, T, R> {
    fn pair(&self, key: &K, own: &Option<V>, other: &Option<T>) -> Result<Option<R>, Failure> {
        Ok((self.pair)(key, own.as_ref(), other.as_ref())?.and_then(as_row))
    }

    /// Returns the result that the next operators know.
    fn last_result(&self, cx: &Cx, (key, bytes): (&K, &[u8]), old: &Option<V>) -> Result<Rc<Option<R>>, Fault> {
        if let Some(forwarded) = cx.propagation.forwarded.get(self.step, bytes) {
            return Ok(forwarded);
        }
        // This is the first change of the key in the propagation, so the other side has not reported one.
        let (partner, _) = self.other.get(cx, key, RowVersion::Before)?.unzip();
        let last = Rc::new(self.pair(key, old, &partner)?);
        cx.propagation.forwarded.set(self.step, bytes, last.clone());
        Ok(last)
    }

    /// Whether a change that has no partner is forwarded.
    fn forwards_alone(&self, cx: &Cx, key: &K, change: Change<'_, V>, last: Option<&Option<R>>) -> Result<bool, Fault> {
        let [keeps_own, keeps_other] = self.keeps;
        // In a left join, only the left side removes a result.
        if change.new.is_some() || keeps_other && !keeps_own {
            return Ok(keeps_own);
        }
        // Neither side has a row. A later deletion on the other side finds no partner either, so this one removes the result.
        let was_exposed = self.exposure.as_ref().map_or(Ok(None), |it| it.replace(cx, key, false))?;
        let has_result =
            was_exposed == Some(true) || matches!(last, Some(Some(_))) || keeps_own && change.old.is_some();
        if has_result || keeps_own || self.sends_old {
            return Ok(has_result);
        }
        // An inner join without old values may have a result whenever the other side has not reported its deletion yet.
        let is_first = self.shares_source && was_exposed.is_none();
        Ok(self.is_other_waiting(key)? || is_first && self.other.get(cx, key, RowVersion::Before)?.is_some())
    }

    /// Whether a change of a key waits in a cache of the other side.
    fn is_other_waiting(&self, key: &K) -> Result<bool, Fault> {
        for store in &self.other_stores {
            if store.is_waiting(&Table::<K, ()>::new(store.clone()).key(key)?) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Makes the operator that gets the results of both sides, and keeps them if the joined table has a store.
pub(crate) fn merge_rows<K: Data, R: Data>(step: StepId) -> Maker {
    Maker::new::<()>(move |building, children| {
        let holder = Holder::<K, R>::new(building, next(children), step);
        made::<K, Changes<R>>(Act(move |cx: &Cx, key: &K, change: Change<'_, R>, at: At<'_>| match &holder {
            Holder::Stored(updates) => {
                let bytes = updates.table.key(key)?;
                // The store has the result that was forwarded, also if a window of one side has changed or expired since.
                updates.put(cx, (key, &bytes), (change.new, &updates.old(&bytes)?), at)
            }
            Holder::Passing(next) => next.forward(cx, key, change, at),
        }))
    })
}

struct Joined<K, V, T, R> {
    left: Rc<dyn View<K, V>>,
    right: Rc<dyn View<K, T>>,
    pair: Pairing<K, V, T, R>,
    partner_version: RowVersion,
}

impl<K: Data, V: Data, T: Data, R: Data> View<K, R> for Joined<K, V, T, R> {
    fn get(&self, cx: &Cx, key: &K, version: RowVersion) -> Result<Option<(R, i64)>, Fault> {
        let version = match version {
            // The result of a join has no history.
            RowVersion::At(_) => RowVersion::Newest,
            // A join that pairs only forwarded rows may never forward a result of a waiting one.
            RowVersion::Certain => self.partner_version,
            RowVersion::Forwarded | RowVersion::Before | RowVersion::Newest => version,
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
        None => {
            let partner_version = partner_version(building.sends_old(step), building.plan.settled[step].shares_source);
            let (left, right, pair) = (left(building), right(building), pair.clone());
            exposed(building, step, Joined { left, right, pair, partner_version })
        }
    })
}
