//! Reads the encodings of keys and values into one kind of tree, which keeps every digit of a number.

pub(crate) mod avro;
mod avro_branches;
pub(crate) mod json;
mod leaves;
pub(crate) mod logical;
pub(crate) mod members;
pub(crate) mod message_pack;
mod number;
pub(crate) mod protobuf;
pub(crate) mod record_type;
pub(crate) mod schema;
mod tree;
pub(crate) mod well_known;

pub(crate) use number::Number;
pub use schema::ChosenSchema;
pub(crate) use tree::Tree;

/// Who reads the result of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Audience {
    /// A program gets a time as the number that is stored, and JSON as it is stored.
    #[default]
    Programs,
    /// A person gets logical types and escapes spelled out, and may search for anything that a page shows.
    People,
}
