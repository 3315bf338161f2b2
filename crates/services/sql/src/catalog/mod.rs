//! Streams and tables: names for topics, with the columns and formats of their records.

mod declaration;
mod options;
mod relation;

pub(crate) use declaration::{check_relation, declared};
pub(crate) use options::RelationOptions;
pub(crate) use relation::{KeyWindow, PSEUDO_COLUMNS, Partitioner, Relation};
