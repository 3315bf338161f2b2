//! Reads the records of several partitions in the order of their times, without a group. All calls block their thread.

mod merge;
mod tail;

pub use merge::{Merge, Step};
pub use tail::{TailReader, in_order};
