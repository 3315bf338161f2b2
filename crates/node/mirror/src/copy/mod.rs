//! Writes parts of an inventory to a cluster. A mirror and a restore decide which parts, and both write them here.

mod access;
mod groups;
mod schemas;

pub(crate) use access::remove_quota;
pub use access::{acls, quota};
pub use groups::{group_settings, offsets};
pub use schemas::{Importer, reopen};
