//! The types of PostgreSQL that stand for those of SQL, and the texts and bytes in which its protocol carries their values.

mod binary;
mod literals;
mod table;
mod text;

pub(crate) use literals::{array_items, bytea_of, name_parts, without_zone};
pub use table::PgType;
pub(crate) use text::{jsonb_of, jsonb_text, rounded_time, text_of};
