//! Plugins that run outside of the worker's own code.

mod group;
pub(crate) mod java;
pub(crate) mod process;
