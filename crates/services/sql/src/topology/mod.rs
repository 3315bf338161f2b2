//! Turns a plan into a topology of the Streams library. Stored queries, bare ones and tests all run what is built here.

mod builder;
mod early_rows;
mod framing;
mod gaps;
mod groups;
mod history;
mod joins;
mod masks;
mod members;
mod null_groups;
mod null_parts;
mod result;
mod row;
mod sink;
mod source;
mod steps;
mod timed;

pub(crate) use builder::{Execution, Surroundings, TaskAdditions, bare_topology, stored_topology};
pub(crate) use early_rows::EarlyRows;
pub(crate) use framing::TargetFraming;
pub(crate) use history::history_store;
pub(crate) use null_groups::NullGroups;
pub(crate) use row::{SqlRow, read_integers, read_values, write_values};
pub(crate) use sink::{RecordWriter, WrittenRecord};
pub use source::ColumnMasks;
pub(crate) use source::{RecordReader, SourceRow};
pub(crate) use steps::record_failure;
pub(crate) use timed::SharedReader;
