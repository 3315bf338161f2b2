//! Tiered storage: the segments of a partition that are in an object store.

pub mod layout;
pub mod plan;
pub mod record;
pub mod restore;
pub mod shard;
pub mod storage;

mod lineage;
mod remote_log;
mod segment;

pub use lineage::Lineage;
pub use remote_log::{Held, RemoteLog};
pub use segment::{RemoteSegment, SegmentState, TierPartition};
