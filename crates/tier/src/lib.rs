//! Tiered storage: the segments of a partition that are in an object store.
