//! The built-in connectors. They use only what the crate exports, as the connectors of other authors do.

pub(crate) mod file_sink;
pub(crate) mod file_source;
