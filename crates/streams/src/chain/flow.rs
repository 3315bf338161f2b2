//! How operators are linked: each holds the next ones and calls them with borrowed keys and values.

use super::{At, Cx, Fault};
use std::any::Any;
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;

/// What a link carries beside the key.
pub(crate) trait Flow: 'static {
    type Item<'a>: Copy;
}

/// The link of a stream: values.
pub(crate) struct Values<V>(PhantomData<fn() -> V>);

impl<V: 'static> Flow for Values<V> {
    type Item<'a> = &'a V;
}

/// The link of a table: changes of rows.
pub(crate) struct Changes<V>(PhantomData<fn() -> V>);

impl<V: 'static> Flow for Changes<V> {
    type Item<'a> = Change<'a, V>;
}

/// A row's new value and, if the next operators need it, its old one. A deleted row has no value.
#[derive(Debug)]
pub(crate) struct Change<'a, V> {
    pub(crate) new: &'a Option<V>,
    pub(crate) old: &'a Option<V>,
    /// Whether the change is the newest of its key; only rows of versioned tables may be older.
    pub(crate) latest: bool,
}

impl<V> Clone for Change<'_, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<V> Copy for Change<'_, V> {}

/// An operator of a task.
pub(crate) trait Node<K, F: Flow> {
    fn process(&self, cx: &Cx, key: &K, item: F::Item<'_>, at: At<'_>) -> Result<(), Fault>;
}

/// An operator that is a closure.
pub(crate) struct Act<C>(pub(crate) C);

impl<K, V, C> Node<K, Values<V>> for Act<C>
where
    V: 'static,
    C: Fn(&Cx, &K, &V, At<'_>) -> Result<(), Fault>,
{
    fn process(&self, cx: &Cx, key: &K, value: &V, at: At<'_>) -> Result<(), Fault> {
        (self.0)(cx, key, value, at)
    }
}

impl<K, V, C> Node<K, Changes<V>> for Act<C>
where
    V: 'static,
    C: Fn(&Cx, &K, Change<'_, V>, At<'_>) -> Result<(), Fault>,
{
    fn process(&self, cx: &Cx, key: &K, change: Change<'_, V>, at: At<'_>) -> Result<(), Fault> {
        (self.0)(cx, key, change, at)
    }
}

/// An operator whose types are hidden, so that graphs can hold it.
#[derive(Clone)]
pub(crate) struct Port(Rc<dyn Any>);

impl Port {
    pub(crate) fn new<K: 'static, F: Flow>(node: impl Node<K, F> + 'static) -> Port {
        let node: Rc<dyn Node<K, F>> = Rc::new(node);
        Port(Rc::new(node))
    }
}

/// An operator behind another one.
#[derive(Clone)]
pub(crate) struct Child {
    pub(crate) name: Arc<str>,
    pub(crate) port: Port,
}

type Named<T> = (Arc<str>, T);

/// The operators behind one, in the order in which they get its results.
pub(crate) struct Outputs<K, F: Flow> {
    next: Vec<Named<Rc<dyn Node<K, F>>>>,
}

impl<K: 'static, F: Flow> Outputs<K, F> {
    /// Links the operators of these types. All others belong to another source of the same topic.
    pub(crate) fn new(children: &[Child]) -> Outputs<K, F> {
        let typed = |child: &Child| {
            let node = child.port.0.downcast_ref::<Rc<dyn Node<K, F>>>()?;
            Some((child.name.clone(), node.clone()))
        };
        Outputs { next: children.iter().filter_map(typed).collect() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.next.is_empty()
    }

    /// Hands a result to all of them. A failure is reported under the name of the operator in which it occurs.
    pub(crate) fn forward(&self, cx: &Cx, key: &K, item: F::Item<'_>, at: At<'_>) -> Result<(), Fault> {
        for (name, node) in &self.next {
            node.process(cx, key, item, at).or_else(|fault| cx.decide(name, fault))?;
        }
        Ok(())
    }

    /// Hands a result to one of them.
    pub(crate) fn forward_to(
        &self,
        index: usize,
        cx: &Cx,
        key: &K,
        item: F::Item<'_>,
        at: At<'_>,
    ) -> Result<(), Fault> {
        let Some((name, node)) = self.next.get(index) else { return Ok(()) };
        node.process(cx, key, item, at).or_else(|fault| cx.decide(name, fault))
    }
}
