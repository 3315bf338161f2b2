//! The backups in a store, and the requests for their objects.

pub(crate) mod catalog;
pub(crate) mod entries;
mod folder;
pub(crate) mod owner;
pub(crate) mod packs;
pub(crate) mod states;
#[cfg(test)]
mod tests;
pub(crate) mod witness;

pub use folder::{Archive, Backups};
pub(crate) use folder::{BASES, PACKS, REQUESTS_MAX};
