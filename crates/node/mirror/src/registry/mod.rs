//! A schema registry of any maker, as far as a copy needs it.

mod facts;
mod listing;
mod rest;

pub use facts::{Config, Schemas, Version, context};
pub(crate) use listing::versions;
pub use listing::{has_same_versions, read};
pub use rest::Registry;
