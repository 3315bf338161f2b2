//! Streams and tables: names for topics, with the columns and formats of their records.

mod captured;
mod declaration;
mod options;
mod relation;

pub(crate) use captured::{CapturedKey, CapturedTable};
pub(crate) use declaration::{check_relation, declared};
pub(crate) use options::RelationOptions;
pub(crate) use relation::{KeyWindow, PSEUDO_COLUMNS, Partitioner, Relation};
