//! Tools that copy another cluster into this one.

pub(crate) mod cluster_mirrors;
mod file;
pub(crate) mod migrate;
pub(crate) mod mirror_maker;
mod stopping;
mod target;
mod words;
