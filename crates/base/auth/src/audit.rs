//! The audit of all servers: who did what, from where, on which object, and with which outcome.
//!
//! ```text
//! Event ─► Trail ─► repeats are counted ─┬─► a line of the logger `audit`
//!                                        └─► OCSF ─► Outlet, a bounded queue ─► Destination
//! ```
//! Recording never waits for a destination, so a stuck topic cannot block a request.

mod event;
mod ocsf;
mod outlet;
mod repeats;
mod trail;

pub use event::{Activity, Actor, DETAIL_BYTES_MAX, Event, Object, Outcome};
pub use outlet::{Backlog, Destination, Outlet, Record};
pub use trail::Trail;

/// The audit topic.
pub const TOPIC: &str = "__ottla_audit";
/// Its partition for changes and refusals.
pub const CHANGES: i32 = 0;
/// Its partition for logins and for summaries of reads and writes, which are far more.
pub const USE: i32 = 1;
/// The transactional id of a request with events. It tells them from the records of a producer with the same rights.
/// The batch is not transactional, so a broker of Apache Kafka ignores the id.
pub const WRITER_ID: &str = "\0ottla-audit";

#[cfg(test)]
mod tests;
