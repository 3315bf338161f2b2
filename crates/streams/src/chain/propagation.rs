//! What a task remembers while the changes of one input record, timer or flush pass through its operators.
//!
//! If one record changes both sides of a join of tables, the first side reads a partner that the second has not reported yet. Such a
//! join cannot compute its previous result from the current rows, so it uses these entries.

use foldhash::HashMap;
use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;

/// Only the joins whose sides share a source, and the tables that those joins read, have entries.
#[derive(Default)]
pub(crate) struct Propagation {
    /// The rows of stores before their first change.
    pub(crate) before: RowsByStep,
    /// The rows that joins and suppressions have forwarded last.
    pub(crate) forwarded: RowsByStep,
    /// Whether later operators know a row, by step and key.
    pub(crate) exposed: RefCell<HashMap<(usize, Vec<u8>), bool>>,
}

impl Propagation {
    /// Forgets all entries. Both sides of each join must have reported every row that the join has read.
    #[inline]
    pub(crate) fn end(&self) {
        clear(&self.before.0);
        clear(&self.forwarded.0);
        clear(&self.exposed);
    }
}

type RowsByKey = HashMap<Vec<u8>, Rc<dyn Any>>;

/// The rows of each step have their own type. A row of `None` is known not to exist.
#[derive(Default)]
pub(crate) struct RowsByStep(RefCell<HashMap<usize, RowsByKey>>);

impl RowsByStep {
    pub(crate) fn get<T: 'static>(&self, step: usize, key: &[u8]) -> Option<Rc<Option<T>>> {
        let row = self.0.borrow().get(&step)?.get(key)?.clone();
        Some(row.downcast().expect("the rows of a step have one type"))
    }

    pub(crate) fn set<T: 'static>(&self, step: usize, key: &[u8], row: Rc<Option<T>>) {
        self.0.borrow_mut().entry(step).or_default().insert(key.to_vec(), row);
    }
}

/// This runs after each record, and most tasks never have an entry.
#[inline]
fn clear<K, V>(entries: &RefCell<HashMap<K, V>>) {
    if !entries.borrow().is_empty() {
        entries.take();
    }
}
