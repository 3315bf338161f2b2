//! Avro schemas, read and written as Avro's Java library does.

mod binary;
mod compare;
mod model;
mod parse;
mod print;
mod size;
#[cfg(test)]
mod tests;
mod validate;

pub use binary::{Block, Cursor, write_bytes, write_long};
pub use model::{AvroSchema, Field, Kind, Name, Type, TypeId};

pub(super) use compare::compare;
pub(super) use print::{Layout, print};
pub(super) use validate::validate;
