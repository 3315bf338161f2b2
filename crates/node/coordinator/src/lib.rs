//! Coordinators: state machines that store their state in an internal topic, and the runtime that drives them.
//!
//! A machine only decides commands and replays changes. The runtime loads the machine from its partition, appends the
//! records of each decision, and sends the answers once the records are committed. A *volatile* change, such as a
//! session deadline, has no record and is lost when the partition's leader changes.

pub mod group;
mod line;
pub mod machine;
pub mod memory;
pub mod runtime;
pub mod share;
pub mod transaction;

pub use machine::{Decision, Machine, Now, Ticket};
