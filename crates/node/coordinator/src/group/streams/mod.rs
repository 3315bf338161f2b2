//! Streams groups (KIP-1071): the coordinator assigns the tasks of a Kafka Streams application, and members reconcile.
//!
//! ```text
//! topology + topics ──▶ layout ──▶ target assignment ──▶ next step ──▶ current assignment
//!     (record)        (memory)    assign.rs (records)    warmups.rs    decide/reconcile.rs (records)
//! ```

mod assign;
mod decide;
mod kind;
mod layout;
mod request;
mod settings;
mod state;
mod tasks;
mod topology;
mod warmups;

pub use decide::{decide, due};
pub use kind::OlderCommit;
pub use layout::Layout;
pub use request::{Beat, Description, Heartbeat, Hosted, MemberDescription, Status, StatusCode, Timer, VolatileChange};
pub use state::{Endpoint, Member, MemberState, StreamsGroup, group_of};
pub use tasks::{Progress, Role, TaskId, TaskOffsets, Tasks, by_subtopology};
pub use topology::{Topology, TopologyValue};

#[cfg(test)]
mod tests;
