//! A compacted log: keyed records, tombstones, transactions and retention, on a disk that dies at any operation.

mod model;
mod server;
mod story;

pub(crate) use story::run;
