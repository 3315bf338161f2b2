//! Reading topics, alone or as a member of a group.
//!
//! ```text
//! application ◄─ take ─ buffers ◄─ fetch: one task for each broker
//!                          ▲ positions ◄─ locate: committed offsets, offsets of the log, epochs
//!                          ▲ assignment ◄─ keep: what the group decides, commits ◄─ group::member: joins and heartbeats
//! ```

mod builder;
mod consumer;
mod error;
mod fetch;
mod keep;
mod options;
mod positions;
mod range;
mod shared;

pub use builder::ConsumerBuilder;
pub use consumer::event::{Event, Held, Revocation};
pub use consumer::run::RunError;
pub(crate) use consumer::standing::TopicProgress;
pub use consumer::stream::{OwnedRecord, RecordStream};
pub use consumer::{Consumer, MemberHandle};
pub use error::{CommitError, ConsumeError, StartError};
pub use fetch::batch::{Batch, Record, Records};
pub use positions::Ends;
pub use positions::loss::{DataLoss, LossKind};
pub use positions::start::{Position, Start};
pub use range::{RangeRecords, ReadRange};

#[cfg(test)]
mod tests;
