//! JSON Schemas of the drafts 4 to 2020-12. A `$ref` leads into the schema or its imports, and is never fetched.

mod compare;
mod containers;
mod document;
mod keywords;
mod part;
mod print;

pub use document::{JsonSchema, Subschema};

pub(super) use compare::compare;
