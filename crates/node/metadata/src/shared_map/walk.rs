//! Walks through a shared map in the order of its keys, alone or beside a copy.

use super::{MapNode, SharedMap};
use std::cmp::Ordering;
use std::sync::Arc;

/// A position in a map.
struct MapWalk<'a, K, V> {
    /// The rest of the current leaf.
    entries: &'a [(K, V)],
    /// The subtrees after that leaf. The next one is last.
    ahead: Vec<&'a MapNode<K, V>>,
}

impl<K, V> SharedMap<K, V> {
    /// Returns all entries, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        MapWalk::of(self)
    }

    /// Returns all values, sorted by key.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// Returns the entries from the first one whose key is not `is_early`. That must be true only for a prefix of the map.
    pub(crate) fn after<'a, F: Fn(&K) -> bool>(
        &'a self,
        is_early: F,
    ) -> impl Iterator<Item = (&'a K, &'a V)> + use<'a, K, V, F> {
        let mut walk = MapWalk { entries: &[], ahead: Vec::new() };
        let mut node = self.root.as_deref();
        while let Some(MapNode::Branch(children)) = node {
            let at = children.partition_point(|(key, _)| is_early(key)).saturating_sub(1);
            walk.push(&children[at + 1..]);
            node = Some(&children[at].1);
        }
        if let Some(MapNode::Leaf(entries)) = node {
            walk.entries = &entries[entries.partition_point(|(key, _)| is_early(key))..];
        }
        walk
    }
}

impl<K: Ord, V> SharedMap<K, V> {
    /// Returns every key that may differ in `former`, with its former and its present value. Shared nodes are skipped, so the
    /// cost follows the changes since the copy. Neighbours of a changed key are returned with equal values.
    pub(crate) fn unshared<'a>(&'a self, former: &'a SharedMap<K, V>) -> Vec<(&'a K, Option<&'a V>, Option<&'a V>)> {
        let mut old = MapWalk::of(former);
        let mut new = MapWalk::of(self);
        let mut pairs = Vec::new();
        loop {
            let (key, order) = match (old.next_key(), new.next_key()) {
                (None, None) => return pairs,
                (Some(one), None) => (one, Ordering::Less),
                (None, Some(other)) => (other, Ordering::Greater),
                (Some(one), Some(other)) => (one.min(other), one.cmp(other)),
            };
            if order.is_eq() && old.pass_shared(&mut new) {
                continue;
            }
            let before = order.is_le().then(|| old.next()).flatten();
            let after = order.is_ge().then(|| new.next()).flatten();
            pairs.push((key, before.map(|(_, value)| value), after.map(|(_, value)| value)));
        }
    }
}

impl<'a, K, V> MapWalk<'a, K, V> {
    fn of(map: &'a SharedMap<K, V>) -> MapWalk<'a, K, V> {
        MapWalk { entries: &[], ahead: map.root.as_deref().into_iter().collect() }
    }

    fn push(&mut self, children: &'a [(K, Arc<MapNode<K, V>>)]) {
        self.ahead.extend(children.iter().rev().map(|(_, child)| &**child));
    }

    fn next_key(&self) -> Option<&'a K> {
        self.entries.first().map(|(key, _)| key).or_else(|| self.ahead.last()?.first_key())
    }

    /// Replaces the next subtree by its content. Call it at the end of a leaf.
    fn descend(&mut self) -> Option<()> {
        match self.ahead.pop()? {
            MapNode::Leaf(entries) => self.entries = entries,
            MapNode::Branch(children) => self.push(children),
        }
        Some(())
    }

    /// Skips the next subtree of both walks if they share it, or else descends into the higher one. Returns false, without
    /// side effects, if a walk is inside a leaf.
    fn pass_shared(&mut self, other: &mut MapWalk<'a, K, V>) -> bool {
        let is_between_leaves = self.entries.is_empty() && other.entries.is_empty();
        let (true, Some(&own), Some(&theirs)) = (is_between_leaves, self.ahead.last(), other.ahead.last()) else {
            return false;
        };
        if std::ptr::eq(own, theirs) {
            self.ahead.pop();
            other.ahead.pop();
        } else if height(own) >= height(theirs) {
            self.descend();
        } else {
            other.descend();
        }
        true
    }
}

fn height<K, V>(node: &MapNode<K, V>) -> usize {
    match node {
        MapNode::Leaf(_) => 0,
        MapNode::Branch(children) => 1 + height(&children[0].1),
    }
}

impl<'a, K, V> Iterator for MapWalk<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<(&'a K, &'a V)> {
        while self.entries.is_empty() {
            self.descend()?;
        }
        let ((key, value), rest) = self.entries.split_first()?;
        self.entries = rest;
        Some((key, value))
    }
}
