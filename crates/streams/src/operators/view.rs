//! How joins read the rows of a table: from its store, or computed from the table it was derived from.

use super::exposure::exposed;
use crate::chain::{Cx, Data, Failure, Fault};
use crate::plan::{Building, StepId};
use crate::stores::{Table, as_row};
use std::rc::Rc;
use std::sync::Arc;

/// Which row of a key is read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RowVersion {
    Newest,
    /// The row that the next operators know. A newer one may wait in a cache, and is forwarded later.
    Forwarded,
    /// The newest row during a flush, which is then certain to forward it, and otherwise the forwarded one. A row that is inserted
    /// and deleted between two flushes is never forwarded, so nothing would correct a result that was made of it.
    Certain,
    /// The forwarded row as it was before the running propagation.
    Before,
    /// The row at a time if the table has a history, and otherwise the newest.
    At(i64),
}

/// The rows of a table.
pub(crate) trait View<K, V> {
    /// Returns a row of a key and its timestamp.
    fn get(&self, cx: &Cx, key: &K, version: RowVersion) -> Result<Option<(V, i64)>, Fault>;
}

/// Finds the rows of a table in a task.
pub(crate) type Lookup<K, V> = Arc<dyn Fn(&Building<'_>) -> Rc<dyn View<K, V>> + Send + Sync>;

impl<K: Data, V: Data> View<K, V> for Table<K, V> {
    fn get(&self, cx: &Cx, key: &K, version: RowVersion) -> Result<Option<(V, i64)>, Fault> {
        let key = self.key(key)?;
        Ok(match version {
            RowVersion::Newest => Table::get(self, &key)?,
            RowVersion::Certain if cx.is_flushing.get() => {
                self.store.mark_read(&key);
                Table::get(self, &key)?
            }
            RowVersion::Certain | RowVersion::Forwarded => self.decoded(self.store.forwarded(&key))?,
            RowVersion::Before => self.decoded(self.store.before(cx, &key))?,
            RowVersion::At(timestamp) => self.get_at(&key, timestamp)?,
        })
    }
}

/// Reads the rows from the store of a step.
pub(crate) fn stored<K: Data, V: Data>(step: StepId) -> Lookup<K, V> {
    Arc::new(move |building| {
        let store = building.store_of(step).expect("the plan stores each table that is read");
        Rc::new(Table::<K, V>::new(store))
    })
}

struct Computed<K, V, F> {
    parent: Rc<dyn View<K, V>>,
    compute: Arc<F>,
}

struct Filtered<K, V, F>(Computed<K, V, F>);

impl<K: Data, V: Data, F: Fn(&K, &V) -> Result<bool, Failure>> View<K, V> for Filtered<K, V, F> {
    fn get(&self, cx: &Cx, key: &K, version: RowVersion) -> Result<Option<(V, i64)>, Fault> {
        let Some((value, timestamp)) = self.0.parent.get(cx, key, version)? else { return Ok(None) };
        Ok((self.0.compute)(key, &value)?.then_some((value, timestamp)))
    }
}

/// Reads rows that fulfil a condition.
pub(crate) fn filtered<K: Data, V: Data, F>(step: StepId, parent: Lookup<K, V>, compute: Arc<F>) -> Lookup<K, V>
where
    F: Fn(&K, &V) -> Result<bool, Failure> + Send + Sync + 'static,
{
    Arc::new(move |building| match building.store_of(step) {
        Some(store) => Rc::new(Table::<K, V>::new(store)),
        None => exposed(building, step, Filtered(Computed { parent: parent(building), compute: compute.clone() })),
    })
}

impl<K: Data, V: Data, R: Data, F: Fn(&K, &V) -> Result<R, Failure>> View<K, R> for Computed<K, V, F> {
    fn get(&self, cx: &Cx, key: &K, version: RowVersion) -> Result<Option<(R, i64)>, Fault> {
        let Some((value, timestamp)) = self.parent.get(cx, key, version)? else { return Ok(None) };
        Ok(as_row((self.compute)(key, &value)?).map(|value| (value, timestamp)))
    }
}

/// Reads rows with a computed value.
pub(crate) fn mapped<K: Data, V: Data, R: Data, F>(step: StepId, parent: Lookup<K, V>, compute: Arc<F>) -> Lookup<K, R>
where
    F: Fn(&K, &V) -> Result<R, Failure> + Send + Sync + 'static,
{
    Arc::new(move |building| match building.store_of(step) {
        Some(store) => Rc::new(Table::<K, R>::new(store)),
        None => Rc::new(Computed { parent: parent(building), compute: compute.clone() }),
    })
}
