//! One partition on one disk: append, read, truncate, flush, index, recover, producer state, in Kafka's own files.
#![forbid(unsafe_code)]

pub mod compact;
pub mod config;
pub mod dir;
pub mod epochs;
mod home;
pub use dir::journal;
pub mod log;
mod producers;
pub mod removed;
mod segment;
pub mod shortened;
pub mod stray;
pub mod verify;
mod view;

pub use config::{LogConfig, Tiering};
pub use dir::names::PartitionName;
pub use dir::{Claim, Flush, LogDir, PendingDeletion, SyncFailed};
pub use home::DamageSink;
pub use log::{Append, Appended, BehindError, Log, TierEnd};
pub use producers::{EPOCH_JUMP, FirstBatch, Guard, Origin, Refusal};
pub use segment::aborted::AbortedTransaction;
pub use view::{ClosedSegment, LastBatch, LocalAborted, ReadError, Rest, SegmentSize, Slice, TimestampOffset, View};
