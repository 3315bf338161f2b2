//! A store that stops at a chosen step of a copy or a deletion, so that the story can kill the broker there.

use bytes::Bytes;
use ottla_host::BoxFuture;
use ottla_objects::{Head, Key, Listed, Parts, Put, Store, StoreError};
use parking_lot::Mutex;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// A request by its verb and the end of its key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Step {
    pub(super) verb: &'static str,
    pub(super) suffix: &'static str,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Wire {
    #[default]
    Slack,
    /// The next such request is held before it takes effect.
    Before(Step),
    /// It is held after it has taken effect.
    After(Step),
    /// The store of this node holds a request, until the wire is slack again.
    Tripped(usize),
}

pub(super) struct Tripwire {
    pub(super) host: ottla_host::Host,
    pub(super) node: usize,
    pub(super) inner: Arc<dyn Store>,
    pub(super) wire: Arc<Mutex<Wire>>,
}

impl Tripwire {
    async fn hold_if(&self, is_set: impl Fn(Wire) -> bool) {
        if is_set(*self.wire.lock()) {
            *self.wire.lock() = Wire::Tripped(self.node);
            while *self.wire.lock() == Wire::Tripped(self.node) {
                self.host.sleep(std::time::Duration::from_millis(5)).await;
            }
        }
    }

    fn pass<'a, T: Send + 'a>(
        &'a self,
        verb: &'static str,
        key: &'a Key,
        request: impl FnOnce() -> BoxFuture<'a, T> + Send + 'a,
    ) -> BoxFuture<'a, T> {
        let fits = move |step: Step| step.verb == verb && key.as_str().ends_with(step.suffix);
        Box::pin(async move {
            self.hold_if(|wire| matches!(wire, Wire::Before(step) if fits(step))).await;
            let outcome = request().await;
            self.hold_if(|wire| matches!(wire, Wire::After(step) if fits(step))).await;
            outcome
        })
    }
}

type Response<'a, T> = BoxFuture<'a, Result<T, StoreError>>;

impl Store for Tripwire {
    fn put<'a>(&'a self, key: &'a Key, parts: Parts<'a>, how: Put) -> Response<'a, ()> {
        self.pass("put", key, move || self.inner.put(key, parts, how))
    }

    fn get<'a>(&'a self, key: &'a Key, range: Range<u64>) -> Response<'a, Bytes> {
        self.inner.get(key, range)
    }

    fn head<'a>(&'a self, key: &'a Key) -> Response<'a, Head> {
        self.inner.head(key)
    }

    fn delete<'a>(&'a self, key: &'a Key) -> Response<'a, ()> {
        self.pass("delete", key, || self.inner.delete(key))
    }

    fn copy<'a>(&'a self, from: &'a Key, to: &'a Key) -> Response<'a, ()> {
        self.inner.copy(from, to)
    }

    fn list<'a>(&'a self, folder: Option<&'a Key>, after: Option<&'a Key>) -> Response<'a, Vec<Listed>> {
        self.inner.list(folder, after)
    }
}

impl fmt::Display for Tripwire {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}
