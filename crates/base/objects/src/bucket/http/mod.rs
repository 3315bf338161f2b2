//! The requests of `object_store` over our sockets, their pace, and the meaning of their responses.

pub(super) mod connector;
mod documents;
pub(super) mod driver;
pub(super) mod failure;
pub(super) mod pace;
