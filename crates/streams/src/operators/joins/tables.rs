//! Joins of two tables, row by row: a change of either side meets the row that the other side has for its key.

use crate::chain::{Act, At, Change, Changes, Cx, Data, Failure, Fault, Node, Outputs};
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
    /// A store whose change can reach both sides. The propagation has the join's results under the keys of this store.
    shared: Option<Table<K, ()>>,
    /// Whether the rows of this side, and those of the other, have a result without a partner.
    keeps: [bool; 2],
    sends_old: bool,
    forwards_every_deletion: bool,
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
        let Settled { sends_old, forwards_every_deletion, ref shared_store, .. } = building.plan.settled[step];
        let store = |name: &String| building.stores.get(name).cloned();
        let other_stores = Vec::from_iter(building.node.stores.iter().filter_map(store));
        let shared = shared_store.as_ref().and_then(store).map(Table::new);
        if shared.is_some() {
            other_stores.iter().for_each(|store| store.track_changes());
        }
        let (other, pair, next) = (other(building), pair.clone(), next(children));
        made(TableSide { step, other, other_stores, shared, keeps, sends_old, forwards_every_deletion, pair, next })
    })
}

impl<K: Data, V: Data, T: Data, R: Data> Node<K, Changes<V>> for TableSide<K, V, T, R> {
    fn process(&self, cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>) -> Result<(), Fault> {
        if key.is_null() || !change.latest {
            cx.drop_record();
            return Ok(());
        }
        let shared_key = self.shared.as_ref().map(|shared| shared.key(key)).transpose()?;
        let last = shared_key.as_ref().map_or(Ok(None), |bytes| self.last_result(cx, (key, bytes), change.old))?;
        // An old value must be one that was forwarded.
        let version = if self.sends_old { RowVersion::Forwarded } else { RowVersion::Certain };
        let (partner, timestamp) = self.other.get(cx, key, version)?.unzip();
        if partner.is_none() && !self.forwards_alone(cx, key, change, last.as_deref())? {
            return Ok(());
        }
        let at = at.with_timestamp(at.timestamp.max(timestamp.unwrap_or(at.timestamp)));
        let forward = |new: &_, old: &_| self.next.forward(cx, key, Change { new, old, latest: true }, at);
        let new = self.pair(key, change.new, &partner)?;
        let Some(bytes) = shared_key else {
            return forward(&new, &if self.sends_old { self.pair(key, change.old, &partner)? } else { None });
        };
        let new = Rc::new(new);
        cx.propagation.forwarded.set(self.step, &bytes, new.clone());
        forward(&new, last.as_deref().filter(|_| self.sends_old).unwrap_or(&None))
    }
}

impl<K: Data, V: Data, T: Data, R: Data> TableSide<K, V, T, R> {
    fn pair(&self, key: &K, own: &Option<V>, other: &Option<T>) -> Result<Option<R>, Failure> {
        Ok((self.pair)(key, own.as_ref(), other.as_ref())?.and_then(as_row))
    }

    /// Returns the result that the next operators know. Without old values, it is unknown until the join forwards one.
    fn last_result(&self, cx: &Cx, (key, bytes): (&K, &[u8]), old: &Option<V>) -> Result<Option<Rc<Option<R>>>, Fault> {
        let forwarded = cx.propagation.forwarded.get(self.step, bytes);
        if forwarded.is_some() || !self.sends_old {
            return Ok(forwarded);
        }
        // This is the first change of the key in the propagation, so the other side has not reported one.
        let (partner, _) = self.other.get(cx, key, RowVersion::Before)?.unzip();
        let last = Rc::new(self.pair(key, old, &partner)?);
        cx.propagation.forwarded.set(self.step, bytes, last.clone());
        Ok(Some(last))
    }

    /// Whether a change that has no partner is forwarded.
    fn forwards_alone(&self, cx: &Cx, key: &K, change: Change<'_, V>, last: Option<&Option<R>>) -> Result<bool, Fault> {
        if change.new.is_some() || self.keeps == [false, true] {
            return Ok(self.keeps[0]);
        }
        // Neither side has a row. A later deletion on the other side finds no partner either, so this one removes the result.
        Ok(match last {
            _ if self.forwards_every_deletion => true,
            Some(Some(_)) => true,
            _ if self.keeps[0] => change.old.is_some(),
            None if self.shared.is_some() && self.other.get(cx, key, RowVersion::Before)?.is_some() => true,
            _ => self.is_other_waiting(key)?,
        })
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
    sends_old: bool,
}

impl<K: Data, V: Data, T: Data, R: Data> View<K, R> for Joined<K, V, T, R> {
    fn get(&self, cx: &Cx, key: &K, version: RowVersion) -> Result<Option<(R, i64)>, Fault> {
        let version = match version {
            // The result of a join has no history.
            RowVersion::At(_) => RowVersion::Newest,
            // This join pairs only forwarded rows, so it may never forward a result of a waiting one.
            RowVersion::Certain if self.sends_old => RowVersion::Forwarded,
            RowVersion::Certain | RowVersion::Forwarded | RowVersion::Before | RowVersion::Newest => version,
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
