//! What a task remembers while the changes of one input record, or of one cache, pass through its operators.
//!
//! A store forwards a change after writing it. If both sides of a join of tables depend on that store, the first side reads a partner
//! that the second has not reported yet. Such a join cannot compute its previous result from the current rows, so it uses these.

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Only the joins whose sides share a store, and the tables that those joins read, have entries.
#[derive(Default)]
pub(crate) struct Propagation {
    /// The rows of stores before their first change.
    pub(crate) before: RowsByStep,
    /// The rows that joins and suppressions have forwarded last.
    pub(crate) forwarded: RowsByStep,
}

impl Propagation {
    /// Every operator has seen every change by now, so the stores say all that was remembered.
    pub(crate) fn end(&self) {
        self.before.clear();
        self.forwarded.clear();
    }
}

type RowsByKey = BTreeMap<Vec<u8>, Rc<dyn Any>>;

/// The rows of each step have their own type. A row of `None` is known not to exist.
#[derive(Default)]
pub(crate) struct RowsByStep(RefCell<BTreeMap<usize, RowsByKey>>);

impl RowsByStep {
    pub(crate) fn get<T: 'static>(&self, step: usize, key: &[u8]) -> Option<Rc<Option<T>>> {
        let row = self.0.borrow().get(&step)?.get(key)?.clone();
        Some(row.downcast().expect("the rows of a step have one type"))
    }

    pub(crate) fn set<T: 'static>(&self, step: usize, key: &[u8], row: Rc<Option<T>>) {
        self.0.borrow_mut().entry(step).or_default().insert(key.to_vec(), row);
    }

    fn clear(&self) {
        if !self.0.borrow().is_empty() {
            self.0.take();
        }
    }
}
