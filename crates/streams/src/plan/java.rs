//! The order of Java's hash sets and tree sets, which Kafka's text of a topology depends on.

use ottla_java::hash;
use std::cmp::Ordering;

/// Returns texts in the order in which a `HashSet` with room for `capacity` returns them.
pub(super) fn hash_order<T: AsRef<str>>(mut texts: Vec<T>, capacity: usize) -> Vec<T> {
    hash::sort_as_map(&mut texts, capacity.max(hash::DEFAULT_CAPACITY), T::as_ref);
    texts
}

/// A `TreeSet`, whose order depends on the comparisons at the time of each insertion. Kafka's comparison changes while it
/// inserts, so the shape of the red-black tree matters.
#[derive(Default)]
pub(super) struct TreeSet {
    nodes: Vec<TreeNode>,
    root: Option<usize>,
}

struct TreeNode {
    item: usize,
    parent: Option<usize>,
    left: Option<usize>,
    right: Option<usize>,
    red: bool,
}

impl TreeSet {
    pub(super) fn insert(&mut self, item: usize, compare: impl Fn(usize, usize) -> Ordering) {
        let mut parent = None;
        let mut at = self.root;
        let mut goes_left = false;
        while let Some(here) = at {
            parent = at;
            match compare(item, self.nodes[here].item) {
                Ordering::Less => (at, goes_left) = (self.nodes[here].left, true),
                Ordering::Greater => (at, goes_left) = (self.nodes[here].right, false),
                Ordering::Equal => return,
            }
        }
        let new = self.nodes.len();
        self.nodes.push(TreeNode { item, parent, left: None, right: None, red: true });
        match parent {
            None => self.root = Some(new),
            Some(parent) if goes_left => self.nodes[parent].left = Some(new),
            Some(parent) => self.nodes[parent].right = Some(new),
        }
        self.balance(new);
    }

    /// Returns the items in order.
    pub(super) fn items(&self) -> Vec<usize> {
        let mut items = Vec::new();
        self.collect(self.root, &mut items);
        items
    }

    fn collect(&self, at: Option<usize>, items: &mut Vec<usize>) {
        if let Some(at) = at {
            self.collect(self.nodes[at].left, items);
            items.push(self.nodes[at].item);
            self.collect(self.nodes[at].right, items);
        }
    }

    fn is_red(&self, at: Option<usize>) -> bool {
        at.is_some_and(|at| self.nodes[at].red)
    }

    fn balance(&mut self, new: usize) {
        let mut at = new;
        while let Some(mut parent) = self.nodes[at].parent.filter(|parent| self.nodes[*parent].red) {
            let Some(grand) = self.nodes[parent].parent else { break };
            let on_left = self.nodes[grand].left == Some(parent);
            let uncle = if on_left { self.nodes[grand].right } else { self.nodes[grand].left };
            if self.is_red(uncle) {
                self.nodes[parent].red = false;
                if let Some(uncle) = uncle {
                    self.nodes[uncle].red = false;
                }
                self.nodes[grand].red = true;
                at = grand;
                continue;
            }
            let inner = if on_left { self.nodes[parent].right } else { self.nodes[parent].left };
            if inner == Some(at) {
                at = parent;
                self.rotate(at, on_left);
                parent = self.nodes[at].parent.expect("a rotation puts the other child above");
            }
            self.nodes[parent].red = false;
            self.nodes[grand].red = true;
            self.rotate(grand, !on_left);
        }
        if let Some(root) = self.root {
            self.nodes[root].red = false;
        }
    }

    /// Moves a node down to the left or to the right, and its child of the other side up.
    fn rotate(&mut self, down: usize, left: bool) {
        let up = if left { self.nodes[down].right } else { self.nodes[down].left };
        let Some(up) = up else { return };
        let inner = if left { self.nodes[up].left } else { self.nodes[up].right };
        if left {
            self.nodes[down].right = inner;
            self.nodes[up].left = Some(down);
        } else {
            self.nodes[down].left = inner;
            self.nodes[up].right = Some(down);
        }
        if let Some(inner) = inner {
            self.nodes[inner].parent = Some(down);
        }
        let above = self.nodes[down].parent;
        self.nodes[up].parent = above;
        self.nodes[down].parent = Some(up);
        match above {
            None => self.root = Some(up),
            Some(above) if self.nodes[above].left == Some(down) => self.nodes[above].left = Some(up),
            Some(above) => self.nodes[above].right = Some(up),
        }
    }
}
