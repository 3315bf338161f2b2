//! Records as rows, and rows as records: the fields of a value as columns, and the cells of CSV with their types.

mod cells;
pub mod csv;
mod fields;
mod layout;
mod record_reader;
mod record_writer;
mod row;
mod schemas;
#[cfg(test)]
mod tests;

pub use cells::{DotMeaning, Guess, Locale, is_year};
pub use fields::{Columns, Field};
pub use layout::{Layout, Source, is_same_name};
pub use record_reader::{RecordRow, is_export, is_typed_export};
pub use record_writer::RecordWriter;
pub use row::{Row, StrayQuote, delimiter_of};
pub use schemas::field_names;
