//! JSON Schemas of the drafts 4 to 2020-12. A `$ref` leads into the schema or its imports, and is never fetched.

mod combinations;
mod compare;
mod containers;
mod document;
mod index;
mod keywords;
mod part;
mod patterns;
mod print;
#[cfg(test)]
mod tests;
mod values;

pub use document::{JsonSchema, Subschema};

pub(super) use compare::compare;
pub(super) use keywords::Draft;
pub(super) use patterns::PatternError;
pub(super) use values::{address, is_multiple, order, pointer_to, spelling};
