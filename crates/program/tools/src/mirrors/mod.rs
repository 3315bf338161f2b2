//! Tools that copy another cluster into this one.

pub(crate) mod cluster_mirrors;
mod file;
pub(crate) mod migrate;
mod stopping;
mod target;
mod words;
