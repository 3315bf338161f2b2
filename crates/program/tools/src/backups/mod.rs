//! Tools that keep a cluster in an object store, and bring it back.

pub(crate) mod backup;
pub(crate) mod restore;
mod store;
