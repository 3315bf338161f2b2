//! How the operators of a task are made: each knows how to build itself in front of those that follow it.

use super::{Plan, Processor, StepId};
use crate::chain::{Child, Cx, Fault, IdleClose, Port, Punctuator, RawRecord};
use crate::stores::Store;
use std::any::TypeId;
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;

/// Where records enter a task.
pub(crate) trait Entry {
    /// Whether a closure computes the time of a record.
    fn has_clock(&self) -> bool {
        false
    }
    /// Returns the time of a record if the source has a closure for it.
    fn timestamp(&self, record: &RawRecord) -> Result<Option<i64>, Fault>;
    /// Decodes a record and hands it to the operators.
    fn process(&self, cx: &Cx, record: &RawRecord) -> Result<(), Fault>;
}

/// What a maker has made.
pub(crate) enum Made {
    Operator(Port),
    Entry(Rc<dyn Entry>),
}

type Make = dyn Fn(&Building<'_>, &[Child]) -> Made + Send + Sync;

/// Makes one operator for each task.
#[derive(Clone)]
pub(crate) struct Maker {
    /// Types of the key and value that a source reads. Sources of one topic with the same types are one.
    pub(crate) types: TypeId,
    make: Arc<Make>,
}

impl fmt::Debug for Maker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Maker")
    }
}

impl Maker {
    pub(crate) fn new<T: 'static>(make: impl Fn(&Building<'_>, &[Child]) -> Made + Send + Sync + 'static) -> Maker {
        Maker { types: TypeId::of::<T>(), make: Arc::new(make) }
    }

    pub(crate) fn make(&self, building: &Building<'_>, children: &[Child]) -> Made {
        (self.make)(building, children)
    }
}

/// Closes the windows of an operator up to a watermark.
pub(crate) type WatermarkClose = Box<dyn Fn(&Cx, i64) -> Result<(), Fault>>;

/// What the operators of a task with stamps need from it.
#[derive(Default)]
pub(crate) struct TimeNeeds {
    /// Whether a result depends on the order of the rows.
    pub(crate) needs_order: Cell<bool>,
    /// With the names of their operators.
    pub(crate) closes: RefCell<Vec<(Arc<str>, WatermarkClose)>>,
}

/// What an operator can learn while its task is built.
pub(crate) struct Building<'a> {
    pub(crate) plan: &'a Plan,
    /// The operator itself.
    pub(crate) node: &'a Processor,
    pub(crate) stores: &'a HashMap<String, Rc<Store>>,
    /// Prefix of internal topics.
    pub(crate) application: &'a str,
    /// Takes the closures that run when time has passed.
    pub(crate) punctuators: &'a RefCell<Vec<Punctuator>>,
    /// Takes what closes windows by the clock.
    pub(crate) idle_closes: &'a RefCell<Vec<IdleClose>>,
    pub(crate) time: &'a TimeNeeds,
}

impl Building<'_> {
    /// Returns the store that a step writes to, if it has one.
    pub(crate) fn store_of(&self, step: StepId) -> Option<Rc<Store>> {
        let name = self.plan.settled[step].store.as_ref()?;
        self.stores.get(name).cloned()
    }

    /// Returns how much stream time passes between the end of a window and its last change.
    pub(crate) fn grace_ms(&self, step: StepId) -> i64 {
        self.plan.settled[step].grace_ms
    }

    /// Has a closure close the windows of a step when no record arrives, if the user wants that.
    pub(crate) fn when_idle(&self, step: StepId, close: impl Fn(&Cx, i64) -> Result<(), Fault> + 'static) {
        if let Some(after_ms) = self.plan.settled[step].idle_ms {
            let (operator, close) = (self.node.name.clone(), Box::new(close));
            self.idle_closes.borrow_mut().push(IdleClose { operator, after_ms, close });
        }
    }

    /// Makes rows wait for their turn, if the task has stamps.
    pub(crate) fn need_order(&self) {
        self.time.needs_order.set(true);
    }

    /// Runs a closure whenever the watermark rises, if the task has stamps.
    pub(crate) fn on_watermark(&self, close: impl Fn(&Cx, i64) -> Result<(), Fault> + 'static) {
        self.time.closes.borrow_mut().push((self.node.name.clone(), Box::new(close)));
    }

    /// Whether a table is computed from one with a history.
    pub(crate) fn has_history(&self, step: StepId) -> bool {
        self.plan.settled[step].has_history
    }

    /// Whether the operators behind a table need the old value of each change.
    pub(crate) fn sends_old(&self, step: StepId) -> bool {
        self.plan.settled[step].sends_old
    }
}
