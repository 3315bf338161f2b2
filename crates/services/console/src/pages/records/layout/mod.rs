//! What the rows of a list of records have in common.

mod columns;
mod formats;

pub(super) use columns::{COLUMNS, FieldColumns, WIDTHS, chooser, chosen};
pub(super) use formats::Usual;
