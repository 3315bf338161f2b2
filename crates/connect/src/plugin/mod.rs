//! Connectors that run outside of the worker's own code.

pub(crate) mod process;
