//! What a running broker does for a restore from the object store: before it, beside it and after it.

pub(super) mod aborts;
pub(super) mod claim;
pub(super) mod save;
