//! Decisions about a table, from facts alone.

pub(crate) mod commit;
pub(crate) mod evolve;
pub(crate) mod expire;
pub(crate) mod merge;
pub(crate) mod names;
pub(crate) mod planted;
pub(crate) mod spec;
