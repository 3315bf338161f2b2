//! Closures with stores.

mod forward;
mod processor;
mod rows;
mod stores;

pub use forward::{Context, Forward, ForwardValues};
pub(crate) use processor::process_with;
pub use processor::{Processor, Schedule};
pub(crate) use rows::{maintain, transform_rows, transformed};
pub use stores::{Finder, Finding, KeyValueStore, Opening, ReadOnlyStore, Use};

use super::{made, next};
use crate::chain::{Act, At, Cx, Fault, RawRecord, Record, Values};
use crate::plan::Maker;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

/// What a closure has at hand while it runs.
pub(super) struct Hand<'a> {
    cx: &'a Cx,
    at: At<'a>,
    /// First failure of a store, which fails the record when the closure returns.
    fault: RefCell<Option<Fault>>,
    source: Rc<RawRecord>,
}

impl<'a> Hand<'a> {
    #[inline]
    fn new(cx: &'a Cx, at: At<'a>) -> Hand<'a> {
        Hand { cx, at, fault: RefCell::default(), source: cx.source() }
    }

    fn record<'r, K, V>(&'r self, key: &'r K, value: &'r V) -> Record<'r, K, V> {
        self.source.with(key, value, self.at)
    }

    fn noted<T>(&self, result: Result<T, Fault>) -> Option<T> {
        result.map_err(|fault| self.fault.borrow_mut().get_or_insert(fault).is_decided()).ok()
    }

    fn finish(self) -> Result<(), Fault> {
        self.fault.into_inner().map_or(Ok(()), Err)
    }
}

/// Makes a closure with stores.
pub(crate) fn process<K, V, K2, V2, S, F>(stores: &S, run: F) -> Maker
where
    K: 'static,
    V: 'static,
    K2: 'static,
    V2: 'static,
    S: Opening,
    F: for<'a> Fn(Record<'a, K, V>, S::Open<'a>, &mut Forward<K2, V2>) + Send + Sync + 'static,
{
    let (run, finding) = (Arc::new(run), stores.finding());
    Maker::new::<()>(move |building, children| {
        let (run, next) = (run.clone(), next::<K2, Values<V2>>(children));
        let found = finding(&Finder::new(building));
        made::<K, Values<V>>(Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
            let (hand, mut out) = (Hand::new(cx, at), Forward::new(cx, at));
            run(hand.record(key, value), S::open(&found, Use(&hand)), &mut out);
            hand.finish()?;
            out.deliver(cx, |key, value, at| next.forward(cx, key, value, at))
        }))
    })
}

/// Makes a closure with stores whose results have the key of its record.
pub(crate) fn process_values<K, V, R, S, F>(stores: &S, run: F) -> Maker
where
    K: 'static,
    V: 'static,
    R: 'static,
    S: Opening,
    F: for<'a> Fn(Record<'a, K, V>, S::Open<'a>, &mut ForwardValues<R>) + Send + Sync + 'static,
{
    let (run, finding) = (Arc::new(run), stores.finding());
    Maker::new::<()>(move |building, children| {
        let (run, next) = (run.clone(), next::<K, Values<R>>(children));
        let found = finding(&Finder::new(building));
        made::<K, Values<V>>(Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
            let (hand, mut out) = (Hand::new(cx, at), ForwardValues(Forward::new(cx, at)));
            run(hand.record(key, value), S::open(&found, Use(&hand)), &mut out);
            hand.finish()?;
            out.0.deliver(cx, |(), value, at| next.forward(cx, key, value, at))
        }))
    })
}
