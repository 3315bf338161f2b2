//! What a running broker does for a restore from the object store: before it, beside it and after it.

pub(super) mod aborts;
mod ahead;
pub(super) mod claim;
pub(super) mod owner;
pub(super) mod review;
pub(super) mod save;
