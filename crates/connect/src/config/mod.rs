//! The settings that the runtime reads from a connector's config, and the rules between them.

pub(crate) mod clients;
pub(crate) mod rows;
pub(crate) mod topics;
