//! The handlers, a file for each resource.

pub(super) mod compatibility;
pub(super) mod config;
pub(super) mod contexts;
pub(super) mod delete;
pub(super) mod mode;
pub(super) mod register;
pub(super) mod schemas;
pub(super) mod server;
pub(super) mod subjects;
