//! One partition on one broker: who leads it, what is committed, who drives its log, and who waits for it.
#![forbid(unsafe_code)]

pub mod fetch;
mod partition;
pub mod repair;
pub mod state;
mod submit;
mod sync;

pub use partition::{
    AppendError, BrokerContext, CatchUpStep, Change, ChangeSignal, CheckpointKind, CopyError, CopyPlan, FetchError,
    FetchedRecords, Identity, LeaderTail, NotFollower, PartingPoint, Partition, Proposals, ReadLimit, ReadOptions,
    RequiredAcks, StalledRead, Ticket, TransactionEnd, Unavailable, Watcher, Watching, Written,
};

#[cfg(test)]
mod explored;
