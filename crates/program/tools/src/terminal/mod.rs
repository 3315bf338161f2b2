//! The commands for a developer's day: records, SQL, schemas, connectors, and the profiles of clusters.

pub(crate) mod connectors;
pub(crate) mod consume;
mod endpoints;
pub(crate) mod produce;
pub(crate) mod profile;
mod rest;
mod schema_file;
pub(crate) mod sql;
pub(crate) mod subjects;
