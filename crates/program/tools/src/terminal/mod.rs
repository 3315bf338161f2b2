//! The commands for a developer's day: records, schemas, connectors, and the profiles of clusters.

pub(crate) mod connectors;
pub(crate) mod consume;
mod endpoints;
pub(crate) mod produce;
pub(crate) mod profile;
mod rest;
mod schema_file;
pub(crate) mod subjects;
