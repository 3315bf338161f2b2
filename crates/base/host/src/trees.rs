//! Collects into a B-tree without a sort.

/// `collect` for a `BTreeMap` or a `BTreeSet`. The standard one sorts first, so each of its callers compiles a sort.
pub trait CollectTree: Iterator + Sized {
    /// Inserts the items one by one. Of equal keys, a map keeps the last value, as with `collect`.
    fn collect_tree<T: Default + Extend<Self::Item> + IntoIterator<Item = Self::Item>>(self) -> T {
        let mut tree = T::default();
        tree.extend(self);
        tree
    }
}

impl<I: Iterator> CollectTree for I {}
