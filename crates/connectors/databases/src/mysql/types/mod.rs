//! Column types: their definitions, and their schemas and values in Debezium's records.

mod cell;
mod charset;
mod conversion;
mod definition;
mod shape;

pub(super) use cell::{Cell, Civil};
pub(super) use charset::{Charset, CharsetTable};
pub(super) use conversion::Options;
pub(super) use definition::{ColumnDefinition, Family, TableDefinition};
pub(super) use shape::Shape;
