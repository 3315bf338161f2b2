//! Schemas: the subjects of a registry, their versions with differences, and new versions.

mod difference;
pub(super) mod list;
pub(super) mod register;
pub(super) mod subject;
