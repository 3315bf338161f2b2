//! Records as rows: the fields of a value as columns, and cells of CSV.

pub mod csv;
mod fields;

pub use fields::{Columns, Field};
