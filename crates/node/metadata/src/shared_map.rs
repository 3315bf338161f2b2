//! A sorted map whose copies share what did not change: a B-tree of counted pointers.

mod walk;

use std::borrow::Borrow;
use std::sync::Arc;

/// Entries or children of a node, beyond which the node is split.
const NODE_MAX: usize = 32;

/// The map. A copy costs one counted pointer. A change after a copy clones one node of each level.
#[derive(Debug)]
pub struct SharedMap<K, V> {
    root: Option<Arc<MapNode<K, V>>>,
    len: usize,
}

/// No node is empty, keys ascend, and all leaves have the same depth. Nodes are never merged, so the depth follows the
/// largest size that the map has had.
#[derive(Clone, Debug)]
enum MapNode<K, V> {
    Leaf(Vec<(K, V)>),
    /// Each child with its first key.
    Branch(Vec<(K, Arc<MapNode<K, V>>)>),
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> SharedMap<K, V> {
        SharedMap { root: None, len: 0 }
    }
}

impl<K, V> Clone for SharedMap<K, V> {
    fn clone(&self) -> SharedMap<K, V> {
        SharedMap { root: self.root.clone(), len: self.len }
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &SharedMap<K, V>) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<K, V> SharedMap<K, V> {
    /// Returns the number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the map has no entry.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the value of a key.
    #[must_use]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let mut node = self.root.as_deref()?;
        loop {
            match node {
                MapNode::Leaf(entries) => return search(entries, key).ok().map(|at| &entries[at].1),
                MapNode::Branch(children) => node = &children[child_of(children, key)].1,
            }
        }
    }

    /// Returns the last entry whose key `is_early`. That must be true for a prefix of the map, and false after it.
    pub(crate) fn last_of(&self, is_early: impl Fn(&K) -> bool) -> Option<(&K, &V)> {
        let mut node = self.root.as_deref()?;
        loop {
            match node {
                MapNode::Leaf(entries) => {
                    let (key, value) = entries[..entries.partition_point(|(key, _)| is_early(key))].last()?;
                    return Some((key, value));
                }
                MapNode::Branch(children) => {
                    node = &children[..children.partition_point(|(key, _)| is_early(key))].last()?.1;
                }
            }
        }
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    /// Returns the value of a key for a change.
    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let mut node = Arc::make_mut(self.root.as_mut()?);
        loop {
            match node {
                MapNode::Leaf(entries) => return search(entries, key).ok().map(|at| &mut entries[at].1),
                MapNode::Branch(children) => {
                    let at = child_of(children, key);
                    node = Arc::make_mut(&mut children[at].1);
                }
            }
        }
    }

    /// Returns the value of a key for a change, and inserts the default value if there is none.
    pub(crate) fn get_or_default(&mut self, key: &K) -> &mut V
    where
        V: Default,
    {
        if self.get(key).is_none() {
            self.insert(key.clone(), V::default());
        }
        self.get_mut(key).expect("the key was found or inserted")
    }

    /// Sets the value of a key, and returns the former value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let root = self.root.get_or_insert_with(|| Arc::new(MapNode::Leaf(Vec::new())));
        let former = Arc::make_mut(root).insert(key, value);
        if let Some(upper) = Arc::make_mut(root).split() {
            *root = Arc::new(MapNode::Branch(vec![keyed(Arc::clone(root)), keyed(upper)]));
        }
        self.len += usize::from(former.is_none());
        former
    }

    /// Removes a key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        // A missing key must not unshare any node.
        self.get(key)?;
        let value = Arc::make_mut(self.root.as_mut()?).remove(key)?;
        self.len -= 1;
        self.root.take_if(|root| root.first_key().is_none());
        Some(value)
    }
}

impl<K, V> MapNode<K, V> {
    fn first_key(&self) -> Option<&K> {
        match self {
            MapNode::Leaf(entries) => entries.first().map(|(key, _)| key),
            MapNode::Branch(children) => children.first().map(|(key, _)| key),
        }
    }
}

impl<K: Ord + Clone, V: Clone> MapNode<K, V> {
    /// Inserts an entry. The caller then splits this node if necessary.
    fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self {
            MapNode::Leaf(entries) => match search(entries, &key) {
                Ok(at) => Some(std::mem::replace(&mut entries[at].1, value)),
                Err(at) => {
                    // Most maps of ACLs have one entry.
                    entries.reserve_exact(1);
                    entries.insert(at, (key, value));
                    None
                }
            },
            MapNode::Branch(children) => {
                let at = child_of(children, &key);
                let (first, child) = &mut children[at];
                if key < *first {
                    first.clone_from(&key);
                }
                let child = Arc::make_mut(child);
                let former = child.insert(key, value);
                if let Some(upper) = child.split() {
                    children.insert(at + 1, keyed(upper));
                }
                former
            }
        }
    }

    /// Splits off the upper half of a node that is too large.
    fn split(&mut self) -> Option<Arc<MapNode<K, V>>> {
        match self {
            MapNode::Leaf(entries) => upper_half(entries).map(MapNode::Leaf),
            MapNode::Branch(children) => upper_half(children).map(MapNode::Branch),
        }
        .map(Arc::new)
    }

    /// Removes an entry. The caller then removes this node if it is empty.
    fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        match self {
            MapNode::Leaf(entries) => search(entries, key).ok().map(|at| entries.remove(at).1),
            MapNode::Branch(children) => {
                let at = child_of(children, key);
                let (first, child) = &mut children[at];
                let value = Arc::make_mut(child).remove(key);
                match child.first_key() {
                    Some(now) => first.clone_from(now),
                    None => drop(children.remove(at)),
                }
                value
            }
        }
    }
}

fn search<K: Borrow<Q>, T, Q: Ord + ?Sized>(items: &[(K, T)], key: &Q) -> Result<usize, usize> {
    items.binary_search_by(|(other, _)| other.borrow().cmp(key))
}

/// Returns the index of the child that has a key, or would get it.
fn child_of<K: Borrow<Q>, T, Q: Ord + ?Sized>(children: &[(K, T)], key: &Q) -> usize {
    search(children, key).unwrap_or_else(|after| after.saturating_sub(1))
}

fn keyed<K: Clone, V>(node: Arc<MapNode<K, V>>) -> (K, Arc<MapNode<K, V>>) {
    (node.first_key().expect("half of a full node is not empty").clone(), node)
}

fn upper_half<T>(items: &mut Vec<T>) -> Option<Vec<T>> {
    let upper = (items.len() > NODE_MAX).then(|| items.split_off(NODE_MAX / 2))?;
    items.shrink_to_fit();
    Some(upper)
}

#[cfg(test)]
mod tests;
