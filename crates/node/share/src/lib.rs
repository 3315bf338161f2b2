//! The share partition, which is one share group on one partition (KIP-932), and the sessions of its members.
//!
//! ```text
//!             fetch: delivery count + 1              ACCEPT, gap
//!  available ───────────────────────────▶ acquired ───────────────▶ acknowledged
//!      ▲                                   │  │ REJECT, or given back at the delivery limit
//!      └── RELEASE, lock expired, close ───┘  └───▶ archiving ── dead letter written ──▶ archived
//!           RENEW restarts the lock                 (without a dead letter topic: archived at once)
//! ```
//!
//! Everything here is pure. The broker passes in the time, the group's settings and the log, and runs the effects.
#![forbid(unsafe_code)]

mod context;
mod examined;
mod lost;
mod partition;
mod select;
pub mod session;
mod source;
mod stored;
mod window;

pub use context::Context;
pub use partition::{
    AcknowledgeError, AcknowledgeType, Acknowledgement, Acquired, AcquiredRange, DeadLetters, Departure, Effect, Event,
    FetchLimits, FinishedRecords, Progress, RecordLimit, SharePartition, Ticket,
};
pub use source::{BatchFacts, RecordFacts, Source};
pub use stored::{DamagedState, Provenance, StateUpdate, StoredRange, StoredState};
pub use window::{Holder, Reason};

#[cfg(test)]
mod tests;
