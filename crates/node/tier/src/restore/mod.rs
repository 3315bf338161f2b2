//! A new cluster from the object store alone.
//!
//! Beside its segments, a cluster has these objects in `{key prefix}ottla/{cluster id}/`:
//! ```text
//! metadata     topics, settings, ACLs and quotas; a broker replaces it after each change
//! offsets/N    the offsets of the groups in partition N of __consumer_offsets; their coordinator replaces it
//! claim        the id of the cluster that was restored from this one; it is created once and never changes
//! plan         what a restored cluster begins with; it is created once and never changes
//! ```
//! A restored cluster has a new id, so no former node can join it or replace its objects. The first node that is
//! formatted creates the claim and the plan. All nodes write the same first records from that plan, before they are
//! formatted. So no broker ever sees a part of the metadata of remote segments.

mod bucket;
mod folder;
mod found;
mod losses;
mod plan;
mod prepare;
mod report;
mod saved;
#[cfg(test)]
mod tests;

pub use bucket::Bucket;
pub use folder::{History, Listing, PartitionFolder};
pub use found::reference;
pub use plan::{Plan, Target};
pub use prepare::{RestoreError, Wish, prepare};
pub use saved::{GroupOffset, SavedMetadata};
