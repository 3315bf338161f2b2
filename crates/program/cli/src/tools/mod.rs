//! The tools that need a node's disks or settings. All others are in `ottla-tools`.

pub(crate) mod safe_to_stop;
pub(crate) mod secure;
pub(crate) mod storage;
pub(crate) mod tier;
