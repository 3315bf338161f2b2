//! Streams applications: the list with orphaned topics, one application, and its reset.

pub(super) mod application;
pub(super) mod list;
mod owners;
pub(super) mod page;
pub(super) mod reset;
