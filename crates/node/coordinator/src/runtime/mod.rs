//! The runtime loads a machine from its partition, appends its records, and sends its answers once the records are
//! committed.
//!
//! `state` is pure and returns effects; `driver` runs them.

pub mod batch;
pub mod driver;
pub mod load;
pub mod replica;
pub mod shard;
mod shared;
pub mod state;

pub use batch::Marker;
pub use driver::{Order, Plan, run};
pub use replica::{Append, Content, Replica, ReplicaError, WriteLimits};
pub use shard::{Ask, Asked, Inbox, Shard};
pub use state::RuntimeSettings;
