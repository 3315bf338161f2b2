//! The bytes in which records go to a Java step and back. Unlike JSON, they keep the type of each schemaless value.
//!
//! ```text
//! batch  = count of schemas, each as a blob; then items, each as a blob
//! data   = number of its schema from 1, or 0 for none; value
//! value  = tag; then a number, a blob, or a count and the values (a map has two for each entry)
//! schema = tag of its type; its inner schemas, or a count and names with schemas; optional, name, version and doc as
//!          values; a count and the parameters as pairs of blobs; the default as a value
//! ```
//!
//! Numbers are big-endian. A count has 4 bytes, and a blob is a count and so many bytes.

mod read;
#[cfg(test)]
mod tests;
mod write;

pub(crate) use read::{Malformed, Reader, Results, Schemas};
pub(crate) use write::Writer;

/// The tags, as in `Tag.java`.
mod tag {
    pub(super) const NULL: u8 = 0;
    pub(super) const BOOLEAN: u8 = 1;
    pub(super) const INT8: u8 = 2;
    pub(super) const INT16: u8 = 3;
    pub(super) const INT32: u8 = 4;
    pub(super) const INT64: u8 = 5;
    pub(super) const FLOAT32: u8 = 6;
    pub(super) const FLOAT64: u8 = 7;
    pub(super) const STRING: u8 = 8;
    pub(super) const BYTES: u8 = 9;
    pub(super) const ARRAY: u8 = 10;
    pub(super) const MAP: u8 = 11;
    pub(super) const STRUCT: u8 = 12;
    pub(super) const DECIMAL: u8 = 13;
    pub(super) const DATE: u8 = 14;
    pub(super) const TIME: u8 = 15;
    pub(super) const TIMESTAMP: u8 = 16;
}
