//! Notes which rows of a table without a store have reached a join during the running propagation.
//!
//! A join computes such a row from stores of which only some have changed so far. The table may never forward that row, and must
//! forward a deletion all the same.

use super::view::{RowVersion, View};
use crate::chain::{Cx, Data, Fault};
use crate::plan::{Building, StepId};
use crate::stores::Table;
use std::rc::Rc;

pub(super) struct Exposure<K> {
    step: StepId,
    keys: Table<K, ()>,
}

impl<K: Data> Exposure<K> {
    /// Returns None if the propagation has no entries for the step.
    pub(super) fn of(building: &Building<'_>, step: StepId) -> Option<Exposure<K>> {
        let store = building.stores.get(building.plan.settled[step].key_store.as_ref()?)?;
        Some(Exposure { step, keys: Table::new(store.clone()) })
    }

    /// Returns the bytes under which the propagation has the entries of a key.
    pub(super) fn key(&self, key: &K) -> Result<Vec<u8>, Fault> {
        Ok(self.keys.key(key)?)
    }

    /// Notes whether later operators know a row of a key. Returns the previous note.
    pub(super) fn replace(&self, cx: &Cx, key: &K, has_row: bool) -> Result<Option<bool>, Fault> {
        Ok(cx.propagation.exposed.borrow_mut().insert((self.step, self.key(key)?), has_row))
    }
}

struct ExposedView<K, T> {
    exposure: Exposure<K>,
    view: T,
}

impl<K: Data, V, T: View<K, V>> View<K, V> for ExposedView<K, T> {
    fn get(&self, cx: &Cx, key: &K, version: RowVersion) -> Result<Option<(V, i64)>, Fault> {
        let row = self.view.get(cx, key, version)?;
        if row.is_some() && matches!(version, RowVersion::Certain | RowVersion::Forwarded) {
            self.exposure.replace(cx, key, true)?;
        }
        Ok(row)
    }
}

/// Makes the view of a step note the rows that joins read.
pub(super) fn exposed<K: Data, V>(
    building: &Building<'_>,
    step: StepId,
    view: impl View<K, V> + 'static,
) -> Rc<dyn View<K, V>> {
    match Exposure::of(building, step) {
        Some(exposure) => Rc::new(ExposedView { exposure, view }),
        None => Rc::new(view),
    }
}
