//! Parquet files: written from batches, and read by the ids of their columns.

mod cursor;
mod read;
mod schema;
mod statistics;
mod write;

pub(crate) use cursor::Group;
pub(crate) use read::{Footer, TAIL_BYTES, Window};
pub(crate) use statistics::metrics;
pub(crate) use write::{FileWriter, Finished, Piece, Purpose};
